package io.etcdagent.simulation.scenarios;

import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.restart.RestartTask;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.operation.gates.RequestRefusedException;
import io.etcdagent.protocol.GuardRequest.Job;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.NextStep.ActionView;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.simulation.etcd.ClientAccess;
import io.etcdagent.simulation.etcd.NodeSettings;
import io.etcdagent.simulation.etcd.ServingCluster;
import io.etcdagent.simulation.etcd.SimulatedEtcd;
import io.etcdagent.simulation.host.Inventory;
import io.etcdagent.simulation.host.SimulatedDisk.Area;
import io.etcdagent.simulation.host.SimulatedGuard;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.host.SimulatedUnit.RestartPolicy;
import io.etcdagent.simulation.invariants.Checker;
import io.etcdagent.simulation.invariants.DisasterInvariants;
import io.etcdagent.simulation.invariants.Invariant;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.kernel.SimulatedTime;
import io.etcdagent.simulation.kernel.Statistics;
import io.etcdagent.simulation.kernel.Statistics.Outcome;
import io.etcdagent.simulation.operator.Command;
import io.etcdagent.simulation.operator.Invocation;
import io.etcdagent.simulation.operator.Shell;
import io.etcdagent.simulation.operator.SimulatedOperator;
import io.etcdagent.simulation.operator.SimulatedOperator.RepairFailedException;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Random;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * A randomized schedule that injects faults into a cluster of random size while operators run random commands. When the
 * faults end, a {@link SimulatedOperator} must be able to repair the cluster. {@link DisasterInvariants} checks every
 * step.
 */
final class DisasterSchedule {

    /** The rollouts that the agents run. A client runs the others, as in the upgrade of a schedule. */
    private static final List<RolloutKind> ROLLOUT_KINDS =
            Stream.of(RolloutKind.values()).filter(kind -> !kind.needsClient()).toList();

    /** All operations but those of a restore, which {@link ClusterRebuildSimulationTest} runs. */
    static final List<OperationKind> OPERATION_KINDS = List.copyOf(EnumSet.complementOf(EnumSet.of(
            OperationKind.RESTORE,
            OperationKind.CHECK_JOIN,
            OperationKind.PREPARE_REBUILD,
            OperationKind.STOP_FOR_REBUILD,
            OperationKind.RELEASE)));

    private static final List<Integer> CLUSTER_SIZES = List.of(1, 2, 3, 3, 3, 3, 5);
    private static final List<Fault> WEIGHTED_FAULTS = Stream.of(Fault.values())
            .flatMap(fault -> Collections.nCopies(fault.weight(), fault).stream())
            .toList();
    /** The faults that require manual repair. Some runs use only these, since they would otherwise rarely coincide. */
    private static final List<Fault> DISASTERS = List.of(
            Fault.DATA_DELETED,
            Fault.DATA_WIPED,
            Fault.DISK_WIPED,
            Fault.DATA_ROLLED_BACK,
            Fault.DISK_ROLLED_BACK,
            Fault.HOST_LOST,
            Fault.QUORUM_LOST,
            Fault.FORCE_NEW_CLUSTER,
            Fault.NOSPACE,
            Fault.POWER_CUT);

    private static final int MAX_EVENTS = 10;
    private static final int MAX_FILE_CHANGES = 100;
    private static final EtcdVersion INCOMPATIBLE_VERSION = new EtcdVersion(3, 7, 0);
    private static final long LARGER_QUOTA_BYTES = 3L << 30;
    private static final EtcdVersion PATCH_RELEASE = new EtcdVersion(3, 5, 21);

    private final Scheduler scheduler;
    private final Random random;
    private final Statistics statistics;
    private final SimulatedEtcd etcd;
    private final SimulatedClients clients;
    private final List<String> initialNames;
    private final RestartPolicy restartPolicy;
    private final Inventory inventory;
    private final Checker checker;
    private final DisasterInvariants invariants;
    private final Shell shell;
    private final Map<SimulatedHost, SimulatedHost.DiskImage> diskImages = new HashMap<>();
    private final List<SimulatedGuard> guardedJobs = new ArrayList<>();
    private final List<SimulatedRestartClient> restartClients = new ArrayList<>();

