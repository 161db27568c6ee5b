package io.etcdagent.simulation.invariants;

import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.simulation.etcd.EtcdData;
import io.etcdagent.simulation.etcd.EtcdNode;
import io.etcdagent.simulation.etcd.ServingCluster;
import io.etcdagent.simulation.etcd.SimulatedEtcd;
import io.etcdagent.simulation.etcd.WriteSet;
import io.etcdagent.simulation.host.Inventory;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.host.SimulatedUnit;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.kernel.Statistics.Outcome;
import io.etcdagent.simulation.operator.Command;
import io.etcdagent.simulation.operator.Shell;
import io.etcdagent.simulation.operator.SimulatedOperator;
import io.etcdagent.simulation.scenarios.Fault;
import io.etcdagent.simulation.scenarios.SimulatedClients;
import java.time.Duration;
import java.util.Collections;
import java.util.EnumSet;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;

/**
 * Checks each {@link Invariant} against the simulated hosts and members, not against what the agents report. The writes
 * are tracked by {@link WriteLedger}.
 */
public final class DisasterInvariants implements SimulatedOperator.Observer {

    /** The maximum age of the health check on which an agent bases a stop. */
    private static final Duration MAX_CHECK_AGE = Duration.ofSeconds(10);

    /** The window between the preflight and the start, during which an agent cannot detect a change. */
    private static final Duration PREFLIGHT_WINDOW = Duration.ofSeconds(1);

    /** The time that agents need to notice a change, such as another cluster. */
    private static final Duration DETECTION_TIME = Duration.ofSeconds(30);

    /** The stops after which the agent leaves the start to its caller. */
    private static final Set<OperationKind> MAINTENANCE_STOPS = EnumSet.of(
            OperationKind.STOP,
            OperationKind.STOP_FOR_COMMAND,
            OperationKind.STOP_FOR_REBOOT,
            OperationKind.STOP_FOR_UPGRADE);

    /** The state that the invariants track for a host. */
    private static final class HostState {
        /** The operation for which a serving member was stopped. Cleared when the member is ready again. */
        private Optional<OperationKind> plannedStop = Optional.empty();

        /** Whether an external change since the planned stop can prevent the member from starting. */
        private boolean tampered;

        private long tamperedAtNanos = Long.MIN_VALUE / 2;

        /** When the gates of the latest restart passed. They include the only preflight before the stop. */
        private long gatesPassedAtNanos;

        private long frozenFromNanos;
        private long frozenUntilNanos;
        private int lastStartCount;
        private int agentStartCount;
        private boolean defragmenting;

        /** Whether the member is a replica in a serving cluster, and when that last changed. */
        private boolean serving;

        private long servingChangedAtNanos;
    }

    /** The state that a refused command must not change. */
    private record Footprint(
            boolean stopped,
            boolean exited,
            boolean startBlocked,
            Optional<MemberId> dataOwner,
            Map<String, List<MemberId>> membersByLeader) {}

    private final Scheduler scheduler;
    private final SimulatedEtcd etcd;
    private final Inventory inventory;
    private final Checker checker;
    private final WriteLedger ledger;
    private final Map<SimulatedHost, HostState> hosts = new LinkedHashMap<>();
    private long checkedChangeCount = -1;
    private int eventCount;
    private int runningCommands;
    private long networkHealedAtNanos = Long.MIN_VALUE / 2;

    /** The time of the last fault, accepted command, or change of the serving members. */
    private long stableSinceNanos;

    /** When the operator began to ask for the current advice. */
    private long roundStartNanos;

    public DisasterInvariants(
            Scheduler scheduler, SimulatedEtcd etcd, SimulatedClients clients, Inventory inventory, Checker checker) {
        this.scheduler = scheduler;
        this.etcd = etcd;
        this.inventory = inventory;
        this.checker = checker;
        ledger = new WriteLedger(etcd, clients, inventory, checker);
        scheduler.addInvariant("the guarantees hold", this::checkStep);
    }

