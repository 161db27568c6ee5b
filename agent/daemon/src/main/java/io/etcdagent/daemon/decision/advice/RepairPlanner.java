package io.etcdagent.daemon.decision.advice;

import io.etcdagent.daemon.decision.assessment.Assessment;
import io.etcdagent.daemon.decision.assessment.Assessment.Data;
import io.etcdagent.daemon.decision.assessment.Assessment.Intent;
import io.etcdagent.daemon.decision.assessment.Assessment.Membership;
import io.etcdagent.daemon.decision.assessment.Assessment.ProcessState;
import io.etcdagent.daemon.decision.assessment.Assessment.Remedy.Urgency;
import io.etcdagent.daemon.decision.assessment.UniqueWrites.Level;
import io.etcdagent.daemon.decision.gates.GatePreview;
import io.etcdagent.daemon.decision.steps.Steps;
import io.etcdagent.daemon.etcd.client.Alarm;
import io.etcdagent.daemon.etcd.client.Member;
import io.etcdagent.daemon.etcd.client.MemberStatus;
import io.etcdagent.daemon.etcd.client.UrlHost;
import io.etcdagent.daemon.etcd.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.observation.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.observation.cluster.ClusterView.OtherCluster;
import io.etcdagent.daemon.observation.cluster.ConfigItem;
import io.etcdagent.daemon.observation.cluster.Finding;
import io.etcdagent.daemon.observation.cluster.Liveness;
import io.etcdagent.daemon.observation.cluster.Quorum;
import io.etcdagent.daemon.observation.cluster.Symptom;
import io.etcdagent.daemon.spelling.Spelling.Supervisor;
import io.etcdagent.protocol.Action.Call;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.Action.ControlAgent;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.NextStep.Condition;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.RepairAction;
import io.etcdagent.protocol.Step;
import io.etcdagent.protocol.UnlockRequest;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Selects the next action for an assessment. It only advises, and performs no I/O.
 *
 * <p>The first row that applies wins, unless the gates of its action would refuse it. A later row then attends to
 * whatever they object to, so a combination of faults is resolved one step at a time.
 */
public final class RepairPlanner {

    /** How long the quorum must have been missing before a rebuild is mentioned. Most outages end by themselves. */
    public static final Duration MIN_OUTAGE = Duration.ofMinutes(1);

    /** The situations, in the order in which they are attended to. */
    enum Row {
        OPERATION_RUNNING(RepairPlanner::isOperating, RepairPlanner::await),
        SPLIT(planner -> planner.state.cluster().isSplit(), RepairPlanner::chooseCluster),
        RESTORED_CLUSTER(RepairPlanner::runsRestoredCluster, RepairPlanner::acceptRestore),
        BLOCKING_REMEDY(planner -> planner.hasRemedy(Urgency.BLOCKING), RepairPlanner::fixHost),
        LOCAL_FAULT(RepairPlanner::hasLocalFault, RepairPlanner::fixLocalFault),
        SLOW_LEADER(RepairPlanner::hasSlowLeader, RepairPlanner::fixSlowLeader),
        NOT_EXAMINED(RepairPlanner::needsExamination, RepairPlanner::examine),
        UNKNOWN_UNIT_STATE(planner -> planner.state.process() == ProcessState.UNKNOWN, RepairPlanner::checkUnit),
        CHANGED_PEER_URL(planner -> planner.peerUrlPlan.isPresent(), planner -> planner.peerUrlPlan.orElseThrow()),
        STOPPED(RepairPlanner::couldServe, RepairPlanner::start),
        BOOTSTRAP_LOOP(RepairPlanner::mayBootstrap, RepairPlanner::stopRestartLoop),
        NO_MEMBER_LIST(planner -> planner.target.members().isEmpty(), RepairPlanner::findCluster),
        AGENT_REJECTED(RepairPlanner::hasRemedyForUnknownQuorum, RepairPlanner::fixHost),
        NO_QUORUM(planner -> planner.target.quorum() != Quorum.SERVING, RepairPlanner::restoreQuorum),
        // From here on, the target cluster has a quorum.
        REFUSING_PEERS(RepairPlanner::hasPeersThatRefuseJoin, RepairPlanner::repairPeers),
        CORRUPT(planner -> planner.hasAlarm(Alarm.Type.CORRUPT), RepairPlanner::resolveCorruption),
        NOSPACE(planner -> planner.hasAlarm(Alarm.Type.NOSPACE), RepairPlanner::freeSpace),
        LOST_WRITES(RepairPlanner::hasLostWrites, RepairPlanner::resolveLostWrites),
        DIVERGED_QUORUM(RepairPlanner::dependsOnDivergedVoter, RepairPlanner::keepIntactData),
        MAINTENANCE_ELSEWHERE(planner -> planner.otherRecord().isPresent(), RepairPlanner::awaitOtherHost),
        JOINING_MEMBER(planner -> planner.joiningMember().isPresent(), RepairPlanner::resolveJoiningMember),
        NEEDS_REPLACEMENT(RepairPlanner::needsReplacement, RepairPlanner::replace),
        MAINTENANCE_HERE(RepairPlanner::isUnderMaintenance, RepairPlanner::endMaintenance),
        UNHEALTHY_OTHERS(planner -> !planner.unhealthyOthers().isEmpty(), RepairPlanner::repairOthers),
        REFUSED(planner -> !planner.refusals.isEmpty(), RepairPlanner::explainRefusal),
        FINDING(planner -> planner.firstProblem().isPresent(), RepairPlanner::fixFirstProblem),
        MINOR_REMEDY(planner -> planner.hasRemedy(Urgency.MINOR), RepairPlanner::fixHost),
        UNKNOWN_CAUSE(planner -> !planner.isServing(), RepairPlanner::readLog),
        NOTHING_TO_DO(planner -> true, planner -> Plan.of(RepairAction.NONE));

