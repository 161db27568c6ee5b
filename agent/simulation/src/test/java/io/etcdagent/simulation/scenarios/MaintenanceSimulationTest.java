package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;

import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.restart.RestartTask;
import io.etcdagent.daemon.api.http.Caller;
import io.etcdagent.daemon.api.http.Role;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GuardRequest.Job;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.RolloutChangeRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.simulation.etcd.EtcdFiles;
import io.etcdagent.simulation.filesystem.Content;
import io.etcdagent.simulation.host.Inventory;
import io.etcdagent.simulation.host.SimulatedDisk;
import io.etcdagent.simulation.host.SimulatedGuard;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.host.SimulatedUnit;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.operator.Shell;
import io.etcdagent.simulation.operator.SimulatedOperator;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Runs every kind of maintenance while other programs start etcd, and agents, clients and hosts fail. Checks the {@link
 * MaintenanceInvariants}, and:
 *
 * <ul>
 *   <li>A member that is reported as done has the change, and was rebooted if that was asked for.
 *   <li>A run ends at the first host on which it has broken a service or scheduled a shutdown.
 * </ul>
 */
class MaintenanceSimulationTest {

    /** Added to the seeds, so that {@code -Dsimulation.runs} can try schedules that have never run. */
    private static final long FIRST_SEED = Long.getLong("simulation.firstSeed", 0);

    private static final List<String> PATCH = List.of("patch");

    private static final class Schedule {
        private final Scheduler scheduler;
        private final RepairFixture fixture;
        private final Random random;
        private final List<SimulatedHost> hosts;
        private final Shell shell;
        private final List<Operator> operators = new ArrayList<>();
        private final MaintenanceInvariants invariants;
        private final Map<SimulatedHost, Long> scheduledShutdowns = new HashMap<>();
        private boolean needsStart;
        private boolean faulty;
        private boolean hasSecondOperator;

        Schedule(Scheduler scheduler, int... sizes) {
            this.scheduler = scheduler;
            scheduler.random().setSeed(scheduler.random().nextLong() + FIRST_SEED);
            fixture = new RepairFixture(scheduler, sizes);
            random = fixture.random;
            hosts = fixture.hosts;
            shell = new Shell(scheduler, fixture.etcd, (host, command) -> outcome -> {});
            invariants = new MaintenanceInvariants(fixture);
        }

        /** One run of {@code restart} with a list of all hosts. */
        private final class Operator implements SimulatedRestartClient.Work {
            private final SimulatedRestartClient client;
            private final RestartTask task;
            private final Map<String, Long> quotas = new HashMap<>();
            private final List<String> rebooted = new ArrayList<>();
            private Predicate<SimulatedHost> command = host -> true;
            private Consumer<SimulatedHost> shutdown = SimulatedHost::reboot;
            private boolean rebootRefused;

            Operator(List<String> words, boolean reboot) {
                this(words, reboot, hosts);
            }

            Operator(List<String> words, boolean reboot, List<SimulatedHost> listed) {
                task = new RestartTask(
                        request(OperationKind.RESTART).withRequestId("request-" + operators.size()), words, reboot);
                client = new SimulatedRestartClient(scheduler, listed, task, this);
                operators.add(this);
            }

            Optional<ExitCode> run() {
                client.start();
                fixture.await("the client has ended", client::hasEnded);
                return client.result();
            }

            @Override
            public boolean runCommand(SimulatedHost host) {
                if (!command.test(host)) {
                    return false;
                }
                scheduler.sleep(scheduler.randomLogDuration(Duration.ofMinutes(1)), "the command runs");
                if (hasSecondOperator && random.nextInt(3) == 0) {
                    followHealth(host);
                }
                quotas.put(host.name(), raiseQuota(host));
                return true;
            }