    public void watch(SimulatedHost host) {
        HostState state = new HostState();
        state.lastStartCount = node(host).startCount();
        hosts.put(host, state);
        ledger.watch(host);
        host.unit().beforeStop(() -> checkStop(host, state));
        host.unit().onAgentStart(() -> checkStart(host, state));
        host.checkpoints().observeWrites(checkpoint -> {
            if (checkpoint.phase() == Phase.MOVE_LEADER && checkpoint.baseline() == null) {
                state.gatesPassedAtNanos = scheduler.nanos();
            }
        });
        node(host).beforeRemoval(() -> {
            if (isRunning(host, OperationKind.LEAVE)) {
                checkPeers(host, state);
            }
        });
    }

    private HostState state(SimulatedHost host) {
        return Objects.requireNonNull(hosts.get(host));
    }

    private EtcdNode node(SimulatedHost host) {
        return etcd.node(host.name());
    }

    private static Optional<OperationCheckpoint> unfinished(SimulatedHost host) {
        return host.checkpoints().storedCheckpoint().filter(checkpoint -> checkpoint.state() == OperationState.RUNNING);
    }

    private static boolean isRunning(SimulatedHost host, OperationKind kind) {
        return unfinished(host).filter(checkpoint -> checkpoint.kind() == kind).isPresent();
    }

    private boolean isWithin(Duration duration, long nanos) {
        return scheduler.nanos() - nanos < duration.toNanos();
    }

    // Faults

    /** Must be called in the step in which the fault takes effect, before it does. */
    public void onFault(Fault fault, SimulatedHost host) {
        onEvent();
        switch (fault) {
            case DATA_ROLLED_BACK, DISK_ROLLED_BACK, DATA_DELETED, DATA_WIPED, DISK_WIPED -> {
                ledger.beforeDiskFault(host);
                onTampering(host);
            }
            case FORCE_NEW_CLUSTER, WRONG_VERSION, MANUAL_STOP -> onTampering(host);
            default -> {}
        }
    }

    public void onTampering(SimulatedHost host) {
        HostState state = state(host);
        state.tampered = true;
        state.tamperedAtNanos = scheduler.nanos();
        stableSinceNanos = scheduler.nanos();
    }

    public void onFreeze(SimulatedHost host, Duration duration) {
        HostState state = state(host);
        if (state.frozenUntilNanos + PREFLIGHT_WINDOW.toNanos() < scheduler.nanos()) {
            state.frozenFromNanos = scheduler.nanos();
        }
        state.frozenUntilNanos = scheduler.deadlineAfter(duration);
    }

    /** Records an event that can change state while other commands are running. */
    public void onEvent() {
        eventCount++;
        stableSinceNanos = scheduler.nanos();
    }

    public void beforeFaultsEnd() {
        onEvent();
        runningCommands = 0;
        if (!inventory.reachableHosts().stream().allMatch(this::reachesAllHosts)) {
            networkHealedAtNanos = scheduler.nanos();
        }
    }

    private boolean reachesAllHosts(SimulatedHost host) {
        return inventory.reachableHosts().stream().allMatch(peer -> reaches(host, peer.name()));
    }

    private boolean reaches(SimulatedHost host, String peer) {
        return etcd.network().isReliable(host.name(), peer) && !isWithin(DETECTION_TIME, networkHealedAtNanos);
    }

    // After every step

    private boolean checkStep() {
        ledger.checkDisks();
        hosts.forEach(this::checkHost);
        if (etcd.changeCount() != checkedChangeCount) {
            checkedChangeCount = etcd.changeCount();
            Set<String> servingHosts = new HashSet<>();
            for (ServingCluster cluster : etcd.servingClusters()) {
                ledger.checkServed(cluster);
                servingHosts.addAll(cluster.hosts());
            }
            hosts.forEach((host, state) -> {
                if (state.serving != servingHosts.contains(host.name())) {
                    state.serving = !state.serving;
                    state.servingChangedAtNanos = scheduler.nanos();
                    stableSinceNanos = scheduler.nanos();
                }
            });
        }
        return true;
    }