        @SuppressWarnings("ImmutableEnumChecker")
        private final Predicate<RepairPlanner> condition;

        @SuppressWarnings("ImmutableEnumChecker")
        private final Function<RepairPlanner, Plan> plan;

        Row(Predicate<RepairPlanner> condition, Function<RepairPlanner, Plan> plan) {
            this.condition = condition;
            this.plan = plan;
        }
    }

    /** The rows that no undoing of a change precedes: they are more urgent, or show that it is part of a procedure. */
    private static final Set<Row> WITHOUT_UNDO = Set.of(
            Row.OPERATION_RUNNING,
            Row.SPLIT,
            Row.RESTORED_CLUSTER,
            Row.NOT_EXAMINED,
            Row.CHANGED_PEER_URL,
            Row.BOOTSTRAP_LOOP,
            Row.CORRUPT,
            Row.LOST_WRITES);

    record Selection(Row row, Plan plan) {}

    private final Assessment state;
    private final GatePreview gates;
    private final ClusterView target;
    private final Supervisor supervisor;
    private final Optional<Plan> peerUrlPlan;

    /** The gates that refused the last plan that was passed over. */
    private List<GateView> refusals = List.of();

    private RepairPlanner(Assessment state, GatePreview gates) {
        this.state = state;
        this.gates = gates;
        this.target = state.target();
        this.supervisor = state.host().node().spelling().supervisor();
        this.peerUrlPlan = PeerUrlPlanner.plan(state, gates);
    }

    /** Returns the plan, which has no steps if there is nothing to do. */
    public static Plan plan(Assessment state, GatePreview gates) {
        Plan plan = choosePlan(state, gates);
        return state.host().node().spelling().supervisor() == Supervisor.KUBELET
                ? KubeadmPlanner.adapt(plan, state, gates.unit())
                : plan;
    }

    private static Plan choosePlan(Assessment state, GatePreview gates) {
        RepairPlanner planner = new RepairPlanner(state, gates);
        Selection selection = planner.select();
        Plan plan = selection.plan();
        if (!WITHOUT_UNDO.contains(selection.row())) {
            Optional<Plan> undo = UndoPlanner.plan(state, gates, plan);
            if (undo.isPresent()) {
                return undo.get();
            }
        }
        return state.examined() && planner.hasRemedy(Urgency.BEFORE_RETRY) && selection.row() != Row.AGENT_REJECTED
                ? planner.fixHostOr(plan)
                : plan;
    }

    static Selection select(Assessment state, GatePreview gates) {
        return new RepairPlanner(state, gates).select();
    }

    private Selection select() {
        for (Row row : Row.values()) {
            if (row.condition.test(this)) {
                Plan plan = row.plan.apply(this);
                if (plan.refusals().isEmpty()) {
                    return new Selection(row, plan);
                }
                refusals = plan.refusals();
            }
        }
        throw new IllegalStateException("The last row always applies");
    }

    /** Shows the evidence of the gate that stands in the way, and that gate's own remedy. */
    private Plan explainRefusal() {
        GateView gate = refusals.get(0);
        String remedy = gate.remedy() == null ? "" : " " + gate.remedy();
        Step explanation = Step.manual("No command can repair this yet. " + gate.evidence() + remedy);
        return new Plan(RepairAction.FIX_MANUALLY, List.of(explanation), List.of(), Optional.of(gate));
    }

    // This host

    private boolean isServing() {
        return state.process() == ProcessState.SERVING;
    }

    private boolean isOperating() {
        // A rebuilt cluster inherits that alarm, and its verification waits until the operator has disarmed it.
        return state.intent() == Intent.OPERATING
                && !(isServing() && otherVoters().isEmpty() && hasAlarm(Alarm.Type.CORRUPT));
    }

    /** Advises waiting for the operation, or diagnosing the voters that are down, for which it may be waiting. */
    private Plan await() {
        Plan wait = Plan.of(RepairAction.WAIT, Steps.AWAIT_AGENT);
        List<Member> down = otherVoters().stream()
                .filter(voter -> voter.isStarted() && !target.isServing(voter))
                .toList();
        return down.isEmpty() || target.quorum() != Quorum.SERVING
                ? wait
                : askHosts("The agent may be waiting for other members. To find the cause", down);
    }

    private boolean hasRemedy(Urgency urgency) {
        return state.remedy().filter(remedy -> remedy.urgency() == urgency).isPresent();
    }

    private Plan fixHost() {
        return Plan.of(RepairAction.FIX_MANUALLY, state.remedy().orElseThrow().steps());
    }

    /**
     * Advises fixing the host, with a replacement as the alternative if etcd cannot create its data directory. The
     * setting or a mount is then more likely at fault than the data.
     */
    private Plan fixHostOr(Plan next) {
        boolean mayBeElsewhere = next.action() == RepairAction.RECOVER
                && state.data() == Data.ABSENT
                && state.settingsInError().contains(ConfigItem.setting("data-dir"));
        return mayBeElsewhere
                ? fixHost()
                        .or(Steps.RECOVER
                                .withPurpose("Only if its data is lost, replace the member")
                                .optional())
                : fixHost().before(next);
    }

    /**
     * Returns whether this host or its network is at fault, which replacing the member would not repair. False for a
     * stopped member that only needs a start, which does no harm.
     */
    private boolean hasLocalFault() {
        return state.cluster().localFault().isPresent()
                && state.cluster().successor().isEmpty()
                && (state.process() == ProcessState.RUNNING || (!isServing() && needsReplacement()));
    }

    private boolean hasSlowLeader() {
        return target.slowLeader().isPresent()
                && !target.observations().stream().allMatch(MemberObservation::isHealthy);
    }

    private Plan fixLocalFault() {
        return fix(state.cluster().localFault().orElseThrow());
    }

    private Plan fixSlowLeader() {
        return fix(target.slowLeader().orElseThrow());
    }

