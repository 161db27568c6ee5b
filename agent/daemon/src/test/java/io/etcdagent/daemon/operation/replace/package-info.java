@NullMarked
package io.etcdagent.daemon.operation.replace;

import org.jspecify.annotations.NullMarked;
