package io.etcdagent.daemon.health.advice;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.cluster.assessment.Assessment.Data;
import io.etcdagent.daemon.cluster.assessment.Assessment.Host;
import io.etcdagent.daemon.cluster.assessment.Assessment.Intent;
import io.etcdagent.daemon.cluster.assessment.Assessment.Membership;
import io.etcdagent.daemon.cluster.assessment.Assessment.ProcessState;
import io.etcdagent.daemon.cluster.assessment.Assessment.Remedy;
import io.etcdagent.daemon.cluster.assessment.DataContents;
import io.etcdagent.daemon.cluster.assessment.DataSource;
import io.etcdagent.daemon.cluster.assessment.FirstStart;
import io.etcdagent.daemon.cluster.assessment.LocalData;
import io.etcdagent.daemon.cluster.assessment.PeerSettings;
import io.etcdagent.daemon.cluster.assessment.RebuildSource;
import io.etcdagent.daemon.cluster.assessment.UniqueWrites;
import io.etcdagent.daemon.cluster.assessment.UniqueWrites.Level;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ConfigItem;
import io.etcdagent.daemon.cluster.view.Detail;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Findings;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.cluster.view.LostFiles;
import io.etcdagent.daemon.cluster.view.NodeIdentity;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.settings.SourcedValue;
import io.etcdagent.daemon.health.advice.RepairPlanner.Row;
import io.etcdagent.daemon.host.spelling.KubeadmSpelling;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.host.spelling.Spelling.Supervisor;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.operation.gates.StopGates;
import io.etcdagent.daemon.operation.gates.StopGates.LockState;
import io.etcdagent.daemon.operation.gates.StopGates.RecordState;
import io.etcdagent.daemon.operation.preflight.PreflightFinding;
import io.etcdagent.daemon.operation.preflight.PreflightReport;
import io.etcdagent.daemon.operation.preflight.StartSafety;
import io.etcdagent.daemon.operation.preflight.StartSafety.Examination;
import io.etcdagent.daemon.recover.DataVerdict;
import io.etcdagent.daemon.recover.JoinGates;
import io.etcdagent.daemon.recover.RecoverGates;
import io.etcdagent.daemon.recover.RemovalGates;
import io.etcdagent.daemon.restore.RebuildGates;
import io.etcdagent.daemon.space.ClearAlarmGates;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.NextStep.Condition;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.RepairAction;
import io.etcdagent.protocol.SourceDetails.SourceCondition;
import io.etcdagent.protocol.Step;
import java.net.URI;
import java.nio.file.Path;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Plans for every consistent assessment of m1, and evaluates the real gates of each suggested command (S11). */
public final class RepairPlannerTest {

    private static final String CTL = "etcd-agentctl ";
    private static final ClusterId REBUILT = new ClusterId(7);
    private static final Spelling KUBEADM = new KubeadmSpelling("m1");
    private static final Spelling UNIT = ClusterFixture.SPELLING;

    /** Matches the commands that a host with a static pod refuses or lacks. */
    private static final Pattern NEEDS_UNIT = Pattern.compile(
            "etcd-agentctl (?!health|members|backup|alarms|remove|accept-rollback|unlock)|(?:systemctl|journalctl) [^;&]*etcd(?![-\\w])"
                    + "|: .*(?<![/\\w])(?:etcdctl|crictl) ");

    private static final LocalMember POD_SETTINGS = new LocalMember(
            EtcdSettings.of(
                    Map.of(
                            "name",
                            "m1",
                            "initial-advertise-peer-urls",
                            ClusterFixture.peerUrl(1).toString()),
                    "in a test",
                    Path.of("/")),
            Optional.empty(),
            Optional.empty(),
            Optional.empty(),
            Optional.empty(),
            Optional.empty());

    private static final LocalMember MOVED_SETTINGS = new LocalMember(
            EtcdSettings.of(
                    Map.of("name", "m1", "initial-cluster", "m1=http://n1:2380,m2=http://n2:2380,m3=http://n3:2380"),
                    "in a test",
                    Path.of("/")),
            Optional.empty(),
            Optional.empty(),
            Optional.empty(),
            Optional.empty(),
            Optional.empty());