    private Plan fixFirstProblem() {
        return fix(firstProblem().orElseThrow());
    }

    private boolean hasRemedyForUnknownQuorum() {
        return target.quorum() == Quorum.UNKNOWN && state.remedy().isPresent();
    }

    private Optional<Finding> firstProblem() {
        return target.findings().stream()
                .filter(finding -> finding.symptom() != Symptom.DOWN && !finding.is(Symptom.Category.WARNING))
                .findFirst();
    }

    /**
     * Plans the remedy for a symptom, or for a change on the host at the other end, which outranks it. That host has a
     * plan of its own, unless it points here.
     */
    private Plan fix(Finding symptom) {
        Finding finding = target.findings().stream()
                .filter(other ->
                        other.symptom() == Symptom.CHANGED && other.isReported() && symptom.involves(other.member()))
                .filter(other -> target.localChange().isEmpty() && symptom.action() == RepairAction.NONE)
                .findFirst()
                .orElse(symptom);
        boolean elsewhere = finding.symptom() == Symptom.DOWN
                || finding.symptom() == Symptom.CHANGED
                || finding.symptom() == Symptom.DIVERGED;
        return Plan.of(
                elsewhere ? RepairAction.DIAGNOSE : RepairAction.FIX_MANUALLY,
                FindingSteps.of(
                        finding, state.cluster(), supervisor, state.host().config()));
    }

    private Optional<Finding> findCause(Member member) {
        return target.findings().stream()
                .filter(finding -> finding.explainsOutageOf(member, target))
                .findFirst();
    }

    private boolean needsExamination() {
        return !state.examined() && !isServing();
    }

    /** Returns whether etcd is down but could serve with its data. Otherwise even a safe start is not advised. */
    private boolean couldServe() {
        return (state.process() == ProcessState.DOWN || state.process() == ProcessState.CRASH_LOOP)
                && !state.needsNewData()
                && state.data() != Data.SUSPECT
                && !hasAlarm(Alarm.Type.CORRUPT);
    }

    private Plan start() {
        return chooseStart().unlessRefusedBy(gates.start());
    }

    private Plan chooseStart() {
        if (state.intent() == Intent.KEEP_RUNNING) {
            // An interrupted membership change waits for a quorum, which may need this member.
            return target.quorum() == Quorum.SERVING || state.process() != ProcessState.DOWN
                    ? await()
                    : startUnlessRestored(startUnit("To start etcd"));
        }
        // The agent operates only on a member that it has seen.
        return startUnlessRestored(
                state.cluster().localMember().isPresent() ? Steps.START : startUnit("To start etcd"));
    }

    /**
     * Advises a start, with a warning if the vote of a restored host could erase writes. A restore of the whole host
     * also restores the high-water mark, so without a quorum only the operator can know of it.
     */
    private Plan startUnlessRestored(Step start) {
        List<Member> stopped = otherVoters().stream()
                .filter(voter -> target.liveness(voter) != Liveness.ALIVE)
                .toList();
        if (stopped.isEmpty() || !target.couldElectLeaderWithoutWrites()) {
            return Plan.of(RepairAction.START, start);
        }
        return Plan.of(
                RepairAction.START,
                start.withPurpose("Unless this host was restored from a snapshot, start the member"),
                Steps.START
                        .withPurpose(
                                "If this host was restored, its vote could erase writes. To start the others first")
                        .on(hosts(stopped))
                        .optional());
    }

    private static Step startUnit(String purpose) {
        return Step.here(purpose, Control.START);
    }

    /**
     * Returns whether a crash-looping etcd without data may bootstrap a new cluster. Only a running peer prevents that,
     * and a rebuild stops it.
     */
    private boolean mayBootstrap() {
        return state.process() == ProcessState.CRASH_LOOP
                && state.data() == Data.ABSENT
                && target.quorum() != Quorum.SERVING;
    }

    private Plan stopRestartLoop() {
        return Plan.of(
                RepairAction.STOP,
                Step.here("To stop the restart loop, which could bootstrap an empty cluster", Control.STOP));
    }

    private Plan examine() {
        Step step = Step.FIND_CAUSE;
        return Plan.of(
                RepairAction.DIAGNOSE,
                state.intent() == Intent.KEEP_STOPPED
                        ? step.withPurpose("To check whether etcd can be started")
                        : step);
    }

    private Plan checkUnit() {
        return Plan.of(RepairAction.FIX_MANUALLY, Step.here("To check the unit", Control.STATUS));
    }

    private Plan readLog() {
        return Plan.of(
                RepairAction.FIX_MANUALLY,
                Step.here("The cause was not found. etcd may still be starting. To read its log", Control.LOG));
    }

    // Other clusters

    private Plan chooseCluster() {
        List<Member> serving = target.servingVoters();
        if (isServing() && state.peerUrlChange().isPresent() && peerUrlPlan.isPresent()) {
            // No host could join this member at its listed address.
            return peerUrlPlan.orElseThrow();
        }
        List<String> otherHosts = hostsOf(target.otherClusters().stream()).stream()
                .filter(host -> !hosts(serving).contains(host))
                .toList();
        List<Step> steps = new ArrayList<>();
        if (!serving.isEmpty()) {
            // A join needs a healthy cluster, which cannot be repaired during a split.
            Optional<Member> replaced = target.members().orElseThrow().members().stream()
                    .filter(member -> !target.isHealthy(member) && otherHosts.contains(member.hostName()))
                    .findFirst();
            boolean ready = gates.joinOfOtherHost(replaced).isEmpty();
            Step keep = (ready ? Steps.join(serving) : Step.here("", Control.STOP))
                    .withPurpose("To keep the cluster of " + Member.labels(serving) + " and lose the other's writes");
            steps.add(target.clusterMismatch().isPresent() ? keep : keep.on(otherHosts));
        }
        for (OtherCluster other : target.distinctOtherClusters()) {
            if (!other.joinable()) {
                steps.add(checkPeerUrl(other));
                continue;
            }
            Step keep = Steps.join(other.endpoint())
                    .withPurpose("To keep " + other.describe() + (steps.isEmpty() ? "" : " instead"));
            List<String> joining = serving.isEmpty() ? findRivalsIfLocal(other) : hosts(serving);
            steps.add(joining.isEmpty() ? keep : keep.on(joining));
        }
        steps.replaceAll(step -> step.onlyIf(Condition.LOSS_ACCEPTED));
        return Plan.of(RepairAction.CHOOSE_CLUSTER, steps)
                .or(Step.manual("If the clusters are unrelated, correct ETCD_INITIAL_CLUSTER and restart etcd-agent")
                        .optional());
    }

