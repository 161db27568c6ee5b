package io.etcdagent.protocol;

import io.avaje.jsonb.Json;

/**
 * The number of additional members that can fail without a loss of quorum. Learners are excluded.
 *
 * @param members how many voters can fail, whichever they are, or 0 if there is no quorum. Lost links between the
 *     voters can make it less than the number of healthy voters in excess of the quorum
 */
@Json
public record FailureTolerance(int members, int voters, int healthyVoters) {

    /** Returns a sentence such as "The cluster can tolerate 1 member failure (3 of 3 voters healthy)." */
    public String describe() {
        return summarize() + " (" + healthyVoters + " of " + voters + (voters == 1 ? " voter" : " voters")
                + " healthy).";
    }

    /** Returns that sentence without the counts and the final period. */
    public String summarize() {
        String tolerance = switch (members) {
            case 0 -> "cannot tolerate a member failure";
            case 1 -> "can tolerate 1 member failure";
            default -> "can tolerate " + members + " member failures";
        };
        return "The cluster " + tolerance;
    }
}
