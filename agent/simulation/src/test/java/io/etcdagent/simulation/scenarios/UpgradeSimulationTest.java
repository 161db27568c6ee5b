package io.etcdagent.simulation.scenarios;

import static io.etcdagent.simulation.scenarios.SimulatedUpgrades.NEW;
import static io.etcdagent.simulation.scenarios.SimulatedUpgrades.OLD;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.daemon.api.http.Caller;
import io.etcdagent.daemon.api.http.Role;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutRequestBuilder;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.simulation.filesystem.Content;
import io.etcdagent.simulation.host.SimulatedDisk;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.kernel.Statistics;
import io.etcdagent.simulation.scenarios.SimulatedUpgrades.Behavior;
import io.etcdagent.simulation.scenarios.SimulatedUpgrades.Run;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;

/** Upgrades a cluster with faulty commands, killed clients and crashing agents. {@link SimulatedUpgrades} checks every step. */
@Tag("ci")
class UpgradeSimulationTest {

    @FunctionalInterface
    private interface Case {
        void run(SimulatedUpgrades cluster) throws Exception;
    }

    private static void onThreeHosts(Case test) {
        Scheduler.runSample(2, scheduler -> test.run(new SimulatedUpgrades(scheduler, 3)));
    }

    /** Returns a run in which the command has the behavior on the second host. */
    private static Run withSecondCommand(SimulatedUpgrades cluster, Behavior behavior) {
        Run run = cluster.new Run(NEW);
        run.behavior = host -> cluster.commands.size() == 2 ? behavior : Behavior.INSTALLS_TARGET;
        return run;
    }

    private static List<String> findRefusals(SimulatedUpgrades cluster) {
        Run dryRun = cluster.new Run(NEW, options -> options.withDryRun(true));
        dryRun.complete();
        return dryRun.client.refusals.stream().sorted().toList();
    }

    /** Puts the old version back, as configuration management does. */
    private static void restartWithOldVersion(SimulatedUpgrades cluster, SimulatedHost host) {
        host.installVersion(OLD);
        host.unit().kill(Duration.ZERO);
        cluster.fixture.await("etcd serves", cluster.fixture.node(host)::hasQuorum);
    }

    @Test
    @Tag("sample")
    void firstSeeds_keepInvariants() {
        Scheduler.runSample(2, scheduler -> UpgradeSchedule.run(scheduler, new Statistics()));
    }

    @Test
    @Timeout(value = 60, unit = TimeUnit.MINUTES)
    void randomSchedule_keepsInvariants() {
        Statistics statistics = new Statistics();
        Scheduler.runMany(Scheduler.longRuns(200), scheduler -> UpgradeSchedule.run(scheduler, statistics));
        // The last table is about the invariants of DisasterSchedule.
        statistics
                .toString()
                .lines()
                .takeWhile(line -> !line.startsWith("INVARIANT"))
                .forEach(System.out::println);
    }

    @Test
    @Tag("sample")
    void upgrade_succeedsAndCanBeRepeatedButNotReverted() {
        onThreeHosts(cluster -> {
            String leader = cluster.fixture.etcd.leader().orElseThrow();
            cluster.new Run(NEW)
                    .assertExits(ExitCode.OK)
                    .assertShown(leader + " is the last member, and so the point of no return.");
            cluster.assertRuns(NEW);

            Run repeated = cluster.new Run(NEW).assertExits(ExitCode.OK);
            repeated.assertShown("All members run etcd 3.6.17, and the cluster version is 3.6.");
            assertFalse(repeated.client.screen.toString().contains("Backup"), repeated.client.screen::toString);
            cluster.new Run(OLD).assertExits(ExitCode.REFUSED).assertShown("upgrade-path");
            assertEquals(3, cluster.commands.size());
        });
    }