    /** The process of the operators who are active while the faults occur. */
    private final SimulatedTime terminals;

    private DisasterSchedule(Scheduler scheduler, Statistics statistics) {
        this.scheduler = scheduler;
        this.statistics = statistics;
        random = scheduler.random();
        etcd = new SimulatedEtcd(scheduler);
        clients = new SimulatedClients(scheduler, etcd);
        terminals = scheduler.newProcess("operator");
        initialNames = IntStream.rangeClosed(1, pick(CLUSTER_SIZES))
                .mapToObj(i -> "host" + i)
                .toList();
        restartPolicy = pick(List.of(RestartPolicy.values()));
        inventory = new Inventory(SimulatedHost.createCluster(scheduler, etcd, initialNames), this::provision);
        checker = new Checker(scheduler, statistics, this::describeHosts);
        invariants = new DisasterInvariants(scheduler, etcd, clients, inventory, checker);
        shell = new Shell(scheduler, etcd, this::beforeCommand);
        inventory.hosts().forEach(this::setUp);
        statistics.record("cluster of " + initialNames.size());
        note("a cluster of " + initialNames.size() + " with Restart=" + restartPolicy);
    }

    static void run(Scheduler scheduler, Statistics statistics) {
        new DisasterSchedule(scheduler, statistics).run(Optional.empty());
    }

    /** Runs a schedule that begins with one of the {@link #operationNames}, and gives it time to finish. */
    static void runStartingWith(String operation, Scheduler scheduler, Statistics statistics) {
        new DisasterSchedule(scheduler, statistics).run(Optional.of(operation));
    }

    /** Returns statistics that list every operation and every fault, even if it never occurs. */
    static Statistics newStatistics() {
        Statistics statistics = new Statistics();
        operationNames().forEach(name -> statistics.record(name, Outcome.SUCCEEDED, 0));
        Stream.of(Fault.values()).forEach(fault -> statistics.record(fault.toString(), 0));
        return statistics;
    }

    /** Describes the operations that never succeeded and the faults that never occurred. */
    static List<String> findCoverageGaps(Statistics statistics) {
        return Stream.concat(
                        operationNames()
                                .filter(name -> statistics.count(name, Outcome.SUCCEEDED) == 0)
                                .map(name -> name + " never succeeded"),
                        Stream.of(Fault.values())
                                .filter(fault -> statistics.count(fault.toString()) == 0)
                                .map(fault -> fault + " never occurred"))
                .toList();
    }

    /** Returns the names of all operations and rollouts in the statistics. */
    static Stream<String> operationNames() {
        return Stream.concat(
                OPERATION_KINDS.stream().map(OperationKind::wireName),
                ROLLOUT_KINDS.stream().map(DisasterSchedule::name));
    }

    private void run(Optional<String> firstOperation) {
        clients.start(Duration.ofSeconds(5));
        scheduler.sleep(Duration.ofSeconds(6), "await agent startup");
        inventory.hosts().forEach(host -> diskImages.put(host, host.saveDiskImage()));
        if (random.nextInt(3) == 0) {
            shell.run(randomHost(), "etcd-agentctl backup now");
        }
        scheduler.sleep(scheduler.randomLogDuration(Duration.ofSeconds(40)), "let clients write");
        firstOperation.ifPresent(this::runUndisturbed);
        List<Fault> faults = random.nextBoolean() ? DISASTERS : WEIGHTED_FAULTS;
        for (int remaining = 2 + random.nextInt(1 + random.nextInt(MAX_EVENTS)); remaining > 0; remaining--) {
            switch (random.nextInt(8)) {
                case 0, 1, 2 -> startRandomCommand();
                case 3 -> startConcurrentOperator();
                default -> inject(pick(faults));
            }
            runForRandomTime();
            terminals.start("assess", invariants::checkAssessment);
            invariants.checkHealthVerdicts(shell);
        }
        endFaults();
        repair();
        recordRollout();
        statistics.record("steps", scheduler.steps());
    }

