package io.etcdagent.daemon.cluster;

import io.etcdagent.daemon.etcd.MemberId;
import java.time.Duration;
import java.util.Map;

/**
 * What the history of health checks shows about the members, and a single check cannot.
 *
 * @param flapping the members that repeatedly lose contact with the cluster
 * @param absent the members whose host may be permanently gone, with the time since they were last known to be alive
 */
public record Connectivity(Map<MemberId, Flapping> flapping, Map<MemberId, Duration> absent) {

    public static final Connectivity STABLE = new Connectivity(Map.of(), Map.of());

    /**
     * The recent outages of one member.
     *
     * @param causesElections whether the raft term rose with the outages
     */
    public record Flapping(int outages, boolean causesElections) {}
}
