package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;

import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.restart.Hooks;
import io.etcdagent.ctl.restart.RestartTask;
import io.etcdagent.daemon.api.http.ApiException;
import io.etcdagent.daemon.api.http.Caller;
import io.etcdagent.daemon.api.http.Role;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.HistoryEntry;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.RequestOutcome;
import io.etcdagent.protocol.RolloutChangeRequest;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutReport;
import io.etcdagent.protocol.RolloutReport.MemberReport;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.UnfinishedRun;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * Runs the rollouts that a client drives, and kills, pauses and disturbs them. Checks the {@link MaintenanceInvariants}, and:
 *
 * <ul>
 *   <li>P1: every host names the same members as left, and among them each that has not had its whole turn.
 *   <li>P2: without other faults than a killed client, it names no other, and a repetition with those ends the warning.
 *   <li>P3: a hook runs only while its member serves, and every host names each member that is owed its {@code --after}.
 * </ul>
 */
class PatchDaySimulationTest {

    /** Added to the seeds, so that {@code -Dsimulation.runs} can try schedules that have never run. */
    private static final long FIRST_SEED = Long.getLong("simulation.firstSeed", 0);

    private static final Caller COLLEAGUE = new Caller("colleague", Role.OPERATE);
    private static final List<String> PATCH = List.of("/opt/patch", "--token=secret");
    private static final Hooks DRAIN = new Hooks("drain", "uncordon");
    private static final Pattern MEMBERS = Pattern.compile("--members=(\\S+)");

    private static final class PatchDay implements SimulatedRestartClient.Work {
        private final Scheduler scheduler;
        private final RepairFixture fixture;
        private final List<SimulatedHost> hosts;
        private final MaintenanceInvariants invariants;
        private final List<SimulatedRestartClient> clients = new ArrayList<>();

        /** What has been done, such as "drain host1". */
        private final List<String> events = new ArrayList<>();

        private final Set<String> drained = new TreeSet<>();
        private List<String> command = PATCH;
        private String reason = "kernel";
        private boolean reboot;
        private Hooks hooks = DRAIN;
        private boolean faulty;

        /** Is asked at each event whether it succeeds. */
        private Predicate<String> listener = event -> true;

        PatchDay(Scheduler scheduler, int... sizes) {
            this.scheduler = scheduler;
            scheduler.random().setSeed(scheduler.random().nextLong() + FIRST_SEED);
            fixture = new RepairFixture(scheduler, sizes);
            hosts = fixture.hosts;
            invariants = new MaintenanceInvariants(fixture);
        }

        SimulatedRestartClient start(List<String> members) {
            OperationRequest options = OperationRequest.of(OperationKind.RESTART)
                    .withRequestId("request-" + clients.size())
                    .withReason(reason);
            SimulatedRestartClient client =
                    new SimulatedRestartClient(scheduler, hosts, new RestartTask(options, command, reboot), this);
            client.members = members;
            client.hooks = hooks;
            clients.add(client);
            client.start();
            return client;
        }

        SimulatedRestartClient complete(ExitCode expected, List<String> members) {
            return assertEnds(expected, start(members));
        }

        SimulatedRestartClient assertEnds(ExitCode expected, SimulatedRestartClient client) {
            fixture.await("the client has ended", client::hasEnded);
            assertEquals(Optional.of(expected), client.result(), client.screen::toString);
            return client;
        }

        private boolean happen(String what, String member) {
            scheduler.sleep(scheduler.randomLogDuration(Duration.ofSeconds(40)), what, member);
            boolean succeeded = listener.test(what + " " + member);
            if (succeeded) {
                events.add(what + " " + member);
            }
            return succeeded;
        }

        @Override
        public boolean runHook(String line, String member) {
            assertTrue(
                    faulty || fixture.etcd.node(member).hasQuorum(), "P3: " + line + " while " + member + " is down");
            if (line.equals("drain")) {
                drained.add(member);
                return happen(line, member);
            }
            boolean succeeded = happen(line, member);
            drained.removeIf(name -> succeeded && name.equals(member));
            return succeeded;
        }

        @Override
        public boolean runCommand(SimulatedHost host) {
            assertTrue(hooks.before() == null || drained.contains(host.name()), host.name() + " was not drained");
            return happen("patch", host.name());
        }