    @Test
    void upgrade_oneMemberGoesFirst_blocksNothingAndWarnsAtLastMember() {
        onThreeHosts(cluster -> {
            SimulatedHost canary = cluster.hosts.get(1);
            Run first = cluster.new Run(NEW);
            first.client.members = List.of(canary.name());

            first.assertExits(ExitCode.OK).assertShown("To upgrade host1 and host3 later");

            assertEquals(List.of(canary), cluster.commands);
            assertFalse(first.client.screen.toString().contains("is the last member"), first.client.screen::toString);
            cluster.scheduler.sleep(Duration.ofMinutes(2), "let the agents notice");
            for (SimulatedHost host : cluster.hosts) {
                assertEquals(
                        Verdict.HEALTHY,
                        host.call(api -> api.health().freshHealth())
                                .orElseThrow()
                                .verdict());
                for (OperationKind kind : List.of(OperationKind.RESTART, OperationKind.DEFRAGMENT)) {
                    cluster.fixture.submit(host, OperationRequest.of(kind));
                    cluster.fixture.awaitIdle(host);
                    assertEquals(
                            OperationState.SUCCEEDED,
                            cluster.fixture.lastOperation(host).state());
                }
            }
            cluster.new Run(NEW).assertExits(ExitCode.OK).assertShown("is the last member");
            cluster.assertRuns(NEW);
        });
    }

    @Test
    void upgrade_memberThatWentFirstHasLostItsBinary_stopsNoOther() {
        onThreeHosts(cluster -> {
            Run first = cluster.new Run(NEW);
            first.client.members = List.of("host1");
            first.assertExits(ExitCode.OK);
            cluster.hosts.get(0).installVersion(OLD);
            Run rest = cluster.new Run(NEW);
            rest.client.members = List.of("host2", "host3");

            rest.assertExits(ExitCode.FAILED).assertShown("is not running on host1, or was replaced there");

            assertEquals(1, cluster.commands.size());
        });
    }

    @Test
    void upgrade_standbyLearner_includesIt() {
        onThreeHosts(cluster -> {
            cluster.listed.add(UnusualMemberSimulationTest.addLearner(cluster.scheduler, cluster.fixture));

            cluster.new Run(NEW).assertExits(ExitCode.OK);

            cluster.assertRuns(NEW);
        });
    }

    @Test
    void upgrade_standbyLearnerWithoutAgent_isRefusedUntilItHasVersion() {
        onThreeHosts(cluster -> {
            SimulatedHost learner = UnusualMemberSimulationTest.addLearner(cluster.scheduler, cluster.fixture);
            learner.crash(Duration.ofDays(1));
            cluster.scheduler.sleep(Duration.ofMinutes(2), "let the registration expire");
            cluster.new Run(NEW).assertExits(ExitCode.REFUSED);

            learner.installVersion(NEW);
            learner.unit().kill(Duration.ZERO);
            cluster.scheduler.sleep(Duration.ofMinutes(1), "let it start again");
            cluster.new Run(NEW).assertExits(ExitCode.OK);
            assertEquals(3, cluster.commands.size());
        });
    }

    @Test
    void rollout_learnerIsDown_offersNoOverride() {
        onThreeHosts(cluster -> {
            UnusualMemberSimulationTest.addLearner(cluster.scheduler, cluster.fixture)
                    .unit()
                    .stopManually();
            cluster.fixture.settle();
            RolloutRequest request = RolloutRequestBuilder.builder()
                    .build()
                    .withMembers(List.of("host1"))
                    .withDryRun(true);

            List<GateView> failed = Gate.failed(cluster.fixture
                    .pick(cluster.hosts)
                    .call(api -> api.rollouts().startRollout(request, Optional.empty(), new Caller("op", Role.OPERATE)))
                    .orElseThrow()
                    .gates());

            assertTrue(failed.stream().anyMatch(gate -> gate.is(GateId.NO_LEARNER_JOINING)), failed.toString());
            assertTrue(failed.stream().allMatch(GateView::hard), failed.toString());
        });
    }

    @Test
    @Tag("long")
    void agentCrashes_upgradeSucceedsWhenRepeated() {
        Scheduler.runMany(8, scheduler -> {
            SimulatedUpgrades cluster = new SimulatedUpgrades(scheduler, 3, 3, 5);
            Run first = cluster.new Run(NEW);
            first.client.start();
            for (int fault = 0; fault < 4; fault++) {
                scheduler.sleep(scheduler.randomLogDuration(Duration.ofSeconds(30)), "until the next fault");
                cluster.fixture.pick(cluster.hosts).crash(scheduler.randomLogDuration(Duration.ofSeconds(30)));
            }
            cluster.fixture.await("the client has ended", first.client::hasEnded);
            cluster.invariants.awaitEnd(host -> {});
            cluster.fixture.settle();

            cluster.new Run(NEW).assertExits(ExitCode.OK);

            cluster.assertRuns(NEW);
        });
    }