    private void checkHost(SimulatedHost host, HostState state) {
        EtcdNode node = node(host);
        // The start inhibitor may be removed before etcd has looked for it.
        if (node.startCount() != state.lastStartCount || node.phase() == EtcdNode.Phase.BOOTING) {
            state.lastStartCount = node.startCount();
            if (node.startCount() != state.agentStartCount && startsNewHistory(host)) {
                ledger.onHarmfulStart(host);
            }
        }
        if (node.isDefragmenting() != state.defragmenting) {
            state.defragmenting = node.isDefragmenting();
            stableSinceNanos = scheduler.nanos();
            // An operator may run etcdctl defrag while the agent's own request is still in the queue.
            if (state.defragmenting
                    && isRunning(host, OperationKind.DEFRAGMENT)
                    && unfinished(host).orElseThrow().phase() != Phase.QUEUE) {
                checkPeers(host, state);
            }
        }
        if (state.plannedStop.isEmpty()) {
            return;
        }
        SimulatedUnit unit = host.unit();
        if (node.isReady() && !unit.isDownAfterStop()) {
            state.plannedStop = Optional.empty();
        } else if (!MAINTENANCE_STOPS.contains(state.plannedStop.get()) && unit.isStopped() && host.isPoweredOn()) {
            // A reboot clears the timer. If the unit is disabled, the agent starts it from its checkpoint.
            boolean rebooted = unfinished(host)
                    .filter(checkpoint -> !host.bootId().equals(checkpoint.bootId()))
                    .isPresent();
            state.tampered = state.tampered
                    || (!unit.isRescueTimerArmed() && !findSuccessors(host).isEmpty());
            checker.require(
                    Invariant.STARTED_AGAIN,
                    unit.isRescueTimerArmed() || rebooted || checker.exempt(Exemption.START_PREVENTED, state.tampered),
                    () -> "nothing will start etcd on " + host.name());
        }
    }

    // Stops and starts

    private void checkStop(SimulatedHost host, HostState state) {
        OperationKind kind = host.checkpoints()
                .storedCheckpoint()
                .map(OperationCheckpoint::kind)
                .orElse(null);
        checker.note("the agent on " + host.name() + " stops etcd for " + kind);
        checker.require(Invariant.STARTED_AGAIN, kind != null, () -> host.name() + " is stopped without a checkpoint");
        state.plannedStop = Optional.empty();
        if (kind == null
                || (kind != OperationKind.RESTART && !MAINTENANCE_STOPS.contains(kind))
                || !node(host).isReady()) {
            return;
        }
        checkPeers(host, state);
        state.plannedStop = Optional.of(kind);
        state.tampered = wasTamperedAfterPreflight(state)
                || (kind == OperationKind.RESTART
                        && state.tamperedAtNanos >= state.gatesPassedAtNanos - PREFLIGHT_WINDOW.toNanos())
                || startsNewHistory(host)
                || !host.unit().settings().equals(node(host).settings());
    }

    /** Checks that the agent has verified the peers of its member, and that none is down for planned work. */
    private void checkPeers(SimulatedHost host, HostState state) {
        if (!node(host).hasQuorum()) {
            return;
        }
        long earliestRead = lastAwakeNanos(state) - MAX_CHECK_AGE.toNanos();
        for (Member voter : node(host).runningData().members().voters()) {
            SimulatedHost peer = inventory.hostOf(voter);
            if (peer != host) {
                checker.require(
                        Invariant.SAFE_STOP,
                        !isDownForPlannedWork(voter),
                        () -> host.name() + " is disrupted while " + peer.name() + " is down for planned work");
                checker.require(
                        Invariant.SAFE_STOP,
                        etcd.lastRead(host.name(), peer.name())
                                .filter(read -> read.receivedAtNanos() >= earliestRead)
                                .isPresent(),
                        () -> host.name() + " is disrupted without a recent read from " + peer.name());
            }
        }
    }

    private boolean isDownForPlannedWork(Member member) {
        SimulatedHost host = inventory.hostOf(member);
        return (state(host).plannedStop.isPresent()
                        || (state(host).defragmenting && isRunning(host, OperationKind.DEFRAGMENT)))
                && host.data().map(EtcdData::memberId).equals(Optional.of(member.id()));
    }

