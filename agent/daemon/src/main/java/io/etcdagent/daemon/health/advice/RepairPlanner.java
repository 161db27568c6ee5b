package io.etcdagent.daemon.health.advice;

import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.cluster.assessment.Assessment.ProcessState;
import io.etcdagent.daemon.cluster.assessment.Assessment.Remedy.Urgency;
import io.etcdagent.daemon.cluster.assessment.FirstStart;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.host.spelling.Spelling.Supervisor;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.RepairAction;
import io.etcdagent.protocol.Step;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import java.util.function.Predicate;

/**
 * Selects the next action for an assessment. It only advises, and performs no I/O.
 *
 * <p>The first row that applies wins, unless the gates of its action would refuse it. A later row then attends to
 * whatever they object to, so a combination of faults is resolved one step at a time. This class has the table, and the
 * subclasses of {@link Rows} have its conditions and plans.
 */
public final class RepairPlanner {

    /** How long the quorum must have been missing before a rebuild is mentioned. Most outages end by themselves. */
    public static final Duration MIN_OUTAGE = Duration.ofMinutes(1);

    /** The situations, in the order in which they are attended to. */
    enum Row {
        OPERATION_RUNNING(planner -> planner.host.isOperating(), planner -> planner.host.await()),
        LIVE_OWNER(planner -> planner.maintenance.hasLiveOwner(), planner -> planner.maintenance.awaitOwner()),
        SPLIT(planner -> planner.state.cluster().isSplit(), planner -> planner.otherClusters.chooseCluster()),
        RESTORED_CLUSTER(
                planner -> planner.otherClusters.runsRestoredCluster(),
                planner -> planner.otherClusters.acceptRestore()),
        BLOCKING_REMEDY(planner -> planner.host.hasRemedy(Urgency.BLOCKING), planner -> planner.host.fixHost()),
        LOCAL_FAULT(planner -> planner.host.hasLocalFault(), planner -> planner.host.fixLocalFault()),
        SLOW_LEADER(planner -> planner.host.hasSlowLeader(), planner -> planner.host.fixSlowLeader()),
        NOT_EXAMINED(planner -> planner.host.needsExamination(), planner -> planner.host.examine()),
        UNKNOWN_UNIT_STATE(
                planner -> planner.state.process() == ProcessState.UNKNOWN, planner -> planner.host.checkUnit()),
        FIRST_START(
                planner -> planner.state.firstStart() != FirstStart.NO && !planner.host.mayBootstrap(),
                planner -> planner.firstStart.plan()),
        ALL_MOVED(planner -> planner.quorum.haveAllMoved(), planner -> planner.quorum.storeNewAddresses()),
        CHANGED_PEER_URL(planner -> planner.peerUrlPlan.isPresent(), planner -> planner.peerUrlPlan.orElseThrow()),
        STOPPED(planner -> planner.host.couldServe(), planner -> planner.host.start()),
        BOOTSTRAP_LOOP(planner -> planner.host.mayBootstrap(), planner -> planner.host.stopRestartLoop()),
        NO_MEMBER_LIST(
                planner -> planner.target.members().isEmpty() && !planner.host.runsWithFault(),
                planner -> planner.quorum.findCluster()),
        AGENT_REJECTED(planner -> planner.host.hasRemedyForUnknownQuorum(), planner -> planner.host.fixHost()),
        NO_QUORUM(planner -> planner.target.quorum() != Quorum.SERVING, planner -> planner.quorum.restoreQuorum()),
        // From here on, the target cluster has a quorum.
        REFUSING_PEERS(
                planner -> planner.otherClusters.hasPeersThatRefuseJoin(),
                planner -> planner.otherClusters.repairPeers()),
        CORRUPT(planner -> planner.data.hasAlarm(Alarm.Type.CORRUPT), planner -> planner.data.resolveCorruption()),
        NOSPACE(planner -> planner.data.hasAlarm(Alarm.Type.NOSPACE), planner -> planner.data.freeSpace()),
        LOST_WRITES(planner -> planner.data.hasLostWrites(), planner -> planner.data.resolveLostWrites()),
        DIVERGED_QUORUM(planner -> planner.data.dependsOnDivergedVoter(), planner -> planner.data.keepIntactData()),
        MAINTENANCE_ELSEWHERE(
                planner -> planner.maintenance.otherRecord().isPresent(),
                planner -> planner.maintenance.awaitOtherHost()),
        JOINING_MEMBER(
                planner -> planner.peers.joiningMember().isPresent(), planner -> planner.peers.resolveJoiningMember()),
        NEEDS_REPLACEMENT(planner -> planner.replacement.needsReplacement(), planner -> planner.replacement.replace()),
        MAINTENANCE_HERE(
                planner -> planner.maintenance.isUnderMaintenance(), planner -> planner.maintenance.endMaintenance()),
        UNHEALTHY_OTHERS(
                planner -> !planner.peers.unhealthyOthers().isEmpty(), planner -> planner.peers.repairOthers()),
        REFUSED(planner -> !planner.refusals.isEmpty(), RepairPlanner::explainRefusal),
        FINDING(planner -> planner.host.firstProblem().isPresent(), planner -> planner.host.fixFirstProblem()),
        MINOR_REMEDY(planner -> planner.host.hasRemedy(Urgency.MINOR), planner -> planner.host.fixHost()),
        UNKNOWN_CAUSE(planner -> !planner.host.isServing(), planner -> planner.host.readLog()),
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
            Row.LIVE_OWNER,
            Row.SPLIT,
            Row.RESTORED_CLUSTER,
            Row.NOT_EXAMINED,
            Row.ALL_MOVED,
            Row.CHANGED_PEER_URL,
            Row.BOOTSTRAP_LOOP,
            Row.CORRUPT,
            Row.LOST_WRITES);

