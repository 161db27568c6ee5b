/**
 * Observes the cluster members and the local unit. {@link HealthMonitor} checks both periodically, querying the members
 * through {@link ClusterProbe}. Each check produces a {@link HealthObservation} that contains a {@link ClusterView}.
 * {@link HealthReporter} derives the verdicts of {@code etcd-agentctl health} from it, while gates evaluate it
 * independently.
 */
@NullMarked
package io.etcdagent.daemon.observation.cluster;

import org.jspecify.annotations.NullMarked;