    private enum Peers {
        HEALTHY,
        ONE_DEAD,
        ONE_ABSENT,
        ONE_ROLLED_BACK,
        ALL_DEAD,
        ALL_UNREACHABLE,
        STANDBY_LEARNER,
        LAGGING_LEARNER,
        UNSTARTED
    }

    private enum Incident {
        NONE,
        NOSPACE,
        CORRUPT,
        LOST_WRITES,
        OTHER_RECORD,
        OTHER_CLUSTER
    }

    /** What else is wrong, mostly with this host. */
    private enum Complication {
        NONE,
        NOT_EXAMINED,
        BLOCKING_REMEDY,
        MINOR_REMEDY,
        INVALID_SETTINGS,
        HUNG_DISK,
        SLOW_LEADER,
        FREQUENT_ELECTIONS,
        CHANGED_PEER_URL,
        ALL_MOVED,
        NO_MEMBER_LIST,
        AGENT_REJECTED,
        REFUSING_PEER,
        RESTORED_CLUSTER,
        DIVERGED_VOTER,
        SHORT_OUTAGE,
        CHANGED_SETTING,
        CHANGED_UNIT,
        FIRST_START,
        MOVED_DATA
    }

    private record World(
            int size,
            Peers peers,
            Incident incident,
            Complication complication,
            Membership membership,
            Data data,
            ProcessState process) {

        boolean isListed() {
            return membership == Membership.LISTED || membership == Membership.AMBIGUOUS;
        }

        ClusterFixture fixture() {
            ClusterFixture fixture = ClusterFixture.withLeader(size, Math.min(2, size));
            if (process != ProcessState.SERVING) {
                fixture.unreachable(1, process == ProcessState.RUNNING ? Liveness.ALIVE : Liveness.DEAD);
            }
            if (membership == Membership.UNSTARTED) {
                fixture.unstarted(1, true);
            } else if (!isListed()) {
                fixture.removed(1);
            } else if (data == Data.ROLLED_BACK) {
                fixture.rolledBack(1);
            }
            switch (peers) {
                case HEALTHY -> {}
                case ONE_DEAD -> fixture.unreachable(size);
                case ONE_ABSENT -> fixture.absent(size);
                case ONE_ROLLED_BACK -> fixture.rolledBack(size);
                case ALL_DEAD -> IntStream.rangeClosed(2, size).forEach(fixture::unreachable);
                case ALL_UNREACHABLE -> IntStream.rangeClosed(2, size).forEach(fixture::absent);
                case STANDBY_LEARNER -> fixture.learner(9);
                case LAGGING_LEARNER -> fixture.learner(9).applied(9, 1);
                case UNSTARTED -> fixture.unstarted(9, true);
            }
            switch (incident) {
                case NONE -> {}
                case NOSPACE, CORRUPT -> fixture.alarm(0, incident.name());
                case LOST_WRITES -> fixture.lostWrites("Writes were lost.");
                case OTHER_RECORD -> fixture.record(new RecordState.OwnedByOther("stopped"));
                case OTHER_CLUSTER ->
                    fixture.unreachable(size, Liveness.ALIVE)
                            .otherCluster(size, rebuilt().members().orElseThrow());
            }
            switch (complication) {
                case HUNG_DISK -> fixture.finding(Finding.of(Symptom.DISK_HUNG, ClusterFixture.id(1)));
                case SLOW_LEADER ->
                    fixture.finding(Finding.of(Symptom.SLOW_DISK, ClusterFixture.id(2), new Detail.Millis(900)))
                            .readFails(3);
                case FREQUENT_ELECTIONS ->
                    fixture.finding(Finding.of(Symptom.ELECTIONS, ClusterFixture.id(1), new Detail.Count(5)));
                case DIVERGED_VOTER ->
                    fixture.finding(Finding.of(
                            Symptom.DIVERGED,
                            ClusterFixture.id(3),
                            List.of(ClusterFixture.id(1), ClusterFixture.id(2))));
                case CHANGED_SETTING -> fixture.finding(changed(ConfigItem.setting("max-wals")));
                case CHANGED_UNIT -> fixture.finding(changed(ConfigItem.UNIT));
                case MOVED_DATA -> fixture.finding(changed(ConfigItem.setting("data-dir")));
                case NO_MEMBER_LIST -> fixture.noMemberList();
                case AGENT_REJECTED -> IntStream.rangeClosed(2, size).forEach(fixture::deniesAccess);
                case RESTORED_CLUSTER ->
                    fixture.servedBy(ClusterFixture.id(8), REBUILT)
                            .unreachable(2)
                            .unreachable(3)
                            .otherCluster(1, rebuilt().members().orElseThrow());
                default -> {}
            }
            ClusterView view = fixture.cluster();
            if (view.members().isPresent()
                    && view.servingVoters().size()
                            < view.members().orElseThrow().quorum()) {
                IntStream.rangeClosed(isListed() ? 1 : 2, size).forEach(fixture::readFails);
                fixture.listAge(
                        RepairPlanner.MIN_OUTAGE.minusSeconds(complication == Complication.SHORT_OUTAGE ? 1 : 0));
            }
            return fixture.unit(unit());
        }

        private static Finding changed(ConfigItem item) {
            return Finding.of(Symptom.CHANGED, ClusterFixture.id(1)).withClues(Finding.Clues.of(List.of(item)));
        }

        /** Returns the cluster that the last member has rebuilt. */
        ClusterView rebuilt() {
            ClusterFixture fixture = ClusterFixture.withLeader(size, size).inCluster(size, REBUILT);
            IntStream.range(1, size).forEach(fixture::removed);
            ClusterView view = fixture.cluster();
            return view.with(copy -> copy.members(view.members().map(list -> new MemberList(REBUILT, list.members()))));
        }

        Host host(Spelling spelling) {
            SourcedValue<List<URI>> newUrl =
                    new SourcedValue<>(List.of(URI.create("http://127.0.0.1:2390")), "a test", true);
            return new Host(
                    new NodeIdentity("m1", "1", "etcd", "systemd", spelling),
                    spelling.supervisor() == Supervisor.KUBELET
                            ? Optional.of(POD_SETTINGS)
                            : Optional.of(MOVED_SETTINGS).filter(ignored -> complication == Complication.ALL_MOVED),
                    Optional.of(new RebuildSource(Optional.empty(), 9)),
                    Optional.of(new PeerSettings(newUrl, true, Optional.of(List.of(ClusterFixture.peerUrl(1)))))
                            .filter(ignored -> complication == Complication.CHANGED_PEER_URL),
                    Optional.empty());
        }

        Optional<DiagnosisId> failure(Spelling spelling) {
            return Optional.of(DiagnosisId.PEER_URL_MOVED)
                    .filter(ignored ->
                            complication == Complication.ALL_MOVED && spelling.supervisor() == Supervisor.SYSTEMD);
        }

        Optional<Remedy> remedy() {
            List<Step> steps = List.of(Step.manual("Fix it"));
            return switch (complication) {
                case BLOCKING_REMEDY -> Optional.of(new Remedy(steps, Remedy.Urgency.BLOCKING));
                case MINOR_REMEDY, AGENT_REJECTED -> Optional.of(new Remedy(steps, Remedy.Urgency.MINOR));
                default -> Optional.empty();
            };
        }

        PreflightReport preflight() {
            return complication == Complication.INVALID_SETTINGS
                    ? new PreflightReport(List.of(new PreflightFinding(
                            PreflightFinding.Kind.SETTINGS_REJECTED, "etcd rejects its settings.", "Correct them")))
                    : PreflightReport.PASSED;
        }

        private Optional<UnitState> unit() {
            return switch (process) {
                case SERVING, RUNNING -> Optional.of(ClusterFixture.unit(ActiveState.ACTIVE, Optional.of("run")));
                case DOWN -> Optional.of(ClusterFixture.unit(ActiveState.FAILED, Optional.empty()));
                case CRASH_LOOP ->
                    Optional.of(new UnitState(
                            ActiveState.ACTIVATING,
                            "auto-restart",
                            Optional.empty(),
                            Optional.empty(),
                            0,
                            ServiceResult.EXIT_CODE,
                            2,
                            3));
                case UNKNOWN -> Optional.empty();
            };
        }

        boolean isConsistent() {
            if (size == 1
                    && (peers != Peers.HEALTHY || !isListed() || incident.compareTo(Incident.OTHER_RECORD) >= 0)) {
                return false;
            }
            if (complication == Complication.NO_MEMBER_LIST && membership != Membership.UNKNOWN) {
                return false;
            }
            if (complication == Complication.RESTORED_CLUSTER && (!isListed() || peers != Peers.HEALTHY)) {
                return false;
            }
            if (complication == Complication.ALL_MOVED && (!isListed() || peers != Peers.ALL_UNREACHABLE)) {
                return false;
            }
            ClusterView view = fixture().cluster();
            if (process == ProcessState.SERVING) {
                return view.localMember().filter(view::isServing).isPresent()
                        && EnumSet.of(Data.USABLE, Data.ABSENT, Data.ROLLED_BACK, Data.UNKNOWN)
                                .contains(data);
            }
            return membership != Membership.UNKNOWN || view.quorum() != Quorum.SERVING;
        }
    }

