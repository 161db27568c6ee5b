/**
 * Operations that replace the local member or its whole cluster. They move old data aside instead of deleting it.
 *
 * <ul>
 *   <li>{@link MemberReplacement} gives this host a new member. {@link RecoverOperation} does that in the agent's own
 *       cluster, and {@link JoinOperation} in any.
 *   <li>{@link RebuildOperation} creates a new single-member cluster after a permanent loss of quorum, from data that
 *       {@link RestoredData} stages.
 *   <li>{@link RollbackAcceptance} accepts a restore that was performed without the agents.
 * </ul>
 */
@NullMarked
package io.etcdagent.daemon.operation.replace;

import org.jspecify.annotations.NullMarked;
