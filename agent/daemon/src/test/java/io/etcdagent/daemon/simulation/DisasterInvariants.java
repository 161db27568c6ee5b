package io.etcdagent.daemon.simulation;

import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.operation.OperationCheckpoint;
import io.etcdagent.daemon.simulation.Statistics.Outcome;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.Verdict;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;

/**
 * Checks the guarantees of the product against the simulated hosts and members, not against what the agents report.
 * Some faults can violate a guarantee regardless of what the agents do, so each check states which faults are exempt.
 */
final class DisasterInvariants {

    /** The maximum age of the health check on which an agent bases a stop. */
    private static final Duration MAX_CHECK_AGE = Duration.ofSeconds(10);

    /** The window between the preflight and the start, during which an agent cannot detect a change. */
    private static final Duration PREFLIGHT_WINDOW = Duration.ofSeconds(1);

    /** The time that agents need to find another cluster. */
    private static final Duration DETECTION_TIME = Duration.ofSeconds(30);

    private static final Set<OperationKind> PLANNED_STOPS =
            EnumSet.of(OperationKind.RESTART, OperationKind.STOP, OperationKind.UPDATE_PEER_URL);
    private static final Set<GateId> LOSS_GATES = EnumSet.of(
            GateId.MEMBERS_LOST, GateId.LATEST_DATA, GateId.WAL_APPLIED, GateId.DATA_UNUSABLE, GateId.NO_CLIENT_DATA);

    /** The state that the invariants track for a host. */
    private static final class HostState {
        /** The operation for which the agent stopped a serving member. Cleared when the member is ready again. */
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
    }

    /** The state that a refused command must not change. */
    private record Footprint(
            boolean stopped,
            boolean exited,
            boolean startBlocked,
            Optional<MemberId> dataOwner,
            Optional<List<MemberId>> members) {}

    private final Scheduler scheduler;
    private final SimulatedEtcd etcd;
    private final SimulatedClients clients;
    private final Inventory inventory;
    private final Map<SimulatedHost, HostState> hosts = new LinkedHashMap<>();
    private final List<String> history = new ArrayList<>();
    private long checkedChangeCount = -1;

    /** Whether an external rollback or unsafe start has occurred, after which etcd itself can lose writes. */
    private boolean historyBroken;

    private boolean dataDestroyed;
    private boolean networkFaulty;

    /** Whether an operator has confirmed a command that warns of data loss. */
    private boolean lossConfirmed;

    private int eventCount;
    private int runningCommands;
    private Set<String> servingLeaders = Set.of();
    private long stableSinceNanos;

    DisasterInvariants(Scheduler scheduler, SimulatedEtcd etcd, SimulatedClients clients, Inventory inventory) {
        this.scheduler = scheduler;
        this.etcd = etcd;
        this.clients = clients;
        this.inventory = inventory;
        scheduler.addInvariant("the guarantees hold", this::checkStep);
    }

    void watch(SimulatedHost host) {
        HostState state = new HostState();
        state.lastStartCount = etcd.node(host.name()).startCount();
        hosts.put(host, state);
        host.unit().beforeStop(() -> checkStop(host, state));
        host.unit().onAgentStart(() -> checkStart(host, state));
        host.checkpoints().observeWrites(checkpoint -> {
            if (checkpoint.phase() == Phase.MOVE_LEADER && checkpoint.baseline() == null) {
                state.gatesPassedAtNanos = scheduler.nanos();
            }
        });
    }

    /** Adds an event to the short history that precedes the trace in a failure. */
    void note(String event) {
        scheduler.record(event);
        history.add(String.format(Locale.ROOT, "%9.1f  %s", scheduler.nanos() / 1e9, event));
    }

    IllegalStateException violation(String description) {
        return new IllegalStateException(description + "\nHistory:\n" + String.join("\n", history));
    }

    private void require(boolean condition, String description) {
        if (!condition) {
            scheduler.fail(String.valueOf(violation(description).getMessage()), null);
        }
    }

    // Faults

    void onFault(Fault fault, SimulatedHost host) {
        eventCount++;
        stableSinceNanos = scheduler.nanos();
        switch (fault) {
            case DATA_ROLLED_BACK, DISK_ROLLED_BACK -> {
                historyBroken = true;
                dataDestroyed = true;
                onTampering(host);
            }
            case DATA_DELETED, DATA_WIPED, DISK_WIPED -> {
                // If etcd has been started but has not read its data yet, it effectively starts without data.
                historyBroken |=
                        fault != Fault.DISK_WIPED && etcd.node(host.name()).phase() == EtcdNode.Phase.BOOTING;
                dataDestroyed = true;
                onTampering(host);
            }
            case FORCE_NEW_CLUSTER, WRONG_VERSION, MANUAL_STOP -> onTampering(host);
            case PARTITION, ISOLATION, PACKET_LOSS, CANNOT_AUTHENTICATE -> networkFaulty = true;
            default -> {}
        }
    }

