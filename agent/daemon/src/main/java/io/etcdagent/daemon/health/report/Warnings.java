package io.etcdagent.daemon.health.report;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Rank;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.WireEnum;
import java.util.List;
import java.util.Objects;
import java.util.Optional;

/** Turns the results of checks into concerns. */
public final class Warnings {

    private Warnings() {}

    /** Returns the warning about another member, whose agent publishes only the ID. Empty if the ID is not one about a host. */
    public static Optional<Concern> of(DiagnosisId id, Member member, NextStep step) {
        return id.hostWarning().map(summary -> {
            Concern concern = Concern.of(
                            id, Rank.Harm.NONE, summary + " on " + NextStep.sanitizeName(member.hostName()) + ".")
                    .about(List.of(member.id()))
                    .withSteps(List.of(step.on(member.hostName())));
            return concern.with(concern.reason().withSummary(summary));
        });
    }

    /** Returns a problem for a critical check, and a warning for one that warns. The check must be one of this agent. */
    public static Optional<Concern> of(CheckView check, ClusterView view) {
        if (check.state() != CheckState.CRITICAL && check.state() != CheckState.WARNING) {
            return Optional.empty();
        }
        DiagnosisId id = WireEnum.find(DiagnosisId.values(), check.id()).orElseThrow();
        Rank.Harm harm = check.state() == CheckState.CRITICAL ? Rank.Harm.IMPAIRMENT : Rank.Harm.NONE;
        Concern concern = Concern.of(id, harm, check.message()).withSteps(check.next());
        if (id.hostWarning().isEmpty()) {
            return Optional.of(concern);
        }
        Reason reason = concern.about(view.localId().stream().toList()).local().reason();
        double value = Objects.requireNonNullElse(check.value(), 0.0);
        Reason brief = reason.withSummary(id.hostWarning().orElseThrow());
        return Optional.of(concern.with(
                switch (id.brevity()) {
                    case PERCENT -> brief.withMeasurement(Math.round(value) + "%");
                    case PERCENT_ABOVE_THRESHOLD ->
                        check.state() == CheckState.WARNING
                                        && value <= Objects.requireNonNullElse(check.threshold(), 0.0)
                                ? reason
                                : brief.withMeasurement(Math.round(value) + "%");
                    case SUMMARY -> brief;
                    case MESSAGE -> reason;
                }));
    }
}
