package io.etcdagent.daemon.observation.monitor;

import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.observation.cluster.Finding;
import io.etcdagent.daemon.observation.cluster.Quorum;
import io.etcdagent.daemon.observation.cluster.Rank;
import io.etcdagent.daemon.observation.cluster.Rank.Basis;
import io.etcdagent.daemon.observation.cluster.Rank.Harm;
import io.etcdagent.daemon.observation.cluster.Symptom;
import io.etcdagent.daemon.observation.monitor.Verdicts.AdditionalReasons;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.ReasonKind;
import io.etcdagent.protocol.WireEnum;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Describes the findings of a health check, and orders them with all other reasons by their {@link Rank}. The first
 * problem is the headline, and its evidence follows it. Makes no requests.
 */
final class RankedReasons {
    /** The order within a rank, which is that in which the planner attends to them. Other kinds come last. */
    private static final List<ReasonKind> KIND_ORDER =
            List.of(ReasonKind.QUORUM, ReasonKind.DIAGNOSIS, ReasonKind.ALARM, ReasonKind.FINDING);

    private final ClusterView view;
    private final AdditionalReasons additional;

    /** The findings that affect the verdicts, by their description. */
    private final Map<Reason, Finding> problems = new LinkedHashMap<>();

    RankedReasons(ClusterView view, AdditionalReasons additional) {
        this.view = view;
        this.additional = additional;
        Set<Finding.Fact> facts = new HashSet<>();
        for (Finding finding : view.findings()) {
            // Several agents may have made the same finding.
            if (finding.rank(view).harm() != Harm.NONE && facts.add(finding.fact())) {
                problems.put(describe(finding).consequenceIf(isExplained(finding)), finding);
            }
        }
    }

    private boolean isExplained(Finding finding) {
        boolean diagnosed = (finding.symptom() == Symptom.DOWN || finding.symptom() == Symptom.PREFLIGHT)
                && !finding.isReported()
                && additional.diagnosis().isPresent();
        return diagnosed || problems.values().stream().anyMatch(better -> better.explains(finding, view));
    }

    /** Returns the findings that degrade the cluster. */
    List<Reason> clusterFindings() {
        return List.copyOf(problems.keySet());
    }

    /** Returns the findings that degrade this node: its failed connections, and what keeps its member from serving. */
    List<Reason> nodeFindings() {
        return problems.entrySet().stream()
                .filter(entry -> isAboutNode(entry.getValue()))
                .map(Map.Entry::getKey)
                .toList();
    }

    private boolean isAboutNode(Finding finding) {
        boolean local = view.localId().equals(Optional.of(finding.member()));
        return !finding.isReported()
                && (finding.is(Symptom.Category.CONNECTION)
                        || (local && finding.rank(view).harm() == Harm.OUTAGE));
    }

    /** Returns the distinct reasons: the problems by rank, and then their consequences. */
    List<Reason> sort(List<Reason> reasons) {
        return reasons.stream()
                .distinct()
                .sorted(Comparator.comparing(Reason::impact)
                        .thenComparing(this::rank)
                        .thenComparingLong(reason -> KIND_ORDER.stream()
                                .takeWhile(kind -> !reason.is(kind))
                                .count()))
                .toList();
    }

    private Rank rank(Reason reason) {
        Finding finding = problems.get(reason);
        if (finding != null) {
            return finding.rank(view);
        }
        List<Member> members = membersOf(reason);
        Harm harm = members.stream().allMatch(view::isServing) ? Harm.IMPAIRMENT : Harm.OUTAGE;
        Harm localHarm = view.localMember().filter(view::isServing).isPresent() ? Harm.IMPAIRMENT : Harm.OUTAGE;
        return switch (WireEnum.find(ReasonKind.values(), reason.kind()).orElseThrow()) {
            case OTHER_CLUSTER ->
                Rank.of(
                        view.otherClusters().isEmpty() ? DiagnosisId.STRAY_MEMBER : DiagnosisId.TWO_CLUSTERS,
                        Harm.OUTAGE);
            case LOST_WRITES -> Rank.of(DiagnosisId.LOST_WRITES, harm);
            case QUORUM -> Rank.of(DiagnosisId.NO_QUORUM, Harm.OUTAGE);
            case DIAGNOSIS -> {
                // A host that is not a member cannot be why the quorum is missing.
                boolean unlisted = reason.memberIds().isEmpty() && view.waitsForOthers();
                yield Rank.of(additional.diagnosis().orElseThrow().id(), Harm.OUTAGE)
                        .atBest(unlisted ? Basis.INFERRED : Basis.PROVEN);
            }
            case ALARM ->
                view.alarms().isEmpty() || view.quorum() != Quorum.SERVING
                        ? new Rank(Harm.IMPAIRMENT, Basis.INFERRED)
                        : new Rank(Harm.OUTAGE, Basis.STATED);
            case MEMBER, UNIT -> {
                if (members.stream().map(Member::id).anyMatch(view.rolledBackMembers()::containsKey)) {
                    yield Rank.of(DiagnosisId.ROLLED_BACK, Harm.OUTAGE);
                }
                yield members.stream().allMatch(Member::isStarted)
                        ? new Rank(members.isEmpty() ? localHarm : harm, Basis.INFERRED)
                        : Rank.of(DiagnosisId.MEMBER_NOT_STARTED, harm);
            }
            default -> new Rank(harm, Basis.INFERRED);
        };
    }

