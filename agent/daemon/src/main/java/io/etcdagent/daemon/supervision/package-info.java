/** Reports the agent's readiness, status, liveness and shutdown to systemd. */
@NullMarked
package io.etcdagent.daemon.supervision;

import org.jspecify.annotations.NullMarked;
