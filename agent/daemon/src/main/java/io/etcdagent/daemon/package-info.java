/**
 * The daemon's entry point and wiring. {@link Main} reads the settings, {@link AgentCore} wires the components that
 * stop and start members, and {@link Agent} adds the host monitors and the API. The logic itself is in the subpackages:
 *
 * <ul>
 *   <li>the phases of a restart: {@code operation.RestartOperation}
 *   <li>whether a member may be stopped: {@code gates.StopGates}
 *   <li>whether etcd's next start would fail or be unsafe: {@code preflight.HostPreflight}
 *   <li>starting etcd after an agent crash: {@code operation.CrashRecovery} and {@code unit.RescueTimer}
 *   <li>mutual exclusion between agents: {@code coordination.RestartLock} and {@code coordination.DisruptionRecord}
 *   <li>the order of a rollout: {@code rollout.Rollout}
 *   <li>backup scheduling: {@code backup.Backups}
 *   <li>controlling the etcd unit: {@code unit.SystemdUnit}
 *   <li>the verdicts of {@code etcd-agentctl health}: {@code cluster.HealthReporter}
 *   <li>diagnosing a failed member: {@code diagnosis.FailureCatalog}
 *   <li>authorizing client certificates: {@code http.CertificateRoles}
 * </ul>
 *
 * <p>The subpackages are layered. {@code LayersTest} lists and enforces their order.
 */
@NullMarked
package io.etcdagent.daemon;

import org.jspecify.annotations.NullMarked;
