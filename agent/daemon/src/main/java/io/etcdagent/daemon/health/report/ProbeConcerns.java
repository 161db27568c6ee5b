package io.etcdagent.daemon.health.report;

import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.ClusterSentences;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Findings;
import io.etcdagent.daemon.cluster.view.HealthCheck;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.HostIdentity;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.cluster.view.NodeIdentity;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.cluster.view.Rank.Harm;
import io.etcdagent.daemon.cluster.view.RemainingQuorum;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.space.MemberQuotas;
import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.Step;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Says what the responses of the members and of systemd show by themselves, and what of that is only a consequence. */
final class ProbeConcerns {
    private final HealthObservation observation;
    private final ClusterView view;
    private final Findings findings;
    private final NodeIdentity node;
    private final Concerns.Inputs inputs;

    ProbeConcerns(HealthCheck health, NodeIdentity node, Concerns.Inputs inputs) {
        this.observation = health.observation();
        this.findings = health.findings();
        this.view = health.cluster();
        this.node = node;
        this.inputs = inputs;
    }

    /** Returns the most severe concerns, which apply to both the cluster and this node. */
    List<Concern> dataLoss() {
        return Stream.concat(
                        ClusterSentences.describeOtherClusters(view).stream()
                                .map(message -> Concern.of(DiagnosisId.TWO_CLUSTERS, Harm.DATA_LOSS, message)),
                        view.dataLoss().cluster().stream()
                                .map(message -> Concern.of(DiagnosisId.LOST_WRITES, Harm.DATA_LOSS, message)))
                .toList();
    }

    List<Concern> quorum() {
        DiagnosisId id = view.quorum() == Quorum.UNKNOWN && !lacksQuorum(view)
                ? DiagnosisId.QUORUM_UNKNOWN
                : DiagnosisId.NO_QUORUM;
        return describeQuorum(view).stream()
                .map(message -> Concern.of(id, Harm.OUTAGE, message)
                        .consequenceIf(view.replacementCluster().isPresent()
                                || findings.quorumLossCause().isPresent()))
                .toList();
    }

    /** Returns why the cluster is not available, unless it is, or the findings about its certificates say so. */
    private static Optional<String> describeQuorum(ClusterView view) {
        if (view.members().isEmpty()) {
            return Optional.of(
                    view.missingInitialPeers().isEmpty()
                            ? "No member list is available from the local etcd, its data or the cache: "
                                    + view.alarmsFailure().orElse("unknown error") + "."
                            : describeMissing(view.missingInitialPeers(), false));
        }
        if (view.quorum() == Quorum.SERVING) {
            return Optional.empty();
        }
        if (!view.isListUnconfirmed() && view.statusByMember().isEmpty()) {
            return Optional.of("The cluster has a quorum, but no voter accepts new connections.");
        }
        if (view.isMajorityFailingTls()) {
            return Optional.empty();
        }
        List<Member> missing = view.members().get().voters().stream()
                .filter(voter -> isMissing(voter, view))
                .toList();
        if (missing.isEmpty()) {
            return Optional.of(
                    view.bootstrapping() && lacksQuorum(view)
                            ? "This host has seen no leader since its data was created."
                            : view.quorum().describe());
        }
        // A host on which only etcd is down would refuse the connections.
        boolean silent =
                missing.size() > 1 && missing.stream().allMatch(voter -> view.liveness(voter) == Liveness.UNKNOWN);
        return Optional.of(describeMissing(
                        missing.stream().map(Member::hostName).sorted().toList(), view.quorum() == Quorum.LOST)
                + (silent ? " Their ports cannot be reached: their hosts are down or cut off from this one." : ""));
    }

    private static String describeMissing(List<String> names, boolean proven) {
        return (proven ? "There is no quorum" : "This host reaches no quorum") + ", because " + Place.joinNames(names)
                + (names.size() == 1 ? " does" : " do") + " not respond.";
    }

    static boolean lacksQuorum(ClusterView view) {
        return view.quorum() == Quorum.LOST
                || view.quorum() == Quorum.UNREACHABLE
                || !view.missingInitialPeers().isEmpty();
    }

    /** Returns whether the member is named as a cause of the missing quorum. */
    private static boolean isMissing(Member member, ClusterView view) {
        return lacksQuorum(view) && !member.learner() && view.liveness(member) != Liveness.ALIVE;
    }