    void onTampering(SimulatedHost host) {
        HostState state = state(host);
        state.tampered = true;
        state.tamperedAtNanos = scheduler.nanos();
    }

    void onFreeze(SimulatedHost host, Duration duration) {
        HostState state = state(host);
        if (state.frozenUntilNanos + PREFLIGHT_WINDOW.toNanos() < scheduler.nanos()) {
            state.frozenFromNanos = scheduler.nanos();
        }
        state.frozenUntilNanos = scheduler.deadlineAfter(duration);
    }

    /** Records a request that can change state while other commands are running. */
    void onBackgroundRequest() {
        eventCount++;
    }

    void onFaultsEnded() {
        eventCount++;
        networkFaulty = false;
        stableSinceNanos = scheduler.nanos();
        runningCommands = 0;
    }

    private HostState state(SimulatedHost host) {
        return Objects.requireNonNull(hosts.get(host));
    }

    // After every step

    private boolean checkStep() {
        hosts.forEach(this::checkHost);
        if (etcd.changeCount() != checkedChangeCount) {
            checkedChangeCount = etcd.changeCount();
            List<ServingCluster> clusters = etcd.servingClusters();
            clusters.forEach(this::checkWrites);
            Set<String> leaders = new HashSet<>();
            clusters.forEach(cluster -> leaders.add(cluster.leader()));
            if (!leaders.equals(servingLeaders)) {
                servingLeaders = leaders;
                stableSinceNanos = scheduler.nanos();
            }
        }
        return true;
    }

    private void checkHost(SimulatedHost host, HostState state) {
        EtcdNode node = etcd.node(host.name());
        if (node.startCount() != state.lastStartCount) {
            state.lastStartCount = node.startCount();
            if (node.startCount() != state.agentStartCount && isStartHarmful(host)) {
                note("systemd performs an unsafe start of etcd on " + host.name());
                historyBroken = true;
            }
        }
        if (state.plannedStop.isEmpty()) {
            return;
        }
        SimulatedUnit unit = host.unit();
        if (node.isReady() && !unit.isDownAfterStop()) {
            state.plannedStop = Optional.empty();
        } else if (state.plannedStop.get() != OperationKind.STOP && unit.isStopped()) {
            require(
                    unit.isRescueTimerArmed()
                            || !host.isPoweredOn()
                            || state.tampered
                            || historyBroken
                            || lossConfirmed,
                    "nothing will start etcd on " + host.name());
        }
    }

    /**
     * Checks that a serving cluster has every acknowledged write. After a confirmed rebuild, writes acknowledged by
     * other clusters are exempt, including later writes to a cluster that was declared lost.
     */
    private void checkWrites(ServingCluster cluster) {
        if (historyBroken) {
            return;
        }
        for (AcknowledgedWrite write : clients.acknowledged()) {
            if (!cluster.data().contains(write)) {
                require(
                        lossConfirmed
                                && !write.clusterId().equals(cluster.data().clusterId()),
                        "the cluster on " + cluster.hosts() + " lacks " + write);
            }
        }
    }

    // Stops and starts by an agent

    /**
     * Checks that the agent has verified the peers of the member it is stopping, and that no peer is down for planned
     * work.
     */
    private void checkStop(SimulatedHost host, HostState state) {
        OperationKind kind = host.checkpoints()
                .storedCheckpoint()
                .map(OperationCheckpoint::kind)
                .orElse(null);
        note("the agent on " + host.name() + " stops etcd for " + kind);
        require(kind != null || state.tampered, host.name() + " is stopped without a checkpoint");
        EtcdNode node = etcd.node(host.name());
        state.plannedStop = Optional.empty();
        if (kind == null || !PLANNED_STOPS.contains(kind) || !node.isReady()) {
            return;
        }
        List<Member> voters = node.runningData().members().voters();
        long earliestRead = Math.min(scheduler.nanos(), wasJustFrozen(state) ? state.frozenFromNanos : Long.MAX_VALUE)
                - MAX_CHECK_AGE.toNanos();
        for (Member voter : voters) {
            SimulatedHost peer =
                    inventory.find(voter.peerUrls().get(0).getHost()).orElseThrow();
            if (peer != host && node.hasQuorum()) {
                boolean peerDown = state(peer).plannedStop.isPresent()
                        && peer.data().map(EtcdData::memberId).equals(Optional.of(voter.id()));
                require(!peerDown, host.name() + " is stopped while " + peer.name() + " is down for planned work");
                require(
                        etcd.lastRead(host.name(), peer.name())
                                .filter(read -> read.receivedAtNanos() >= earliestRead)
                                .isPresent(),
                        host.name() + " is stopped without a recent read from " + peer.name());
            }
        }
        state.plannedStop = Optional.of(kind);
        state.tampered = wasTamperedAfterPreflight(state)
                || (kind == OperationKind.RESTART
                        && state.tamperedAtNanos >= state.gatesPassedAtNanos - PREFLIGHT_WINDOW.toNanos())
                || isStartHarmful(host)
                || !host.unit().settings().equals(node.settings());
    }

