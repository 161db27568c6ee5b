/** Reports the agent's readiness, status and shutdown to systemd. Its keep-alives stop when a thread is stuck. */
@NullMarked
package io.etcdagent.daemon.api.watchdog;

import org.jspecify.annotations.NullMarked;
