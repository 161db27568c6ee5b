/**
 * The operations on this node's member, one at a time. After a restart, the agent finishes what its earlier process
 * left.
 *
 * <p>To follow a restart, read in this order:
 *
 * <ol>
 *   <li>{@link RestartOperation}: the whole procedure, in one method;
 *   <li>{@link SafeStop}: its steps from the queue for the lock to the stop, which other operations take too;
 *   <li>{@link MemberStart}: the start, the start gates, and the end of the disruption record;
 *   <li>{@link OperationRun}: the progress of an operation, as kept in the journal, in the record and for its
 *       followers;
 *   <li>{@link Operations}: which requests are accepted, and the thread that carries them out;
 *   <li>{@link CrashRecovery}: what that thread does in between, case by case.
 * </ol>
 *
 * <p>One operation has several forms. What was requested is the message of the API,
 * {@link io.etcdagent.protocol.OperationRequest}. The {@link OperationCheckpoint} is what the next process of this agent must
 * know to finish it. {@link OperationEvents} report its progress to its followers, and {@link OperationHistory} keeps
 * them on disk. {@link Dependencies} is the rest of the agent, as operations see it.
 *
 * <p>This package is the engine, with the procedures for restart, stop, start and the reboot lock. The packages
 * {@code replace} and {@code maintenance} add theirs by implementing {@link Procedure}. The engine depends on neither.
 */
@NullMarked
package io.etcdagent.daemon.operation;

import org.jspecify.annotations.NullMarked;
