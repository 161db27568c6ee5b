package io.etcdagent.daemon.cluster.view;

import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.DiagnosisId.Basis;
import java.util.Comparator;
import java.util.List;

/**
 * The position of a cause among all others: what does the most harm comes first, and then what has the best evidence.
 * Diagnoses, findings, the preflight and the thresholds all have a {@link DiagnosisId}, so they are ranked alike.
 *
 * <p>The rank selects the headline, the finding that the planner attends to, the first entry of {@code diagnose} and
 * what is published. It decides no gate, and never whether data may be given up.
 */
public record Rank(Harm harm, Basis basis) implements Comparable<Rank> {
    private static final Comparator<Rank> ORDER =
            Comparator.comparing(Rank::harm).thenComparing(Rank::basis);

    /** What a cause does to the cluster, worst first. */
    public enum Harm {
        /** The cluster has lost writes, or two clusters accept them. */
        DATA_LOSS,
        /** A member or the cluster does not serve. */
        OUTAGE,
        /** The members concerned serve, but clients notice, or a restart would fail. */
        IMPAIRMENT,
        /** It is only a warning. */
        NONE
    }

    /**
     * Ranks a cause.
     *
     * @param harm what it does to the members. A loss of the cluster's data counts as such even if they all serve
     */
    public static Rank of(DiagnosisId cause, Harm harm) {
        return new Rank(cause.losesWrites() ? Harm.DATA_LOSS : harm, cause.basis());
    }

    /** Returns a number that sorts as this rank does. */
    public int position() {
        return List.of(Harm.values()).indexOf(harm) * Basis.values().length
                + List.of(Basis.values()).indexOf(basis);
    }

    /** Returns this rank, lowered if its evidence is better than the given kind. */
    public Rank atBest(Basis limit) {
        return basis.compareTo(limit) < 0 ? new Rank(harm, limit) : this;
    }

    /** Returns whether a change that could explain this cause goes before it. Otherwise the change follows it. */
    public boolean yieldsToChange() {
        return basis.compareTo(Basis.CHANGED) > 0;
    }

    @Override
    public int compareTo(Rank other) {
        return ORDER.compare(this, other);
    }
}
