/** Reports the agent's readiness, status, liveness and shutdown to systemd. */
@NullMarked
package io.etcdagent.daemon.api.watchdog;

import org.jspecify.annotations.NullMarked;
