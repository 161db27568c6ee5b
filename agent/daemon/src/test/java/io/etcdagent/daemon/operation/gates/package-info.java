@NullMarked
package io.etcdagent.daemon.operation.gates;

import org.jspecify.annotations.NullMarked;