    /**
     * Checks a job that the guard has let through.
     *
     * @param recorded whether the job has the disruption record
     */
    public void beforeGuardedStop(SimulatedHost host, boolean recorded) {
        onEvent();
        EtcdNode node = node(host);
        if (!node.hasQuorum()) {
            return;
        }
        EtcdData data = node.runningData();
        List<Member> others = data.members().without(data.memberId()).voters();
        // A smaller cluster cannot be restarted without an outage, and one with an alarm takes no writes.
        if (others.size() >= 2 && data.alarms().isEmpty()) {
            long up = others.stream()
                    .filter(voter -> state(inventory.hostOf(voter)).serving && !isDownForPlannedWork(voter))
                    .count();
            boolean justFailed = others.stream()
                    .anyMatch(voter -> !isDownForPlannedWork(voter)
                            && isWithin(MAX_CHECK_AGE, state(inventory.hostOf(voter)).servingChangedAtNanos));
            checker.require(
                    Invariant.GUARDED_QUORUM,
                    up >= data.members().quorum()
                            || host.unit().isStopping()
                            || checker.exempt(
                                    Exemption.GUARD_WITHOUT_PROOF,
                                    justFailed
                                            || !host.isAgentResponsive()
                                            || wasJustFrozen(state(host))
                                            || !reachesAllHosts(host)),
                    () -> "the guarded job on " + host.name() + " costs the quorum");
        }
        if (recorded) {
            state(host).plannedStop = Optional.of(OperationKind.GUARD);
        }
    }

    private long lastAwakeNanos(HostState state) {
        return wasJustFrozen(state) ? state.frozenFromNanos : scheduler.nanos();
    }

    private boolean wasTamperedAfterPreflight(HostState state) {
        return state.tamperedAtNanos >= lastAwakeNanos(state) - PREFLIGHT_WINDOW.toNanos();
    }

    private boolean wasJustFrozen(HostState state) {
        return state.frozenUntilNanos > 0 && state.frozenUntilNanos + PREFLIGHT_WINDOW.toNanos() >= scheduler.nanos();
    }

    private void checkStart(SimulatedHost host, HostState state) {
        String start = "the agent on " + host.name() + " starts etcd";
        checker.note(start);
        state.agentStartCount = node(host).startCount() + 1;
        if (host.unit().isStartBlocked()) {
            return;
        }
        boolean newHistory = startsNewHistory(host);
        checker.require(
                Invariant.HARMLESS_START,
                (!newHistory && hasCompatibleVersion(host))
                        || checker.exempt(Exemption.CHANGED_AFTER_PREFLIGHT, wasTamperedAfterPreflight(state)),
                () -> start
                        + (newHistory ? " without data or with force-new-cluster" : " with an incompatible version"));
        if (newHistory) {
            ledger.onHarmfulStart(host);
        }
        for (ServingCluster successor : findSuccessors(host)) {
            boolean visible = successor.hosts().stream()
                    .anyMatch(peer -> knownHosts(host).contains(peer)
                            && reaches(host, peer)
                            && state(inventory.find(peer).orElseThrow()).servingChangedAtNanos
                                    < lastAwakeNanos(state) - DETECTION_TIME.toNanos());
            checker.require(
                    Invariant.HARMLESS_START,
                    checker.exempt(Exemption.SUCCESSOR_NOT_VISIBLE, !visible),
                    () -> start + " with data that is foreign to the cluster on " + successor.hosts());
        }
    }

    /**
     * Returns the other clusters that serve in place of the one in the host's data, which does not serve. They run on the
     * host of one of its members, or expect a member on this host.
     */
    private List<ServingCluster> findSuccessors(SimulatedHost host) {
        EtcdData data = host.data().orElse(null);
        List<ServingCluster> clusters = etcd.servingClusters();
        if (data == null
                || clusters.stream()
                        .anyMatch(cluster -> cluster.data().clusterId().equals(data.clusterId()))) {
            return List.of();
        }
        return clusters.stream()
                .filter(cluster -> !Collections.disjoint(cluster.hosts(), data.hosts())
                        || cluster.data().hosts().contains(host.name()))
                .toList();
    }

    private static boolean hasCompatibleVersion(SimulatedHost host) {
        return host.data()
                .filter(data -> data.members().members().size() > 1)
                .flatMap(EtcdData::clusterVersion)
                .map(version -> host.unit().settings().version().minor() - version.minor())
                .filter(minorsAhead -> minorsAhead != 0 && minorsAhead != 1)
                .isEmpty();
    }

    private static boolean startsNewHistory(SimulatedHost host) {
        return !host.unit().isStartBlocked()
                && (host.unit().settings().forceNewCluster() || host.data().isEmpty());
    }

    // Commands

