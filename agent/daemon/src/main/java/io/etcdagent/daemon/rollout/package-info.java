/**
 * Rollouts restart or defragment the members of a cluster one at a time. They are stored in etcd and run by
 * the agents: {@code Rollout} determines the next member, and {@code RolloutWorker} runs that member's step.
 * For a rollout that a client runs, {@code ClientRollouts} only keeps the record.
 */
@NullMarked
package io.etcdagent.daemon.rollout;

import org.jspecify.annotations.NullMarked;
