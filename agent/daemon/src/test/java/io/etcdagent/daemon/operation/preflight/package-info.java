@NullMarked
package io.etcdagent.daemon.operation.preflight;

import org.jspecify.annotations.NullMarked;