    @Test
    void findingOnAnyHost_refusesUpgrade() {
        onThreeHosts(cluster -> {
            for (SimulatedHost host : cluster.hosts) {
                host.setForceNewCluster();
                assertEquals(List.of(host.name() + ": preflight"), findRefusals(cluster));
                cluster.new Run(NEW).assertExits(ExitCode.REFUSED);
                host.repairSettings();
            }
            assertEquals(List.of(), findRefusals(cluster));
            assertEquals(List.of(), cluster.commands);
        });
    }

    /** The earlier check has passed on that host too, and the agent dies after it has reported its health. */
    @Test
    void agentFallsSilentDuringChecks_stopsNoMember() {
        onThreeHosts(cluster -> {
            assertEquals(List.of(), findRefusals(cluster));
            String leader = cluster.fixture.etcd.leader().orElseThrow();
            Run run = cluster.new Run(NEW);
            run.client.start();
            cluster.scheduler.waitUntil(() -> run.client.requestCount() > 0, Scheduler.FOREVER, "the first check");

            cluster.hosts.stream()
                    .filter(host -> host.name().equals(leader))
                    .forEach(host -> host.crash(Duration.ofDays(1)));

            cluster.fixture.await("the client has ended", run.client::hasEnded);
            assertEquals(Optional.of(ExitCode.FAILED), run.client.result());
            assertEquals(List.of(), cluster.commands);
        });
    }

    @Test
    @Tag("long")
    void predictedFailure_isOverriddenOnEveryHost() {
        onThreeHosts(cluster -> {
            for (SimulatedHost host : cluster.hosts) {
                host.changeSettings(settings -> settings.withPeerUrl(URI.create("http://" + host.name() + ":2381")));
            }
            assertEquals(List.of("host1: preflight", "host2: preflight", "host3: preflight"), findRefusals(cluster));

            cluster.new Run(NEW, options -> RepairFixture.overriding(GateId.PREFLIGHT, options)).client.start();

            cluster.fixture.await("a command runs", () -> !cluster.commands.isEmpty());
        });
    }