    private void runUndisturbed(String operation) {
        OPERATION_KINDS.stream()
                .filter(kind -> kind.wireName().equals(operation))
                .forEach(kind -> startOperation(randomHost(), kind));
        ROLLOUT_KINDS.stream()
                .filter(kind -> name(kind).equals(operation))
                .forEach(kind -> startRollout(randomHost(), kind));
        scheduler.sleep(Duration.ofMinutes(3), "let the operation finish");
    }

    private void runForRandomTime() {
        if (random.nextBoolean()) {
            scheduler.sleepSteps(random.nextInt(400));
        } else {
            scheduler.sleep(scheduler.randomLogDuration(Duration.ofSeconds(90)), "let agents run");
        }
    }

    // Hosts

    private SimulatedHost provision(String name) {
        List<String> peers = random.nextBoolean()
                ? List.of(name)
                : Stream.concat(initialNames.stream(), Stream.of(name)).toList();
        SimulatedHost host = SimulatedHost.createSpare(
                scheduler, etcd, NodeSettings.of(name, peers).withExisting(peers.size() > 1));
        host.unit().setEnabled(false);
        setUp(host);
        return host;
    }

    private void setUp(SimulatedHost host) {
        host.unit().setRestartPolicy(restartPolicy);
        invariants.watch(host);
        host.onAgentStarted(agent -> {
            invariants.onEvent();
            host.checkpoints()
                    .storedCheckpoint()
                    .ifPresent(checkpoint -> statistics.record(checkpoint.kind().wireName(), Outcome.RESUMED));
        });
    }

    private <T> T pick(List<T> choices) {
        return choices.get(random.nextInt(choices.size()));
    }

    private SimulatedHost randomHost() {
        return pick(inventory.hosts());
    }

    /** Prefers a host that is running an operation, because faults are most likely to find a defect there. */
    private SimulatedHost randomVictim() {
        List<SimulatedHost> busyHosts = inventory.hosts().stream()
                .filter(host -> host.checkpoints().storedCheckpoint().isPresent())
                .toList();
        return busyHosts.isEmpty() || random.nextInt(3) == 0 ? randomHost() : pick(busyHosts);
    }

    private void note(String event) {
        checker.note(event);
    }

    private String describeHosts() {
        return inventory.hosts().stream()
                .map(host -> host.name() + ": "
                        + (host.isPoweredOn() ? etcd.node(host.name()).phase() : "OFF")
                        + (etcd.node(host.name()).hasQuorum() ? " with quorum, " : ", ")
                        + host.data()
                                .map(data -> data + ", lists " + data.hosts())
                                .orElse("no data"))
                .collect(Collectors.joining("\n"));
    }

    // Commands

    private Shell.OutcomeListener beforeCommand(SimulatedHost host, Command command) {
        if (command.isMutating()) {
            note(host.name() + " receives " + describe(command));
        }
        Shell.OutcomeListener check = invariants.beforeCommand(host, command);
        return outcome -> {
            if (command.isMutating() || outcome == Outcome.REFUSED) {
                statistics.record(name(command), outcome);
                note(host.name() + ": " + name(command) + " " + outcome);
            }
            check.onOutcome(outcome);
        };
    }

    private static String describe(Command command) {
        return command instanceof Command.Operation operation
                ? name(command) + " "
                        + Stream.of(
                                        operation.request().member(),
                                        operation.request().overrides(),
                                        operation.request().acceptLoss(),
                                        operation.request().backup())
                                .filter(Objects::nonNull)
                                .toList()
                : command.toString();
    }

    private static String name(Command command) {
        if (command instanceof Command.Operation operation) {
            return operation.request().kind().wireName();
        }
        return command instanceof Command.Systemctl
                ? command.toString()
                : command.getClass().getSimpleName();
    }