    /** Returns the hosts that responded for these clusters. An old cluster's list also has hosts that have moved. */
    private List<String> hostsOf(Stream<OtherCluster> clusters) {
        return clusters.flatMap(other -> Stream.concat(
                        target.observations().stream()
                                .filter(known -> known.endpoint().equals(Optional.of(other.endpoint())))
                                .map(MemberObservation::member),
                        other.members().members().stream()
                                .filter(member -> member.clientUrls().contains(other.endpoint())))
                        .findFirst()
                        .stream())
                .map(Member::hostName)
                .distinct()
                .toList();
    }

    /** Returns the hosts of the other clusters, which must join, if this host's etcd is in the cluster to keep. */
    private List<String> findRivalsIfLocal(OtherCluster kept) {
        boolean local = target.clusterMismatch()
                .filter(mismatch -> kept.members().find(mismatch.member()).isPresent())
                .isPresent();
        return local
                ? hostsOf(target.otherClusters().stream()
                        .filter(other -> !other.members().equals(kept.members())))
                : List.of();
    }

    private boolean hasPeersThatRefuseJoin() {
        return needsJoin() && !state.refusingPeers().isEmpty();
    }

    private Plan repairPeers() {
        return askHosts("A join needs peer URLs that accept connections. To find the cause", state.refusingPeers());
    }

    private static Step checkPeerUrl(OtherCluster other) {
        return Step.FIND_CAUSE
                .withPurpose("No host can join " + other.describe()
                        + ", whose peer URLs refuse connections. To find the cause")
                .on(hosts(other.members().voters()));
    }

    private boolean runsRestoredCluster() {
        return state.cluster().replacementCluster().isPresent();
    }

    private Plan acceptRestore() {
        if (state.cluster().replacementCluster().orElseThrow().alarms().stream().anyMatch(Alarm::isNoSpace)) {
            // A snapshot includes the alarms, and the agent clears them only in its own cluster.
            return Plan.of(
                    RepairAction.FIX_MANUALLY,
                    Steps.etcdctl("Raise the quota, or compact and defragment. Then", state, "alarm", "disarm"));
        }
        return Plan.of(
                RepairAction.ACCEPT_ROLLBACK,
                Steps.ACCEPT_ROLLBACK.withPurpose("If the cluster was intentionally restored or recreated"),
                // That cluster is the only one that serves, and the old one returns only with its data.
                Step.manual("Otherwise, plan an outage and put the old data back on all hosts")
                        .optional());
    }

    // No quorum

    private Plan findCluster() {
        Plan plan = target.missingInitialPeers().isEmpty()
                ? Plan.of(RepairAction.JOIN, Steps.join(List.of()).optional())
                : Plan.of(
                        RepairAction.FIX_MANUALLY,
                        bringBack(target.missingInitialPeers()),
                        Steps.join(List.of()).optional());
        if (state.host().rebuildSource().isPresent()) {
            return plan.or(rebuild("If no member is left"));
        }
        return state.data() == Data.SUSPECT
                ? plan
                : plan.or(
                        startUnit("Only if you intend to create a new cluster").optional());
    }

    private Plan restoreQuorum() {
        if (!target.otherClusters().isEmpty()) {
            OtherCluster other = target.otherClusters().get(0);
            return Plan.of(
                    RepairAction.JOIN,
                    Steps.join(other.endpoint())
                            .withPurpose("If " + other.describe() + " has replaced this one")
                            .onlyIf(Condition.LOSS_ACCEPTED));
        }
        List<Member> silent = otherVoters().stream()
                .filter(voter -> target.status(voter.id()).isEmpty())
                .toList();
        Plan plan;
        if (needsReplacement() && otherVoters().size() < quorumSize() && silent.isEmpty()) {
            // Waiting cannot help here. Only its own host can tell whether a running member still has its files.
            plan = (otherVoters().isEmpty()
                            ? Plan.of(RepairAction.REBUILD)
                            : askHosts("To check the remaining data", otherVoters()))
                    .or(rebuild("There is no quorum without this member"));
        } else if (otherVoters().isEmpty()) {
            plan = readLog();
        } else {
            plan = reconnect(silent)
                    .or(
                            target.outage().compareTo(MIN_OUTAGE) < 0
                                    ? List.of()
                                    : rebuild("Only if a majority of the members is permanently lost"));
        }
        return (state.data() == Data.OTHER_CLUSTER || state.data() == Data.ROLLED_BACK)
                        && state.process() == ProcessState.DOWN
                ? plan.or(startUnit("Instead, if all members were restored from the same snapshot")
                        .on(Place.EVERY_HOST)
                        .optional())
                : plan;
    }