    /** Returns the checks to run once the outcome of a command is known. Call this before sending the command. */
    public Shell.OutcomeListener beforeCommand(SimulatedHost host, Command command) {
        if (command == Command.Systemctl.STOP_ETCD || command == Command.Systemctl.RESTART_ETCD) {
            onTampering(host);
        }
        if (command instanceof Command.AcceptRollback accept) {
            ledger.beforeAcceptRollback(accept.request().acceptLoss());
        }
        boolean undisturbed = isIdle()
                && hosts.keySet().stream()
                        .flatMap(other -> unfinished(other).stream())
                        .noneMatch(checkpoint -> checkpoint.kind().changesMembership());
        boolean startPending = host.unit().isRescueTimerArmed()
                || (unfinished(host).isPresent() && !isRunning(host, OperationKind.STOP));
        runningCommands++;
        int eventsBefore = ++eventCount;
        Footprint before = footprint(host);
        return outcome -> {
            runningCommands--;
            if (eventCount != eventsBefore || (outcome != Outcome.REFUSED && command.isMutating())) {
                stableSinceNanos = scheduler.nanos();
            } else if (undisturbed && host.isAgentResponsive()) {
                checkUnchanged(before, footprint(host), startPending, command);
            }
        };
    }

    /** Returns whether all agents are up, and no command, operation or rollout is running. */
    private boolean isIdle() {
        return runningCommands == 0
                && inventory.survivingHosts().stream()
                        .allMatch(host -> host.isIdle() && !host.unit().isStopping() && !host.isRolloutRunning());
    }

    private Footprint footprint(SimulatedHost host) {
        Map<String, List<MemberId>> members = new TreeMap<>();
        for (ServingCluster cluster : etcd.servingClusters()) {
            members.put(
                    cluster.leader() + " in term " + cluster.data().term(),
                    cluster.data().members().members().stream().map(Member::id).toList());
        }
        return new Footprint(
                host.unit().isStopped(),
                host.unit().hasExitedWithoutRestart(),
                host.unit().isStartBlocked(),
                host.storedData().map(EtcdData::memberId),
                members);
    }

    /**
     * Checks that a refused command changed nothing. etcd itself may still create data, or gain or lose quorum.
     *
     * @param startPending whether an earlier operation has left a start to crash recovery or to the rescue timer
     */
    private void checkUnchanged(Footprint before, Footprint after, boolean startPending, Command command) {
        checker.require(
                Invariant.HARMLESS_REFUSAL,
                // A stop request has no effect on a unit that has already exited.
                (before.stopped() == after.stopped() || (after.stopped() ? before.exited() : startPending))
                        && before.startBlocked() == after.startBlocked()
                        && (before.dataOwner().isEmpty() || before.dataOwner().equals(after.dataOwner()))
                        && before.membersByLeader().entrySet().stream()
                                .allMatch(entry -> entry.getValue()
                                        .equals(after.membersByLeader()
                                                .getOrDefault(entry.getKey(), entry.getValue()))),
                () -> "the refused command changed " + before + " to " + after + ": " + command);
    }

    // The repair

    @Override
    public void onTranscript(String entry) {
        checker.note(entry);
    }

    @Override
    public void beforeRound() {
        if (!isIdle()) {
            stableSinceNanos = scheduler.nanos();
        }
        checkAssessment();
        inventory.hosts().stream()
                .filter(host ->
                        host.isAgentResponsive() && host.isIdle() && !node(host).hasQuorum())
                .findFirst()
                .ifPresent(host -> requireSameCause(Headlines.compareDiagnosis(host)));
        roundStartNanos = scheduler.nanos();
        etcd.servingClusters().forEach(ledger::collectEvidence);
    }

    @Override
    public void onReports(Map<SimulatedHost, HealthReport> reports) {
        if (reports.size() > 1) {
            requireSameCause(Headlines.compareLists(reports));
        }
    }

    private void requireSameCause(Optional<String> difference) {
        checker.require(Invariant.SAME_CAUSE, difference.isEmpty(), difference::orElseThrow);
    }

    @Override
    public boolean onFirstStep(String step, boolean accepted) {
        boolean quiet = isIdle() && roundStartNanos - stableSinceNanos >= DETECTION_TIME.toNanos();
        checker.require(Invariant.FIRST_STEP_ACCEPTED, accepted || !quiet, () -> step);
        return accepted;
    }

    @Override
    public void beforeRebuild(WriteSet source) {
        ledger.checkLeastLoss(source);
    }