            @Override
            public boolean requestReboot(SimulatedHost host) {
                if (rebootRefused) {
                    return false;
                }
                assertTrue(
                        task.command().isEmpty() || quotas.containsKey(host.name()), "rebooted after a failed command");
                rebooted.add(host.name());
                invariants.beginShutdown(host, shutdown);
                return true;
            }

            @Override
            public Optional<Duration> timeUntilShutdown(SimulatedHost host) {
                return Optional.ofNullable(scheduledShutdowns.get(host))
                        .map(nanos -> Duration.ofNanos(nanos - scheduler.nanos()));
            }

            void checkResult() {
                for (String name : client.done()) {
                    assertTrue(
                            task.command().isEmpty()
                                    || fixture.etcd.node(name).settings().quotaBytes()
                                            >= quotas.getOrDefault(name, Long.MAX_VALUE),
                            name + " lacks the change");
                    assertTrue(
                            !task.reboot()
                                    || hosts.stream()
                                            .anyMatch(host -> host.name().equals(name) && !host.isInFirstBoot()),
                            name + " was not rebooted");
                }
            }

            void assertShown(String text) {
                assertTrue(String.join("\n", client.screen).contains(text), client.screen::toString);
            }
        }

        private OperationRequest request(OperationKind kind) {
            return OperationRequest.of(kind).withAllowOutage(hosts.size() < 3);
        }

        private static long raiseQuota(SimulatedHost host) {
            host.changeSettings(settings -> settings.withQuota(settings.quotaBytes() + 1));
            return host.unit().settings().quotaBytes();
        }

        /** A second operator runs health on any host during a command, and the start that it advises, or tries one anyway. */
        private void followHealth(SimulatedHost patched) {
            SimulatedHost asked = fixture.pick(hosts);
            boolean hadRecord = invariants.hasRecord(patched);
            String boot = patched.bootId();
            boolean advised = shell.health(asked).stream()
                    .flatMap(report -> report.next().stream().limit(1))
                    .anyMatch(step -> step.is(Operate.START));
            boolean spared = hosts.size() >= 3 && !faulty;
            // In a cluster of two, the quorum needs the stopped member, and the other host cannot learn of its owner.
            boolean knowsOwner = asked == patched || hosts.size() >= 3;
            assertFalse(!faulty && knowsOwner && advised, asked.name() + " advises a start during the command");
            if (advised || spared) {
                shell.run(patched, "etcd-agentctl start");
            }
            assertTrue(
                    !spared || !hadRecord || !boot.equals(patched.bootId()) || invariants.hasRecord(patched),
                    "another's start has ended the maintenance");
        }

        void runRandom() throws Exception {
            faulty = random.nextBoolean();
            hasSecondOperator = true;
            int kind = random.nextInt(10);
            if (kind < 6) {
                runClients(faulty);
            } else {
                runOperation(faulty);
            }
            finish();
        }

        /** Runs a command that succeeds on every host, but does harm there. */
        void runHarmful() throws Exception {
            boolean breaksService = random.nextBoolean();
            faulty = random.nextBoolean();
            List<SimulatedHost> harmed = new ArrayList<>();
            hosts.forEach(host -> host.unit().setDependentRunning(true));
            Operator operator = new Operator(PATCH, breaksService && random.nextBoolean());
            operator.command = host -> {
                harmed.add(host);
                if (breaksService) {
                    host.unit().setDependentRunning(false);
                } else {
                    scheduleReboot(host);
                }
                return true;
            };
            operator.client.start();
            if (faulty) {
                disturb(true);
            }
            fixture.await("the client has ended", operator.client::hasEnded);
            fixture.await("the scheduled reboot is over", scheduledShutdowns::isEmpty);
            finish();
            assertTrue(faulty ? harmed.size() <= 1 : harmed.size() == 1, operator.client.screen::toString);
            assertEquals(List.of(), operator.client.done());
            if (!faulty) {
                operator.assertShown(breaksService ? "app.service ran on" : "--reboot");
                assertEquals(
                        hosts.size() - (breaksService ? 1 : 0),
                        operator.client.remaining().size());
            }
        }