        @Override
        public boolean requestReboot(SimulatedHost host) {
            events.add("reboot " + host.name());
            invariants.beginShutdown(host, SimulatedHost::reboot);
            return true;
        }

        /** Returns the members that have had the event, in that order and with repetitions. */
        List<String> membersWith(String what) {
            return events.stream()
                    .filter(event -> event.startsWith(what + " "))
                    .map(event -> event.substring(what.length() + 1))
                    .toList();
        }

        RolloutView change(RolloutState state) {
            try {
                return hosts.get(0)
                        .call(api ->
                                api.rollouts().changeRollout(state, new RolloutChangeRequest(null, null), COLLEAGUE))
                        .orElseThrow();
            } catch (ApiException e) {
                throw new AssertionError(e);
            }
        }

        RolloutView rollout(SimulatedHost host) throws ApiException {
            return host.call(api -> api.rollouts().rollout()).orElseThrow();
        }

        void awaitQuiet() {
            fixture.await("the clients have ended", () -> clients.stream().allMatch(SimulatedRestartClient::hasEnded));
            invariants.awaitEnd(host -> {
                if (faulty) {
                    fixture.submit(host, OperationRequest.of(OperationKind.START));
                }
            });
            scheduler.sleep(Duration.ofMinutes(1), "let the lease expire");
        }

        /** Returns the warnings about unfinished runs, which must be the same on all hosts. */
        List<Reason> warnings() throws ApiException {
            Set<List<Reason>> all = new HashSet<>();
            for (SimulatedHost host : hosts) {
                all.add(host.call(api -> api.health().freshHealth()).orElseThrow().reasons().stream()
                        .filter(reason -> reason.is(DiagnosisId.ROLLOUT_UNFINISHED))
                        .toList());
            }
            assertEquals(1, all.size(), () -> "P1: " + all);
            return all.iterator().next();
        }

        /** Returns the members in the steps that health prints. */
        Set<String> advisedMembers() throws ApiException {
            return warnings().stream()
                    .flatMap(reason ->
                            MEMBERS.matcher(reason.next().get(0).text()).results())
                    .flatMap(match -> Stream.of(match.group(1).split(",")))
                    .collect(Collectors.toCollection(TreeSet::new));
        }

        Set<String> lackingTurn() {
            return hosts.stream()
                    .map(SimulatedHost::name)
                    .filter(name -> !membersWith(reboot ? "reboot" : "patch").contains(name))
                    .collect(Collectors.toCollection(TreeSet::new));
        }

        void runRandom() throws ApiException {
            Random random = fixture.random;
            faulty = random.nextBoolean();
            reboot = random.nextBoolean();
            command = reboot && random.nextBoolean() ? List.of() : PATCH;
            hooks = random.nextBoolean() ? DRAIN : Hooks.NONE;
            listener = event -> !faulty || random.nextInt(12) > 0;
            SimulatedRestartClient client = start(List.of());
            fixture.await("the rollout is recorded", () -> client.isRecorded() || client.hasEnded());
            for (int count = faulty ? random.nextInt(5) : 0; count > 0; count--) {
                awaitRandomMoment();
                disturb(client);
            }
            awaitRandomMoment();
            client.killWorkstation();
            awaitQuiet();

            Set<String> left = advisedMembers();
            RolloutView rollout = rollout(hosts.get(0));
            assertFalse(rollout.toString().contains("secret"), rollout::toString);
            // The operator has seen a run fail that has changed no member.
            boolean untouched =
                    rollout.state() == RolloutState.FAILED && warnings().isEmpty();
            assertTrue(untouched ? client.done().isEmpty() : left.containsAll(lackingTurn()), () -> "P1: " + rollout);
            assertTrue(faulty || left.equals(lackingTurn()), () -> "P2: " + rollout);
            List<String> owed = UnfinishedRun.findAll(rollout).stream()
                    .flatMap(run -> run.pendingAfterHooks().stream())
                    .toList();
            assertTrue(owed.containsAll(drained), () -> "P3: " + drained + " " + rollout);
            if (!left.isEmpty()) {
                listener = event -> true;
                complete(ExitCode.OK, List.copyOf(left));
                awaitQuiet();
                assertEquals(Set.of(), lackingTurn());
                assertEquals(Set.of(), advisedMembers(), "P2");
                assertEquals(left.containsAll(owed), warnings().isEmpty(), "P3");
            }
        }