    /**
     * Plans how to regain contact with the silent voters. A host that is cut off cannot tell that from members that are
     * down, and their hosts send the operator here. The first step therefore covers both, and is not another command to
     * find the cause.
     */
    private Plan reconnect(List<Member> silent) {
        if (silent.size() == 1 && hasUnusablePeerUrl(silent.get(0))) {
            return Plan.of(
                    RepairAction.FIX_MANUALLY,
                    Step.manual("The quorum needs the added member, whose peer URL "
                            + silent.get(0).peerUrls().get(0)
                            + " leads to this host. If that is intended, start its etcd"));
        }
        List<Member> missing = silent.stream()
                .filter(voter -> target.liveness(voter) != Liveness.ALIVE)
                .toList();
        Step first = missing.isEmpty()
                ? Step.manual("Check the network, the firewalls and the certificates between the peer ports")
                : bringBack(hosts(missing));
        return silent.isEmpty()
                ? Plan.of(RepairAction.FIX_MANUALLY, first)
                : Plan.of(
                        RepairAction.DIAGNOSE,
                        first,
                        Step.FIND_CAUSE.on(hosts(silent)).optional());
    }

    private static Step bringBack(List<String> hosts) {
        return Step.manual(
                "Bring back " + hosts.stream().map(NextStep::sanitizeName).collect(Collectors.joining(" or "))
                        + ", which loses nothing. If etcd runs there, repair the network");
    }

    /**
     * Selects the source that loses least: the responding member with the highest commit index, or else the best source
     * on this host. Ties go to the lowest ID, so that all hosts name the same one.
     */
    private List<Step> rebuild(String condition) {
        boolean responds =
                state.member().filter(target.statusByMember()::containsKey).isPresent();
        if (responds && state.data() == Data.ABSENT) {
            return List.of(saveDeletedData(condition + ". To save the data of the running etcd for a rebuild")
                    .onlyIf(Condition.QUORUM_LOST));
        }
        Optional<Member> latest = target.statusByMember().entrySet().stream()
                .filter(entry -> !target.isDiverged(entry.getKey()))
                .min(Comparator.comparing((Map.Entry<Member, MemberStatus> entry) ->
                                -entry.getValue().raftIndex())
                        .thenComparing(entry -> entry.getKey().id()))
                .map(Map.Entry::getKey)
                .filter(state.otherMembers()::contains);
        List<Step> steps = new ArrayList<>();
        latest.ifPresent(member -> steps.add(Steps.previewRebuild(
                Place.wholeClusterOr(member.hostName()),
                condition + ". To rebuild from the latest data",
                Optional.empty())));
        // That comparison covers neither a backup nor a local member that does not respond.
        state.host()
                .rebuildSource()
                .filter(source ->
                        latest.isEmpty() || !responds || source.backup().isPresent())
                .ifPresent(source -> steps.add(Steps.previewRebuild(
                        Place.WHOLE_CLUSTER,
                        (latest.isEmpty() ? condition + ". To" : "If that shows a lower revision,") + " rebuild from "
                                + (source.backup().isPresent() ? "a backup at" : "the surviving data, which here has")
                                + " revision " + source.revision(),
                        source.backup())));
        if (steps.isEmpty()) {
            return List.of(Steps.previewRebuild(
                            Place.WHOLE_CLUSTER,
                            "If no member has usable data, copy a backup to this host. Then",
                            Optional.of(Path.of("FILE")))
                    .optional());
        }
        // The agent there may have started later, and would not mention a rebuild yet.
        otherVoters().stream()
                .filter(voter -> voter.isStarted()
                        && target.liveness(voter) == Liveness.ALIVE
                        && target.status(voter.id()).isEmpty())
                .forEach(voter -> steps.add(Steps.previewRebuild(
                        Place.wholeClusterOr(voter.hostName()),
                        "Before that, to see whether another host has a higher revision",
                        Optional.empty())));

        if (!gates.rebuild(latest.or(state::member)).isEmpty()) {
            // The voters that stand in the way are stopped only if none of them can be serving clients.
            if (target.observations().stream().anyMatch(MemberObservation::isReady)) {
                return List.of();
            }
            List<Member> running = target.members().orElseThrow().voters().stream()
                    .filter(voter -> target.liveness(voter) == Liveness.ALIVE)
                    .toList();
            steps.add(
                    0,
                    Step.here("Only if the running members cannot form a quorum", Control.STOP)
                            .on(hosts(running)));
        }
        return steps.stream().map(step -> step.onlyIf(Condition.QUORUM_LOST)).toList();
    }

    // Alarms and lost writes

    private boolean hasAlarm(Alarm.Type type) {
        return target.alarms().stream().anyMatch(alarm -> alarm.is(type));
    }

    private Plan resolveCorruption() {
        return Plan.of(
                RepairAction.FIX_MANUALLY,
                Steps.etcdctl("Compare the members", state, "endpoint", "hashkv"),
                Step.at(Place.OPERATOR_CHOOSES, "If one member differs from the majority", Control.STOP)
                        .optional(),
                Steps.etcdctl("When the hashes of all running members match", state, "alarm", "disarm")
                        .optional(),
                Steps.RECOVER
                        .withPurpose("Then, to replace the stopped member")
                        .on(Place.OPERATOR_CHOOSES)
                        .optional(),
                Steps.previewRebuild(
                                Place.OPERATOR_CHOOSES,
                                "If there is no majority, stop all members except the one to keep. Then",
                                Optional.empty())
                        .optional());
    }

    /**
     * Plans the clearing of NOSPACE, which requires every listed member. A local member that needs replacing is first
     * removed with etcdctl, because the agent cannot take the lock.
     */
    private Plan freeSpace() {
        if (!isServing() && state.member().isPresent()) {
            return needsReplacement()
                    ? Plan.of(
                            RepairAction.REMOVE,
                            withConsent(removeWithEtcdctl(
                                    "NOSPACE blocks the replacement while this member is listed. To remove it",
                                    state.member().get())))
                    : readLog();
        }
        return Plan.of(RepairAction.CLEAR_ALARM, onServingHost(Steps.CLEAR_ALARM))
                .unlessRefusedBy(gates.clearAlarm());
    }

