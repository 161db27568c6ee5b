package io.etcdagent.simulation.etcd;

import io.etcdagent.daemon.etcd.model.ClusterId;

/**
 * A write for which a client has received a successful response.
 *
 * @param id unique within a run
 * @param index the index of its log entry
 * @param history this write and those that its cluster had before
 */
public record AcknowledgedWrite(
        int id, ClusterId clusterId, long revision, long index, long atNanos, WriteSet history) {}
