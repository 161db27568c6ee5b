package io.etcdagent.simulation.etcd;

import java.util.List;

/**
 * A cluster whose leader can commit entries. Two serving clusters indicate a split brain, even if their cluster IDs are
 * equal.
 *
 * @param data the leader's data
 * @param leader the leader's host
 * @param hosts the hosts of the members that receive its entries, including the leader and any learner
 */
public record ServingCluster(EtcdData data, String leader, List<String> hosts) {}