    private boolean wasTamperedAfterPreflight(HostState state) {
        long preflightNanos =
                (wasJustFrozen(state) ? state.frozenFromNanos : scheduler.nanos()) - PREFLIGHT_WINDOW.toNanos();
        return state.tamperedAtNanos >= preflightNanos;
    }

    private boolean wasJustFrozen(HostState state) {
        return state.frozenUntilNanos > 0 && state.frozenUntilNanos + PREFLIGHT_WINDOW.toNanos() >= scheduler.nanos();
    }

    /**
     * Checks that a start by an agent does not fork the cluster, bootstrap an empty one, or run an incompatible
     * version.
     */
    private void checkStart(SimulatedHost host, HostState state) {
        note("the agent on " + host.name() + " starts etcd");
        state.agentStartCount = etcd.node(host.name()).startCount() + 1;
        if (wasTamperedAfterPreflight(state)) {
            historyBroken |= isStartHarmful(host);
            return;
        }
        require(
                !isStartHarmful(host),
                "the agent on " + host.name() + " starts etcd without data or with force-new-cluster");
        boolean hasPeers =
                host.data().map(data -> data.members().members().size() > 1).orElse(false);
        require(
                !hasPeers
                        || host.unit().settings().version().minor() == NodeSettings.DEFAULT_VERSION.minor()
                        || historyBroken
                        || wasUpgraded(host),
                "the agent on " + host.name() + " starts an incompatible version");
    }

    private static boolean wasUpgraded(SimulatedHost host) {
        return host.data()
                .flatMap(EtcdData::clusterVersion)
                .filter(version -> version.minor() != NodeSettings.DEFAULT_VERSION.minor())
                .isPresent();
    }

    private static boolean isStartHarmful(SimulatedHost host) {
        return !host.unit().isStartBlocked()
                && (host.unit().settings().forceNewCluster() || host.data().isEmpty());
    }

    // Commands

    /** Returns the checks to run once the outcome of a command is known. Call this before sending the command. */
    Shell.OutcomeListener beforeCommand(SimulatedHost host, Command command) {
        if (command == Command.Systemctl.STOP_ETCD || command == Command.Systemctl.RESTART_ETCD) {
            onTampering(host);
        }
        if (command.isMutating() && warnsOfDataLoss(command)) {
            lossConfirmed = true;
        }
        boolean undisturbed = runningCommands++ == 0 && isQuiet();
        int eventsBefore = ++eventCount;
        Footprint before = footprint(host);
        Optional<EtcdData> oldData = host.data();
        return outcome -> {
            runningCommands--;
            if (undisturbed && eventCount == eventsBefore && (outcome == Outcome.REFUSED || !command.isMutating())) {
                checkUnchanged(before, footprint(host), command);
            }
            if (outcome == Outcome.SUCCEEDED
                    && command.isMutating()
                    && command instanceof Command.Operation operation
                    && eventCount == eventsBefore) {
                oldData.ifPresent(data -> checkDiscardedData(host, data, operation.request()));
            }
        };
    }

    private static boolean warnsOfDataLoss(Command command) {
        if (command instanceof Command.Operation operation) {
            OperationRequest request = operation.request();
            return request.backup() != null
                    || GateId.findAll(Objects.requireNonNullElse(request.overrides(), List.of())).stream()
                            .anyMatch(LOSS_GATES::contains);
        }
        return command instanceof Command.AcceptRollback;
    }

