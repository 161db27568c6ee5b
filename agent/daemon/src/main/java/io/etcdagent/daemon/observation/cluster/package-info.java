/**
 * Observes the cluster's members and the local unit, and derives findings and health verdicts. Each check of the {@link
 * HealthMonitor} produces a {@link ClusterView}, which the {@link HealthReporter} and the gates evaluate independently
 * of each other.
 */
@NullMarked
package io.etcdagent.daemon.observation.cluster;

import org.jspecify.annotations.NullMarked;