    /**
     * Returns the sorted reasons with those that affect no verdict. What has changed and what etcd says about the first
     * cause join that cause, and the other warnings come last.
     */
    List<Reason> withEvidence(List<Reason> sorted) {
        List<Reason> reasons = new ArrayList<>(sorted);
        List<Finding> evidence = List.of();
        if (!sorted.isEmpty()) {
            Reason cause = sorted.get(0);
            evidence = findingsLocalFirst()
                    .filter(finding -> supports(finding, cause))
                    .toList();
            evidence.stream()
                    .filter(finding -> finding.symptom() != Symptom.REPEATED_WARNING)
                    .findFirst()
                    .ifPresent(finding -> reasons.add(1, describe(finding).about(cause.memberIds())));
            if (sorted.stream().allMatch(reason -> reason.logLine() == null) && !evidence.isEmpty()) {
                reasons.set(
                        0, cause.withLogLine(evidence.get(0).clues().logLine().orElse(null)));
            }
            reasons.addAll(additional.suspectsChange() && rank(cause).yieldsToChange() ? 0 : 1, describeChanges());
        }
        for (Finding finding : view.findings()) {
            // A finding of this host that is also one of its checks is reported as that check.
            if (finding.rank(view).harm() == Harm.NONE
                    && finding.symptom() != Symptom.CHANGED
                    && (finding.isReported() || !finding.symptom().isCheck())) {
                // Without its quotation, a repeated warning adds nothing to a problem.
                boolean unquoted =
                        !sorted.isEmpty() && finding.isReported() && finding.symptom() == Symptom.REPEATED_WARNING;
                reasons.add(Reason.warning(ReasonKind.FINDING, finding.describeWithSource(view))
                        .about(suspects(finding))
                        .withLogLine(finding.clues().logLine().orElse(null))
                        .consequenceIf(unquoted || evidence.contains(finding)));
            }
        }
        return reasons.stream().distinct().toList();
    }

    /**
     * Returns whether a warning is about the cause: it is from the unwell member, from a peer that rejects that member,
     * or from the host for which an unstarted member may have been meant.
     */
    private boolean supports(Finding warning, Reason cause) {
        if (warning.symptom() == Symptom.UNLISTED) {
            return !membersOf(cause).stream().allMatch(Member::isStarted);
        }
        if (warning.symptom() != Symptom.REJECTS_CONNECTIONS && warning.symptom() != Symptom.REPEATED_WARNING) {
            return false;
        }
        if (!warning.isReported() && view.isLocalMemberUnwell()) {
            return true;
        }
        Finding finding = problems.get(cause);
        return finding != null
                && warning.symptom() == Symptom.REJECTS_CONNECTIONS
                && (finding.symptom() == Symptom.CERTIFICATE_REJECTED
                        || finding.symptom() == Symptom.ETCD_CANNOT_CONNECT)
                && finding.peers().contains(warning.member());
    }

    /** Describes what has changed on each member since it last worked. Only its own host has the values. */
    private List<Reason> describeChanges() {
        return findingsLocalFirst()
                .filter(finding -> finding.symptom() == Symptom.CHANGED)
                .map(change -> change.isReported()
                        ? describe(change)
                        : Reason.problem(ReasonKind.FINDING, change.describeValues(view))
                                .about(suspects(change)))
                .toList();
    }

    private List<Member> membersOf(Reason reason) {
        return view.members().stream()
                .flatMap(list -> list.members().stream())
                .filter(member -> reason.memberIds().contains(member.id().hex()))
                .toList();
    }

    private Stream<Finding> findingsLocalFirst() {
        return view.findings().stream().sorted(Comparator.comparing(Finding::isReported));
    }

    private Reason describe(Finding finding) {
        return Reason.problem(ReasonKind.FINDING, finding.describeWithSource(view))
                .about(suspects(finding));
    }

    private List<String> suspects(Finding finding) {
        return finding.suspects(view).stream().map(MemberId::hex).toList();
    }
}