        private void awaitRandomMoment() {
            int count = events.size() + fixture.random.nextInt(faulty ? 4 : 12);
            scheduler.waitUntil(() -> events.size() >= count, Duration.ofMinutes(3), "let it run");
            if (fixture.random.nextBoolean()) {
                fixture.runBriefly();
            } else {
                scheduler.sleep(scheduler.randomLogDuration(Duration.ofSeconds(30)), "let it run");
            }
        }

        private void disturb(SimulatedRestartClient client) {
            SimulatedHost host = fixture.pick(hosts);
            switch (fixture.random.nextInt(9)) {
                case 0 -> host.crash(scheduler.randomLogDuration(Duration.ofMinutes(1)));
                case 1 -> host.unit().kill(scheduler.randomLogDuration(Duration.ofMinutes(1)));
                case 2 -> host.reboot();
                case 3 -> fixture.etcd.changeLeader();
                case 4 -> client.dropConnection();
                case 5 -> client.signal();
                case 6 -> client.killOnHost();
                case 7 ->
                    hosts.stream()
                            .filter(SimulatedHost::isPoweredOn)
                            .forEach(other -> other.unit().startManually());
                default -> {
                    for (RolloutState state : List.of(RolloutState.PAUSED, RolloutState.RUNNING)) {
                        host.send(
                                "change",
                                agent -> agent.rollouts()
                                        .change(Optional.empty(), Optional.empty(), state, "colleague", ""));
                        awaitRandomMoment();
                    }
                }
            }
        }

        /** Kills the client during the second member's command, which its host completes. */
        Set<String> interruptAtSecondMember() {
            SimulatedRestartClient client = start(List.of());
            listener = event -> {
                if (event.startsWith("patch") && membersWith("patch").size() == 1) {
                    client.killWorkstation();
                }
                return true;
            };
            awaitQuiet();
            listener = event -> true;
            return lackingTurn();
        }
    }

    @FunctionalInterface
    private interface Case {
        void run(PatchDay day) throws Exception;
    }

    private static void onThreeHosts(Case test) {
        Scheduler.runSample(1, scheduler -> test.run(new PatchDay(scheduler, 3)));
    }

    @Test
    void firstSeeds_keepInvariants() {
        Scheduler.runSample(3, scheduler -> new PatchDay(scheduler, 3).runRandom());
    }

    @Test
    @Timeout(value = 60, unit = TimeUnit.MINUTES)
    @Tag("ci")
    void randomSchedule_keepsInvariants() {
        Scheduler.runMany(Scheduler.longRuns(100), scheduler -> new PatchDay(scheduler, 3, 3, 3, 5).runRandom());
    }

    @ParameterizedTest
    @CsvSource({
        "true, true, drain patch reboot uncordon",
        "false, true, drain reboot uncordon",
        "false, false, drain uncordon"
    })
    void hooks_surroundEachTurn(boolean withCommand, boolean reboot, String turn) {
        onThreeHosts(day -> {
            day.command = withCommand ? PATCH : List.of();
            day.reboot = reboot;

            SimulatedRestartClient client = day.complete(ExitCode.OK, List.of());

            assertEquals(
                    client.done().stream()
                            .flatMap(name -> Stream.of(turn.split(" ")).map(what -> what + " " + name))
                            .toList(),
                    day.events);
            day.awaitQuiet();
            for (SimulatedHost host : day.hosts) {
                assertEquals(
                        3,
                        day.rollout(host)
                                .membersInState(RolloutMemberState.SUCCEEDED)
                                .size());
                List<HistoryEntry> requests =
                        host.call(api -> api.health().history()).orElseThrow().requests();
                assertEquals(
                        List.of(RequestOutcome.SUCCEEDED),
                        requests.stream().map(HistoryEntry::outcome).toList());
                assertEquals(client.done(), requests.get(0).members());
            }
        });
    }