    private final Set<RepairAction> actions = EnumSet.noneOf(RepairAction.class);

    /** One example of each kind of violation. */
    private final Map<String, String> violations = new TreeMap<>();

    private final Set<String> checkedTexts = new HashSet<>();
    private final Set<Row> rows = EnumSet.noneOf(Row.class);

    /** The distinct plans for each platform. */
    private final Map<Spelling, Set<List<Step>>> plans =
            Map.of(UNIT, new LinkedHashSet<>(), KUBEADM, new LinkedHashSet<>());

    /** Returns the distinct plans for each platform, for the tests of the client. */
    public static Map<Spelling, Set<List<Step>>> enumeratePlans() {
        return Enumeration.PLANS;
    }

    /** Enumerates once, because that takes half a minute. */
    private static final class Enumeration {
        static final Map<Spelling, Set<List<Step>>> PLANS = collectPlans();
    }

    private static Map<Spelling, Set<List<Step>>> collectPlans() {
        RepairPlannerTest test = new RepairPlannerTest();
        test.enumerateSingleTroubles();
        return test.plans;
    }

    @Test
    @Tag("ci")
    void plan_threeMembersWithOneKindOfTrouble_selectsEveryRowAndIsNeverRefused() {
        enumerateSingleTroubles();

        assertEquals(Map.of(), violations);
        assertEquals(Set.of(), EnumSet.complementOf(EnumSet.copyOf(rows)), "rows that were never selected");
    }

