package io.etcdagent.datadir.snapshot;

import java.util.List;
import java.util.Optional;

/**
 * What is known about a copy.
 *
 * @param source the member whose data it has
 * @param revision its latest revision, or 0 if that is unreadable
 * @param remarks sentences that say what is missing or wrong. A verified copy may have some too
 * @param damage the first defect in the structure of a corrupt copy
 */
public record Proof(
        Verdict verdict, Members.Member source, long revision, List<String> remarks, Optional<String> damage) {

    public enum Verdict {
        /**
         * The copy is complete, its tree is sound, it has every write that was acknowledged before the request, and
         * another member has the same keys at its revision. The last is waived if the cluster has only one voter.
         */
        VERIFIED,

        /** The copy is complete and sound, but no quorum vouches for it. That is the best that can be had then. */
        NO_QUORUM,

        /** The copy is complete and sound, but the proof has failed although the cluster works. */
        UNPROVEN,

        /** Like {@link #UNPROVEN}, because the disk has no room for the snapshot to compare it with. */
        NO_ROOM,

        /** The copy has a damaged page, or differs from several members and equals none. */
        CORRUPT
    }

    /** Only such a copy may take the place of another. */
    public boolean isVerified() {
        return verdict == Verdict.VERIFIED;
    }

    /** Returns whether the request for the copy has succeeded. */
    public boolean isSuccess() {
        return isVerified() || verdict == Verdict.NO_QUORUM;
    }
}