    // Reports

    /** Compares the assessment of a random host with the true state, unless that changes meanwhile. */
    public void checkAssessment() {
        List<SimulatedHost> candidates = inventory.hosts().stream()
                .filter(host -> host.isAgentResponsive() && host.isIdle())
                .toList();
        if (candidates.isEmpty()) {
            return;
        }
        SimulatedHost host = candidates.get(scheduler.random().nextInt(candidates.size()));
        long since = stableSinceNanos;
        int epoch = node(host).epoch();
        boolean informed = reachesAllHosts(host) && isIdle() && !isWithin(DETECTION_TIME, since);
        TrueState before = TrueState.of(host, etcd, informed);
        host.assess()
                .filter(assessment ->
                        since == stableSinceNanos && epoch == node(host).epoch())
                .ifPresent(assessment -> {
                    List<String> errors = before.findErrors(assessment, ledger.givenUp(host), checker);
                    errors.retainAll(
                            TrueState.of(host, etcd, informed).findErrors(assessment, ledger.givenUp(host), checker));
                    checker.require(
                            Invariant.TRUE_ASSESSMENT,
                            errors.isEmpty(),
                            () -> errors + " is wrong on " + host.name() + ": " + assessment.cause() + "\n"
                                    + assessment.uniqueWrites());
                });
    }

    /** Checks that during a split brain, no host that has the addresses of both clusters reports a healthy state. */
    public void checkHealthVerdicts(Shell shell) {
        if (etcd.servingClusters().size() < 2) {
            return;
        }
        long since = stableSinceNanos;
        scheduler.sleep(DETECTION_TIME, "let the agents find the other cluster");
        for (SimulatedHost host : inventory.reachableHosts()) {
            boolean healthy = shell.health(host)
                    .filter(report -> report.verdict() == Verdict.HEALTHY)
                    .isPresent();
            if (since == stableSinceNanos) {
                checker.require(
                        Invariant.SPLIT_REPORTED,
                        !healthy || isSplitInvisible(host),
                        () -> host.name() + " reports healthy while two clusters serve");
            }
        }
    }

    private boolean isSplitInvisible(SimulatedHost host) {
        long visible = etcd.servingClusters().stream()
                .filter(cluster -> cluster.hosts().stream()
                        .anyMatch(peer -> knownHosts(host).contains(peer)
                                && etcd.network().isReliable(host.name(), peer)))
                .count();
        return checker.exempt(Exemption.SPLIT_NOT_VISIBLE, visible < 2);
    }

    private static Set<String> knownHosts(SimulatedHost host) {
        Set<String> names = new HashSet<>(host.unit().settings().initialPeers().keySet());
        host.data().ifPresent(data -> names.addAll(data.hosts()));
        return names;
    }

    /** Returns whether a surviving host has a client write to restore. If not, checks that no agent has deleted any. */
    public boolean canBeRepaired() {
        ledger.checkStored();
        return !checker.exempt(
                Exemption.NOTHING_TO_RESTORE,
                inventory.survivingHosts().stream()
                        .flatMap(host -> host.restorableCopies().stream())
                        .allMatch(copy -> copy.data().writes().isEmpty()));
    }

    /** Checks that the cluster reported as healthy really is healthy, with no split brain or unexplained data loss. */
    public void checkRepaired() {
        List<ServingCluster> clusters = etcd.servingClusters();
        List<String> healthyHosts = clusters.stream()
                .filter(DisasterInvariants::isHealthy)
                .flatMap(cluster -> cluster.hosts().stream())
                .toList();
        checker.require(
                Invariant.REPAIRED, !healthyHosts.isEmpty(), () -> "a healthy cluster is reported, but there is none");
        checker.require(
                Invariant.REPAIRED,
                clusters.size() == 1
                        || healthyHosts.stream()
                                .allMatch(name ->
                                        isSplitInvisible(inventory.find(name).orElseThrow())),
                () -> "two clusters serve after the repair");
        ledger.checkStored();
        ledger.checkLossReported();
    }

    private static boolean isHealthy(ServingCluster cluster) {
        List<Member> members = cluster.data().members().members();
        return members.stream().map(Member::name).allMatch(cluster.hosts()::contains)
                && members.stream().noneMatch(Member::learner)
                && cluster.data().alarms().isEmpty();
    }
}