    @Test
    void plan_twoMembers_costsNoQuorum() {
        // kubeadm's replacement begins with a stop, which would cost this cluster its quorum.
        enumerate(2, Peers.HEALTHY, Incident.NONE, Complication.NONE);
        enumerate(2, Peers.HEALTHY, Incident.OTHER_CLUSTER, Complication.NONE);

        assertEquals(Map.of(), violations);
    }

    /** Another host runs that removal, so its refusal to remove the local member does not apply. */
    @Test
    void previewOfRemoval_ownDeadMember_isNotRefused() {
        World world = new World(
                3, Peers.HEALTHY, Incident.NONE, Complication.NONE, Membership.LISTED, Data.ABSENT, ProcessState.DOWN);
        ClusterView cluster = world.fixture().cluster();
        Assessment state = assess(
                world, UNIT, world.fixture().findings(cluster), cluster, Level.NONE, Intent.NONE, Optional.empty());
        GatePreview gates = new GatePreview(state, world.fixture().observation(), world.preflight(), Optional.empty());

        assertEquals(List.of(), gates.remove(state.member().orElseThrow()));
    }

    private void enumerateSingleTroubles() {
        Stream.of(Peers.values()).forEach(peers -> enumerate(3, peers, Incident.NONE, Complication.NONE));
        Stream.of(Incident.values()).forEach(incident -> enumerate(3, Peers.HEALTHY, incident, Complication.NONE));
        Stream.of(Complication.values())
                .forEach(complication -> enumerate(3, Peers.HEALTHY, Incident.NONE, complication));
        enumerate(3, Peers.ALL_DEAD, Incident.NONE, Complication.SHORT_OUTAGE);
        enumerate(3, Peers.ALL_UNREACHABLE, Incident.NONE, Complication.ALL_MOVED);
    }

