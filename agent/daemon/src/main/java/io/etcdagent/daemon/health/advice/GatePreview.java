package io.etcdagent.daemon.health.advice;

import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.cluster.assessment.DataContents;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ConfiguredMember;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.operation.gates.GateInput;
import io.etcdagent.daemon.operation.gates.PeerConnectivityGate;
import io.etcdagent.daemon.operation.gates.PreflightGate;
import io.etcdagent.daemon.operation.gates.StopGates;
import io.etcdagent.daemon.operation.gates.StopGates.LockState;
import io.etcdagent.daemon.operation.gates.StopGates.RecordState;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import io.etcdagent.daemon.operation.preflight.PreflightReport;
import io.etcdagent.daemon.operation.preflight.Procedure;
import io.etcdagent.daemon.recover.JoinGates;
import io.etcdagent.daemon.recover.JoinGates.HostState;
import io.etcdagent.daemon.recover.JoinGates.JoinContext;
import io.etcdagent.daemon.recover.RecoverGates;
import io.etcdagent.daemon.recover.RecoverGates.DataState;
import io.etcdagent.daemon.recover.RecoverGates.JoinSupport;
import io.etcdagent.daemon.recover.RecoverGates.RecoverContext;
import io.etcdagent.daemon.recover.RemovalGates;
import io.etcdagent.daemon.recover.RemovalGates.RemovalContext;
import io.etcdagent.daemon.restore.RebuildGates;
import io.etcdagent.daemon.space.ClearAlarmGates;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationKind;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * Evaluates the gates of an operation on the evidence of an assessment, so that the planner need not repeat their
 * conditions. Performs no I/O.
 *
 * <p>Each method returns the root causes of a refusal, and nothing if the operation would run or only ask for the
 * operator's word. What only the operation itself measures counts as favorable: etcd's binary and the free disk space.
 * So does the restart lock, for which an operation waits.
 */
public final class GatePreview {

    private static final LockState FREE_LOCK = new LockState.Free();
    private static final JoinSupport USABLE_BINARY = new JoinSupport.Supported(Path.of("etcd"), false);
    private static final DataState ENOUGH_SPACE = new DataState.Movable(List.of(), 0, 0);

    /** The gates of a join that do not depend on the joining host. */
    private static final Set<GateId> JOINED_CLUSTER =
            Set.of(GateId.OTHERS_HEALTHY, GateId.NO_ALARM, GateId.NO_LEARNER_JOINING, GateId.NO_OTHER_DISRUPTION);

    private final Assessment state;
    private final HealthObservation observation;
    private final PreflightReport preflight;
    private final Optional<ConfiguredMember> configured;
    private final ClusterView target;
    private final Spelling spelling;

    /**
     * Creates a preview.
     *
     * @param observation the health check on which the assessment is based
     * @param configured the local member according to etcd's settings; empty if they are unavailable
     */
    public GatePreview(
            Assessment state,
            HealthObservation observation,
            PreflightReport preflight,
            Optional<ConfiguredMember> configured) {
        this.state = state;
        this.observation = observation;
        this.preflight = preflight;
        this.configured = configured;
        this.target = state.target();
        this.spelling = state.host().node().spelling();
    }

    /** Returns the health check on which the gates are judged. etcd's data was examined after it. */
    HealthObservation observation() {
        return observation;
    }

    /** Judges a start by any means, including systemctl. */
    public List<GateView> start() {
        return refusals(List.of(PreflightGate.checkStart(state.start(), spelling)));
    }

    public List<GateView> stop() {
        // The step that replaces a damaged member carries the override.
        PreflightReport others = preflight.excluding(Set.of(Kind.WAL_UNUSABLE, Kind.DATABASE_DAMAGED));
        return refusals(OperationKind.STOP, stopGates(false), List.of(check(others, Procedure.STOP)));
    }

    /** Returns whether the stop of a member that is to be replaced needs an override, because it could not start again. */
    public boolean isWalUnusable() {
        return preflight.has(Kind.WAL_UNUSABLE);
    }

    /** Like {@link #isWalUnusable}, for the database. */
    public boolean isDatabaseDamaged() {
        return preflight.has(Kind.DATABASE_DAMAGED);
    }

    /** Judges the restart that follows an update of the member's peer URL. */
    public List<GateView> restartAfterUpdate(boolean allowOutage) {
        return refusals(OperationKind.RESTART, stopGates(allowOutage), nextStartAfterUpdate());
    }

    /** Judges only etcd's next start, once the member list has its peer URL. */
    public List<GateView> nextStartAfterUpdate() {
        return refusals(List.of(check(preflight.excluding(Set.of(Kind.PEER_URL_MISMATCH)), Procedure.RESTART)));
    }

    private List<GateView> stopGates(boolean allowOutage) {
        GateInput input = new GateInput(
                observation,
                state.findings().lostFiles(),
                FREE_LOCK,
                record(any -> false),
                configured,
                Optional.empty(),
                allowOutage,
                spelling);
        return concat(
                Gate.check(StopGates.GATES, input, Set.of()),
                List.of(PeerConnectivityGate.check(input.cluster(), Set.of())));
    }

    public List<GateView> recover() {
        return recover(gate -> true);
    }

    /** Judges a recovery without the gates that fail only because the local member is still serving. */
    public List<GateView> recoverAfterStop() {
        return recover(gate -> gate != GateId.MEMBER_DEAD && gate != GateId.ONE_LEADER);
    }

