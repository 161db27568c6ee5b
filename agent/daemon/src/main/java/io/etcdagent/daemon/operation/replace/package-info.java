/**
 * Operations that replace the local member or its whole cluster. They are registered with the operation engine as
 * {@link io.etcdagent.daemon.operation.ResumableProcedure}s, and they move old data aside instead of deleting it.
 *
 * <ul>
 *   <li>{@link RecoverOperation} prepares the replacement of a dead member, and {@link MemberReplacement} performs the
 *       irreversible part.
 *   <li>{@link RebuildOperation} creates a new single-member cluster after a permanent loss of quorum, from data that
 *       {@link RestoredData} stages.
 *   <li>{@link RollbackAcceptance} accepts a restore that was performed without the agents.
 * </ul>
 */
@NullMarked
package io.etcdagent.daemon.operation.replace;

import org.jspecify.annotations.NullMarked;