    @Test
    @Tag("long")
    @Timeout(600) // Takes four minutes on an idle CPU, which is too close to the default.
    void plan_anyAssessment_isAcceptedOrAsksForConsent() {
        for (Peers peers : Peers.values()) {
            for (Incident incident : Incident.values()) {
                IntStream.of(1, 2, 3, 5).forEach(size -> enumerate(size, peers, incident, Complication.NONE));
            }
            Stream.of(Complication.values()).forEach(complication -> enumerate(3, peers, Incident.NONE, complication));
        }

        assertEquals(Map.of(), violations);
        assertEquals(EnumSet.allOf(RepairAction.class), actions);
    }

    private void enumerate(int size, Peers peers, Incident incident, Complication complication) {
        for (Membership membership : Membership.values()) {
            for (Data data : Data.values()) {
                Stream.of(ProcessState.values())
                        .map(process -> new World(size, peers, incident, complication, membership, data, process))
                        .filter(World::isConsistent)
                        .forEach(this::check);
            }
        }
    }

    private static Assessment assess(
            World world,
            Spelling spelling,
            Findings findings,
            ClusterView target,
            Level level,
            Intent intent,
            Optional<Disruption> record) {
        return new Assessment(
                world.host(spelling),
                findings,
                target,
                target.find(ClusterFixture.id(1)),
                world.membership(),
                world.data(),
                false,
                world.complication() == Complication.FIRST_START && world.data() == Data.ABSENT
                        ? FirstStart.CONFIRMED
                        : FirstStart.NO,
                new UniqueWrites(level, ""),
                StartSafety.judge(
                        PreflightReport.PASSED,
                        Optional.of(
                                new Examination(findings.view(), world.data(), false, new UniqueWrites(level, "")))),
                world.process(),
                false,
                intent,
                world.complication() != Complication.NOT_EXAMINED,
                world.remedy(),
                record,
                world.complication() == Complication.REFUSING_PEER ? target.servingVoters() : List.of(),
                false,
                "",
                world.failure(spelling),
                Optional.empty(),
                List.of(),
                Optional.empty());
    }

    private void check(World world) {
        ClusterView cluster = world.fixture().cluster();
        ClusterView target = cluster.successor().isPresent() ? world.rebuilt() : cluster;
        Optional<Disruption> record = Optional.of(new Disruption(
                        "op",
                        OperationKind.STOP,
                        ClusterFixture.CLUSTER_ID.hex(),
                        ClusterFixture.id(2).hex(),
                        "m2",
                        "m2",
                        Phase.STOPPED,
                        "",
                        "",
                        "",
                        null))
                .filter(ignored -> world.incident() == Incident.OTHER_RECORD);
        RecoverGates.RecoverContext host = world.fixture().recoverContext();
        Findings findings = world.fixture().findings(cluster);
        Map<String, List<GateView>> gatesByCommand = new HashMap<>();
        for (Level level : Level.values()) {
            // Only the comparison of a stopped or foreign member with a serving cluster is certain.
            if (level == Level.CERTAIN
                    && (target.quorum() != Quorum.SERVING || world.process() == ProcessState.SERVING)) {
                continue;
            }
            for (Intent intent : Intent.values()) {
                Assessment state = assess(world, UNIT, findings, target, level, intent, record);
                Assessment pod = assess(world, KUBEADM, findings, target, level, intent, record);
                GatePreview gates =
                        new GatePreview(state, host.observation(), world.preflight(), host.configuredMember());
                Plan plan = RepairPlanner.plan(state, gates);
                Plan podPlan = RepairPlanner.plan(
                        pod, new GatePreview(pod, host.observation(), world.preflight(), host.configuredMember()));
                Objects.requireNonNull(plans.get(UNIT)).add(plan.steps());
                Objects.requireNonNull(plans.get(KUBEADM)).add(podPlan.steps());
                rows.add(new RepairPlanner(state, gates).select().row());
                actions.add(plan.action());
                checkKubeadm(world, plan, podPlan);
                findViolation(world, state, plan, gatesByCommand)
                        .ifPresent(violation ->
                                violations.putIfAbsent(violation, world + " " + level + " " + intent + "\n"));
            }
        }
    }

