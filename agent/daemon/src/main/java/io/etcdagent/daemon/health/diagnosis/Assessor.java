package io.etcdagent.daemon.health.diagnosis;

import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.cluster.assessment.Assessment.Data;
import io.etcdagent.daemon.cluster.assessment.Assessment.Host;
import io.etcdagent.daemon.cluster.assessment.Assessment.Membership;
import io.etcdagent.daemon.cluster.assessment.Assessment.ProcessState;
import io.etcdagent.daemon.cluster.assessment.Assessment.Remedy;
import io.etcdagent.daemon.cluster.assessment.Assessment.Remedy.Urgency;
import io.etcdagent.daemon.cluster.assessment.FirstStart;
import io.etcdagent.daemon.cluster.assessment.PeerSettings;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ConfigItem;
import io.etcdagent.daemon.cluster.view.ConfiguredMember;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.cluster.view.Rank;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.health.diagnosis.Evidence.ConditionResult;
import io.etcdagent.daemon.health.diagnosis.Failure.Severity;
import io.etcdagent.daemon.health.diagnosis.FailureMatcher.Match;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import io.etcdagent.daemon.operation.preflight.PreflightReport;
import io.etcdagent.daemon.operation.preflight.StartSafety;
import io.etcdagent.daemon.operation.preflight.StartSafety.Examination;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.Step;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Derives the {@link Assessment} from the evidence and the failures that match it. Performs no I/O. */
final class Assessor {

    private final Evidence evidence;
    private final List<Match> matches;
    private final Context context;
    private final FirstStart firstStart;

    private Assessor(Evidence evidence, List<Match> matches) {
        this.evidence = evidence;
        this.matches = matches;
        this.context = evidence.context();
        this.firstStart = FirstStartEvidence.judge(evidence);
    }

    /**
     * Returns the assessment.
     *
     * @param matches the failures, in the order of their rank
     * @param examined whether the evidence includes etcd's data and log
     */
    static Assessment assess(Evidence evidence, List<Match> matches, boolean examined) {
        Assessor assessor = new Assessor(evidence, matches);
        Context context = evidence.context();
        Data data = assessor.data();
        Membership membership = assessor.membership(data);
        Optional<Match> cause = assessor.cause();
        boolean locked = DiskEvidence.dataLocked(evidence).isMet();
        return new Assessment(
                new Host(
                        evidence.node(),
                        evidence.localConfig(),
                        context.rebuildSource(),
                        context.preflight().peerSettings(),
                        context.preflight().pod()),
                evidence.findings(),
                context.target(),
                assessor.member(),
                membership,
                data,
                locked,
                assessor.firstStart,
                context.uniqueWrites(),
                StartSafety.judge(
                        context.preflight(),
                        Optional.of(new Examination(evidence.cluster(), data, locked, context.uniqueWrites()))),
                assessor.process(),
                evidence.isStarting(),
                context.intent(),
                examined,
                assessor.remedy(membership, data),
                context.disruption(),
                context.refusingPeers(),
                context.peerUrlTaken(),
                cause.map(assessor::describe)
                        .orElseGet(() -> evidence.notServing().message()),
                cause.map(Match::failure)
                        .filter(failure -> failure.kind() != Failure.Kind.FINDING)
                        .map(Failure::id),
                cause.flatMap(Match::line),
                assessor.settingsInError(data),
                cause.flatMap(match -> match.osError(evidence)));
    }

    /** Returns the first match that keeps the local member from serving, or else the first of all. */
    private Optional<Match> cause() {
        return matches.stream()
                .filter(match -> match.local() && match.rank().harm() == Rank.Harm.OUTAGE)
                .findFirst()
                .or(() -> matches.stream().findFirst());
    }

    /**
     * Describes the cause, and that the data is missing too. Fixing the cause alone would let etcd start without it.
     */
    private String describe(Match cause) {
        return Stream.concat(
                        Stream.of(cause),
                        matches.stream().filter(match -> match.failure().id() == DiagnosisId.WIPED))
                .distinct()
                .map(match -> match.describe(evidence))
                .collect(Collectors.joining(" "));
    }

