package io.etcdagent.daemon.health.report;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Rank;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.Reason.Impact;
import java.util.List;
import java.util.Optional;

/**
 * One thing that is wrong.
 *
 * @param reason what is sent and shown
 * @param finding the measurement or the diagnosis behind it, if any
 */
public record Concern(DiagnosisId id, Rank rank, Reason reason, Optional<Finding> finding) {

    /** Creates a concern, which is a warning if it does no harm. */
    public static Concern of(DiagnosisId id, Rank.Harm harm, String message) {
        Concern concern = new Concern(id, Rank.of(id, harm), Reason.of(id, message), Optional.empty());
        return harm == Rank.Harm.NONE
                ? concern.with(concern.reason().withImpact(Impact.WARNING).withRank(id.urgency()))
                : concern.asProblem(concern.rank());
    }

    static Concern of(Finding finding, ClusterView view) {
        List<MemberId> suspects = finding.suspects(view);
        Concern concern = of(finding.id(), finding.rank(view).harm(), finding.describeWithSource(view))
                .about(suspects)
                .naming(finding.namedHosts(view))
                .basedOn(Optional.of(finding));
        return !finding.isReported() && suspects.equals(view.localId().stream().toList()) ? concern.local() : concern;
    }

    public Concern about(List<MemberId> members) {
        return with(reason.withMemberIds(members.stream().map(MemberId::hex).toList()));
    }

    /** Notes the hosts that the message names. */
    Concern naming(List<String> hosts) {
        return with(reason.withNamedHosts(hosts.isEmpty() ? null : hosts));
    }

    /** Marks this as the agent's word about its own host. */
    public Concern local() {
        return with(reason.withLocal(true));
    }

    public Concern withSteps(List<NextStep> steps) {
        return with(reason.withNext(steps));
    }

    public Concern consequenceIf(boolean condition) {
        return condition ? with(reason.withImpact(Impact.CONSEQUENCE)) : this;
    }

    Concern with(Reason newReason) {
        return new Concern(id, rank, newReason, finding);
    }

    Concern basedOn(Optional<Finding> source) {
        return new Concern(id, rank, reason, source);
    }

    Concern asProblem(Rank newRank) {
        return new Concern(id, newRank, reason.withImpact(Impact.PROBLEM).withRank(newRank.position()), finding);
    }

    boolean isAbout(Member member) {
        return reason.memberIds().contains(member.id().hex());
    }

    boolean has(Symptom symptom) {
        return finding.filter(found -> found.symptom() == symptom).isPresent();
    }
}