    /** Checks that no command needs a unit, and that a member is replaced only where a unit's would be. */
    private void checkKubeadm(World world, Plan unitPlan, Plan podPlan) {
        // Once the other of two members has rebuilt, its cluster does not list this one, and the old one has no quorum.
        boolean neededForQuorum = world.size() == 2 && world.isListed() && world.incident() != Incident.OTHER_CLUSTER;
        boolean mayReplace = !neededForQuorum
                && unitPlan.steps().stream()
                        .limit(1)
                        .filter(step -> step.place().isHere())
                        .flatMap(step -> step.operations().stream())
                        .anyMatch(request -> request.kind().createsNewMember() && !request.dryRun());
        podPlan.spell(KUBEADM).stream()
                .map(NextStep::text)
                .filter(step ->
                        (checkedTexts.add(step) && NEEDS_UNIT.matcher(step).find())
                                || (step.contains("kubeadm join") && !mayReplace))
                .forEach(step -> violations.putIfAbsent(step, world + "\n"));
    }

    private static Optional<String> findViolation(
            World world, Assessment state, Plan plan, Map<String, List<GateView>> gatesByCommand) {
        List<NextStep> steps = plan.spell(UNIT);
        if (steps.isEmpty()) {
            boolean healthy = world.process() == ProcessState.SERVING
                    && (world.peers() == Peers.HEALTHY || world.peers() == Peers.STANDBY_LEARNER)
                    && world.incident() == Incident.NONE
                    && !state.needsNewData();
            return healthy ? Optional.empty() : Optional.of("no row applies");
        }
        if (steps.stream().skip(1).anyMatch(step -> step.condition() == null)) {
            return Optional.of(plan.action() + " has an unconditional alternative");
        }
        List<String> commands =
                steps.stream().map(NextStep::command).filter(Objects::nonNull).toList();
        if (state.examined()
                && steps.stream()
                        .anyMatch(step -> step.is(Show.CAUSE) && step.where().isHere())) {
            return Optional.of("the next step is to ask this host again");
        }
        if (state.target().quorum() != Quorum.SERVING
                && !state.cluster().isSplit()
                && commands.stream()
                        .anyMatch(
                                command -> (command.startsWith(CTL + "rebuild") || command.startsWith(CTL + "restore"))
                                        && (!command.endsWith("--dry-run")
                                                || world.complication() == Complication.SHORT_OUTAGE))) {
            return Optional.of("a rebuild is suggested too early, or without a dry run");
        }
        NextStep step = steps.get(0);
        String line = String.valueOf(step.command());
        // Without a member list, the operator has to name the cluster.
        if (step.target() != null
                || !line.startsWith(CTL)
                || state.target().members().isEmpty()) {
            return Optional.empty();
        }
        String command = line.replaceFirst(" --host \\S+", "").split(" ", 3)[1];
        if (command.equals("start")
                && (state.needsNewData()
                        || (world.incident() == Incident.LOST_WRITES
                                && state.cluster().quorum() == Quorum.SERVING
                                && world.isListed())
                        || state.cluster().successor().isPresent()
                        || state.uniqueWrites().level() == Level.CERTAIN)) {
            return Optional.of("a harmful start is suggested");
        }
        if (world.complication() == Complication.INVALID_SETTINGS
                && (command.equals("recover") || command.equals("join"))) {
            return Optional.of(command + " fails the preflight");
        }
        if (!isAdmitted(command, state.intent(), state.cluster().quorum())) {
            return Optional.of(command + " is not admitted");
        }
        boolean asks = (command.equals("recover") || command.equals("join"))
                && !new DataVerdict(state.uniqueWrites(), DataVerdict.findDoubt(state)).isRedundant();
        if (asks && step.condition() != Condition.LOSS_ACCEPTED && step.condition() != Condition.OTHER) {
            return Optional.of(command + " asks for a consent that the plan does not announce");
        }
        return GateView.rootCauses(Gate.failed(
                        gatesByCommand.computeIfAbsent(command, key -> gatesOf(key, world, state.target()))))
                .stream()
                .findFirst()
                .map(gate -> command + " fails " + gate.name());
    }