    private List<GateView> recover(Predicate<GateId> selection) {
        RecoverContext context = new RecoverContext(
                observation, FREE_LOCK, record(state::isOwn), configured, USABLE_BINARY, ENOUGH_SPACE, spelling);
        return replacement(OperationKind.RECOVER, check(RecoverGates.GATES, selection, context));
    }

    /** Judges this host's join of the target cluster, which stops the local etcd and replaces its member. */
    public List<GateView> join() {
        if (configured.isEmpty()) {
            return refusals(List.of(RecoverGates.unknownSettings().toView(GateId.MEMBER_IDENTIFIED)));
        }
        JoinContext context = joinContext(configured.get(), Optional.empty(), record(state::isOwn));
        // That gate reads the database, and passes for every host that the planner sends to a join.
        return replacement(OperationKind.JOIN, check(JoinGates.GATES, gate -> gate != GateId.NOT_A_MEMBER, context));
    }

    /** Judges whether the target cluster would take another host, which may replace one of its members. */
    public List<GateView> joinOfOtherHost(Optional<Member> replaced) {
        JoinContext context = joinContext(
                new ConfiguredMember("", List.of(), Optional.empty()),
                replaced.map(member -> member.id().hex()),
                record(record -> replaced.filter(record::isFor).isPresent()));
        return refusals(check(JoinGates.GATES, JOINED_CLUSTER::contains, context));
    }

    private JoinContext joinContext(ConfiguredMember joining, Optional<String> replace, RecordState record) {
        HostState host = new HostState(observation, joining, USABLE_BINARY, DataContents.UNKNOWN, spelling);
        return new JoinContext(
                host, host.asJoinTarget(target), replace, record, Optional.empty(), List.of(), ENOUGH_SPACE);
    }

    private List<GateView> replacement(OperationKind kind, List<GateView> gates) {
        return refusals(kind, gates, List.of(check(preflight, Procedure.of(kind))));
    }

    /** Judges whether the cluster allows a rebuild on the host of a member. Its data is up to that host. */
    public List<GateView> rebuild(Optional<Member> source) {
        return refusals(List.of(RebuildGates.previewNoQuorum(target, source)));
    }

    public List<GateView> leave() {
        return refusals(
                OperationKind.LEAVE,
                removalGates(RemovalGates.LEAVE, state.member().orElseThrow(), target),
                List.of());
    }

    /** Judges the removal of a member by any host of the target cluster. */
    public List<GateView> remove(Member member) {
        // This host's own member is removed by another host, for which it is not the local one.
        ClusterView view = target.isLocal(member) ? target.with(copy -> copy.localId(Optional.empty())) : target;
        return refusals(removalGates(RemovalGates.REMOVE, member, view));
    }

    private List<GateView> removalGates(List<Gate<RemovalContext>> gates, Member member, ClusterView view) {
        RemovalContext context = new RemovalContext(
                view, member.id().hex(), FREE_LOCK, record(record -> record.isFor(member)), spelling);
        return Gate.check(gates, context, Set.of());
    }

    /** Judges the clearing of NOSPACE by this host if its member serves, and otherwise by another one. */
    public List<GateView> clearAlarm() {
        List<GateView> gates =
                ClearAlarmGates.check(target, state.targetFindings().lostFiles(), FREE_LOCK, record(any -> false));
        return state.process() == Assessment.ProcessState.SERVING
                ? refusals(
                        OperationKind.CLEAR_ALARM,
                        gates,
                        List.of(check(preflight.excluding(Set.of(Kind.DATABASE_DAMAGED)), Procedure.CLEAR_ALARM)))
                : refusals(gates);
    }

    /** Judges the acceptance of a rollback, which is a write to etcd. */
    public List<GateView> acceptRollback() {
        return refusals(List.of(RemovalGates.acceptsWrites(target).toView(GateId.NO_ALARM)));
    }

    private RecordState record(Predicate<Disruption> reusable) {
        return state.disruption()
                .<RecordState>map(record -> reusable.test(record)
                        ? new RecordState.Owned(record.operation())
                        : new RecordState.OwnedByOther(record.describe()))
                .orElseGet(RecordState.None::new);
    }

    private GateView check(PreflightReport report, Procedure procedure) {
        return PreflightGate.check(report, procedure, Set.of(), spelling);
    }

    private static <C> List<GateView> check(List<Gate<C>> gates, Predicate<GateId> selection, C context) {
        return Gate.check(
                gates.stream().filter(gate -> selection.test(gate.id())).toList(), context, Set.of());
    }

    private List<GateView> refusals(OperationKind kind, List<GateView> gates, List<GateView> nextStart) {
        return state.intent().admits(kind)
                ? refusals(concat(gates, nextStart))
                : List.of(GateView.fail(GateId.NO_OTHER_DISRUPTION, "This host has unfinished work."));
    }

    /**
     * Returns the root causes among the failed gates, except soft gates that offer their own override. Those ask about
     * something that the agent cannot verify.
     */
    private static List<GateView> refusals(List<GateView> gates) {
        return GateView.rootCauses(Gate.failed(gates)).stream()
                .filter(gate -> gate.hard() || gate.retryWith() == null)
                .toList();
    }

    private static List<GateView> concat(List<GateView> first, List<GateView> second) {
        return Stream.concat(first.stream(), second.stream()).toList();
    }
}