    private static String name(RolloutKind kind) {
        return "rollout " + kind.wireName();
    }

    private void startRandomCommand() {
        SimulatedHost host = randomHost();
        switch (random.nextInt(26)) {
            case 0, 6, 7 -> startRollout(host, pick(ROLLOUT_KINDS));
            case 8 -> startOperation(host, OperationKind.STOP_FOR_UPGRADE);
            case 1 -> randomVictim().cancel();
            case 2 -> runAsync(host, "etcd-agentctl backup now");
            case 3 -> runAsync(host, "etcd-agentctl unlock");
            case 4 -> startOperation(host, OperationKind.STOP_FOR_REBOOT);
            case 5 -> {
                if (random.nextBoolean()) {
                    host.changeSettings(settings -> settings.withQuota(LARGER_QUOTA_BYTES));
                }
                runAsync(host, "etcd-agentctl restart --if-required");
            }
            case 9 -> changePeerUrl(host);
            default -> startOperation(host, pick(OPERATION_KINDS));
        }
        if (random.nextInt(4) == 0) {
            statistics.record("two operations at once");
            startOperation(randomHost(), pick(OPERATION_KINDS));
        }
    }

    /** Starts an operation, usually after setting up its precondition. Omitting the setup simulates operator error. */
    private void startOperation(SimulatedHost host, OperationKind kind) {
        boolean justified = random.nextInt(4) != 0;
        SimulatedHost other = randomHost();
        // A consent for the wrong member, or for only some of them, must not count.
        String consent = random.nextInt(4) == 0 ? " --accept-loss " + other.name() : "";
        switch (kind) {
            case RESTART, STOP, START, DEFRAGMENT, LEAVE -> runAsync(host, "etcd-agentctl " + kind.wireName());
            case STOP_FOR_COMMAND, STOP_FOR_REBOOT, STOP_FOR_UPGRADE -> new RestartWithWork(kind).start(host);
            case RESTORE, CHECK_JOIN, PREPARE_REBUILD, STOP_FOR_REBUILD, RELEASE ->
                throw new IllegalArgumentException("needs the backup or the client of ClusterRebuildSimulationTest");
            case REBOOT_LOCK -> terminals.start("reboot lock", () -> takeRebootLock(host));
            case GUARD -> {
                Job job = pick(List.of(Job.values()));
                (random.nextBoolean() ? List.of(host) : inventory.reachableHosts())
                        .forEach(target -> submitGuardedJob(target, job));
            }
            case RECOVER -> runAfter(justified, Fault.DATA_WIPED, host, host, "etcd-agentctl recover" + consent);
            case REMOVE -> runAfter(justified, Fault.HOST_LOST, other, host, "etcd-agentctl remove " + other.name());
            case REBUILD -> runAfter(justified, Fault.QUORUM_LOST, host, host, "etcd-agentctl rebuild" + consent);
            case CLEAR_ALARM -> runAfter(justified, Fault.NOSPACE, host, host, "etcd-agentctl alarms clear");
            case JOIN -> {
                String line = "etcd-agentctl join " + host.agentEndpoint()
                        + (random.nextInt(3) == 0 ? " --replace " + other.name() : "");
                runAfter(
                        false,
                        Fault.ELECTION,
                        host,
                        justified ? inventory.provision().orElse(other) : randomHost(),
                        line);
            }
        }
    }

    /** One run of {@code restart -- COMMAND} or {@code restart --reboot} on a host, or of {@code upgrade} on the first hosts. */
    private final class RestartWithWork implements SimulatedRestartClient.Work {
        private final OperationKind kind;
        private boolean shutdownPending;

        RestartWithWork(OperationKind kind) {
            this.kind = kind;
        }