    /** Returns whether the cluster has lost writes, or its quorum depends on voters that were rolled back. */
    private boolean hasLostWrites() {
        List<Member> serving = target.servingVoters();
        long intact = serving.stream()
                .filter(voter -> !target.rolledBackMembers().containsKey(voter.id()))
                .count();
        return target.dataLoss().cluster().isPresent() || (intact < serving.size() && intact < quorumSize());
    }

    private Plan resolveLostWrites() {
        return chooseHistory().unlessRefusedBy(gates.acceptRollback());
    }

    private Plan chooseHistory() {
        Step accept = onTargetHost(Steps.ACCEPT_ROLLBACK);
        if (canKeepUniqueWrites()) {
            return keepLocalWritesOr(accept.withPurpose("To give them up and continue with the restored data instead"));
        }
        if (state.uniqueWrites().level() == Level.CERTAIN
                || (target.mayLackLocalWrites() && state.data() == Data.USABLE)) {
            return Plan.of(RepairAction.CHOOSE_CLUSTER, accept).or(keepLocalWrites());
        }
        List<Member> down =
                otherVoters().stream().filter(voter -> !target.isServing(voter)).toList();
        return down.isEmpty()
                ? Plan.of(RepairAction.ACCEPT_ROLLBACK, accept)
                : askHosts("To see whether the missing writes still exist", down)
                        .or(accept);
    }

    /**
     * Returns whether this host certainly has unique writes, in undamaged data. Keeping them begins with an outage,
     * which is in vain if the rebuild then rejects the data.
     */
    private boolean canKeepUniqueWrites() {
        return state.uniqueWrites().level() == Level.CERTAIN && state.data() != Data.DAMAGED;
    }

    /** Advises keeping the local writes, which may be the only copy. The step that discards them comes last. */
    private Plan keepLocalWritesOr(Step discard) {
        return Plan.of(RepairAction.CHOOSE_CLUSTER, keepLocalWrites()).or(discard);
    }

    private List<Step> keepLocalWrites() {
        return List.of(
                Step.here("To keep this member's writes, and lose the cluster's later ones", Control.STOP)
                        .on(hosts(target.servingVoters()))
                        .optional(),
                Steps.previewRebuild(
                                Place.HERE, "Once those members are stopped, rebuild from this one", Optional.empty())
                        .optional());
    }

    /** Returns whether some serving voters are intact, but the quorum needs a diverged one, so none can be replaced. */
    private boolean dependsOnDivergedVoter() {
        List<Member> serving = target.servingVoters();
        long intact =
                serving.stream().filter(voter -> !target.isDiverged(voter)).count();
        return intact > 0 && intact < serving.size() && intact < quorumSize();
    }

    private Plan keepIntactData() {
        Map<Boolean, List<Member>> byDivergence =
                target.servingVoters().stream().collect(Collectors.partitioningBy(target::isDiverged));
        return Plan.of(
                RepairAction.FIX_MANUALLY,
                Step.manual(
                        "The quorum depends on a member whose data differs. Bring back the missing voters with their data"),
                Step.here("If that data is lost, begin an outage", Control.STOP)
                        .on(hosts(byDivergence.getOrDefault(true, List.of())))
                        .onlyIf(Condition.QUORUM_LOST),
                Steps.previewRebuild(
                                Place.named(byDivergence
                                        .getOrDefault(false, List.of())
                                        .get(0)
                                        .hostName()),
                                "Then",
                                Optional.empty())
                        .onlyIf(Condition.QUORUM_LOST));
    }

    // The disruption record

    private Optional<Disruption> otherRecord() {
        return state.disruption().filter(record -> !state.isOwn(record));
    }

    private Plan awaitOtherHost() {
        Disruption record = otherRecord().orElseThrow();
        Optional<Member> member =
                state.otherMembers().stream().filter(record::isFor).findFirst();
        Plan plan = Plan.of(
                RepairAction.DIAGNOSE,
                Step.FIND_CAUSE.withPurpose("To see how to end the maintenance").on(record.host()));
        if (member.filter(other -> target.liveness(other) != Liveness.UNKNOWN && !isAbsent(other))
                .isPresent()) {
            return plan;
        }
        return plan.or(onTargetHost(UnlockRequest.forceStep(record.operation(), record.host())));
    }

    /**
     * Returns whether there is maintenance to attend to. A member that needs new data is replaced instead, unless the
     * record of a reboot blocks the repair of the others.
     */
    private boolean isUnderMaintenance() {
        if (!isServing()) {
            return state.disruption().isPresent() && state.member().isEmpty();
        }
        return (state.disruption().isPresent() || state.intent() != Intent.NONE)
                && (!state.needsNewData() || (awaitsReboot() && state.data() == Data.ABSENT));
    }

    private boolean awaitsReboot() {
        return state.disruption()
                .filter(record -> record.kind() == OperationKind.REBOOT_LOCK)
                .isPresent();
    }

    private Plan endMaintenance() {
        return switch (state.intent()) {
            case KEEP_STOPPED ->
                Plan.of(
                        RepairAction.START,
                        awaitsReboot() ? Steps.RELEASE_REBOOT_LOCK : Steps.START.withPurpose("To end the maintenance"));
            case OPERATING, KEEP_RUNNING -> await();
            case NONE ->
                await().or(state.disruption()
                        .map(record -> UnlockRequest.forceStep(record.operation(), record.host()))
                        .orElseThrow());
        };
    }

    // Replacing the local member

    private boolean needsReplacement() {
        return state.needsNewData()
                || state.data() == Data.SUSPECT
                || state.uniqueWrites().level() == Level.CERTAIN
                || target.mayLackLocalWrites()
                || state.cluster().successor().isPresent();
    }

    private boolean needsJoin() {
        return state.cluster().successor().isPresent()
                || state.data() == Data.OTHER_CLUSTER
                || state.membership() == Membership.NONE;
    }