    @Test
    void reboot_maintenanceEnds_isNoticedAtOnceWithRareLogins() {
        onThreeHosts(day -> {
            day.reboot = true;
            SimulatedRestartClient client = day.start(List.of());

            for (int count : List.of(1, 2, 3)) {
                assertTrue(day.scheduler.waitUntil(
                        () -> day.membersWith("reboot").size() == count
                                && day.hosts.stream().noneMatch(day.invariants::hasRecord),
                        Duration.ofMinutes(20),
                        "a host has rebooted"));
                assertTrue(day.scheduler.waitUntil(
                        () -> client.done().size() == count, Duration.ofSeconds(2), "the host is done"));
            }

            List<Long> logins = client.failedLogins;
            assertTrue(logins.size() > 1, logins::toString);
            for (int i = 1; i < logins.size(); i++) {
                assertTrue(Duration.ofNanos(logins.get(i) - logins.get(i - 1)).toSeconds() >= 6, logins::toString);
            }
        });
    }

    @ParameterizedTest
    @CsvSource({"drain, 0, 3", "patch, 0, 3", "uncordon, 1, 2"})
    void failure_endsRunAndSaysThatAfterHasNotRun(String failing, int patched, int left) {
        onThreeHosts(day -> {
            day.listener = event -> !event.startsWith(failing);

            day.complete(ExitCode.FAILED, List.of());

            day.awaitQuiet();
            assertEquals(patched, day.membersWith("patch").size());
            assertEquals(left, day.advisedMembers().size());
            String warning = day.warnings().get(0).message();
            assertTrue(
                    warning.contains("--after has not completed for "
                            + day.drained.iterator().next()),
                    warning);
        });
    }

    @Test
    void after_stopIsRefusedAfterBefore_runs() {
        onThreeHosts(day -> {
            day.listener = event -> {
                day.hosts.forEach(SimulatedHost::setForceNewCluster);
                return true;
            };

            String screen =
                    day.complete(ExitCode.REFUSED, List.of("host2")).screen.toString();

            assertTrue(screen.contains("Restart refused. host2 was not stopped."), screen);
            assertEquals(List.of("drain host2", "uncordon host2"), day.events);
            day.awaitQuiet();
            assertEquals(List.of(), day.warnings());
        });
    }

    @ParameterizedTest
    @EnumSource(names = {"RUNNING", "ABORTED"})
    void pause_takesEffectBetweenMembersAndRefusesSecondRun(RolloutState decision) {
        onThreeHosts(day -> {
            day.listener = event ->
                    !day.events.isEmpty() || day.change(RolloutState.PAUSED).isActive();
            SimulatedRestartClient client = day.start(List.of());
            day.scheduler.sleep(Duration.ofMinutes(10), "the rollout is paused");

            assertEquals(3, day.events.size(), day.events::toString);
            assertEquals(List.of("host1: no-other-rollout"), day.complete(ExitCode.REFUSED, List.of()).refusals);

            day.change(decision);
            day.assertEnds(decision == RolloutState.RUNNING ? ExitCode.OK : ExitCode.FAILED, client);
            assertEquals(decision == RolloutState.RUNNING ? 9 : 3, day.events.size());
            day.awaitQuiet();
            assertEquals(List.of(), day.warnings());
        });
    }

    @Test
    void secondRun_askedHostReboots_isRefusedByAnother() {
        onThreeHosts(day -> {
            day.listener = event ->
                    !day.events.isEmpty() || day.change(RolloutState.PAUSED).isActive();
            day.start(List.of());
            day.scheduler.sleep(Duration.ofMinutes(10), "the rollout is paused");

            SimulatedRestartClient second = day.start(List.of());
            day.scheduler.waitUntil(() -> second.hasAskedForRollout, Scheduler.FOREVER, "the second run asks");
            day.hosts.get(0).reboot();

            assertEquals(List.of("host2: no-other-rollout"), day.assertEnds(ExitCode.REFUSED, second).refusals);
        });
    }

    @Test
    void secondRun_clientWasJustKilled_isAcceptedAndSkipsNobody() {
        onThreeHosts(day -> {
            SimulatedRestartClient first = day.start(List.of());
            day.fixture.await("one member is done", () -> day.events.size() == 3);
            first.killWorkstation();

            day.complete(ExitCode.OK, List.of());

            assertEquals(4, day.membersWith("patch").size());
            day.awaitQuiet();
            assertEquals(List.of(), day.warnings());
        });
    }