    /** Returns the settings that etcd's error concerns. The preflight names them where etcd does not. */
    private List<ConfigItem> settingsInError(Data data) {
        if (has(DiagnosisId.DATA_DIR_MISSING) || has(DiagnosisId.DATA_DIR_NOT_SET)) {
            return List.of(ConfigItem.setting("data-dir"));
        }
        if (firstStart != FirstStart.NO && has(DiagnosisId.CLUSTER_ID_MISMATCH)) {
            return List.of(ConfigItem.setting("initial-cluster-token"), ConfigItem.setting("initial-cluster"));
        }
        if (firstStart != FirstStart.NO && has(DiagnosisId.BOOTSTRAP_PEERS_UNREACHABLE)) {
            return List.of(ConfigItem.setting("initial-cluster-state"));
        }
        if (firstStart == FirstStart.NO && data != Data.USABLE && data != Data.UNKNOWN) {
            return List.of();
        }
        return evidence.localConfig().stream()
                .flatMap(config -> Stream.concat(
                        matches.stream()
                                .filter(match -> match.canExplainExit()
                                        || match.failure().id() == DiagnosisId.SETTINGS_REJECTED)
                                .filter(match -> match.failure().id() != DiagnosisId.UNIT_SETUP_FAILED)
                                .flatMap(match -> match.line().stream())
                                .map(line -> config.settings().findMentioned(line)),
                        FirstStartEvidence.relevantPreflight(evidence).predictedFailures().stream()
                                .map(finding -> finding.findConcerned(config.settings()))))
                .filter(names -> !names.isEmpty())
                .findFirst()
                .map(names -> names.stream().map(ConfigItem::setting).toList())
                .orElse(List.of());
    }

    private boolean has(DiagnosisId id) {
        return matches.stream().anyMatch(match -> match.failure().id() == id);
    }

    private Optional<ConfiguredMember.Membership> lookUp() {
        Optional<MemberList> list = context.target().members();
        return evidence.localConfig()
                .map(config -> ConfiguredMember.of(config, evidence.localId()))
                .flatMap(configured -> list.map(configured.withFallbackId(list)::findIn));
    }

    private boolean isAmbiguous() {
        return lookUp().orElse(null) instanceof ConfiguredMember.Membership.Ambiguous;
    }

    private Optional<Member> member() {
        return evidence.identity().entryIn(context.target());
    }

    private Membership membership(Data data) {
        if (evidence.cluster().replacementCluster().isPresent()) {
            return Membership.LISTED;
        }
        if (evidence.clonedHost().isMet()) {
            return Membership.NONE;
        }
        if (isAmbiguous()) {
            return Membership.AMBIGUOUS;
        }
        Optional<Member> member = member();
        if (member.isPresent() && !member.get().isStarted()) {
            return Membership.UNSTARTED;
        }
        if (member.isEmpty()
                && (data == Data.START_BLOCKED || (evidence.localId().isEmpty() && lookUp().isPresent()))) {
            return Membership.NONE;
        }
        // The agent's last known ID says nothing about data that has been replaced since.
        boolean ownsData = member.isPresent()
                && member.equals(evidence.disk().flatMap(disk -> disk.data().findOwner(context.target())));
        if ((!ownsData
                        && evidence.localId()
                                .filter(context.target()::confirmsAbsenceOf)
                                .isPresent())
                || (member.isEmpty() && isListNewerThanData())
                || (context.target().quorum() != Quorum.SERVING
                        && evidence.disk().filter(DiskEvidence::removed).isPresent())) {
            return Membership.REMOVED;
        }
        return member.isPresent() ? Membership.LISTED : Membership.UNKNOWN;
    }

    /**
     * Returns whether every responding member is at least as far as the local WAL. Without a quorum, only then does a
     * member list that lacks this member show a removal.
     */
    private boolean isListNewerThanData() {
        long listIndex = context.target()
                .statuses()
                .mapToLong(MemberStatus::raftIndex)
                .min()
                .orElse(0);
        return evidence.localId().isPresent()
                && evidence.disk()
                        .flatMap(DiskEvidence::wal)
                        .filter(wal -> wal.lastReplayedIndex() <= listIndex)
                        .isPresent();
    }

    private Data data() {
        PreflightReport preflight = context.preflight();
        if (preflight.has(Kind.VOLUME_NOT_MOUNTED)) {
            return Data.UNKNOWN;
        }
        if (preflight.has(Kind.START_BLOCKED)) {
            return Data.START_BLOCKED;
        }
        if (evidence.clonedHost().isMet()) {
            return Data.OTHER_MEMBER;
        }
        if (DiskEvidence.clusterIdMismatch(evidence).isMet()
                || evidence.disk()
                        .filter(disk -> disk.data().isForeignTo(context.target()))
                        .isPresent()) {
            return Data.OTHER_CLUSTER;
        }
        ConditionResult present = DiskEvidence.dataPresent(evidence);
        // A wrapper may keep the data of a serving member at a path that its settings do not show.
        if (preflight.has(Kind.NO_DATA) || (present.isUnmet() && process() != ProcessState.SERVING)) {
            return Data.ABSENT;
        }
        if ((preflight.has(Kind.WRONG_DATA) || preflight.has(Kind.CLUSTER_REPLACED))
                && process() != ProcessState.SERVING) {
            return evidence.cluster().successor().isEmpty()
                            && DiskEvidence.memberIdMismatch(evidence).isMet()
                    ? Data.OTHER_MEMBER
                    : Data.OTHER_CLUSTER;
        }
        if (isAmbiguous() && evidence.inMemberList().isUnmet()) {
            return Data.OTHER_MEMBER;
        }
        if (DiskEvidence.rolledBack(evidence).isMet()) {
            return DiskEvidence.implausibleRollbackClaim(evidence).isPresent() ? Data.SUSPECT : Data.ROLLED_BACK;
        }
        if (preflight.has(Kind.WAL_UNUSABLE)
                || preflight.has(Kind.DATABASE_DAMAGED)
                || evidence.localMember().filter(evidence.cluster()::isDiverged).isPresent()) {
            return Data.DAMAGED;
        }
        // In a restart loop, the log may be that of an invocation that has not exited yet.
        boolean mayBeRemoved = evidence.cluster().members().isEmpty()
                && evidence.observation().isInRestartLoop()
                && evidence.observation().unitMatches(unit -> unit.result() == ServiceResult.SUCCESS);
        Data withoutFinding = mayBeRemoved ? Data.SUSPECT : Data.USABLE;
        return matches.stream()
                .flatMap(match -> dataShownBy(match).stream())
                .min(Comparator.comparing(data -> data == Data.SUSPECT))
                .orElse(present.isMet() ? withoutFinding : Data.UNKNOWN);
    }