    private Plan replace() {
        if (isServing()) {
            return stopServingMember();
        }
        if (state.membership() == Membership.AMBIGUOUS) {
            return Plan.of(
                    RepairAction.FIX_MANUALLY,
                    state.peerUrlChange()
                            .map(change -> PeerUrlPlanner.updateMemberList(state, change))
                            .orElseGet(() -> Step.here(
                                    "Correct ETCD_NAME or ETCD_INITIAL_ADVERTISE_PEER_URLS to match", Show.MEMBERS)));
        }
        return chooseReplacement().unlessRefusedBy(needsJoin() ? gates.join() : gates.recover());
    }

    private Plan chooseReplacement() {
        Step join = state.cluster()
                .successor()
                .map(other -> Steps.join(other.endpoint()))
                .orElseGet(() -> Steps.join(target.servingVoters()));
        if (state.membership() == Membership.NONE) {
            return Plan.of(RepairAction.JOIN, join.optional());
        }
        Plan plan = needsJoin()
                ? Plan.of(RepairAction.JOIN, withConsent(join))
                : Plan.of(
                        RepairAction.RECOVER, withConsent(isSuspectOnly() ? Steps.RECOVER.asDryRun() : Steps.RECOVER));
        // Unlike a removal or a successor, a rollback of the others that no agent has noticed was nobody's decision.
        if (canKeepUniqueWrites() && state.membership() == Membership.LISTED && !needsJoin()) {
            return keepLocalWritesOr(withConsent(Steps.RECOVER));
        }
        // Reinstalled hosts bootstrap an empty cluster, which looks like a successor.
        if (state.uniqueWrites().level() == Level.CERTAIN
                || (state.uniqueWrites().level() == Level.POSSIBLE
                        && state.cluster().successor().isPresent())) {
            return plan.or(keepLocalWrites());
        }
        return state.membership() == Membership.REMOVED && !needsJoin()
                ? plan.or(Steps.LEAVE.withPurpose("If the removal was intended"))
                : plan;
    }

    private boolean isSuspectOnly() {
        return !state.needsNewData() && state.uniqueWrites().level() == Level.NONE;
    }

    private Step withConsent(Step step) {
        if (state.uniqueWrites().level() != Level.NONE) {
            String verb = state.uniqueWrites().level() == Level.CERTAIN ? "has" : "may have";
            return step.afterSentence("This host " + verb + " writes that the cluster lacks.")
                    .onlyIf(Condition.LOSS_ACCEPTED);
        }
        return state.needsNewData()
                ? step
                : step.withPurpose("Only if this member cannot be repaired, replace it")
                        .onlyIf(Condition.LOSS_ACCEPTED);
    }

    /**
     * Plans how to take down a member that serves but needs new data. A running etcd keeps deleted files open, and
     * serves their data until it stops.
     */
    private Plan stopServingMember() {
        if (otherVoters().isEmpty()) {
            return Plan.of(
                    RepairAction.STOP,
                    state.data() == Data.ROLLED_BACK
                            ? Step.here("To rebuild the cluster from the restored data, stop etcd first", Control.STOP)
                                    .onlyIf(Condition.QUORUM_LOST)
                            : saveDeletedData(
                                            "If the files were deleted, the running etcd has the only copy. To save it and stop etcd")
                                    .onlyIf(Condition.LOSS_ACCEPTED));
        }
        if (otherVoters().size() < quorumSize() && state.member().isPresent()) {
            // Unlike a stop, a removal also reduces the size of the quorum.
            return Plan.of(
                            RepairAction.REMOVE,
                            Step.here(
                                    "To replace the member without losing the quorum",
                                    Operate.LEAVE,
                                    new Operate(Steps.joinRequest(otherVoters()))))
                    .unlessRefusedBy(gates.leave());
        }
        // The gates of the recovery show that the quorum does not depend on this member, however it is stopped.
        Step step = gates.stop().isEmpty()
                ? Steps.STOP_AND_RECOVER
                : Steps.RECOVER.withActions(List.of(Control.STOP, Operate.RECOVER));
        Plan plan = Plan.of(
                        RepairAction.STOP,
                        state.member().filter(target::isDiverged).isPresent() ? withConsent(step) : step)
                .unlessRefusedBy(gates.recoverAfterStop());
        return state.data() == Data.ROLLED_BACK
                ? plan.or(Steps.ACCEPT_ROLLBACK.withPurpose("If the restore was intended"))
                : plan;
    }

    private static Step saveDeletedData(String purpose) {
        return Step.here(purpose, Call.of(Call.Kind.BACK_UP), Control.STOP);
    }

    // Other members

    /**
     * Returns a member whose unfinished join is in the way. etcd allows one learner at a time, and an unstarted voter
     * raises the quorum without being able to vote.
     */
    private Optional<Member> joiningMember() {
        return Stream.concat(
                        state.otherMembers().stream(),
                        state
                                .member()
                                .filter(local ->
                                        isServing() && state.disruption().isEmpty() && !needsReplacement())
                                .stream())
                .filter(member -> member.learner() || !member.isStarted())
                .filter(member -> !target.isStandby(member) || isLearnerInTheWay())
                .findFirst();
    }

    private boolean isLearnerInTheWay() {
        return needsReplacement()
                && (needsJoin() ? gates.join() : gates.recover())
                        .stream().anyMatch(gate -> gate.is(GateId.NO_LEARNER_JOINING));
    }

    private Plan resolveJoiningMember() {
        Member member = joiningMember().orElseThrow();
        if (target.isServing(member)) {
            return Plan.of(
                    RepairAction.FIX_MANUALLY,
                    Steps.etcdctl(
                            "To promote " + member.label(),
                            state,
                            "member",
                            "promote",
                            member.id().hex()),
                    Steps.LEAVE.withPurpose("To remove it instead").on(member.hostName()));
        }
        if (hasUnusablePeerUrl(member)) {
            return Plan.of(
                            RepairAction.REMOVE,
                            onServingHost(Steps.remove(
                                    "No host can join with the peer URL "
                                            + member.peerUrls().get(0) + ". To remove that entry",
                                    member.id())))
                    .unlessRefusedBy(gates.remove(member));
        }
        return findCause(member)
                .map(this::fix)
                .orElseGet(() -> askHosts("To finish the join of " + member.label(), List.of(member)))
                .or(remove("If its host is lost or was never set up", member, Condition.HOST_LOST));
    }

