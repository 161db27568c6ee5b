package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.http.ApiException;
import io.etcdagent.daemon.api.http.Caller;
import io.etcdagent.daemon.api.http.Role;
import io.etcdagent.daemon.decision.gates.Gate;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.coordination.VersionedJson;
import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.operation.rollout.HostChecks;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.RolloutChangeRequest;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import io.etcdagent.protocol.RolloutView.UpgradeBackup;
import io.etcdagent.simulation.etcd.EtcdData;
import io.etcdagent.simulation.etcd.NodeSettings;
import io.etcdagent.simulation.filesystem.Content;
import io.etcdagent.simulation.host.SimulatedAgent;
import io.etcdagent.simulation.host.SimulatedDisk;
import io.etcdagent.simulation.host.SimulatedHooks;
import io.etcdagent.simulation.host.SimulatedHooks.Behavior;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Upgrades a cluster with faulty hooks, crashing agents and a malicious etcd client. */
@Tag("ci")
class UpgradeSimulationTest {

    private static final Caller OPERATOR = new Caller("op", Role.OPERATE);
    private static final EtcdVersion OLD = new EtcdVersion(3, 5, 37);
    private static final EtcdVersion NEW = new EtcdVersion(3, 6, 17);
    private static final Duration TIMEOUT = Duration.ofSeconds(5);
    private static final int MAX_RESUMPTIONS = 10;

    private static final class Cluster {

        private final Scheduler scheduler;
        private final RepairFixture fixture;
        private final List<SimulatedHost> hosts;
        private final EtcdConnection client;

        private Cluster(Scheduler scheduler, int... sizes) {
            this.scheduler = scheduler;
            fixture = new RepairFixture(scheduler, settings -> settings.withVersion(OLD), sizes);
            hosts = fixture.hosts;
            client = fixture.etcd
                    .connections("client", scheduler.newProcess("client"))
                    .get(hosts.get(0).agentEndpoint());
            scheduler.addInvariant(
                    "at most one member is stopped",
                    () -> hosts.stream().filter(host -> host.unit().isStopped()).count() <= 1);
        }

        /** Calls a random agent, and retries with another one if it is down. */
        private <T> T call(SimulatedHost.ApiCall<T> call) throws Exception {
            while (true) {
                Optional<T> response = fixture.pick(hosts).call(call);
                if (response.isPresent()) {
                    return response.get();
                }
                scheduler.sleep(TIMEOUT, "retry");
            }
        }

        private RolloutView start(EtcdVersion target, boolean dryRun) throws Exception {
            fixture.settle();
            RolloutRequest request = RolloutRequest.of(RolloutKind.UPGRADE)
                    .withHook(SimulatedHooks.INSTALL)
                    .withTargetVersion(target.toString())
                    .withDryRun(dryRun);
            return call(api -> api.rollouts().startRollout(request, Optional.empty(), OPERATOR));
        }

        private List<String> failedGates(EtcdVersion target) throws Exception {
            return Gate.failed(start(target, true).gates()).stream()
                    .map(GateView::name)
                    .toList();
        }

        private RolloutView rollout() throws Exception {
            return call(api -> {
                if (api.health().members().members().isEmpty()) {
                    // An agent that has just started reads no key until its first health check has identified the
                    // cluster.
                    api.health().freshHealth();
                }
                return api.rollouts().rollout();
            });
        }

        private void change(RolloutState state) throws Exception {
            fixture.settle();
            call(api -> api.rollouts().changeRollout(state, new RolloutChangeRequest(null, null), OPERATOR));
        }

        private RolloutView await(Predicate<RolloutView> condition) throws Exception {
            long deadline = scheduler.deadlineAfter(Duration.ofHours(1));
            RolloutView rollout = rollout();
            while (!condition.test(rollout)) {
                assertTrue(scheduler.nanos() < deadline, rollout.toString());
                scheduler.sleep(Duration.ofSeconds(2), "await the rollout");
                rollout = rollout();
            }
            return rollout;
        }

        private RolloutView awaitState(RolloutState state) throws Exception {
            RolloutView rollout = await(RolloutView::isIdle);
            assertEquals(state, rollout.state(), rollout.toString());
            return rollout;
        }

        private SimulatedHost host(RolloutMemberView member) {
            return hosts.stream()
                    .filter(host -> host.name().equals(member.name()))
                    .findFirst()
                    .orElseThrow();
        }

        private int installationCount() {
            return hosts.stream()
                    .mapToInt(host -> host.hooks().installationCount())
                    .sum();
        }

