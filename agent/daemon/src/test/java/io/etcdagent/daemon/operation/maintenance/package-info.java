@NullMarked
package io.etcdagent.daemon.operation.maintenance;

import org.jspecify.annotations.NullMarked;