        /** Runs {@code shutdown -r +2}, which outlasts the rest of the command. */
        private void scheduleReboot(SimulatedHost host) {
            Duration delay = Duration.ofMinutes(2);
            scheduledShutdowns.put(host, scheduler.deadlineAfter(delay));
            scheduler.newProcess("logind").start("shutdown", () -> {
                scheduler.sleep(delay, "the shutdown is scheduled");
                host.reboot();
                scheduledShutdowns.remove(host);
            });
        }

        private void runClients(boolean faulty) throws Exception {
            for (int count = faulty ? 1 + random.nextInt(2) : 1; count > 0; count--) {
                int variant = random.nextInt(4);
                Operator operator = new Operator(variant == 0 ? List.of() : PATCH, variant != 1);
                operator.rebootRefused = faulty && random.nextInt(8) == 0;
                operator.command = host -> {
                    if (random.nextBoolean()) {
                        host.unit().startManually();
                    }
                    if (random.nextInt(3) == 0) {
                        host.crash(Duration.ofSeconds(2));
                    }
                    return !faulty || random.nextInt(10) > 0;
                };
            }
            operators.forEach(operator -> operator.client.start());
            if (faulty) {
                disturb(true);
            }
            fixture.await("the clients have ended", () -> {
                if (needsStart) {
                    // The other operator would wait for the abandoned maintenance.
                    operators.forEach(operator -> operator.client.signal());
                }
                return operators.stream().allMatch(operator -> operator.client.hasEnded());
            });
            SimulatedRestartClient client = operators.get(0).client;
            assertTrue(faulty || client.result().equals(Optional.of(ExitCode.OK)), client.screen::toString);
        }

        private void runOperation(boolean faulty) throws Exception {
            SimulatedHost host = fixture.pick(hosts);
            switch (random.nextInt(8)) {
                case 0, 1 -> new Operator(PATCH, false, List.of(host)).client.startLocally();
                case 2 -> new Operator(List.of(), true, List.of(host)).client.startLocally();
                case 3 -> host.startRollout(hosts);
                case 4 -> fixture.submit(host, request(OperationKind.DEFRAGMENT));
                case 5 ->
                    SimulatedGuard.submit(scheduler, host, fixture.pick(List.of(Job.RESTART, Job.REBOOT)))
                            .awaitEnd();
                default -> {
                    needsStart = true;
                    fixture.submit(host, request(OperationKind.STOP));
                }
            }
            disturb(faulty);
            if (needsStart && operators.isEmpty()) {
                raiseQuota(host);
                fixture.submit(host, OperationRequest.of(OperationKind.START));
                disturb(faulty);
            }
            fixture.await(
                    "the client has ended", () -> operators.stream().allMatch(operator -> operator.client.hasEnded()));
        }

        private void disturb(boolean faulty) {
            for (int count = 1 + random.nextInt(6); count > 0; count--) {
                if (random.nextBoolean()) {
                    fixture.runBriefly();
                } else {
                    scheduler.sleep(scheduler.randomDuration(Duration.ZERO, Duration.ofSeconds(8)), "the work goes on");
                }
                if (faulty && random.nextBoolean()) {
                    injectFault();
                } else {
                    hosts.stream()
                            .filter(SimulatedHost::isPoweredOn)
                            .forEach(host -> host.unit().startManually());
                }
            }
        }

