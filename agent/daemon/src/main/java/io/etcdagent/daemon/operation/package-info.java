/**
 * The operation engine: runs operations on the local member one at a time, and completes interrupted ones after an
 * agent restart.
 *
 * <p>To follow a restart, read these classes in order:
 *
 * <ol>
 *   <li>{@link RestartOperation}: the whole procedure in one method;
 *   <li>{@link SafeStop}: the steps from the restart lock to the stop, shared with other operations;
 *   <li>{@link MemberLifecycle} and {@link MemberStart}: the start, the verification and the cleanup;
 *   <li>{@link OperationRun}: how progress is recorded in the checkpoint, the disruption record and the events;
 *   <li>{@link Operations}: request admission and the worker thread;
 *   <li>{@link CrashRecovery}: what the worker thread does between operations.
 * </ol>
 *
 * <p>An {@link io.etcdagent.protocol.OperationRequest} describes what was requested, and an {@link OperationCheckpoint}
 * holds what a restarted agent needs to complete it. {@link OperationEvents} publishes the progress, and
 * {@link OperationHistory} persists it.
 *
 * <p>The subpackages {@code replace} (recover, join, rebuild), {@code membership} (leave, remove) and
 * {@code maintenance} (defragment, NOSPACE) are listed in {@code catalog}. The engine does not depend on them.
 * {@code rollout} submits operations on one member after another.
 */
@NullMarked
package io.etcdagent.daemon.operation;

import org.jspecify.annotations.NullMarked;