        void start(SimulatedHost host) {
            boolean upgrade = kind == OperationKind.STOP_FOR_UPGRADE;
            boolean reboot = kind == OperationKind.STOP_FOR_REBOOT;
            if (!upgrade && !host.isPoweredOn()) {
                return;
            }
            OperationRequest options = OperationRequest.of(OperationKind.RESTART)
                    .withRequestId("request-" + restartClients.size())
                    .withTargetVersion(upgrade ? PATCH_RELEASE.toString() : null);
            RestartTask task = new RestartTask(options, reboot ? List.of() : List.of("work"), reboot);
            List<SimulatedHost> listed = upgrade
                    ? inventory.hosts().stream()
                            .filter(first -> initialNames.contains(first.name()))
                            .toList()
                    : List.of(host);
            SimulatedRestartClient client = new SimulatedRestartClient(scheduler, listed, task, this);
            restartClients.add(client);
            terminals.start("terminal", () -> {
                Shell.OutcomeListener listener =
                        beforeCommand(host, new Command.Operation(OperationRequest.of(kind), false));
                if (upgrade) {
                    client.start();
                } else {
                    client.startLocally();
                }
                scheduler.waitUntil(() -> client.hasEnded() && !shutdownPending, Scheduler.FOREVER, "await the client");
                listener.onOutcome(client.result().map(this::toOutcome).orElse(Outcome.UNKNOWN));
            });
        }

        /** An upgrade can be refused on a later host, so its refusal does not mean that nothing has changed. */
        private Outcome toOutcome(ExitCode code) {
            if (code == ExitCode.REFUSED && kind != OperationKind.STOP_FOR_UPGRADE) {
                return Outcome.REFUSED;
            }
            return code == ExitCode.OK ? Outcome.SUCCEEDED : Outcome.FAILED;
        }

        @Override
        public boolean runCommand(SimulatedHost host) {
            scheduler.sleep(scheduler.randomLogDuration(Duration.ofMinutes(1)), "the command runs");
            if (kind == OperationKind.STOP_FOR_UPGRADE) {
                host.installVersion(PATCH_RELEASE);
            } else {
                host.changeSettings(settings -> settings.withQuota(LARGER_QUOTA_BYTES));
            }
            return true;
        }

        @Override
        public boolean requestReboot(SimulatedHost host) {
            String boot = host.bootId();
            shutdownPending = true;
            terminals.start("shutdown", () -> {
                scheduler.sleep(
                        scheduler.randomDuration(Duration.ofMillis(100), Duration.ofSeconds(10)), "reboot delay");
                if (host.bootId().equals(boot)) {
                    note(host.name() + " reboots");
                    invariants.onEvent();
                    host.reboot();
                }
                shutdownPending = false;
            });
            return true;
        }
    }

    private void changePeerUrl(SimulatedHost host) {
        note("the peer URL of " + host.name() + " changes");
        invariants.onTampering(host);
        String peerUrl = "http://" + host.name() + ":2381";
        host.changeSettings(settings -> settings.withPeerUrl(URI.create(peerUrl))
                .withInitialCluster(
                        settings.initialCluster().replace(settings.peerUrl().toString(), peerUrl)));
        terminals.start("peer URL", () -> applyPeerUrl(host));
    }

    /** Runs the member update that {@code diagnose} suggests, if any. */
    private void applyPeerUrl(SimulatedHost host) {
        shell.run(host, "etcd-agentctl diagnose").steps().stream()
                .filter(step -> Objects.requireNonNull(step.actions()).stream()
                        .anyMatch(action -> action.type().equals(ActionView.ETCDCTL)
                                && action.arguments().contains("update")))
                .findFirst()
                .ifPresent(step -> shell.run(host, step));
    }

    private void startRollout(SimulatedHost host, RolloutKind kind) {
        RolloutRequest request = RolloutRequest.of(kind).withSettleSeconds((double) random.nextInt(3));
        String name = name(kind);
        note(host.name() + " receives " + name);
        invariants.onEvent();
        host.send(name, agent -> {
            try {
                agent.rollouts().submit(request, "op", Optional.empty());
            } catch (RequestRefusedException e) {
                statistics.record(name, Outcome.REFUSED);
                throw e;
            }
        });
    }

