package io.etcdagent.daemon.health.report;

import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Findings;
import io.etcdagent.daemon.cluster.view.HealthCheck;
import io.etcdagent.daemon.cluster.view.NodeIdentity;
import io.etcdagent.daemon.cluster.view.Rank;
import io.etcdagent.daemon.cluster.view.Rank.Harm;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.health.diagnosis.FindingExchange;
import io.etcdagent.daemon.health.diagnosis.Recommendation;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.operation.preflight.PreflightFinding;
import io.etcdagent.daemon.operation.preflight.PreflightReport;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.DiagnosisId.Basis;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.Reason.Impact;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BinaryOperator;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;

/**
 * The one list of what is wrong, which every screen, the metrics and the incidents read. Performs no I/O.
 *
 * @param all the problems by {@link Rank}, then their consequences, then the warnings. What has changed and what etcd
 *     says about the first problem stand next to it
 * @param cluster those that degrade the cluster
 * @param node those that degrade this node
 */
public record Concerns(List<Concern> all, List<Concern> cluster, List<Concern> node) {

    private static final Comparator<Concern> ORDER = Comparator.comparing(
            Concern::reason, Comparator.comparing(Reason::impact).thenComparingInt(Reason::rank));

    /**
     * What is known beside the health check.
     *
     * @param maintenance that a member is or may be down for maintenance, which degrades the cluster
     * @param fromChecks the warnings, and the problems that degrade only this node
     * @param diagnosis why the local member is unhealthy, and what follows from that
     * @param missingVolume that the local member runs although the volume with its data is not mounted
     * @param suspectsChange whether the next step is about a change since a member last worked
     */
    public record Inputs(
            Optional<Concern> maintenance,
            List<Concern> fromChecks,
            List<Concern> diagnosis,
            Optional<Concern> missingVolume,
            boolean suspectsChange) {

        boolean isDiagnosed() {
            return !diagnosis.isEmpty();
        }

        /** Returns whether it is no surprise that the member does not serve. */
        boolean accountsFor(Member member, ClusterView view) {
            return (isDiagnosed() && view.isLocal(member))
                    || maintenance.filter(work -> work.isAbout(member)).isPresent();
        }
    }

    /** Builds the list. Within a rank, the order is that in which the planner attends to them. */
    public static Concerns of(HealthCheck health, NodeIdentity identity, Inputs inputs) {
        ClusterView view = health.cluster();
        ProbeConcerns probes = new ProbeConcerns(health, identity, inputs);
        List<Concern> findings = describeFindings(health.findings(), inputs);
        List<Concern> dataLoss = probes.dataLoss();
        List<Concern> quorum = probes.quorum();
        List<Concern> alarms = probes.alarms();
        List<Concern> aboutMembers = probes.members();
        List<Concern> members = aboutMembers.stream()
                .filter(concern -> concern.rank().harm() != Harm.NONE)
                .toList();
        List<Concern> host = probes.host();
        List<Concern> maintenance = inputs.maintenance().stream().toList();
        List<Concern> checks = inputs.fromChecks().stream()
                .filter(check -> check.rank().harm() != Harm.NONE)
                .toList();
        List<Concern> ownFindings =
                findings.stream().filter(finding -> isAboutNode(finding, view)).toList();

        // Without a quorum, only this host knows its own cause. One that is no member cannot be why the quorum is
        // missing.
        List<Concern> ownCause = inputs.diagnosis().stream()
                .filter(cause -> !cause.reason().memberIds().isEmpty())
                .toList();
        List<Concern> all = sort(List.of(
                dataLoss, ownCause, quorum, inputs.diagnosis(), alarms, findings, host, members, maintenance, checks));
        List<Concern> warnings = Stream.concat(
                        health.findings().stream()
                                .filter(finding -> finding.rank(view).harm() == Harm.NONE)
                                .map(finding -> describeWarning(finding, view)),
                        Stream.concat(inputs.fromChecks().stream(), aboutMembers.stream())
                                .filter(check -> check.rank().harm() == Harm.NONE)
                                .map(check ->
                                        check.consequenceIf(all.stream().anyMatch(problem -> covers(problem, check)))))
                .toList();
        Concerns concerns = new Concerns(
                addWarnings(all, warnings, health.findings(), inputs.suspectsChange()),
                sort(List.of(dataLoss, quorum, alarms, findings, members, maintenance)),
                sort(List.of(dataLoss, ownFindings, host, checks)));
        return inputs.missingVolume()
                .map(volume -> concerns.blameVolume(volume, view))
                .orElse(concerns);
    }