    List<Concern> alarms() {
        List<Concern> concerns = new ArrayList<>();
        if (view.members().isEmpty()) {
            return concerns;
        }
        boolean serving = view.quorum() == Quorum.SERVING;
        Harm harm = serving ? Harm.OUTAGE : Harm.IMPAIRMENT;
        for (Alarm alarm : view.alarms()) {
            if (!alarm.isNoSpace()) {
                concerns.add(Concern.of(
                                alarm.is(Alarm.Type.CORRUPT) ? DiagnosisId.CORRUPT : DiagnosisId.ALARM,
                                harm,
                                view.isOrphaned(alarm)
                                        ? "An old " + alarm.kind() + " alarm is still active, although its member "
                                                + name(alarm.member()) + " has been removed."
                                        : "Alarm " + alarm.kind() + " is active on " + name(alarm.member()) + ".")
                        .about(List.of(alarm.member())));
            }
        }
        // The members usually fill up together, and one alarm is enough to stop the writes on all of them.
        List<MemberId> full = view.alarms().stream()
                .filter(Alarm::isNoSpace)
                .map(Alarm::member)
                .toList();
        if (!full.isEmpty()) {
            String names =
                    Place.joinWords(full.stream().map(this::name).sorted().toList());
            concerns.add(Concern.of(
                            DiagnosisId.NO_SPACE,
                            harm,
                            MemberQuotas.of(view)
                                    .explainAlarm()
                                    .orElse("Writes are refused, because the database has reached its quota on " + names
                                            + " (alarm NOSPACE)."))
                    .about(full));
        }
        if (Alarm.mayBeIncomplete(view.alarms())) {
            concerns.add(
                    impairment(DiagnosisId.ALARM, "More alarms may be active. Any client of etcd can raise them."));
        }
        view.alarmsFailure().ifPresent(failure -> {
            concerns.add(impairment(DiagnosisId.ALARM, "Cannot read the alarms: " + failure + ".")
                    .consequenceIf(!serving));
            // A member's status includes its alarms as errors, even without a quorum.
            view.statusByMember().forEach((member, status) -> {
                // A missing leader is reported separately.
                List<String> errors = status.errors().stream()
                        .filter(error -> !error.equals("etcdserver: no leader")
                                || !status.leader().isNone())
                        .toList();
                if (!errors.isEmpty()) {
                    concerns.add(impairment(
                                    DiagnosisId.ALARM,
                                    view.name(member) + " reports errors: " + String.join("; ", errors))
                            .about(List.of(member.id())));
                }
            });
        });
        return concerns;
    }

    List<Concern> members() {
        List<Concern> concerns = new ArrayList<>();
        List<Member> members = view.allMembers().stream()
                .sorted(Comparator.comparing(Member::name))
                .toList();
        members.stream().filter(member -> !isExplained(member)).forEach(member -> concerns.addAll(describe(member)));
        for (Member member : members) {
            ClusterSentences.describeAbsence(view, member)
                    .ifPresent(message -> concerns.add(about(List.of(member), DiagnosisId.MEMBER_ABSENT, message)));
            if (member.learner() && view.isServing(member) && !view.isStandby(member)) {
                concerns.add(about(
                                List.of(member),
                                DiagnosisId.LEARNER_BEHIND,
                                view.name(member) + " is a learner that has not caught up.")
                        .consequenceIf(inputs.accountsFor(member, view)));
            }
        }
        addLeaders(concerns);
        addVersions(concerns);
        describeListAge().ifPresent(concerns::add);
        return concerns;
    }

    private List<Concern> describe(Member member) {
        List<Concern> concerns = new ArrayList<>();
        String rollback = view.rolledBackMembers().get(member.id());
        if (rollback != null) {
            concerns.add(Concern.of(DiagnosisId.ROLLED_BACK, Harm.OUTAGE, rollback + ".")
                    .about(List.of(member.id()))
                    .naming(List.of(member.hostName()))
                    .consequenceIf(view.isLocal(member) && inputs.isDiagnosed()));
        }
        // Without a quorum, no read succeeds, and a starting member does not respond.
        boolean expected = inputs.accountsFor(member, view)
                || findings.stream().anyMatch(finding -> finding.explainsOutageOf(member, view))
                || view.replacementCluster().isPresent()
                || (view.quorum() == Quorum.UNKNOWN && inputs.isDiagnosed())
                || view.bootstrapping()
                || (member.isStarted() && isMissing(member, view))
                || (lacksQuorum(view)
                        && (view.isLocal(member) || view.status(member.id()).isPresent()));
        boolean silent = member.isStarted()
                && !member.hasNeverJoined()
                && !view.isLocal(member)
                && view.liveness(member) == Liveness.UNKNOWN;
        view.unavailableReason(member, view.name(member))
                .map(message -> silent
                        ? view.name(member) + " is unreachable on all of its ports: its host is down or cut off"
                        : message)
                .map(message -> about(
                        List.of(member),
                        member.isStarted() ? DiagnosisId.MEMBER_DOWN : DiagnosisId.MEMBER_NOT_STARTED,
                        message + "."))
                .ifPresent(concern -> concerns.add(concern.consequenceIf(expected || rollback != null)));
        return concerns;
    }