    /** Records the state that the last rollout has reached. The agents continue a rollout after the faults. */
    private void recordRollout() {
        inventory.hosts().stream()
                .flatMap(host -> host.agent().flatMap(agent -> agent.rollouts().latest()).stream())
                .max(Comparator.comparingLong(RolloutView::revision))
                .ifPresent(rollout -> statistics.record(
                        name(rollout.kind()),
                        switch (rollout.state()) {
                            case SUCCEEDED -> Outcome.SUCCEEDED;
                            case PAUSED, FAILED, ABORTED, INTERRUPTED -> Outcome.FAILED;
                            case PLANNED, RUNNING -> Outcome.UNKNOWN;
                        }));
    }

    /** Restarts etcd with systemctl, or reboots the host, while the guard is enabled. */
    private void submitGuardedJob(SimulatedHost host, Job job) {
        if (!host.isPoweredOn()) {
            return;
        }
        note("a guarded " + job.wireName() + " is queued on " + host.name());
        invariants.onEvent();
        guardedJobs.add(SimulatedGuard.submit(scheduler, host, job, state -> onGuardDecision(host, job, state)));
    }

    /** Asks the guard for a reboot that then does not take place, so that its record stays. */
    private void takeRebootLock(SimulatedHost host) {
        note("the guard asks for a reboot of " + host.name());
        invariants.onEvent();
        SimulatedGuard.ask(host, SimulatedGuard.REBOOT_REQUEST);
        boolean held = host.checkpoints()
                .storedCheckpoint()
                .filter(checkpoint -> checkpoint.kind() == OperationKind.REBOOT_LOCK)
                .filter(checkpoint ->
                        checkpoint.state() == OperationState.RUNNING && checkpoint.phase() == Phase.STOPPED)
                .isPresent();
        statistics.record(OperationKind.REBOOT_LOCK.wireName(), held ? Outcome.SUCCEEDED : Outcome.REFUSED);
    }

    private void onGuardDecision(SimulatedHost host, Job job, SimulatedGuard.State state) {
        note("the guarded " + job.wireName() + " on " + host.name() + " is " + state);
        if (state == SimulatedGuard.State.CANCELED) {
            statistics.record(OperationKind.GUARD.wireName(), Outcome.REFUSED);
            return;
        }
        boolean recorded = host.checkpoints()
                .storedCheckpoint()
                .filter(checkpoint ->
                        checkpoint.kind() == OperationKind.GUARD || checkpoint.kind() == OperationKind.REBOOT_LOCK)
                .filter(checkpoint ->
                        checkpoint.state() == OperationState.RUNNING && checkpoint.phase() == Phase.STOPPED)
                .isPresent();
        invariants.beforeGuardedStop(host, recorded);
        if (recorded) {
            statistics.record(OperationKind.GUARD.wireName(), Outcome.SUCCEEDED);
        } else {
            statistics.record("guard: job without the lock");
        }
    }

    private void runAfter(boolean injectFault, Fault fault, SimulatedHost victim, SimulatedHost host, String line) {
        if (injectFault) {
            inject(fault, victim);
        }
        scheduler.sleep(scheduler.randomDuration(Duration.ZERO, Duration.ofSeconds(10)), "notice the problem");
        runAsync(host, line);
    }

    /** Runs a command in the background. The operator usually runs the suggested retry, even if it is inappropriate. */
    private void runAsync(SimulatedHost host, String line) {
        boolean retries = random.nextInt(4) != 0;
        terminals.start("terminal", () -> {
            List<NextStep> steps = shell.run(host, line).steps();
            String lastCommand =
                    steps.isEmpty() ? null : steps.get(steps.size() - 1).command();
            if (retries && lastCommand != null && lastCommand.startsWith(line) && !lastCommand.contains("--force")) {
                NextStep last = steps.get(steps.size() - 1);
                if (Invocation.of(last).size() == 1) {
                    shell.run(host, lastCommand);
                } else {
                    shell.run(host, last);
                }
            }
        });
    }