        private void injectFault() {
            SimulatedHost host = hosts.stream()
                    .filter(invariants::hasRecord)
                    .filter(found -> random.nextBoolean())
                    .findFirst()
                    .orElseGet(() -> fixture.pick(hosts));
            switch (random.nextInt(operators.isEmpty() ? 7 : 11)) {
                case 0, 1 -> host.crash(scheduler.randomLogDuration(Duration.ofMinutes(2)));
                case 2 -> host.unit().kill(scheduler.randomLogDuration(Duration.ofMinutes(1)));
                case 3 -> host.reboot();
                case 4 -> fixture.etcd.changeLeader();
                case 5 -> host.unit().failNextCalls(1 + random.nextInt(3));
                case 6 -> host.checkpoints().failNextWrites(1);
                case 7 -> {
                    SimulatedRestartClient client = fixture.pick(operators).client;
                    needsStart |= client.isLocal();
                    client.killWorkstation();
                }
                case 8 -> fixture.pick(operators).client.dropConnection();
                case 9 -> fixture.pick(operators).client.signal();
                default -> {
                    needsStart = true;
                    fixture.pick(operators).client.killOnHost();
                }
            }
        }

        void finish() {
            invariants.awaitEnd(host -> {
                if (needsStart) {
                    fixture.submit(host, OperationRequest.of(OperationKind.START));
                }
            });
            operators.forEach(Operator::checkResult);
        }

        Operator beginEndlessCommand(SimulatedHost host) {
            Operator operator = new Operator(PATCH, false, List.of(host));
            AtomicBoolean running = new AtomicBoolean();
            operator.command = target -> {
                running.set(true);
                return scheduler.waitUntil(() -> false, Scheduler.FOREVER, "the command goes on");
            };
            operator.client.startLocally();
            fixture.await("the command runs", running::get);
            return operator;
        }

        boolean startEarly(SimulatedHost host) {
            host.unit().startManually();
            fixture.await("etcd serves", fixture.node(host)::hasQuorum);
            return true;
        }

        OperationView complete(SimulatedHost host, OperationKind kind) throws Exception {
            assertTrue(fixture.submit(host, request(kind)).isPresent(), "the agent accepts the request");
            fixture.awaitIdle(host);
            return fixture.lastOperation(host);
        }

        void assertEveryHeadlineHas(String text) {
            scheduler.sleep(Duration.ofSeconds(90), "the agents exchange their findings");
            for (SimulatedHost host : hosts) {
                HealthReport report = shell.health(host).orElseThrow();
                assertTrue(report.reasons().get(0).message().contains(text), host.name() + ": " + report.reasons());
                assertFalse(
                        report.reasons().toString().contains("is stopped for maintenance"), report.reasons()::toString);
                assertNotEquals(Verdict.HEALTHY, report.verdict());
            }
        }
    }

    @FunctionalInterface
    private interface Case {
        void run(Schedule schedule) throws Exception;
    }

    private static void onThreeHosts(Case test) {
        Scheduler.runSample(1, scheduler -> test.run(new Schedule(scheduler, 3)));
    }

    @Test
    void firstSeeds_keepInvariants() {
        Scheduler.runSample(3, scheduler -> new Schedule(scheduler, 3).runRandom());
    }

    @Test
    @Timeout(value = 60, unit = TimeUnit.MINUTES)
    @Tag("ci")
    void randomSchedule_keepsInvariants() {
        Scheduler.runMany(
                Scheduler.longRuns(200), scheduler -> new Schedule(scheduler, 1, 2, 3, 3, 3, 3, 3, 5).runRandom());
    }

    @Test
    @Timeout(value = 60, unit = TimeUnit.MINUTES)
    @Tag("ci")
    void randomSchedule_commandDoesHarm_endsAtFirstHost() {
        Scheduler.runMany(Scheduler.longRuns(30), scheduler -> new Schedule(scheduler, 3, 3, 5).runHarmful());
    }

