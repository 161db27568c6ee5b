@NullMarked
package io.etcdagent.daemon.operation.rollout;

import org.jspecify.annotations.NullMarked;