    /** Starts an operator who follows the advice while the faults continue. The repair is allowed to fail. */
    private void startConcurrentOperator() {
        note("an operator starts to follow the advice");
        statistics.record("operator during the faults");
        terminals.start("concurrent", () -> {
            try {
                new SimulatedOperator(scheduler, inventory, shell).repair();
            } catch (RepairFailedException e) {
                scheduler.record("the concurrent repair failed");
            }
        });
    }

    // Faults

    private void inject(Fault fault) {
        inject(fault, randomVictim());
    }

    private void inject(Fault fault, SimulatedHost host) {
        note(fault + " on " + host.name());
        statistics.record(fault.toString());
        if (fault == Fault.DATA_WIPED) {
            invariants.onFault(Fault.MANUAL_STOP, host);
            host.unit().stopManually();
            scheduler.waitUntil(() -> !host.unit().isStopping(), Duration.ofMinutes(1), "await stop");
        }
        invariants.onFault(fault, host);
        switch (fault) {
            case AGENT_CRASH -> host.crash(scheduler.randomLogDuration(Duration.ofMinutes(6)));
            case AGENT_RESTART -> host.restartAgent();
            case AGENT_FREEZE -> {
                Duration duration = scheduler.randomDuration(Duration.ZERO, Duration.ofSeconds(80));
                invariants.onFreeze(host, duration);
                host.freeze(duration);
            }
            case CRASH_AT_FILE_CHANGE, POWER_CUT_AT_FILE_CHANGE ->
                host.crashBeforeFileChange(
                        pick(List.of(Area.values())),
                        1 + random.nextInt(1 + random.nextInt(MAX_FILE_CHANGES)),
                        fault == Fault.POWER_CUT_AT_FILE_CHANGE);
            case POWER_CUT -> host.reboot();
            case ETCD_KILLED -> host.unit().kill(scheduler.randomLogDuration(Duration.ofMinutes(1)));
            case PARTITION -> etcd.partition(host.name(), randomHost().name());
            case ISOLATION -> etcd.isolate(host.name());
            case PACKET_LOSS -> etcd.setLossRate(0.1 * (1 + random.nextInt(2)));
            case ELECTION -> etcd.changeLeader();
            case LEASE_EXPIRY ->
                etcd.leases().stream().skip(random.nextInt(4)).findFirst().ifPresent(etcd::expire);
            case SYSTEMCTL_FAILURE -> host.unit().failNextCalls(1 + random.nextInt(3));
            case DATA_DELETED, DATA_WIPED -> host.wipeData();
            case DISK_WIPED -> {
                inventory.recordDiskReplacement(host, terminals.now());
                host.wipeDisk();
            }
            case DATA_ROLLED_BACK -> Optional.ofNullable(diskImages.get(host)).ifPresent(host::restoreDataImage);
            case DISK_ROLLED_BACK ->
                Optional.ofNullable(diskImages.get(host)).ifPresent(image -> {
                    inventory.recordDiskReplacement(host, terminals.now());
                    host.restoreDiskImage(image);
                });
            case DATA_DISK_FULL -> host.fillDisk(Area.DATA);
            case STATE_DISK_FULL -> host.fillDisk(Area.STATE);
            case HOST_LOST -> lose(host);
            case QUORUM_LOST -> {
                List<SimulatedHost> others = new ArrayList<>(inventory.hosts());
                others.remove(host);
                Collections.shuffle(others, random);
                others.stream().limit((others.size() + 2) / 2).forEach(this::lose);
            }
            case HOST_RETURNS ->
                inventory.hosts().stream()
                        .filter(lost -> inventory.isLost(lost.name()))
                        .toList()
                        .forEach(lost -> {
                            if (random.nextInt(4) != 0) {
                                note(lost.name() + " returns");
                                inventory.setLost(lost, false);
                                lost.powerOn();
                            }
                        });
            case CANNOT_AUTHENTICATE ->
                etcd.setAccess(host.name(), pick(List.of(ClientAccess.TLS_REJECTED, ClientAccess.WRONG_PASSWORD)));
            case FORCE_NEW_CLUSTER -> host.setForceNewCluster();
            case WRONG_VERSION -> host.installVersion(INCOMPATIBLE_VERSION);
            case NOSPACE -> clients.exceedQuota();
            case MANUAL_STOP -> host.unit().stopManually();
            case MANUAL_START -> host.unit().startManually();
        }
    }