    /**
     * Puts the volume in the place of what only shows its absence. An etcd on the bare mount point looks as if it had
     * lost its writes, but they are on the volume.
     */
    private Concerns blameVolume(Concern volume, ClusterView view) {
        Predicate<Concern> isEffect = concern -> switch (concern.id()) {
            case LOST_WRITES -> true;
            case ROLLED_BACK, PREFLIGHT, VOLUME_NOT_MOUNTED ->
                view.localMember().filter(concern::isAbout).isPresent();
            default -> false;
        };
        // The harm is the same, whatever its cause is called.
        Concern cause = volume.asProblem(all.stream()
                .filter(isEffect)
                .map(Concern::rank)
                .reduce(volume.rank(), BinaryOperator.minBy(Comparator.naturalOrder())));
        UnaryOperator<List<Concern>> replace = concerns -> sort(List.of(
                List.of(cause), concerns.stream().filter(isEffect.negate()).toList()));
        return new Concerns(replace.apply(all), replace.apply(cluster), replace.apply(node));
    }

    /** Returns the cause that a diagnosis has found for the local member, and any writes that its plan would give up. */
    public static List<Concern> describe(Recommendation diagnosed) {
        Assessment state = diagnosed.assessment();
        DiagnosisId id = diagnosed.localCause().orElse(null);
        // If the whole cluster was restored, the local etcd is a part of it, and has no fault of its own.
        if (id == null || state.cluster().replacementCluster().isPresent()) {
            return List.of();
        }
        // A host that is not a member cannot be why the quorum is missing.
        boolean unlisted = state.member().isEmpty() && state.cluster().waitsForOthers();
        Rank rank = Rank.of(id, Harm.OUTAGE).atBest(unlisted ? Basis.INFERRED : Basis.PROVEN);
        Concern cause = Concern.of(id, Harm.OUTAGE, state.cause()).basedOn(FindingExchange.toFinding(diagnosed));
        return Stream.concat(
                        Stream.of(cause.with(
                                cause.reason().withLogLine(state.logLine().orElse(null)))),
                        diagnosed.writesAtStake().stream()
                                .map(notice -> Concern.of(DiagnosisId.UNIQUE_WRITES, Harm.OUTAGE, notice.summary())
                                        .withSteps(notice.next())))
                .map(concern -> concern.asProblem(rank)
                        .about(state.member().map(Member::id).stream().toList())
                        .local())
                .toList();
    }

    /** Returns the value for {@link Inputs#missingVolume}. Why a member does not run is left to the diagnosis. */
    public static Optional<Concern> describeMissingVolume(
            PreflightReport preflight, ClusterView view, Spelling spelling) {
        return preflight.findings().stream()
                .filter(finding -> finding.kind() == PreflightFinding.Kind.VOLUME_NOT_MOUNTED
                        && view.localStatus().isPresent())
                .findFirst()
                .map(finding -> Concern.of(
                                DiagnosisId.VOLUME_NOT_MOUNTED,
                                Harm.IMPAIRMENT,
                                finding.message() + " etcd is running without it.")
                        .withSteps(spelling.spell(finding.nextSteps()))
                        .about(view.localId().stream().toList())
                        .local());
    }

    /** Returns a copy in which each concern has the given steps. */
    public Concerns withSteps(Function<Concern, List<NextStep>> steps) {
        return new Concerns(
                all.stream()
                        .map(concern -> concern.withSteps(steps.apply(concern)))
                        .toList(),
                cluster,
                node);
    }

    /** Returns the list as it is sent, with the evidence of the failures that a diagnosis has matched. */
    public List<Reason> toReasons(List<Reason> matches) {
        List<Reason> reasons = new ArrayList<>();
        List<Reason> unused = new ArrayList<>(matches);
        for (Concern concern : all) {
            Reason reason = concern.reason();
            Optional<Reason> evidence = unused.stream()
                    .filter(match -> match.is(concern.id())
                            && (!match.local()
                                    || reason.local()
                                    || match.message().equals(reason.message())))
                    .findFirst();
            evidence.ifPresent(unused::remove);
            reasons.add(evidence.map(match -> reason.withDetails(match.details().stream()
                                    .filter(detail -> !reason.message().contains(detail))
                                    .toList())
                            .withNamedHosts(
                                    reason.namedHosts() == null && reason.local()
                                            ? match.namedHosts()
                                            : reason.namedHosts())
                            .withCaution(match.caution())
                            .withRecovery(match.recovery()))
                    .orElse(reason));
        }
        matches.stream()
                .filter(match -> all.stream().noneMatch(concern -> match.is(concern.id())))
                .forEach(match -> reasons.add(match.withImpact(Impact.CONSEQUENCE)));
        reasons.sort(Comparator.comparing(Reason::impact));
        return reasons;
    }

    private static List<Concern> sort(List<List<Concern>> parts) {
        return parts.stream().flatMap(List::stream).distinct().sorted(ORDER).toList();
    }

