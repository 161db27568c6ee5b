package io.etcdagent.daemon.cluster.view;

import io.etcdagent.daemon.cluster.view.HighWaterMarks.Claim;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Mark;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Marks;
import io.etcdagent.daemon.etcd.model.MemberId;
import java.util.Optional;

/**
 * Whether a member's log lacks entries that were once durable on its disk. {@link #judge} is the only place that
 * compares a member's position with its marks.
 *
 * @param expected the mark that the log does not reach, or {@link Mark#NONE}
 * @param claim the source of that mark, if the verdict is {@link Verdict#CLAIMED}
 */
public record Rollback(Verdict verdict, Mark expected, Optional<Claim> claim) {

    public enum Verdict {
        /** The log reaches every known mark. It may have caught up since a rollback. */
        NO,
        /** The log ends before a mark in etcd, which any client can write. */
        CLAIMED,
        /** The log ends before a mark that this host has observed. */
        PROVEN,
        /** The end of the log is unknown, or there is no mark. */
        UNKNOWN
    }

    public static final Rollback UNKNOWN = new Rollback(Verdict.UNKNOWN, Mark.NONE, Optional.empty());

    /**
     * Judges a member's log. Performs no I/O.
     *
     * @param end the last entry of the log before the member has contacted its peers; empty if it is unknown
     */
    public static Rollback judge(MemberId member, Optional<Mark> end, Marks marks) {
        if (end.isEmpty() || !marks.has(member)) {
            return UNKNOWN;
        }
        Mark observed = marks.observed().getOrDefault(member, Mark.NONE);
        if (end.get().isMissingEntriesOf(observed)) {
            return new Rollback(Verdict.PROVEN, observed, Optional.empty());
        }
        Claim claim = marks.published().get(member);
        return claim != null && end.get().isMissingEntriesOf(claim.mark())
                ? new Rollback(Verdict.CLAIMED, claim.mark(), Optional.of(claim))
                : new Rollback(Verdict.NO, Mark.NONE, Optional.empty());
    }

    /** Returns whether the log ends before a mark. A claim counts, because restoring a host also restores its own mark. */
    public boolean isBehind() {
        return verdict == Verdict.PROVEN || verdict == Verdict.CLAIMED;
    }
}