    private void lose(SimulatedHost host) {
        note(host.name() + " is lost");
        inventory.setLost(host, true);
        invariants.onTampering(host);
        host.powerOff();
    }

    /** Ends the faults that no command of the product can repair. Lost hosts and data are not restored. */
    private void endFaults() {
        note("the faults end");
        terminals.kill();
        restartClients.forEach(SimulatedRestartClient::killWorkstation);
        restartClients.forEach(SimulatedRestartClient::killOnHost);
        guardedJobs.forEach(SimulatedGuard::abandon);
        invariants.beforeFaultsEnd();
        etcd.setLossRate(0);
        etcd.healPartitions();
        for (SimulatedHost host : inventory.hosts()) {
            etcd.setAccess(host.name(), ClientAccess.GRANTED);
            host.unit().failNextCalls(0);
            host.crashBeforeFileChange(Area.DATA, 0, false);
            host.freeDisk();
            host.repairSettings();
        }

        scheduler.waitUntil(
                () -> inventory.hosts().stream()
                        .allMatch(host -> host.isAgentResponsive() || inventory.isLost(host.name())),
                Duration.ofMinutes(10),
                "await the agents");
    }

    private void repair() {
        if (!invariants.canBeRepaired()) {
            statistics.record("end: no copy of the data is left");
            return;
        }
        scheduler.newProcess("deployment").start("upgrade", this::alignVersions);
        SimulatedOperator operator = new SimulatedOperator(scheduler, inventory, shell, invariants);
        try {
            operator.repair();
            if (inventory.hasLostHost() && random.nextInt(3) == 0) {
                inject(Fault.HOST_RETURNS);
                statistics.record("a host returns after the repair");
                endFaults();
                scheduler.sleep(Duration.ofSeconds(15), "let the hosts start");
                invariants.checkHealthVerdicts(shell);
                operator.repair();
            }
        } catch (RepairFailedException e) {
            checker.require(Invariant.REPAIRED, false, e::reason);
        }
        invariants.checkRepaired();
        statistics.record(operator.changes() == 0 ? "end: healthy without a command" : "end: healthy after the advice");
    }

    /**
     * Brings the members to one version after an interrupted upgrade or a start with a wrong version. The agent reports
     * mixed versions, but leaves it to the operator to choose and install a version.
     */
    private void alignVersions() {
        while (true) {
            scheduler.sleep(Duration.ofSeconds(20), "await mixed versions");
            for (ServingCluster cluster : etcd.servingClusters()) {
                cluster.hosts().stream()
                        .map(this::runningVersion)
                        .max(Comparator.comparing((EtcdVersion version) -> !version.equals(INCOMPATIBLE_VERSION))
                                .thenComparing(Comparator.naturalOrder()))
                        .ifPresent(target -> cluster.hosts().forEach(name -> restartWithVersion(name, target)));
            }
        }
    }

    private EtcdVersion runningVersion(String host) {
        return etcd.node(host).settings().version();
    }

    private void restartWithVersion(String name, EtcdVersion version) {
        SimulatedHost host = inventory.find(name).orElseThrow();
        if (!runningVersion(name).equals(version) && !host.isRolloutRunning()) {
            host.installVersion(version);
            Shell.Output output = shell.run(host, "etcd-agentctl restart --if-required --allow-outage");
            // A changed peer URL blocks the restart, although the cluster is healthy.
            if (output.steps().contains(host.unit().spelling().spell(Steps.SHOW_PEER_URL_UPDATE))) {
                applyPeerUrl(host);
            }
        }
    }
}