    /** Describes the findings that do harm. Several agents may have made the same one. */
    private static List<Concern> describeFindings(Findings findings, Inputs inputs) {
        ClusterView view = findings.view();
        Map<Finding.Fact, Finding> earlier = new HashMap<>();
        List<Concern> concerns = new ArrayList<>();
        for (Finding finding : findings.all()) {
            if (finding.rank(view).harm() != Harm.NONE && !earlier.containsKey(finding.fact())) {
                boolean diagnosed =
                        (finding.symptom() == Symptom.DOWN || finding.symptom().isLossOfFiles())
                                && !finding.isReported()
                                && inputs.isDiagnosed();
                concerns.add(Concern.of(finding, view)
                        .consequenceIf(diagnosed
                                || earlier.values().stream().anyMatch(better -> better.explains(finding, view))));
                earlier.put(finding.fact(), finding);
            }
        }
        return concerns;
    }

    /** Describes a finding that does no harm. Only its own host has the values of a change, and the line of a log. */
    private static Concern describeWarning(Finding finding, ClusterView view) {
        Concern concern = Concern.of(finding, view);
        return concern.with(
                finding.symptom() == Symptom.CHANGED && !finding.isReported()
                        ? concern.reason().withMessage(finding.describeValues(view))
                        : concern.reason().withLogLine(finding.clues().logLine().orElse(null)));
    }

    /** Returns whether a finding is a failed connection of this node, or keeps its member from serving. */
    private static boolean isAboutNode(Concern concern, ClusterView view) {
        Finding finding = concern.finding().orElseThrow();
        boolean local = view.localId().equals(Optional.of(finding.member()));
        return !finding.isReported()
                && (finding.is(Symptom.Category.CONNECTION)
                        || (local && concern.rank().harm() == Harm.OUTAGE));
    }

    /** Returns whether a problem says what a check warns of. */
    private static boolean covers(Concern problem, Concern warning) {
        return problem.id() == warning.id()
                && problem.reason().memberIds().equals(warning.reason().memberIds());
    }

    /** Appends the warnings, except that what has changed and what etcd says about the first cause join that cause. */
    private static List<Concern> addWarnings(
            List<Concern> problems, List<Concern> warnings, Findings findings, boolean suspectsChange) {
        List<Concern> all = new ArrayList<>(problems);
        List<Concern> rest = new ArrayList<>(warnings);
        rest.sort(Comparator.comparing(warning -> !warning.reason().local()));
        List<Concern> changes =
                rest.stream().filter(warning -> warning.has(Symptom.CHANGED)).toList();
        rest.removeAll(changes);
        if (!problems.isEmpty()) {
            Concern cause = problems.get(0);
            List<Concern> evidence = rest.stream()
                    .filter(warning -> supports(warning, cause, findings))
                    .toList();
            evidence.stream()
                    .filter(warning -> !warning.has(Symptom.REPEATED_WARNING))
                    .findFirst()
                    .map(warning -> warning.with(warning.reason()
                            .withMemberIds(cause.reason().memberIds())
                            .withLogLine(null)))
                    .ifPresent(warning -> all.add(1, warning.asProblem(cause.rank())));
            if (!evidence.isEmpty()
                    && problems.stream().allMatch(problem -> problem.reason().logLine() == null)) {
                all.set(
                        0,
                        cause.with(cause.reason()
                                .withLogLine(evidence.get(0).reason().logLine())));
            }
            boolean leads = suspectsChange && cause.rank().yieldsToChange();
            Rank rank = leads ? Rank.of(DiagnosisId.CHANGED, cause.rank().harm()) : cause.rank();
            all.addAll(
                    leads ? 0 : 1,
                    changes.stream().map(change -> change.asProblem(rank)).toList());
            // Without its quotation, a repeated warning adds nothing to a problem.
            rest.replaceAll(warning -> warning.consequenceIf(evidence.contains(warning)
                    || (warning.has(Symptom.REPEATED_WARNING)
                            && !warning.reason().local())));
        }
        all.addAll(sort(List.of(rest)));
        return all;
    }

    /**
     * Returns whether a warning is about the cause: it is from the unwell member, from a peer that rejects that member,
     * or from the host for which an unstarted member may have been meant.
     */
    private static boolean supports(Concern warning, Concern cause, Findings findings) {
        if (warning.has(Symptom.UNLISTED)) {
            return findings.view().allMembers().stream()
                    .anyMatch(member -> cause.isAbout(member) && !member.isStarted());
        }
        boolean rejects = warning.has(Symptom.REJECTS_CONNECTIONS);
        if ((rejects || warning.has(Symptom.REPEATED_WARNING))
                && warning.reason().local()
                && findings.isLocalMemberUnwell()) {
            return true;
        }
        return rejects
                && (cause.has(Symptom.CERTIFICATE_REJECTED) || cause.has(Symptom.ETCD_CANNOT_CONNECT))
                && cause.finding()
                        .orElseThrow()
                        .peers()
                        .contains(warning.finding().orElseThrow().member());
    }
}