    private static Optional<Data> dataShownBy(Match match) {
        if (match.failure().id() == DiagnosisId.REMOVED && !match.isConfirmed()) {
            return Optional.of(Data.SUSPECT);
        }
        return match.failure()
                .data()
                // Any host that reaches the peer port can make etcd log that it has another member's ID.
                .filter(data -> data != Data.OTHER_MEMBER || match.proven())
                .map(data -> match.isConfirmed() ? data : Data.SUSPECT);
    }

    private ProcessState process() {
        ClusterView cluster = evidence.cluster();
        // A learner answers without a quorum.
        if (cluster.clusterMismatch().isEmpty()
                && cluster.quorum() == Quorum.SERVING
                && evidence.localMember().filter(cluster::isServing).isPresent()) {
            return ProcessState.SERVING;
        }
        UnitState unit = evidence.observation().unit().orElse(null);
        if (unit == null) {
            return ProcessState.UNKNOWN;
        }
        if (unit.isAutoRestarting()) {
            return ProcessState.CRASH_LOOP;
        }
        return unit.isDown() ? ProcessState.DOWN : ProcessState.RUNNING;
    }

    /**
     * Returns the most urgent manual fix. A fault that is not the cause counts only if it would also fail the next
     * start, with whatever data.
     */
    private Optional<Remedy> remedy(Membership membership, Data data) {
        boolean settingsPending = context.preflight()
                .peerSettings()
                .filter(PeerSettings::isPending)
                .isPresent();
        if (settingsPending
                && (evidence.cluster().successor().isPresent()
                        || (membership == Membership.REMOVED && process() != ProcessState.SERVING))) {
            // The agent uses the settings of a running etcd, and a replacement refuses outdated ones.
            Step stop = Step.here("To let a new member use etcd's new peer URL", Control.STOP);
            return Optional.of(new Remedy(List.of(stop), Urgency.BLOCKING));
        }
        // No value of ETCD_INITIAL_CLUSTER lets a host join that has not been added.
        boolean unlisted = membership == Membership.NONE || membership == Membership.REMOVED;
        // A new host that has a member's name may be meant to take its place. The planner offers both.
        boolean namesake = membership == Membership.AMBIGUOUS && data == Data.ABSENT;
        return matches.stream()
                .filter(match -> !(namesake && match.failure().id() == DiagnosisId.PEER_URL_MISMATCH))
                .filter(match -> !(unlisted && match.failure().id() == DiagnosisId.INITIAL_CLUSTER_MISMATCH))
                .flatMap(match -> {
                    Failure failure = match.failure();
                    List<Step> steps = failure.advice().stream()
                            .flatMap(advice -> advice.steps(evidence).stream())
                            .toList();
                    return steps.isEmpty() ? Stream.empty() : Stream.of(new Remedy(steps, urgency(match)));
                })
                .min(Comparator.comparing(Remedy::urgency));
    }

    private Urgency urgency(Match match) {
        if (match.failure().retry()) {
            return Urgency.BEFORE_RETRY;
        }
        boolean severe = match.failure().severity().compareTo(Severity.BLOCKING) <= 0;
        // A stopped member is started even if the agent cannot query the others.
        boolean couldStart =
                evidence.isUnitInactive() && !DiskEvidence.dataLocked(evidence).isMet();
        boolean measured = match.proven() && (match.failure().severity() == Severity.FATAL || !couldStart);
        return severe && (measured || cause().equals(Optional.of(match))) ? Urgency.BLOCKING : Urgency.MINOR;
    }
}
