package io.etcdagent.daemon.simulation;

import java.util.List;

/**
 * A leader that can commit entries. Two of them are a split brain, even if their cluster IDs are equal.
 *
 * @param data the leader's data
 * @param leader the leader's host
 * @param hosts the hosts of the members that receive its entries, including the leader and any learner
 */
record ServingCluster(EtcdData data, String leader, List<String> hosts) {}