    @Test
    void command_schedulesShutdownOnAllHostsAtOnce_takesTurns() {
        onThreeHosts(schedule -> {
            List<Schedule.Operator> playbook = new ArrayList<>();
            for (SimulatedHost host : schedule.hosts) {
                Schedule.Operator operator = schedule.new Operator(PATCH, false, List.of(host));
                operator.command = target -> {
                    assertEquals(Map.of(), schedule.scheduledShutdowns);
                    schedule.scheduleReboot(target);
                    return true;
                };
                playbook.add(operator);
            }

            playbook.forEach(operator -> operator.client.start());
            schedule.fixture.await(
                    "the clients have ended", () -> playbook.stream().allMatch(operator -> operator.client.hasEnded()));
            schedule.finish();

            playbook.forEach(operator -> operator.assertShown("--reboot"));
        });
    }

    @Test
    void rollout_serviceStopsWithEtcd_pausesAndResumesWithNextMember() {
        onThreeHosts(schedule -> {
            SimulatedHost asked = schedule.hosts.get(0);
            List<String> stopped = new ArrayList<>();
            for (SimulatedHost host : schedule.hosts) {
                host.unit().setDependentRunning(true);
                host.unit().beforeStop(() -> {
                    stopped.add(host.name());
                    host.unit().setDependentRunning(false);
                });
            }

            asked.startRollout(schedule.hosts);
            for (int count = 1; count <= 3; count++) {
                schedule.scheduler.sleep(Duration.ofMinutes(3), "the rollout goes on");
                RolloutView rollout =
                        asked.call(api -> api.rollouts().rollout()).orElseThrow();
                assertEquals(count < 3 ? RolloutState.PAUSED : RolloutState.FAILED, rollout.state());
                assertTrue(
                        rollout.message().contains("app.service ran on " + stopped.get(count - 1)), rollout::message);
                assertEquals(count, stopped.size());
                assertEquals(count, Set.copyOf(stopped).size());
                if (count < 3) {
                    asked.call(api -> api.rollouts()
                            .changeRollout(
                                    RolloutState.RUNNING,
                                    new RolloutChangeRequest(null, null),
                                    new Caller("op", Role.OPERATE)));
                }
            }
        });
    }

