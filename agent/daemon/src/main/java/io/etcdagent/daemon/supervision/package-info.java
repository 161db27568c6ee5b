/** Reports the agent's readiness, status, liveness and shutdown to systemd. */
@org.jspecify.annotations.NullMarked
package io.etcdagent.daemon.supervision;