    record Selection(Row row, Plan plan) {}

    private final Assessment state;

    private final ClusterView target;

    private final Optional<Plan> peerUrlPlan;
    private final HostRows host;
    private final FirstStartRows firstStart;
    private final OtherClusterRows otherClusters;
    private final QuorumRows quorum;
    private final DataRows data;
    private final MaintenanceRows maintenance;
    private final ReplacementRows replacement;
    private final PeerRows peers;

    /** The gates that refused the last plan that was passed over. */
    private List<GateView> refusals = List.of();

    RepairPlanner(Assessment state, GatePreview gates) {
        this.state = state;
        this.target = state.target();
        this.peerUrlPlan = PeerUrlPlanner.plan(state, gates);
        this.host = new HostRows(state, gates);
        this.firstStart = new FirstStartRows(state, gates);
        this.otherClusters = new OtherClusterRows(state, gates, peerUrlPlan);
        this.quorum = new QuorumRows(state, gates);
        this.data = new DataRows(state, gates);
        this.maintenance = new MaintenanceRows(state, gates);
        this.replacement = new ReplacementRows(state, gates);
        this.peers = new PeerRows(state, gates);
    }

    /** Returns the plan, which has no steps if there is nothing to do. */
    public static Plan plan(Assessment state, GatePreview gates) {
        Plan plan = new HostRows(state, gates).withLogFile(choosePlan(state, gates));
        return state.host().node().spelling().supervisor() == Supervisor.KUBELET
                ? KubeadmPlanner.adapt(plan, state, gates.observation().unit())
                : plan;
    }

    private static Plan choosePlan(Assessment state, GatePreview gates) {
        RepairPlanner planner = new RepairPlanner(state, gates);
        Selection selection = planner.select();
        Plan plan = selection.plan();
        if (!WITHOUT_UNDO.contains(selection.row())) {
            Optional<Plan> undo = UndoPlanner.plan(state, gates, plan);
            if (undo.isPresent()) {
                return undo.get().suspectingChange();
            }
        }
        return state.examined() && planner.host.hasRemedy(Urgency.BEFORE_RETRY) && selection.row() != Row.AGENT_REJECTED
                ? planner.host.fixHostOr(selection.row() == Row.UNKNOWN_CAUSE ? Plan.of(RepairAction.NONE) : plan)
                : plan;
    }

    Selection select() {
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
        return new Plan(
                RepairAction.FIX_MANUALLY,
                List.of(explanation),
                List.of(),
                Optional.of(gate),
                /* suspectsChange= */ false);
    }
}
