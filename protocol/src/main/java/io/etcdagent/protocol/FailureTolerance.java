package io.etcdagent.protocol;

import io.avaje.jsonb.Json;

/**
 * The number of additional members that can fail without a loss of quorum. Learners are excluded.
 *
 * @param members the number of healthy voters in excess of the quorum, or 0 if there is no quorum
 */
@Json
public record FailureTolerance(int members, int voters, int healthyVoters) {

    /** Calculates the tolerance. The quorum is a majority of all voters, including the unhealthy ones. */
    public static FailureTolerance of(int voters, int healthyVoters) {
        int quorum = voters / 2 + 1;
        return new FailureTolerance(Math.max(0, healthyVoters - quorum), voters, healthyVoters);
    }

    /** Returns a sentence such as "The cluster can tolerate 1 member failure (3 of 3 voters healthy)." */
    public String describe() {
        String tolerance = switch (members) {
            case 0 -> "cannot tolerate a member failure";
            case 1 -> "can tolerate 1 member failure";
            default -> "can tolerate " + members + " member failures";
        };
        return "The cluster " + tolerance + " (" + healthyVoters + " of " + voters
                + (voters == 1 ? " voter" : " voters") + " healthy).";
    }
}