    @Test
    void warning_outlastsOtherRolloutsUntilAborted() {
        onThreeHosts(day -> {
            day.hooks = Hooks.NONE;
            Set<String> left = day.interruptAtSecondMember();
            assertEquals(1, left.size());
            assertEquals(
                    RequestOutcome.UNFINISHED,
                    day.hosts
                            .get(0)
                            .call(api -> api.health().history())
                            .orElseThrow()
                            .requests()
                            .get(0)
                            .outcome());

            day.hosts.get(0).startRollout(day.hosts);
            day.scheduler.sleep(Duration.ofMinutes(5), "the agents restart the members");
            assertEquals(RolloutState.SUCCEEDED, day.rollout(day.hosts.get(0)).state());
            day.command = List.of("renew-certificates");
            day.complete(ExitCode.OK, List.of());
            day.command = PATCH;
            day.reason = "another patch";
            day.complete(ExitCode.OK, List.of());
            day.awaitQuiet();
            assertEquals(left, day.advisedMembers());

            assertEquals(
                    List.of("The unfinished rolling restart with 'patch' was aborted by colleague on host1."),
                    day.change(RolloutState.ABORTED).notes());
            day.awaitQuiet();
            assertEquals(List.of(), day.warnings());
        });
    }

    @Test
    void command_breaksStart_leavesMemberAmongThoseLeftAndAdvisesNoWaiting() {
        onThreeHosts(day -> {
            SimulatedHost host = day.hosts.get(1);
            day.listener = event -> {
                if (event.startsWith("patch")) {
                    host.changeSettings(settings -> settings.withQuota(1));
                }
                return true;
            };

            day.complete(ExitCode.FAILED, List.of(host.name()));

            day.fixture.settle();
            assertEquals(Set.of(host.name()), day.advisedMembers());
            assertEquals("op from workstation", day.rollout(day.hosts.get(0)).requestedBy());
            OperationView start = day.fixture.lastOperation(host);
            assertEquals(OperationKind.START, start.kind());
            assertFalse(start.toString().contains("Wait for"), start::toString);
        });
    }

    @Test
    void client_wasOnlyAsleep_goesOn() {
        onThreeHosts(day -> {
            SimulatedRestartClient client = day.start(List.of());
            day.fixture.await("one member is done", () -> day.events.size() == 3);
            client.freezeWorkstation(Duration.ofMinutes(5));
            day.scheduler.sleep(Duration.ofMinutes(2), "the workstation sleeps");
            assertEquals(RolloutState.INTERRUPTED, day.rollout(day.hosts.get(0)).state());

            day.assertEnds(ExitCode.OK, client);

            day.awaitQuiet();
            assertEquals(RolloutState.SUCCEEDED, day.rollout(day.hosts.get(0)).state());
        });
    }

    @Test
    void forgedProgress_skipsNoHost() {
        onThreeHosts(day -> {
            SimulatedRestartClient client = day.start(List.of());
            day.fixture.await("one member is drained", () -> !day.events.isEmpty());
            RolloutView rollout = day.rollout(day.hosts.get(0));
            List<MemberReport> allDone = rollout.members().stream()
                    .map(member -> new MemberReport(member.id(), RolloutMemberState.SUCCEEDED))
                    .toList();

            day.hosts
                    .get(0)
                    .call(api -> api.rollouts().reportRollout(new RolloutReport(rollout.id(), allDone, null, null)));

            day.assertEnds(ExitCode.OK, client);
            assertEquals(Set.of(), day.lackingTurn());
        });
    }

    @ParameterizedTest
    @EnumSource(names = {"COMMAND", "REBOOT", "UPGRADE"})
    void recordWithoutClient_stopsNoMember(RolloutKind kind) {
        onThreeHosts(day -> {
            day.hosts.forEach(host -> host.unit().beforeStop(() -> fail(host.name() + " is stopped")));

            day.hosts
                    .get(0)
                    .call(api -> api.rollouts()
                            .startRollout(RolloutRequest.of(kind).withSubject("rm -r /"), Optional.empty(), COLLEAGUE));

            day.awaitQuiet();
            assertEquals(day.lackingTurn(), day.advisedMembers());
            assertFalse(day.warnings().toString().contains("rm -r"));
        });
    }
}