        /** Starts an upgrade in which only the first hook works, and returns the host on which it pauses. */
        private SimulatedHost failSecondMember(Behavior behavior) throws Exception {
            start(NEW, false);
            fixture.await(
                    "the first member is upgraded",
                    () -> hosts.stream()
                            .anyMatch(host -> host.unit().settings().version().equals(NEW)));
            hosts.forEach(host -> host.hooks().setBehavior(behavior));
            RolloutView paused = awaitState(RolloutState.PAUSED);
            assertEquals(2, installationCount());
            hosts.forEach(host -> host.hooks().setBehavior(Behavior.INSTALLS_TARGET));
            return host(paused.membersInState(RolloutMemberState.FAILED).get(0));
        }

        private void assertRuns(EtcdVersion version) {
            for (SimulatedHost host : hosts) {
                assertEquals(Optional.of(version), host.unit().runningSettings().map(NodeSettings::version));
            }
            EtcdData data =
                    fixture.etcd.node(fixture.etcd.leader().orElseThrow()).runningData();
            assertEquals(Optional.of(version.withoutPatch()), data.clusterVersion());
            assertEquals(List.of(), fixture.clients.missingFrom(data));
        }

        /** Tampers with the stored rollout through an etcd client. */
        private void forge(String text, String replacement) throws Exception {
            String key = SimulatedAgent.KEYS.rollout(rollout().id());
            String value = fixture.etcd.committedKeys(key).get(0).value();
            assertTrue(value.contains(text), value);
            client.commit(Transaction.begin().put(key, value.replace(text, replacement)), TIMEOUT);
        }
    }

    private static List<String> commands(RolloutView rollout) {
        return Objects.requireNonNull(rollout.notice()).next().stream()
                .map(NextStep::command)
                .filter(Objects::nonNull)
                .toList();
    }