    @Test
    void failedBackup_stopsNoMember() {
        onThreeHosts(cluster -> {
            cluster.hosts.forEach(host -> host.disk().write(SimulatedDisk.BACKUP_DIRECTORY, Content.EMPTY));

            cluster.new Run(NEW).assertExits(ExitCode.FAILED).assertShown("The backup has failed");

            assertEquals(List.of(), cluster.commands);
        });
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "INSTALLS_NOTHING | is healthy, but runs etcd 3.5.37, not 3.6.17.",
                "INSTALLS_OTHER_PATCH | is healthy, but runs etcd 3.6.18, not 3.6.17.",
                "INSTALLS_INCOMPATIBLE | is still down.",
                "FAILS | The command failed.",
                "FAILS_AFTER_INSTALLING | The command failed."
            })
    void faultyCommand_endsUpgradeAndPreviousVersionRevertsIt(Behavior behavior, String message) {
        onThreeHosts(cluster -> {
            withSecondCommand(cluster, behavior).assertExits(ExitCode.FAILED).assertShown(message);
            assertEquals(2, cluster.commands.size());
            if (behavior == Behavior.INSTALLS_INCOMPATIBLE) {
                cluster.commands.get(1).installVersion(OLD);
                cluster.invariants.awaitEnd(cluster::start);
            }
            cluster.fixture.settle();

            cluster.new Run(OLD).assertExits(ExitCode.OK);

            cluster.assertRuns(OLD);
        });
    }

    @ParameterizedTest
    @EnumSource(names = {"STARTS_ETCD_AND_INSTALLS", "INSTALLS_AND_STARTS_ETCD", "INSTALLS_AND_REBOOTS"})
    void commandThatStartsEtcdOrReboots_succeeds(Behavior behavior) {
        onThreeHosts(cluster -> {
            withSecondCommand(cluster, behavior).assertExits(ExitCode.OK);

            cluster.assertRuns(NEW);
        });
    }

    @Test
    void commandThatOnlyReboots_failsUpgrade() {
        onThreeHosts(cluster -> withSecondCommand(cluster, Behavior.ONLY_REBOOTS)
                .assertExits(ExitCode.FAILED)
                .assertShown("etcd 3.6.17 is not running on "
                        + cluster.commands.get(1).name()));
    }

    @Test
    void repeatedWhileMemberIsDown_leadsToStartWhichNamesVersion() {
        onThreeHosts(cluster -> {
            withSecondCommand(cluster, Behavior.INSTALLS_INCOMPATIBLE).assertExits(ExitCode.FAILED);

            cluster.new Run(NEW).assertExits(ExitCode.FAILED).assertShown("etcd-agentctl start");

            assertEquals(2, cluster.commands.size());
            SimulatedHost down = cluster.commands.get(1);
            cluster.start(down);
            cluster.fixture.awaitIdle(down);
            String refusal =
                    Gate.summary(Gate.failed(cluster.fixture.lastOperation(down).gates()));
            assertTrue(refusal.contains("3.8.0"), refusal);
        });
    }

    /** A package's script has started the new version, so the member looks finished. But it still has the record. */
    @Test
    void repeatedAfterKillAndEarlyStart_isRefusedUntilMemberIsStarted() {
        onThreeHosts(cluster -> {
            Run killed = withSecondCommand(cluster, Behavior.INSTALLS_AND_STARTS_ETCD);
            killed.client.start();
            cluster.scheduler.waitUntil(
                    () -> cluster.commands.size() == 2
                            && !cluster.commands.get(1).unit().isStopped(),
                    Scheduler.FOREVER,
                    "the command starts etcd");
            killed.client.killOnHost();
            cluster.fixture.settle();

            cluster.new Run(NEW).assertExits(ExitCode.FAILED).assertShown("etcd-agentctl start");

            cluster.invariants.awaitEnd(cluster::start);
            cluster.new Run(NEW).assertExits(ExitCode.OK);
            assertEquals(3, cluster.commands.size());
        });
    }

    @Test
    void commandThatInstalledNothing_runsAgainWhenRepeated() {
        onThreeHosts(cluster -> {
            withSecondCommand(cluster, Behavior.INSTALLS_NOTHING).assertExits(ExitCode.FAILED);

            cluster.new Run(NEW).assertExits(ExitCode.OK);

            cluster.assertRuns(NEW);
            assertEquals(4, cluster.commands.size());
        });
    }

    @Test
    void memberRevertedBetweenRuns_isUpgradedAgain() {
        onThreeHosts(cluster -> {
            withSecondCommand(cluster, Behavior.INSTALLS_NOTHING).assertExits(ExitCode.FAILED);
            SimulatedHost first = cluster.commands.get(0);
            first.installVersion(OLD);
            assertTrue(cluster.fixture
                    .submit(first, OperationRequest.of(OperationKind.RESTART))
                    .isPresent());
            cluster.fixture.awaitIdle(first);

            cluster.new Run(NEW).assertExits(ExitCode.OK);

            cluster.assertRuns(NEW);
            assertEquals(5, cluster.commands.size());
        });
    }

    @Test
    void binaryRevertedDuringRun_endsBeforePointOfNoReturnAndIsRepairedFirst() {
        onThreeHosts(cluster -> {
            Run run = cluster.new Run(NEW);
            run.behavior = host -> {
                if (cluster.commands.size() == 2) {
                    cluster.commands.get(0).installVersion(OLD);
                }
                return Behavior.INSTALLS_TARGET;
            };

            run.assertExits(ExitCode.FAILED).assertShown("was replaced there");

            assertEquals(OLD.withoutPatch(), cluster.clusterVersion());
            SimulatedHost reverted = cluster.commands.get(0);
            cluster.new Run(NEW).assertExits(ExitCode.OK);
            assertEquals(reverted, cluster.commands.get(2));
            cluster.assertRuns(NEW);
        });
    }

    @Test
    void memberRevertedDuringRun_failsUpgrade() {
        Scheduler.runSample(2, scheduler -> {
            SimulatedUpgrades cluster = new SimulatedUpgrades(scheduler, 5);
            Run run = cluster.new Run(NEW);
            run.behavior = host -> {
                if (cluster.commands.size() == 2) {
                    restartWithOldVersion(cluster, cluster.commands.get(0));
                }
                return Behavior.INSTALLS_TARGET;
            };

            run.assertExits(ExitCode.FAILED)
                    .assertShown("etcd 3.6.17 is not running on "
                            + cluster.commands.get(0).name());
        });
    }
}