    private static boolean isAdmitted(String command, Intent intent, Quorum quorum) {
        return switch (command) {
            case "stop", "alarms", "remove" -> intent == Intent.NONE;
            // Without a quorum, the gate no-live-owner passes.
            case "start" ->
                intent == Intent.NONE
                        || intent == Intent.KEEP_STOPPED
                        || (intent == Intent.AWAIT_OWNER && quorum == Quorum.LOST);
            default -> intent != Intent.OPERATING || command.equals("health");
        };
    }

    /** Evaluates the gates other than the consent, on a host with enough space and a usable binary. */
    private static List<GateView> gatesOf(String command, World world, ClusterView target) {
        ClusterFixture fixture = world.fixture();
        RecoverGates.RecoverContext host = fixture.recoverContext();
        return switch (command) {
            case "health", "members", "backup", "start" -> List.of();
            case "recover" -> Gate.check(RecoverGates.GATES, host, Set.of());
            case "stop" -> Gate.check(StopGates.GATES, fixture.stopContext(), Set.of());
            case "leave" ->
                Gate.check(
                        RemovalGates.LEAVE,
                        new RemovalGates.RemovalContext(target, "m1", host.lock(), host.record(), UNIT),
                        Set.of());
            case "alarms" -> ClearAlarmGates.check(target, LostFiles.NONE, new LockState.Free(), host.record());
            case "join" -> joinGates(world, host, target);
            case "rebuild", "restore" -> rebuildGates(world, host);
            case "accept-rollback" ->
                target.quorum() == Quorum.SERVING && target.alarms().isEmpty() && !target.isSplit()
                        ? List.of()
                        : List.of(GateView.fail(GateId.CLUSTER_REACHABLE, "The acceptance cannot be written."));
            default -> throw new AssertionError("no gates are known for " + command);
        };
    }

    private static List<GateView> joinGates(World world, RecoverGates.RecoverContext host, ClusterView target) {
        LocalData data = world.data() == Data.ABSENT
                ? LocalData.NONE
                : new LocalData(
                        LocalData.State.PRESENT, Optional.of(new ClusterId(8)), Optional.of(ClusterFixture.id(8)));
        JoinGates.HostState state = new JoinGates.HostState(
                host.observation(),
                host.configuredMember().orElseThrow(),
                host.joinSupport(),
                new DataContents(data, Optional.empty(), Optional.empty()),
                UNIT);
        // The join attributes this host's ports to the local etcd rather than to the listed member.
        ClusterView joined = target.with(copy -> copy.observations(target.observations().stream()
                .map(probe ->
                        probe.member().id().equals(ClusterFixture.id(1)) ? probe.withLiveness(Liveness.DEAD) : probe)
                .toList()));
        return JoinGates.check(
                new JoinGates.JoinContext(
                        state, joined, Optional.empty(), host.record(), Optional.empty(), List.of(), host.data()),
                Optional.empty(),
                Set.of());
    }

    private static List<GateView> rebuildGates(World world, RecoverGates.RecoverContext host) {
        List<RebuildGates.Peer> peers = host.observation().cluster().observations().stream()
                .filter(probe -> !probe.member().id().equals(ClusterFixture.id(1)))
                .map(probe -> new RebuildGates.Peer(
                        "peer",
                        "peer",
                        !probe.member().learner(),
                        probe.liveness(),
                        OptionalLong.empty(),
                        OptionalLong.empty()))
                .toList();
        return Gate.check(
                RebuildGates.GATES,
                new RebuildGates.RebuildContext(
                        host.observation(),
                        Map.of(),
                        peers,
                        host.observation()
                                .cluster()
                                .members()
                                .map(MemberList::quorum)
                                .orElse(1),
                        new RebuildGates.LocalState(world.process() == ProcessState.RUNNING, OptionalLong.of(9)),
                        new DataSource(
                                "db", 9, 9, List.of(), Optional.empty(), SourceCondition.INTACT, Optional.empty()),
                        new RebuildGates.Lag(OptionalLong.of(9), 9),
                        new RebuildGates.WalState.Backlog(0),
                        Optional.empty(),
                        UNIT),
                Set.of());
    }
}