    /**
     * Returns whether an unstarted member's peer URL leads to this host, whose etcd has another one. Advice to ask that
     * member's host would lead back here.
     */
    private boolean hasUnusablePeerUrl(Member member) {
        List<URI> own = state.host().config().map(LocalMember::peerUrls).orElse(List.of());
        if (member.isStarted()
                || own.isEmpty()
                || EtcdSettings.isLoopbackOrWildcard(own)
                || !Collections.disjoint(own, member.peerUrls())) {
            return false;
        }
        return EtcdSettings.isLoopbackOrWildcard(member.peerUrls())
                || member.peerUrls().stream()
                        .map(UrlHost::of)
                        .anyMatch(own.stream().map(UrlHost::of).toList()::contains);
    }

    private List<Member> unhealthyOthers() {
        return state.otherMembers().stream()
                .filter(member -> !target.isHealthy(member))
                .toList();
    }

    /** Plans the repair of the other members. A removal is offered only after a long absence, or during NOSPACE. */
    private Plan repairOthers() {
        List<Member> unexplained = unhealthyOthers().stream()
                .filter(member -> findCause(member).isEmpty())
                .toList();
        Plan plan = unhealthyOthers().stream()
                .flatMap(member -> findCause(member).stream())
                .findFirst()
                .map(this::fix)
                .map(fix -> unexplained.isEmpty()
                        ? fix
                        : fix.or(Step.FIND_CAUSE.on(hosts(unexplained)).optional()))
                .orElseGet(() ->
                        isOnlyHidden(unexplained) ? checkClientAccess() : askHosts("To find the cause", unexplained));
        if (needsJoin() && state.member().isPresent() && !isServing()) {
            // A join replaces only its own host's member, and needs all others.
            plan = state.process() == ProcessState.DOWN
                    ? plan.or(remove(
                            "If that host must join too, first remove this host's member",
                            state.member().get(),
                            Condition.LOSS_ACCEPTED))
                    : plan.or(Step.here("If that host must join too, first stop etcd here", Control.STOP)
                            .onlyIf(Condition.LOSS_ACCEPTED));
        }
        List<Member> lost = unhealthyOthers().stream()
                .filter(member ->
                        isAbsent(member) || (hasAlarm(Alarm.Type.NOSPACE) && target.liveness(member) != Liveness.ALIVE))
                .toList();
        if (lost.size() == 1
                && isServing()
                && gates.joinOfOtherHost(Optional.of(lost.get(0))).isEmpty()) {
            // If the host is up, it may have been reinstalled, so that its own agent does not know this cluster.
            Member member = lost.get(0);
            Step replace = Steps.replace(target, member);
            plan = plan.or(
                    target.liveness(member) == Liveness.DEAD
                            ? replace.withPurpose("If that host was reinstalled")
                                    .on(member.hostName())
                            : replace.on(Place.NEW_HOST));
        }
        return plan.or(lost.stream()
                .flatMap(member -> remove(
                        "To remove " + member.label() + " if its host is permanently lost", member, Condition.HOST_LOST)
                        .stream())
                .toList());
    }

    /**
     * Returns whether these members work, and only this host cannot reach them. A read needs a quorum, so if too few
     * members are seen to serve, the silent ones work. Their hosts would say the same of this one.
     */
    private boolean isOnlyHidden(List<Member> members) {
        return target.servingVoters().size() < quorumSize()
                && members.stream()
                        .allMatch(member -> target.status(member.id()).isEmpty());
    }

    private static Plan checkClientAccess() {
        return Plan.of(
                RepairAction.FIX_MANUALLY,
                Step.here(
                        "Other members work, but this agent cannot query them. Check their client URLs, their client ports and their certificates. To see what it uses",
                        ControlAgent.CHECK_CONFIG));
    }

    private boolean isAbsent(Member member) {
        return target.absences().containsKey(member.id());
    }

    /** Returns no step if the removal would be refused. During NOSPACE, the agent cannot take the lock that it needs. */
    private List<Step> remove(String purpose, Member member, Condition condition) {
        if (hasAlarm(Alarm.Type.NOSPACE)) {
            return List.of(removeWithEtcdctl(purpose, member).onlyIf(condition));
        }
        return gates.remove(member).isEmpty()
                ? List.of(onServingHost(Steps.remove(purpose, member.id())).onlyIf(condition))
                : List.of();
    }

    private Step removeWithEtcdctl(String purpose, Member member) {
        return Steps.etcdctl(purpose, state, "member", "remove", member.id().hex());
    }

    private Step onServingHost(Step step) {
        return isServing() ? step : step.on(target.servingVoters().get(0).hostName());
    }

    /** Moves a step to a host of the successor cluster, if any, because an agent acts only on its own cluster. */
    private Step onTargetHost(Step step) {
        return state.cluster().successor().isPresent() ? onServingHost(step) : step;
    }

    private List<Member> otherVoters() {
        return state.otherMembers().stream().filter(member -> !member.learner()).toList();
    }

    private int quorumSize() {
        return target.members().orElseThrow().quorum();
    }

    private static Plan askHosts(String purpose, List<Member> members) {
        return Plan.of(
                RepairAction.DIAGNOSE, Step.FIND_CAUSE.withPurpose(purpose).on(hosts(members)));
    }

    private static List<String> hosts(List<Member> members) {
        return members.stream().map(Member::hostName).sorted().toList();
    }
}