    @Test
    void guardedReboot_etcdStartsEarlyOnAnotherHost_keepsWaiting() {
        onThreeHosts(schedule -> {
            SimulatedHost patched = schedule.hosts.get(0);
            schedule.complete(patched, OperationKind.STOP_FOR_COMMAND);
            schedule.startEarly(patched);

            SimulatedGuard reboot = SimulatedGuard.submit(schedule.scheduler, schedule.hosts.get(1), Job.REBOOT);
            schedule.scheduler.sleep(Duration.ofMinutes(10), "the command goes on");

            assertEquals(SimulatedGuard.State.WAITING, reboot.state());
            schedule.complete(patched, OperationKind.START);
            assertEquals(SimulatedGuard.State.PROCEEDED, reboot.awaitEnd());
            schedule.finish();
        });
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 3})
    void stop_walIsDamaged_isRefusedAndLeadsToRepair(int damagedHosts) {
        onThreeHosts(schedule -> {
            List<SimulatedHost> damaged = schedule.hosts.subList(0, damagedHosts);
            for (SimulatedHost host : damaged) {
                host.disk()
                        .write(
                                SimulatedDisk.DATA_DIRECTORY + "/member/wal/" + EtcdFiles.FIRST_SEGMENT,
                                Content.of("garbage"));
                for (OperationKind kind : List.of(OperationKind.RESTART, OperationKind.STOP)) {
                    OperationView refusal = schedule.complete(host, kind);
                    assertTrue(
                            refusal.gates().stream().anyMatch(gate -> gate.is(GateId.PREFLIGHT) && !gate.passed()),
                            refusal::toString);
                }
            }
            schedule.assertEveryHeadlineHas("could not start again from its WAL");
            assertEquals(
                    OperationState.REFUSED,
                    schedule.complete(schedule.hosts.get(2), OperationKind.RESTART)
                            .state());

            new SimulatedOperator(
                            schedule.scheduler,
                            new Inventory(schedule.hosts, name -> fail("no host is lost")),
                            schedule.shell)
                    .repair();

            schedule.finish();
            assertEquals(
                    OperationState.SUCCEEDED,
                    schedule.complete(damaged.get(0), OperationKind.RESTART).state());
        });
    }

    @Test
    void start_dataWasRolledBack_isRefusedAndLeadsToRecover() {
        onThreeHosts(schedule -> {
            SimulatedHost host = schedule.hosts.get(0);
            SimulatedHost.DiskImage image = host.saveDiskImage();
            schedule.scheduler.sleep(Duration.ofMinutes(6), "write after the snapshot");
            host.unit().stopManually();
            schedule.fixture.await("etcd has stopped", host.unit()::isStopped);
            host.restoreDataVolume(image);

            for (OperationKind kind : List.of(OperationKind.START, OperationKind.RESTART)) {
                OperationView refusal = schedule.complete(host, kind);
                assertEquals(OperationState.REFUSED, refusal.state());
                assertTrue(refusal.gates().get(0).next().get(0).is(Operate.RECOVER), refusal::toString);
            }
            assertTrue(host.unit().isStopped());
        });
    }

    @Test
    void reboot_fromFollower_takesLeaderAndThenOwnHostLast() {
        onThreeHosts(schedule -> {
            String leader = schedule.fixture.etcd.leader().orElseThrow();
            List<SimulatedHost> followers = schedule.hosts.stream()
                    .filter(host -> !host.name().equals(leader))
                    .toList();
            Schedule.Operator operator = schedule.new Operator(PATCH, true);
            operator.client.ownHost = Optional.of(followers.get(0));
            operator.run();
            schedule.finish();
            assertEquals(
                    List.of(followers.get(1).name(), leader, followers.get(0).name()), operator.rebooted);
        });
    }

    @Test
    void reboot_hostStaysOff_endsWithTheOthersRemaining() {
        onThreeHosts(schedule -> {
            Schedule.Operator operator = schedule.new Operator(PATCH, true);
            operator.shutdown = SimulatedHost::powerOff;
            assertEquals(Optional.of(ExitCode.FAILED), operator.run());
            operator.assertShown("has not returned within 10 min");
            assertEquals(List.of(), operator.client.done());
            assertEquals(2, operator.client.remaining().size());
            schedule.hosts.forEach(SimulatedHost::powerOn);
            schedule.finish();
        });
    }

    @ParameterizedTest
    @ValueSource(strings = {"preflight", "start-at-boot", "others-healthy"})
    void reboot_gateFailsAfterCommand_keepsMemberRunning(String gate) {
        onThreeHosts(schedule -> {
            Schedule.Operator operator = schedule.new Operator(PATCH, true);
            operator.command = host -> {
                schedule.startEarly(host);
                switch (gate) {
                    case "preflight" -> host.setForceNewCluster();
                    case "start-at-boot" -> host.unit().setEnabled(false);
                    default ->
                        schedule.hosts
                                .get((schedule.hosts.indexOf(host) + 1) % 3)
                                .unit()
                                .kill(Duration.ofMinutes(4));
                }
                return true;
            };
            assertEquals(Optional.of(ExitCode.FAILED), operator.run());
            operator.assertShown(gate);
            assertEquals(List.of(), operator.rebooted);
            schedule.finish();
        });
    }

    @Test
    void command_processOnHostIsKilled_doesNotPromiseStart() {
        onThreeHosts(schedule -> {
            Schedule.Operator operator = schedule.new Operator(PATCH, false);
            AtomicBoolean running = new AtomicBoolean();
            operator.command = host -> {
                running.set(true);
                return schedule.scheduler.waitUntil(() -> false, Scheduler.FOREVER, "the command hangs");
            };
            operator.client.start();
            schedule.fixture.await("the command runs", running::get);
            operator.client.killOnHost();
            schedule.fixture.await("the client has ended", operator.client::hasEnded);

            assertEquals(Optional.of(ExitCode.UNREACHABLE), operator.client.result());
            operator.assertShown("unless etcd-agentctl was killed there");
        });
    }

    @Test
    void start_duringAnothersCommand_needsOverrideOrLostQuorum() {
        onThreeHosts(schedule -> {
            SimulatedHost host = schedule.hosts.get(0);
            Schedule.Operator operator = schedule.beginEndlessCommand(host);
            schedule.assertEveryHeadlineHas("runs 'patch'");
            host.crash(Duration.ofSeconds(2));
            schedule.fixture.settle();

            assertEquals(
                    OperationState.REFUSED,
                    schedule.complete(host, OperationKind.START).state());
            schedule.hosts.get(1).unit().kill(Duration.ofMinutes(10));
            schedule.fixture.settle();
            assertEquals(
                    OperationState.SUCCEEDED,
                    schedule.complete(host, OperationKind.START).state());

            operator.client.killWorkstation();
            schedule.finish();
        });
    }

    @Test
    void guardedReboot_commandOutlastsFifteenMinutes_waitsUntilItsClientHasGone() {
        onThreeHosts(schedule -> {
            SimulatedHost patched = schedule.hosts.get(0);
            Schedule.Operator operator = schedule.beginEndlessCommand(patched);
            schedule.startEarly(patched);
            SimulatedGuard reboot = SimulatedGuard.submit(schedule.scheduler, schedule.hosts.get(1), Job.REBOOT);

            schedule.scheduler.sleep(Duration.ofMinutes(20), "the command goes on");

            assertEquals(SimulatedGuard.State.WAITING, reboot.state());
            operator.client.killWorkstation();
            assertEquals(
                    OperationState.SUCCEEDED,
                    schedule.complete(patched, OperationKind.START).state());
            assertEquals(SimulatedGuard.State.PROCEEDED, reboot.awaitEnd());
        });
    }

    @Test
    void health_hostIsOffForReboot_offersForcedUnlockOnlyLater() {
        onThreeHosts(schedule -> {
            SimulatedHost host = schedule.hosts.get(0);
            schedule.complete(host, OperationKind.STOP_FOR_REBOOT);
            host.powerOff();

            for (boolean offered : List.of(false, true)) {
                schedule.scheduler.sleep(Duration.ofMinutes(6), "the host is off");
                SimulatedHost other = schedule.hosts.get(1);
                for (List<NextStep> steps : List.of(
                        schedule.shell.health(other).orElseThrow().next(),
                        other.call(api -> api.locks().lock()).orElseThrow().next())) {
                    assertEquals(
                            offered,
                            steps.stream().anyMatch(step -> step.condition() == NextStep.Condition.HOST_LOST),
                            steps::toString);
                }
            }
        });
    }

    @Test
    void command_etcdStartedEarly_restartsIt() {
        onThreeHosts(schedule -> {
            Schedule.Operator operator = schedule.new Operator(PATCH, false);
            operator.command = schedule::startEarly;
            assertEquals(Optional.of(ExitCode.OK), operator.run());
            schedule.finish();
        });
    }

    @Test
    void list_gateFailsOnLastHost_stopsNoMember() {
        onThreeHosts(schedule -> {
            String leader = schedule.fixture.etcd.leader().orElseThrow();
            schedule.hosts.stream()
                    .filter(host -> host.name().equals(leader))
                    .forEach(SimulatedHost::setForceNewCluster);
            schedule.hosts.forEach(host -> host.unit().beforeStop(() -> fail(host.name() + " is stopped")));
            Schedule.Operator operator = schedule.new Operator(PATCH, false);

            assertEquals(Optional.of(ExitCode.REFUSED), operator.run());

            assertEquals(List.of(leader + ": preflight"), operator.client.refusals);
        });
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void start_afterBoot_restartsOnlyForChange(boolean changed) {
        onThreeHosts(schedule -> {
            SimulatedHost host = schedule.hosts.get(0);
            schedule.complete(host, OperationKind.STOP);
            host.reboot();
            schedule.fixture.awaitIdle(host);
            schedule.assertEveryHeadlineHas("host1 runs again, but is still marked for maintenance");
            int starts = schedule.fixture.node(host).startCount();
            if (changed) {
                Schedule.raiseQuota(host);
            }
            assertEquals(
                    OperationState.SUCCEEDED,
                    schedule.complete(host, OperationKind.START).state());
            assertEquals(starts + (changed ? 1 : 0), schedule.fixture.node(host).startCount());
        });
    }

    @ParameterizedTest
    @EnumSource(names = {"STOP", "STOP_FOR_COMMAND", "STOP_FOR_REBOOT"})
    void agentCrashesBeforeStopAndIsCutOff_doesNotReportStop(OperationKind kind) {
        onThreeHosts(schedule -> {
            SimulatedHost host = schedule.hosts.get(0);
            schedule.fixture.submit(host, OperationRequest.of(kind));
            assertTrue(schedule.fixture.awaitPhase(host, Phase.STOP));
            host.crash(Duration.ofSeconds(1));
            schedule.fixture.etcd.isolate(host.name());
            schedule.fixture.settle();

            assertFalse(host.unit().isStopped());
            assertEquals(
                    OperationState.RUNNING, schedule.fixture.lastOperation(host).state());

            schedule.fixture.etcd.healPartitions();
            schedule.invariants.awaitEnd(stopped -> {});
            assertEquals(
                    OperationState.FAILED, schedule.fixture.lastOperation(host).state());
        });
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void dataDeletedAfterEarlyStart_keepsRecordUntilRepair(boolean inCommand) {
        onThreeHosts(schedule -> {
            SimulatedHost host = schedule.hosts.get(0);
            Predicate<SimulatedHost> damage = target -> {
                schedule.startEarly(target);
                target.wipeData();
                schedule.fixture.settle();
                return true;
            };
            if (inCommand) {
                Schedule.Operator operator = schedule.new Operator(PATCH, false, List.of(host));
                operator.command = damage;
                assertEquals(Optional.of(ExitCode.FAILED), operator.run());
            } else {
                schedule.complete(host, OperationKind.STOP);
                assertTrue(damage.test(host));
                schedule.complete(host, OperationKind.START);
            }
            OperationView result = schedule.fixture.lastOperation(host);
            schedule.fixture.settle();

            assertEquals(OperationState.REFUSED, result.state());
            assertTrue(schedule.fixture.node(host).hasQuorum());
            assertTrue(schedule.invariants.hasRecord(host));
            new SimulatedOperator(
                            schedule.scheduler,
                            new Inventory(schedule.hosts, name -> fail("no host is lost")),
                            schedule.shell)
                    .repair();
            schedule.finish();
        });
    }

    @Test
    void health_crashAfterEarlyStart_namesCrash() {
        onThreeHosts(schedule -> {
            SimulatedHost host = schedule.hosts.get(0);
            schedule.complete(host, OperationKind.STOP);
            schedule.startEarly(host);
            host.unit().setRestartPolicy(SimulatedUnit.RestartPolicy.NO);
            host.unit().kill(Duration.ZERO);
            schedule.assertEveryHeadlineHas("killed");
        });
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void health_rollbackDuringMaintenance_namesRollback(boolean wholeHost) {
        onThreeHosts(schedule -> {
            SimulatedHost host = schedule.hosts.get(0);
            SimulatedHost.DiskImage image = host.saveDiskImage();
            schedule.scheduler.sleep(Duration.ofMinutes(6), "write after the snapshot");
            schedule.complete(host, OperationKind.STOP);
            if (wholeHost) {
                host.restoreDiskImage(image);
            } else {
                host.restoreDataImage(image);
            }
            schedule.fixture.awaitIdle(host);
            schedule.assertEveryHeadlineHas("rolled back");
        });
    }
}
