package io.etcdagent.daemon.cluster;

import io.etcdagent.daemon.etcd.MemberId;
import java.time.Duration;
import java.util.Map;

/**
 * Connectivity problems that are derived from the history of health checks.
 *
 * @param flapping the members that repeatedly lose contact with the cluster
 * @param absent the members whose host may be permanently lost, with the time since they were last known to be alive
 */
public record Connectivity(Map<MemberId, Flapping> flapping, Map<MemberId, Duration> absent) {

    public static final Connectivity STABLE = new Connectivity(Map.of(), Map.of());

    /**
     * The recent outages of one member.
     *
     * @param causesElections whether the Raft term increased with the outages
     */
    public record Flapping(int outages, boolean causesElections) {}
}