    /** Returns whether a finding says why the member is unhealthy, which makes the failed request a detail. */
    private boolean isExplained(Member member) {
        return findings.about(member)
                .anyMatch(finding -> finding.isAboutClientPort()
                        || (finding.is(Symptom.Category.FAULT)
                                && (finding.id() == DiagnosisId.ROLLED_BACK
                                        || !view.rolledBackMembers().containsKey(member.id()))));
    }

    private void addLeaders(List<Concern> concerns) {
        Map<MemberId, String> membersByLeader = groupMembersBy(view, MemberStatus::leader);
        String names = membersByLeader.remove(MemberId.NONE);
        if (names != null) {
            List<Member> leaderless = view.statusByMember().keySet().stream()
                    .filter(member ->
                            view.status(member.id()).orElseThrow().leader().isNone())
                    .toList();
            boolean explained =
                    leaderless.stream().allMatch(member -> isExplained(member) || inputs.accountsFor(member, view));
            String message = names + (leaderless.size() == 1 ? " has" : " have") + " no leader.";
            concerns.add(
                    about(leaderless, DiagnosisId.NO_LEADER, message).consequenceIf(explained || lacksQuorum(view)));
        }
        if (membersByLeader.size() > 1) {
            String groups = formatGroups(membersByLeader, " according to ", this::name);
            concerns.add(impairment(DiagnosisId.NO_LEADER, "Members disagree about the leader: " + groups));
        }
    }

    private void addVersions(List<Concern> concerns) {
        Map<String, String> versions = groupMembersBy(view, MemberStatus::version);
        // During an upgrade, the versions differ on purpose.
        if (versions.size() > 1 && inputs.maintenance().isEmpty()) {
            String groups = formatGroups(versions, " on ", version -> version);
            // etcd supports two adjacent minor versions, so one member may go first.
            List<EtcdVersion> known = versions.keySet().stream()
                    .flatMap(version -> EtcdVersion.parse(version).stream())
                    .sorted()
                    .toList();
            boolean supported = known.stream()
                    .allMatch(version -> version.canRunIn(known.get(0).withoutPatch()));
            concerns.add(Concern.of(
                    DiagnosisId.MIXED_VERSIONS,
                    supported ? Harm.NONE : Harm.IMPAIRMENT,
                    "Members run different etcd versions: " + groups));
        }
        if (view.statuses().anyMatch(MemberStatus::downgradeEnabled)) {
            concerns.add(impairment(
                    DiagnosisId.MIXED_VERSIONS,
                    "A downgrade is enabled, which keeps the cluster version at the previous minor version."));
        }
    }

    private static <K extends Comparable<K>> Map<K, String> groupMembersBy(
            ClusterView view, Function<MemberStatus, K> classifier) {
        Map<K, String> groups = new TreeMap<>();
        view.statusByMember()
                .forEach((member, status) ->
                        groups.merge(classifier.apply(status), view.name(member), (a, b) -> a + ", " + b));
        return groups;
    }

    private static <K> String formatGroups(Map<K, String> groups, String separator, Function<K, String> formatKey) {
        return groups.entrySet().stream()
                .map(entry -> formatKey.apply(entry.getKey()) + separator + entry.getValue())
                .collect(Collectors.joining("; ", "", "."));
    }

    private Optional<Concern> describeListAge() {
        if (!view.isListUnconfirmed() || view.members().isEmpty()) {
            return Optional.empty();
        }
        String age = Durations.format(view.listAge().truncatedTo(ChronoUnit.SECONDS));
        return Optional.of(
                impairment(DiagnosisId.STALE_MEMBER_LIST, "The member list is stale (cached " + age + " ago).")
                        .consequenceIf(view.quorum() != Quorum.SERVING));
    }

    /** Returns what is wrong with the unit and the member of this host. */
    List<Concern> host() {
        List<Concern> concerns = new ArrayList<>(describeUnit().stream().toList());
        Member member = view.localMember().orElse(null);
        if (view.clusterMismatch().isPresent()) {
            concerns.add(Concern.of(
                            DiagnosisId.OTHER_CLUSTER,
                            Harm.OUTAGE,
                            view.clusterMismatch().get().describe())
                    .consequenceIf(view.replacementCluster().isPresent()));
        } else if (member == null) {
            boolean expected = inputs.isDiagnosed()
                    || isUnderMaintenance()
                    || (view.localId().isEmpty() && view.originalId().isEmpty() && lacksQuorum(view));
            concerns.add(Concern.of(DiagnosisId.MEMBER_UNKNOWN, Harm.OUTAGE, describeUnlistedHost(view))
                    .local()
                    .consequenceIf(expected));
        } else if (!isExplained(member) && !isDownWithItsUnit(member)) {
            concerns.addAll(describe(member));
        }
        describeListAge().ifPresent(concerns::add);
        return concerns;
    }

