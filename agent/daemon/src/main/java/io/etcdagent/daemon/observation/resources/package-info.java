/**
 * The detailed checks of {@code etcd-agentctl health}, such as free disk space and fsync latency. Node metrics are
 * sampled every minute and compared with thresholds. The checks do not affect gates, but a critical result marks the
 * node as degraded (see {@link HealthChecks#imminentFailures}).
 */
@NullMarked
package io.etcdagent.daemon.observation.resources;

import org.jspecify.annotations.NullMarked;
