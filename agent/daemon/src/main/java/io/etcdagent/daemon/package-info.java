/**
 * The daemon. {@link Main} reads the settings, and {@link Agent} connects the parts. This package makes no decisions
 * itself.
 *
 * <p>Where the decisions are made; each class is in the subpackage before its name:
 *
 * <ul>
 *   <li>the steps of a restart, in their order: {@code operation.RestartOperation};
 *   <li>whether a member may be stopped now, and why not: {@code gates.StopGates};
 *   <li>whether etcd would come back, and whether its start would do harm: {@code preflight.HostPreflight};
 *   <li>what happens to a member whose agent died after stopping etcd: {@code operation.CrashRecovery}; if the agent
 *       does not come back: {@code unit.RescueTimer};
 *   <li>which agent may act: {@code coordination.RestartLock}, and after it {@code coordination.DisruptionRecord};
 *   <li>whose turn it is in a rollout: {@code rollout.Rollout}, and for a backup: {@code backup.Backups};
 *   <li>how etcd is started and stopped: {@code unit.SystemdUnit};
 *   <li>the verdicts of {@code etcd-agentctl health}: {@code cluster.HealthReporter};
 *   <li>why a member is down: {@code diagnosis.FailureCatalog};
 *   <li>what a client certificate allows: {@code http.CertificateRoles}.
 * </ul>
 *
 * <p>The packages are layers: {@code LayersTest}, among the tests, lists them from top to bottom.
 */
@NullMarked
package io.etcdagent.daemon;

import org.jspecify.annotations.NullMarked;
