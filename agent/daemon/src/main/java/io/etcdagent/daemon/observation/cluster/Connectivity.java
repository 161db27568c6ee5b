package io.etcdagent.daemon.observation.cluster;

import io.etcdagent.daemon.etcd.client.Member;
import io.etcdagent.daemon.etcd.client.MemberId;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;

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

    /** Returns a description of the member's outages, or empty if it is not flapping. */
    public Optional<String> describeFlapping(Member member) {
        return Optional.ofNullable(flapping.get(member.id()))
                .map(history -> member.label() + " is flapping: it lost contact with the cluster " + history.outages()
                        + " times in the last " + FlapDetector.WINDOW.toMinutes() + " min"
                        + (history.causesElections() ? ", which caused leader elections." : "."));
    }

    /** Returns a description of the member's absence, or empty if it is not absent. */
    public Optional<String> describeAbsence(Member member) {
        return Optional.ofNullable(absent.get(member.id()))
                .map(duration -> member.label() + " has not responded for at least " + format(duration) + ".");
    }

    private static String format(Duration duration) {
        return duration.toHours() < 2 ? duration.toMinutes() + " min" : duration.toHours() + " h";
    }
}