    @Test
    void upgrade_standbyLearner_includesIt() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 3);
            SimulatedHost learner = UnusualMemberSimulationTest.addLearner(scheduler, cluster.fixture);

            cluster.start(NEW, false);

            cluster.awaitState(RolloutState.SUCCEEDED);
            cluster.assertRuns(NEW);
            assertEquals(NEW, learner.unit().settings().version());
        });
    }

    @Test
    void upgrade_standbyLearnerWithoutAgent_upgradesVoters() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 3);
            UnusualMemberSimulationTest.addLearner(scheduler, cluster.fixture).crash(Duration.ofDays(1));
            scheduler.sleep(Duration.ofMinutes(2), "let the registration expire");

            cluster.start(NEW, false);

            String message = cluster.awaitState(RolloutState.SUCCEEDED).message();
            assertTrue(message.contains("Install it on learner"), message);
            assertEquals(3, cluster.installationCount());
        });
    }

    @Test
    void rollout_learnerIsDown_offersNoOverride() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 3);
            UnusualMemberSimulationTest.addLearner(scheduler, cluster.fixture)
                    .unit()
                    .stopManually();

            cluster.fixture.settle();
            RolloutRequest request =
                    RolloutRequest.defaults().withMembers(List.of("host1")).withDryRun(true);

            List<GateView> failed =
                    Gate.failed(cluster.call(api -> api.rollouts().startRollout(request, Optional.empty(), OPERATOR))
                            .gates());

            assertTrue(failed.stream().anyMatch(gate -> gate.is(GateId.NO_LEARNER_JOINING)), failed.toString());
            assertTrue(failed.stream().allMatch(GateView::hard), failed.toString());
        });
    }

    static void crashScenario(Scheduler scheduler) throws Exception {
        Cluster cluster = new Cluster(scheduler, 3, 3, 5);
        scheduler.addInvariant(
                "a backup precedes the first hook",
                () -> cluster.installationCount() != 1
                        || cluster.hosts.stream()
                                .anyMatch(host -> host.allCopies().stream()
                                        .anyMatch(copy -> copy.path().startsWith(SimulatedDisk.BACKUP_DIRECTORY))));
        cluster.start(NEW, false);
        for (int fault = 0; fault < 4; fault++) {
            scheduler.sleep(scheduler.randomLogDuration(Duration.ofSeconds(30)), "until the next fault");
            cluster.fixture.pick(cluster.hosts).crash(scheduler.randomLogDuration(Duration.ofSeconds(30)));
        }
        RolloutView rollout = cluster.await(RolloutView::isIdle);
        for (int count = 0; count < MAX_RESUMPTIONS && rollout.state() == RolloutState.PAUSED; count++) {
            cluster.change(RolloutState.RUNNING);
            rollout = cluster.await(RolloutView::isIdle);
        }

        assertEquals(RolloutState.SUCCEEDED, rollout.state(), rollout.toString());
        cluster.assertRuns(NEW);
    }

    @Test
    @Tag("sample")
    void upgrade_succeedsAndCanBeRepeatedButNotReverted() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 3);
            cluster.start(NEW, false);
            UpgradeBackup backup = Objects.requireNonNull(Objects.requireNonNull(
                            cluster.awaitState(RolloutState.SUCCEEDED).upgrade())
                    .backup());
            cluster.assertRuns(NEW);
            assertTrue(cluster.hosts.stream()
                    .anyMatch(host -> host.name().equals(backup.memberName())
                            && host.disk().find(String.valueOf(backup.file())).isPresent()));

            cluster.start(NEW, false);
            cluster.awaitState(RolloutState.SUCCEEDED);
            assertEquals(3, cluster.installationCount());
            assertEquals(List.of(GateId.UPGRADE_PATH.wireName()), cluster.failedGates(OLD));
        });
    }

    @Test
    @Tag("long")
    void agentCrashes_upgradeSucceedsAfterResuming() {
        Scheduler.runMany(8, UpgradeSimulationTest::crashScenario);
    }

    @Test
    void findingOnAnyHost_refusesUpgrade() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 3);
            for (SimulatedHost host : cluster.hosts) {
                host.hooks().setBehavior(Behavior.MISSING);
                assertEquals(List.of(GateId.HOOK_RUNNABLE.wireName()), cluster.failedGates(NEW));
                assertThrows(ApiException.class, () -> cluster.start(NEW, false));
                RolloutRequest restart = RolloutRequest.of(RolloutKind.RESTART).withHook(SimulatedHooks.INSTALL);
                assertThrows(
                        ApiException.class,
                        () -> cluster.hosts
                                .get(0)
                                .call(api -> api.rollouts().startRollout(restart, Optional.empty(), OPERATOR)));
                host.hooks().setBehavior(Behavior.INSTALLS_TARGET);
            }
            assertEquals(List.of(), cluster.failedGates(NEW));
        });
    }

    /** The results of a previous check are still in etcd, and a client adds a forged result. */
    @Test
    @Tag("long")
    void oldOrForgedResult_doesNotReplaceSilentAgent() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 3);
            assertEquals(List.of(), cluster.failedGates(NEW));
            SimulatedHost frozen = cluster.hosts.get(2);
            String key = SimulatedAgent.KEYS.hostCheckResult(
                    frozen.data().orElseThrow().memberId());
            Supplier<String> request = () -> cluster.fixture
                    .etcd
                    .committedKeys(SimulatedAgent.KEYS.hostCheckRequest())
                    .get(0)
                    .value();
            String oldRequest = request.get();
            frozen.freeze(Duration.ofSeconds(55));
            scheduler.newProcess("client").start("forge", () -> {
                scheduler.waitUntil(() -> !request.get().equals(oldRequest), Scheduler.FOREVER, "await the request");
                String id = request.get().replaceFirst(".*?([0-9a-f-]{36}).*", "$1");
                String json = VersionedJson.write(
                        new HostChecks.CheckResult(id, key.substring(key.lastIndexOf('/') + 1), List.of()));
                assertDoesNotThrow(() -> cluster.client.commit(
                        Transaction.begin().put(key + "0", VersionedJson.write(new HostChecks.SignedValue(json, "00"))),
                        TIMEOUT));
            });
            RolloutRequest upgrade = RolloutRequest.of(RolloutKind.UPGRADE)
                    .withHook(SimulatedHooks.INSTALL)
                    .withTargetVersion(NEW.toString())
                    .withDryRun(true);

            RolloutView plan = cluster.hosts
                    .get(0)
                    .call(api -> api.rollouts().startRollout(upgrade, Optional.empty(), OPERATOR))
                    .orElseThrow();

            assertEquals(
                    List.of(GateId.ALL_HOSTS_CHECKED.wireName()),
                    Gate.failed(plan.gates()).stream().map(GateView::name).toList());
        });
    }

    @Test
    @Tag("long")
    void predictedFailure_isOverriddenOnEveryHost() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 3);
            for (SimulatedHost host : cluster.hosts) {
                host.changeSettings(settings -> settings.withPeerUrl(URI.create("http://" + host.name() + ":2381")));
            }
            assertEquals(List.of("preflight", "preflight", "preflight"), cluster.failedGates(NEW));
            RolloutRequest upgrade = RolloutRequest.of(RolloutKind.UPGRADE)
                    .withHook(SimulatedHooks.INSTALL)
                    .withTargetVersion(NEW.toString())
                    .withOverrides(List.of("preflight"));

            cluster.call(api -> api.rollouts().startRollout(upgrade, Optional.empty(), OPERATOR));

            cluster.await(rollout -> cluster.installationCount() > 0);
        });
    }

    @Test
    void failedBackup_pausesBeforeAnyStop() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 3);
            cluster.hosts.forEach(host -> host.disk().write(SimulatedDisk.BACKUP_DIRECTORY, Content.EMPTY));
            cluster.start(NEW, false);

            cluster.awaitState(RolloutState.PAUSED);
            assertEquals(0, cluster.installationCount());
        });
    }

    @ParameterizedTest
    @Tag("long")
    @EnumSource(
            mode = EnumSource.Mode.EXCLUDE,
            names = {"INSTALLS_TARGET", "MISSING"})
    void faultyHook_pausesAndSuggestedStepsRevertUpgrade(Behavior behavior) {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 3);
            SimulatedHost failed = cluster.failSecondMember(behavior);
            assertTrue(commands(cluster.rollout())
                    .containsAll(List.of(
                            "/etc/etcd-agent/hooks.d/install " + OLD,
                            "etcd-agentctl start",
                            "etcd-agentctl rollout abort && etcd-agentctl upgrade " + OLD + " --hook install")));

            if (failed.unit().isStopped()) {
                failed.installVersion(OLD);
                assertTrue(cluster.fixture
                        .submit(failed, OperationRequest.of(OperationKind.START))
                        .isPresent());
            }
            cluster.change(RolloutState.ABORTED);
            cluster.start(OLD, false);

            cluster.awaitState(RolloutState.SUCCEEDED);
            cluster.assertRuns(OLD);
        });
    }

    @Test
    @Tag("long")
    void resumedWhileMemberIsDown_stillSuggestsReinstalling() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 3);
            cluster.failSecondMember(Behavior.INSTALLS_INCOMPATIBLE);

            cluster.change(RolloutState.RUNNING);
            cluster.change(RolloutState.PAUSED);

            assertTrue(commands(cluster.rollout()).contains("/etc/etcd-agent/hooks.d/install " + OLD));
        });
    }

    @Test
    void hookThatInstalledNothing_runsAgainAfterResuming() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 3);
            cluster.failSecondMember(Behavior.INSTALLS_NOTHING);

            cluster.change(RolloutState.RUNNING);

            cluster.awaitState(RolloutState.SUCCEEDED);
            cluster.assertRuns(NEW);
        });
    }

    @Test
    @Tag("long")
    void memberRevertedToOldVersion_pausesBeforeNextStop() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 3);
            cluster.failSecondMember(Behavior.INSTALLS_NOTHING);
            SimulatedHost first = cluster.host(cluster.rollout()
                    .membersInState(RolloutMemberState.SUCCEEDED)
                    .get(0));
            first.installVersion(OLD);
            assertTrue(cluster.fixture
                    .submit(first, OperationRequest.of(OperationKind.RESTART))
                    .isPresent());

            cluster.change(RolloutState.RUNNING);

            RolloutView paused = cluster.awaitState(RolloutState.PAUSED);
            assertEquals(
                    first,
                    cluster.host(
                            paused.membersInState(RolloutMemberState.FAILED).get(0)));
            assertEquals(2, cluster.installationCount());
        });
    }

    @Test
    @Tag("long")
    void forgedRollout_neitherSucceedsNorSuggestsItsHook() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 3);
            cluster.failSecondMember(Behavior.INSTALLS_NOTHING);

            cluster.forge("\"state\":\"pending\"", "\"state\":\"succeeded\"");
            cluster.forge("\"state\":\"failed\"", "\"state\":\"skipped\"");
            cluster.fixture.settle();
            assertEquals(
                    2,
                    cluster.awaitState(RolloutState.PAUSED)
                            .membersInState(RolloutMemberState.FAILED)
                            .size());

            cluster.forge("\"hook\":\"install\"", "\"hook\":\"reboot\"");
            List<String> commands = commands(cluster.rollout());
            assertTrue(commands.stream().noneMatch(command -> command.contains("reboot")), commands.toString());
        });
    }
}