    /** Returns whether no agent has unfinished work that could change anything by itself. */
    private boolean isQuiet() {
        return hosts.keySet().stream()
                        .allMatch(host -> host.checkpoints().storedCheckpoint().isEmpty()
                                && !host.unit().isStopping()
                                && !host.unit().isRescueTimerArmed()
                                && (host.isIdle() || inventory.isLost(host.name())))
                && etcd.committedKeys(SimulatedAgent.KEYS.disruption()).isEmpty()
                && etcd.committedKeys(SimulatedAgent.KEYS.rollouts()).isEmpty();
    }

    private Footprint footprint(SimulatedHost host) {
        List<ServingCluster> clusters = etcd.servingClusters();
        return new Footprint(
                host.unit().isStopped(),
                host.unit().hasExitedWithoutRestart(),
                host.unit().isStartBlocked(),
                host.data().map(EtcdData::memberId),
                clusters.size() == 1 && !historyBroken
                        ? Optional.of(clusters.get(0).data().members().members().stream()
                                .map(Member::id)
                                .toList())
                        : Optional.empty());
    }

    /** Checks that a refused command changed nothing. etcd itself may still create data, or gain or lose quorum. */
    private void checkUnchanged(Footprint before, Footprint after, Command command) {
        require(
                // A stop request has no effect on a unit that has already exited.
                (before.stopped() == after.stopped() || (before.exited() && after.stopped()))
                        && before.startBlocked() == after.startBlocked()
                        && (before.dataOwner().isEmpty() || before.dataOwner().equals(after.dataOwner()))
                        && (before.members().isEmpty()
                                || after.members().isEmpty()
                                || before.members().equals(after.members())),
                "the refused " + command + " changed " + before + " to " + after);
    }

    /** Checks that an agent does not move the last copy of lost writes aside without the operator's confirmation. */
    private void checkDiscardedData(SimulatedHost host, EtcdData oldData, OperationRequest request) {
        EtcdData newData = host.data().orElse(null);
        if (newData != null && request.kind().createsNewMember() && !lossConfirmed) {
            for (AcknowledgedWrite write : clients.missingFrom(newData)) {
                require(
                        !oldData.contains(write),
                        request.kind() + " on " + host.name() + " discards " + write + " without a confirmation");
            }
        }
    }

    // Reports

    /** Checks that during a split brain, no host that has the addresses of both clusters reports a healthy state. */
    void checkHealthVerdicts(Shell shell) {
        if (servingLeaders.size() < 2 || networkFaulty) {
            return;
        }
        long since = stableSinceNanos;
        scheduler.sleep(DETECTION_TIME, "let the agents find the other cluster");
        for (SimulatedHost host : inventory.reachableHosts()) {
            boolean healthy = shell.health(host)
                    .filter(report -> report.verdict() == Verdict.HEALTHY)
                    .isPresent();
            require(
                    !healthy || since != stableSinceNanos || countVisibleClusters(host) < 2,
                    host.name() + " reports healthy while two clusters serve");
        }
    }

    private long countVisibleClusters(SimulatedHost host) {
        Set<String> knownHosts =
                new HashSet<>(host.unit().settings().initialPeers().keySet());
        host.data().ifPresent(data -> data.members().members().forEach(member -> knownHosts.add(member.name())));
        return etcd.servingClusters().stream()
                .filter(cluster -> cluster.hosts().stream().anyMatch(knownHosts::contains))
                .count();
    }

    /** Checks that the cluster reported as healthy really is healthy, with no split brain or unexplained data loss. */
    void checkRepaired(String transcript) {
        String suffix = "\nTranscript:\n" + transcript;
        List<ServingCluster> clusters = etcd.servingClusters();
        require(
                clusters.stream().anyMatch(this::isHealthy),
                "a healthy cluster is reported, but there is none" + suffix);
        for (ServingCluster cluster : clusters) {
            for (String name : cluster.hosts()) {
                require(
                        !isHealthy(cluster)
                                || countVisibleClusters(inventory.find(name).orElseThrow()) < 2,
                        "two clusters serve after the repair" + suffix);
            }
        }
        if (!dataDestroyed) {
            List<EtcdData> copies = inventory.hosts().stream()
                    .flatMap(host -> host.allCopies().stream())
                    .map(SimulatedHost.DataCopy::data)
                    .toList();
            for (AcknowledgedWrite write : clients.acknowledged()) {
                require(
                        historyBroken || copies.stream().anyMatch(data -> data.contains(write)),
                        "no disk has " + write + " anymore");
            }
        }
    }

    private boolean isHealthy(ServingCluster cluster) {
        List<Member> members = cluster.data().members().members();
        return members.stream().map(Member::name).allMatch(cluster.hosts()::contains)
                && members.stream().noneMatch(Member::learner)
                && cluster.data().alarms().isEmpty();
    }
}
