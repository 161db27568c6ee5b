package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.cluster.coordination.DisruptionRecord;
import io.etcdagent.daemon.cluster.coordination.RestartLock;
import io.etcdagent.daemon.operation.state.OperationStore;

/**
 * The state that serializes disruptions and survives a crash of the agent.
 *
 * @param lock the cluster-wide restart lock
 * @param record the cluster-wide disruption record
 * @param store the checkpoint on the local disk
 */
public record Coordination(RestartLock lock, DisruptionRecord record, OperationStore store) {}