    /** A host is not listed while its member is being replaced, and the record then has the ID of the new one. */
    private boolean isUnderMaintenance() {
        return inputs.maintenance()
                .filter(work ->
                        view.localMember().map(work::isAbout).orElse(work.rank().harm() == Harm.OUTAGE))
                .isPresent();
    }

    private boolean isDownWithItsUnit(Member member) {
        return observation.unitMatches(UnitState::isDown)
                && view.status(member.id()).isEmpty()
                && !view.rolledBackMembers().containsKey(member.id());
    }

    private Optional<Concern> describeUnit() {
        boolean serving = view.isLocalMemberServing();
        Harm harm = serving ? Harm.IMPAIRMENT : Harm.OUTAGE;
        UnitState unit = observation.unit().orElse(null);
        String state = observation.describeUnit(node.unitName());
        if (unit == null) {
            return Optional.of(Concern.of(DiagnosisId.UNIT_STATE, harm, state).local());
        }
        boolean removed = view.localId().map(view::confirmsAbsenceOf).orElse(false);
        if (unit.isActive() || ((removed || view.originalId().isPresent()) && unit.isDown())) {
            return Optional.empty();
        }
        String message = state + ".";
        List<Step> steps = List.of();
        if (serving && unit.isAwaitingFork()) {
            message = "etcd serves, but systemd waits for it to fork, and will stop it when the start times out. "
                    + node.unitName() + " needs Type=notify.";
        } else if (serving && (unit.isDown() || unit.isAutoRestarting())) {
            message = "etcd serves, but was started outside its unit. " + message;
            steps = returnToUnit();
        }
        // With Type=notify, etcd is ready only once it has a quorum.
        boolean expected =
                inputs.isDiagnosed() || isUnderMaintenance() || (lacksQuorum(view) && unit.isAwaitingReadiness());
        return Optional.of(Concern.of(DiagnosisId.UNIT_STATE, harm, message)
                .local()
                .withSteps(node.spelling().spell(steps))
                .consequenceIf(expected));
    }

    /** Returns the way back for an etcd that serves outside its unit. No gate guards that stop, so the quorum is checked here. */
    private List<Step> returnToUnit() {
        RemainingQuorum others = RemainingQuorum.of(view).without(view::isLocal);
        if (others.answer() == RemainingQuorum.Answer.YES) {
            return List.of(
                    Step.here(
                            "While the other members are healthy, stop that process. To find it",
                            new Shell("ss -ltnp")),
                    Steps.START.withPurpose("Then").asSequel());
        }
        return List.of(Step.manual(
                others.voters().size() < others.required()
                        ? "The cluster has no quorum without that process. Plan a short outage to replace it with the unit"
                        : "Leave that process running until the other members are healthy"));
    }

    private static String describeUnlistedHost(ClusterView view) {
        MemberId local = view.localId().orElse(null);
        if (local == null) {
            return view.originalId()
                    .flatMap(view::find)
                    .map(HostIdentity::describeCopyOf)
                    .orElse("The local etcd has not responded yet, so its member ID is unknown.");
        }
        MemberList list = view.members().orElse(null);
        if (list == null) {
            return "The local member " + local.hex() + " returned no member list, and none is cached.";
        }
        return view.confirmsAbsenceOf(local)
                ? "This host has left cluster " + list.clusterId().hex() + " or was removed from it."
                : "The local member " + local.hex() + " is not on the member list of cluster "
                        + list.clusterId().hex() + ": it was removed, or belongs to another cluster.";
    }

    private Concern about(List<Member> members, DiagnosisId id, String message) {
        return Concern.of(id, members.stream().allMatch(view::isServing) ? Harm.IMPAIRMENT : Harm.OUTAGE, message)
                .about(members.stream().map(Member::id).toList())
                .naming(members.stream().map(Member::hostName).toList());
    }

    private static Concern impairment(DiagnosisId id, String message) {
        return Concern.of(id, Harm.IMPAIRMENT, message);
    }

    private String name(MemberId id) {
        return view.find(id).map(view::name).orElse(id.hex());
    }
}
