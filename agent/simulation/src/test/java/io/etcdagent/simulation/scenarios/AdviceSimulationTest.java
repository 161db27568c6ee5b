package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.http.ApiException;
import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.operation.engine.Operations;
import io.etcdagent.daemon.rollout.Rollouts;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.simulation.etcd.EtcdNode;
import io.etcdagent.simulation.etcd.NodeSettings;
import io.etcdagent.simulation.etcd.Raft;
import io.etcdagent.simulation.etcd.WriteSet;
import io.etcdagent.simulation.host.Inventory;
import io.etcdagent.simulation.host.SimulatedDisk.Area;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.host.SimulatedUnit.RestartPolicy;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.kernel.Statistics.Outcome;
import io.etcdagent.simulation.operator.Shell;
import io.etcdagent.simulation.operator.SimulatedOperator;
import io.etcdagent.simulation.operator.SimulatedOperator.RepairFailedException;
import java.net.URI;
import java.time.Duration;
import java.time.Instant;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Regression tests for situations in which a {@link DisasterSchedule} run found that the recovery advice did not repair
 * the cluster. They are scripted because the schedule that a seed produces changes with the code.
 */
@Tag("ci")
class AdviceSimulationTest {

    private static final String JOIN_OTHER_CLUSTER = "join http://host2:2379 --yes --accept-loss host1";

    private static final String REBUILD = "rebuild";
    private static final int LOST_WRITES = 200;

    private static final class Cluster {
        private final RepairFixture fixture;
        private final Inventory inventory;
        private final Shell shell;
        private final SimulatedHost host1;
        private final SimulatedHost host2;

        /** The same as host2 in a cluster of two. */
        private final SimulatedHost host3;

        private Cluster(Scheduler scheduler, int size) {
            fixture = new RepairFixture(scheduler, size);
            inventory = new Inventory(
                    fixture.hosts,
                    name -> SimulatedHost.createSpare(scheduler, fixture.etcd, NodeSettings.of(name, List.of(name))));
            shell = new Shell(scheduler, fixture.etcd, (host, command) -> outcome -> {});
            host1 = fixture.hosts.get(0);
            host2 = fixture.hosts.get(Math.min(1, size - 1));
            host3 = fixture.hosts.get(Math.min(2, size - 1));
        }

        private List<NextStep> run(SimulatedHost host, String command, Outcome expected) {
            Shell.Output output = shell.run(host, "etcd-agentctl " + command);
            assertEquals(expected, output.outcome(), output.summary());
            return output.steps();
        }

        /** Runs a command, and repeats it with the consent if it asks for one. */
        private void runWithConsent(SimulatedHost host, String line) throws ApiException {
            Shell.Output output = shell.run(host, line);
            if (output.outcome() == Outcome.REFUSED) {
                String names =
                        host
                                .call(api -> api.operations().operation(shell.lastOperationId()))
                                .orElseThrow()
                                .gates()
                                .stream()
                                .flatMap(gate -> Stream.ofNullable(gate.loss()))
                                .flatMap(List::stream)
                                .collect(Collectors.joining(","));
                assertFalse(names.isEmpty(), output.summary());
                output = shell.run(host, line + " --accept-loss " + names);
            }
            assertEquals(Outcome.SUCCEEDED, output.outcome(), output.summary());
        }

        private List<String> advice(SimulatedHost host) {
            return commandsOf(run(host, "diagnose", Outcome.SUCCEEDED));
        }

        private boolean advisesOnlyWaiting(SimulatedHost host) {
            List<NextStep> steps = run(host, "diagnose", Outcome.SUCCEEDED);
            return steps.size() == 1 && steps.get(0).purpose().startsWith("Wait for the agent");
        }

        /** Runs the first command that diagnose suggests, and returns it without etcdctl's environment. */
        private String followAdvice(SimulatedHost host) {
            NextStep step = run(host, "diagnose", Outcome.SUCCEEDED).stream()
                    .filter(next -> !next.isManual())
                    .findFirst()
                    .orElseThrow();
            String line = String.valueOf(step.command());
            Shell.Output output = shell.run(host, step);
            assertEquals(Outcome.SUCCEEDED, output.outcome(), line + ": " + output.summary());
            fixture.settle();
            return line.replaceAll("ETCDCTL_\\S+ ", "");
        }

        private String memberUpdate(SimulatedHost host) {
            return "etcdctl member update "
                    + host.data().orElseThrow().memberId().hex() + " --peer-urls=http://" + host.name() + ":2381";
        }

        private void assertPeerUrlIsApplied(SimulatedHost host) {
            URI peerUrl = URI.create("http://" + host.name() + ":2381");
            assertEquals(peerUrl, fixture.node(host).settings().peerUrl());
            assertTrue(host.data()
                    .orElseThrow()
                    .membership()
                    .findByPeerUrl(peerUrl)
                    .isPresent());
            fixture.scheduler.sleep(Duration.ofMinutes(3), "let the other agents read the member list");
            assertEquals(List.of(), advice(host));
        }

        /** Starts a join on a new host, and returns that host once the join has reached the phase. */
        private SimulatedHost joinUntil(Phase phase) {
            SimulatedHost spare = inventory.provision().orElseThrow();
            fixture.settle();
            fixture.submit(
                    spare,
                    OperationRequest.of(OperationKind.JOIN)
                            .withEndpoint(host1.agentEndpoint().toString()));
            assertTrue(fixture.awaitPhase(spare, phase));
            return spare;
        }

        private void lose(SimulatedHost... hosts) {
            for (SimulatedHost host : hosts) {
                inventory.setLost(host, true);
                host.powerOff();
            }
        }

        /** Powers off host2 and host3, rebuilds the cluster on host1, and then restarts the old cluster. */
        private void split() throws RepairFailedException {
            lose(host2, host3);
            repair();
            restoreOldCluster();
        }

        private void restoreOldCluster() {
            Stream.of(host2, host3).forEach(host -> {
                inventory.setLost(host, false);
                host.powerOn();
            });
            fixture.settle();
            fixture.settle();
            assertEquals(2, fixture.etcd.servingClusters().size());
        }

        /** Stops the rebuilt cluster, so that host1 has to join the old one. */
        private void discardRebuiltCluster() {
            host1.unit().stopManually();
            fixture.settle();
        }

        private void write(SimulatedHost host, long count) {
            for (long i = 0; i < count; i++) {
                assertTrue(fixture.clients.write(host.name()).isPresent());
            }
        }

        private long lastIndex(SimulatedHost host) {
            return host.data().orElseThrow().lastIndex();
        }

        /** Rolls back host1 and host2 before any agent has seen the latest writes, which only host3 keeps. */
        private void rollBackMajority() {
            fixture.clients.stop();
            SimulatedHost.DiskImage image1 = host1.saveDiskImage();
            SimulatedHost.DiskImage image2 = host2.saveDiskImage();
            write(host3, LOST_WRITES);
            fixture.etcd.isolate(host3.name());
            host1.restoreDiskImage(image1);
            host2.restoreDiskImage(image2);
            fixture.await(
                    "the majority is back",
                    () -> Stream.of(host1, host2)
                            .allMatch(host -> host.isAgentResponsive()
                                    && fixture.node(host).hasQuorum()));
            fixture.etcd.healPartitions();
            fixture.settle();
        }

        /** Returns once the agents have had time to report the loss. */
        private void rollBackMajorityWhileSurvivorIsStopped() {
            SimulatedHost.DiskImage image1 = host1.saveDiskImage();
            SimulatedHost.DiskImage image2 = host2.saveDiskImage();
            write(host3, LOST_WRITES);
            fixture.scheduler.sleep(Duration.ofMinutes(1), "let the agents record the position");
            host3.unit().stopManually();
            host1.restoreDataImage(image1);
            host2.restoreDataImage(image2);
            fixture.await("the majority is back", fixture.node(host1)::hasQuorum);
            fixture.scheduler.sleep(Duration.ofMinutes(1), "let the agents report the loss");
        }

        /** Kills the agent once its restart has stopped etcd, and powers off host2, which ends the quorum. */
        private void interruptRestart(SimulatedHost host, Duration agentDown) {
            host.unit().setStartsDenied(true);
            fixture.submit(host, OperationRequest.of(OperationKind.RESTART));
            assertTrue(fixture.awaitDuringOperation(host, host.unit()::isStopped, "the stop"));
            host2.powerOff();
            host.crash(agentDown);
            host.unit().setStartsDenied(false);
        }

        /** Stops host1 for maintenance, starts it manually with older data, and returns it. */
        private SimulatedHost rollBackDuringMaintenance() {
            SimulatedHost.DiskImage image = host1.saveDiskImage();
            write(host2, LOST_WRITES);
            fixture.settle();
            fixture.settle();
            run(host1, "stop", Outcome.SUCCEEDED);
            host1.restoreDataImage(image);
            fixture.await("the host is up", host1::isAgentResponsive);
            host1.unit().startManually();
            fixture.settle();
            return host1;
        }

        /** Restarts the member with --force-new-cluster while the other members keep their quorum. */
        private void fork(SimulatedHost host) {
            String id = host.data().orElseThrow().memberId().hex();
            // The other members would exit as soon as the fork told them that it has removed them.
            fixture.etcd.isolate(host.name());
            host.setForceNewCluster();
            host.reboot();
            fixture.await(
                    "the fork is serving", () -> fixture.etcd.servingClusters().size() == 2);
            host.repairSettings();
            assertEquals(
                    Outcome.SUCCEEDED,
                    shell.run(host1, "etcdctl member remove " + id).outcome());
            fixture.etcd.healPartitions();
            fixture.settle();
        }

        private void wipe(SimulatedHost host) {
            host.unit().stopManually();
            fixture.scheduler.waitUntil(() -> !host.unit().isStopping(), Duration.ofMinutes(1), "await stop");
            host.wipeData();
        }

        /** Starts host1 without a quorum, and waits until the operation has left the start to crash recovery. */
        private void startWithoutQuorum() {
            run(host1, "stop", Outcome.SUCCEEDED);
            host2.unit().stopManually();
            host3.unit().stopManually();
            fixture.settle();
            run(host1, "start", Outcome.UNKNOWN);
            awaitCrashRecovery(host1);
        }

        private void awaitCrashRecovery(SimulatedHost host) {
            Operations operations = host.agent().orElseThrow().operations();
            fixture.await("the operation has ended", () -> operations.current().isEmpty());
            fixture.settle();
        }

        private void changePeerUrl(SimulatedHost host) {
            host.changeSettings(settings -> settings.withPeerUrl(URI.create("http://" + host.name() + ":2381")));
        }

        private void assertFailsSoon(SimulatedHost host) throws ApiException {
            fixture.scheduler.waitUntil(host::isIdle, Duration.ofMinutes(1), "await the end of the operation");
            assertEquals(OperationState.FAILED, fixture.lastOperation(host).state());
        }

        private void assertNoHostIsHealthy() {
            for (SimulatedHost host : fixture.hosts) {
                assertNotEquals(
                        Verdict.HEALTHY, shell.health(host).orElseThrow().verdict(), host.name());
            }
        }

        private void repair() throws RepairFailedException {
            new SimulatedOperator(fixture.scheduler, inventory, shell).repair();
            assertEquals(1, fixture.etcd.servingClusters().size());
        }
    }

    private interface Setup {
        void apply(Cluster cluster) throws Exception;
    }

    private static void assertRepaired(int size, Setup setup) {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler, size);
            setup.apply(cluster);
            cluster.repair();
        });
    }

    @Test
    void lastBackupIsOnHostThatHasLeft() {
        assertRepaired(3, cluster -> {
            cluster.run(cluster.host1, "backup now", Outcome.SUCCEEDED);
            cluster.run(cluster.host1, "leave", Outcome.SUCCEEDED);
            cluster.lose(cluster.host2, cluster.host3);
        });
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void etcdIsKilledAfterHarmlessChange(boolean quorumLost) {
        assertRepaired(3, cluster -> {
            cluster.host1.unit().setRestartPolicy(RestartPolicy.NO);
            cluster.host1.changeSettings(settings -> settings.withToken("other"));
            cluster.fixture.settle();
            cluster.host1.unit().kill(Duration.ofHours(2));
            if (quorumLost) {
                cluster.lose(cluster.host2, cluster.host3);
            }
            cluster.fixture.settle();
            List<NextStep> steps = cluster.run(cluster.host1, "diagnose", Outcome.SUCCEEDED);
            assertEquals("Undo that change", steps.get(0).purpose());
        });
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void soleVoterHasDataThatListsAnotherVoter(boolean changed) {
        assertRepaired(2, cluster -> {
            SimulatedHost.DiskImage image = cluster.host1.saveDiskImage();
            cluster.run(cluster.host2, "leave", Outcome.SUCCEEDED);
            assertTrue(cluster.shell.health(cluster.host1).isPresent());
            if (changed) {
                cluster.host1.changeSettings(settings -> settings.withToken("other"));
            }
            cluster.host1.restoreDataImage(image);
            cluster.fixture.await("the host is up", cluster.host1::isAgentResponsive);
        });
    }

    @ParameterizedTest
    @CsvSource({"2, false", "3, false", "3, true"})
    void lastCopyWasMovedAsideByLeave(int size, boolean hasOlderCopy) {
        assertRepaired(size, cluster -> {
            if (hasOlderCopy) {
                cluster.run(cluster.host1, "leave", Outcome.SUCCEEDED);
                cluster.fixture.settle();
                cluster.run(cluster.host1, "join http://host2:2379", Outcome.SUCCEEDED);
                cluster.fixture.settle();
            }
            WriteSet writes = WriteSet.of(cluster.host1.data());
            cluster.run(cluster.host1, "leave", Outcome.SUCCEEDED);
            cluster.fixture.settle();
            assertFalse(cluster.advice(cluster.host1).toString().contains("restore"));

            cluster.lose(cluster.host2, cluster.host3);
            cluster.repair();

            assertTrue(WriteSet.of(cluster.host1.data()).containsAll(writes));
        });
    }

    @ParameterizedTest
    @CsvSource({"true, true", "true, false", "false, true"})
    void rebuiltMemberIsRolledBackToOldCluster_hostsInItsDataAreAskedFirst(boolean runs, boolean peerRuns) {
        assertRepaired(5, cluster -> {
            SimulatedHost host = cluster.host1;
            SimulatedHost.DiskImage image = host.saveDiskImage();
            cluster.fixture.hosts.stream().skip(2).forEach(cluster::lose);
            cluster.fixture.settle();
            cluster.runWithConsent(host, "etcd-agentctl rebuild");
            host.restoreDataImage(image);
            cluster.fixture.await("the host is up", host::isAgentResponsive);
            if (!runs) {
                host.unit().stopManually();
            }
            if (!peerRuns) {
                cluster.lose(cluster.host2);
            }
            cluster.fixture.settle();

            NextStep first = cluster.run(host, "diagnose", Outcome.SUCCEEDED).get(0);

            assertEquals(
                    List.of("host2", "host3", "host4", "host5"), first.where().hosts(), first::text);
        });
    }

    /** The first recovery is advised only after the defragmentation has timed out, and is then suspended. */
    @Test
    void twoMembersAreWipedDuringDefragmentation() {
        assertRepaired(5, cluster -> {
            cluster.fixture.submit(cluster.host2, OperationRequest.of(OperationKind.DEFRAGMENT));
            assertTrue(cluster.fixture.awaitPhase(cluster.host2, Phase.VERIFY));
            cluster.wipe(cluster.host2);
            cluster.wipe(cluster.host3);
        });
    }

    @Test
    void hostIsLostDuringMaintenance() {
        assertRepaired(3, cluster -> {
            cluster.run(cluster.host1, "stop", Outcome.SUCCEEDED);
            cluster.lose(cluster.host1);
        });
    }

    @Test
    @Tag("sample")
    void quorumIsLostDuringMaintenance() {
        assertRepaired(3, cluster -> {
            cluster.run(cluster.host1, "stop", Outcome.SUCCEEDED);
            cluster.lose(cluster.host2, cluster.host3);
        });
    }

    @Test
    void joinWasRefusedDuringMaintenance() {
        assertRepaired(3, cluster -> {
            SimulatedHost spare = cluster.inventory.provision().orElseThrow();
            cluster.fixture.settle();
            // The join sees the record only if it gets past its first check.
            cluster.fixture.submit(cluster.host1, OperationRequest.of(OperationKind.STOP));
            cluster.fixture.awaitPhase(cluster.host1, Phase.CHECK);
            cluster.run(spare, "join " + cluster.host2.agentEndpoint() + " --yes", Outcome.REFUSED);
        });
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 2, 3})
    void peerUrlIsChanged_isUpdatedAndRestarted(int size) {
        assertRepaired(size, cluster -> {
            SimulatedHost host = cluster.host1;
            cluster.changePeerUrl(host);
            assertEquals(
                    List.of("etcd-agentctl health"),
                    commandsOf(cluster.run(host, "restart --allow-outage", Outcome.REFUSED)));

            assertEquals(
                    size < 3
                            ? cluster.memberUpdate(host) + " && etcd-agentctl restart --allow-outage"
                            : "etcd-agentctl stop && " + cluster.memberUpdate(host) + " && etcd-agentctl start",
                    cluster.followAdvice(host));
            cluster.assertPeerUrlIsApplied(host);
        });
    }

    @Test
    void peerUrlWasUpdatedWithoutRestart_isOnlyRestarted() {
        assertRepaired(3, cluster -> {
            cluster.changePeerUrl(cluster.host1);
            cluster.shell.run(cluster.host2, cluster.memberUpdate(cluster.host1));
            cluster.fixture.settle();

            assertEquals("etcd-agentctl restart", cluster.followAdvice(cluster.host1));
            cluster.assertPeerUrlIsApplied(cluster.host1);
        });
    }

    @Test
    void peerUrlIsInUseButNotListed_isOnlyUpdated() {
        assertRepaired(3, cluster -> {
            cluster.changePeerUrl(cluster.host1);
            cluster.host1.reboot();
            cluster.fixture.await("the host is up", cluster.host1::isAgentResponsive);
            cluster.fixture.settle();

            assertEquals(cluster.memberUpdate(cluster.host1), cluster.followAdvice(cluster.host1));
            cluster.assertPeerUrlIsApplied(cluster.host1);
        });
    }

    @Test
    void peerUrlIsChangedDuringMaintenance_isUpdatedBeforeStart() {
        assertRepaired(3, cluster -> {
            cluster.run(cluster.host1, "stop", Outcome.SUCCEEDED);
            cluster.changePeerUrl(cluster.host1);
            cluster.fixture.settle();

            assertEquals(cluster.memberUpdate(cluster.host1), cluster.followAdvice(cluster.host1));
            assertEquals("etcd-agentctl start", cluster.followAdvice(cluster.host1));
            cluster.assertPeerUrlIsApplied(cluster.host1);
        });
    }

    @Test
    void peerUrlIsChangedWhileOtherMemberIsDown_isNotUpdatedUntilRestartCanFollow() {
        assertRepaired(3, cluster -> {
            cluster.host3.unit().stopManually();
            cluster.changePeerUrl(cluster.host1);
            cluster.fixture.settle();
            assertEquals(List.of("etcd-agentctl start"), cluster.advice(cluster.host1));

            cluster.followAdvice(cluster.host3);
            cluster.followAdvice(cluster.host1);
            cluster.assertPeerUrlIsApplied(cluster.host1);
        });
    }

    @Test
    void peerUrlsOfAllMembersAreChanged_areAppliedOneAtATime() {
        assertRepaired(3, cluster -> {
            cluster.fixture.hosts.forEach(cluster::changePeerUrl);
            cluster.fixture.settle();

            cluster.fixture.hosts.forEach(cluster::followAdvice);
            cluster.fixture.hosts.forEach(cluster::assertPeerUrlIsApplied);
        });
    }

    @Test
    void agentKeepsStartingRolledBackMember() {
        assertRepaired(3, cluster -> {
            SimulatedHost.DiskImage image = cluster.host1.saveDiskImage();
            Stream.generate(() -> "host2").limit(100).forEach(cluster.fixture.clients::write);
            cluster.fixture.settle();
            cluster.fixture.settle();
            cluster.run(cluster.host1, "stop", Outcome.SUCCEEDED);
            cluster.lose(cluster.host2, cluster.host3);
            cluster.fixture.submit(cluster.host1, OperationRequest.of(OperationKind.START));
            cluster.fixture.settle();
            cluster.host1.restoreDataImage(image);
            cluster.fixture.await("the host is up", cluster.host1::isAgentResponsive);
        });
    }

    @Test
    @Tag("sample")
    void memberIsRolledBackDuringMaintenance() {
        assertRepaired(3, cluster -> {
            SimulatedHost.DiskImage image = cluster.host1.saveDiskImage();
            Stream.generate(() -> "host2").limit(100).forEach(cluster.fixture.clients::write);
            cluster.fixture.settle();
            cluster.run(cluster.host1, "stop", Outcome.SUCCEEDED);
            cluster.host1.restoreDiskImage(image);
            cluster.fixture.await("the host is up", cluster.host1::isAgentResponsive);
        });
    }

    @Test
    void minorityIsRolledBackDuringMaintenance_onlyRecoveryIsSuggested() {
        assertRepaired(3, cluster -> {
            SimulatedHost host = cluster.rollBackDuringMaintenance();
            // The advice differs during the moment in which the restart loop is running etcd.
            EtcdNode node = cluster.fixture.node(host);
            int starts = node.startCount();
            cluster.fixture.await(
                    "etcd has exited again", () -> node.startCount() > starts && node.phase() == EtcdNode.Phase.DOWN);

            HealthReport report = cluster.shell.health(host).orElseThrow();

            assertEquals(List.of("etcd-agentctl recover"), commandsOf(report.next()), report::toString);
            assertEquals(List.of("etcd-agentctl recover"), cluster.advice(host));
        });
    }

    private static List<String> commandsOf(List<NextStep> steps) {
        return steps.stream().flatMap(step -> Stream.ofNullable(step.command())).toList();
    }

    @Test
    void startOfRolledBackMemberIsRefused_recoveryIsAcceptedImmediately() {
        assertRepaired(3, cluster -> {
            SimulatedHost host = cluster.rollBackDuringMaintenance();
            cluster.run(host, "start", Outcome.REFUSED);

            assertTrue(cluster.fixture
                    .submit(host, OperationRequest.of(OperationKind.RECOVER).withDryRun(true))
                    .isPresent());
        });
    }

    @Test
    void oldClusterReturnsWithRecordOfRebuiltHost() {
        assertRepaired(3, cluster -> {
            cluster.run(cluster.host1, "stop", Outcome.SUCCEEDED);
            cluster.split();
        });
    }

    @Test
    void clusterToJoinHasRecordOfThisHost() {
        assertRepaired(3, cluster -> {
            cluster.run(cluster.host1, "stop", Outcome.SUCCEEDED);
            cluster.split();
            cluster.discardRebuiltCluster();
            cluster.run(cluster.host1, JOIN_OTHER_CLUSTER, Outcome.SUCCEEDED);
        });
    }

    @Test
    void clusterToJoinHasNoSpace() {
        assertRepaired(3, cluster -> {
            cluster.split();
            cluster.discardRebuiltCluster();
            assertTrue(cluster.fixture.clients.exceedQuota().isPresent());
            cluster.fixture.settle();
            cluster.run(cluster.host1, JOIN_OTHER_CLUSTER, Outcome.REFUSED);
            cluster.repair();
            assertTrue(cluster.fixture.node(cluster.host1).hasQuorum());
        });
    }

    @ParameterizedTest
    @CsvSource({"3, 1", "3, 2", "3, 3", "1, 1"})
    void quotaIsLoweredBelowDatabase_isCorrectedWithoutCompaction(int members, int lowered) {
        assertRepaired(members, cluster -> {
            long historyBytes = 64 << 20;
            assertTrue(cluster.fixture.clients.writeHistory(historyBytes).isPresent());
            for (SimulatedHost host : cluster.fixture.hosts.subList(0, lowered)) {
                host.changeSettings(settings -> settings.withQuota(8 << 20));
                host.unit().stopManually();
                cluster.fixture.settle();
                host.unit().startManually();
                cluster.fixture.settle();
            }
            cluster.fixture.clients.writeHistory(1);
            cluster.fixture.settle();
            cluster.run(cluster.host3, "alarms clear --yes", Outcome.REFUSED);

            cluster.repair();

            assertTrue(cluster.fixture.clients.write(cluster.host1.name()).isPresent());
            assertTrue(cluster.host1.data().orElseThrow().dbSizeInUse() >= historyBytes);
        });
    }

    @Test
    void quotaIsLoweredByRestartOfAgent_isCorrectedWithoutCompaction() {
        assertRepaired(3, cluster -> {
            long historyBytes = 64 << 20;
            assertTrue(cluster.fixture.clients.writeHistory(historyBytes).isPresent());
            cluster.host3.changeSettings(settings -> settings.withQuota(8 << 20));
            // Whether the restart notices the alarm does not matter here, but it must leave nothing in the way.
            cluster.shell.run(cluster.host3, "etcd-agentctl restart --override preflight --reason test");
            cluster.fixture.clients.writeHistory(1);
            cluster.fixture.settle();
            cluster.assertNoHostIsHealthy();

            cluster.repair();

            assertTrue(cluster.host1.data().orElseThrow().dbSizeInUse() >= historyBytes);
        });
    }

    @Test
    void survivorOfRollbackIsAheadOfLeader() {
        assertRepaired(3, cluster -> {
            cluster.rollBackMajority();
            cluster.assertNoHostIsHealthy();
        });
    }

    @Test
    void stoppedSurvivorOfReportedRollbackIsOvertaken_isNotStarted() {
        assertRepaired(3, cluster -> {
            cluster.rollBackMajorityWhileSurvivorIsStopped();
            cluster.write(cluster.host1, 2 * LOST_WRITES);

            assertEquals(
                    List.of(
                            "systemctl stop etcd.service --job-mode=ignore-requirements",
                            "etcd-agentctl rebuild --dry-run",
                            "etcd-agentctl accept-rollback"),
                    cluster.advice(cluster.host3));
            cluster.run(cluster.host3, "start", Outcome.REFUSED);
        });
    }

    @Test
    @Tag("sample")
    void rolledBackMemberWouldCompleteQuorum_isNotStarted() {
        assertRepaired(3, cluster -> {
            SimulatedHost host = cluster.rollBackDuringMaintenance();
            host.unit().stopManually();
            cluster.host2.powerOff();
            cluster.fixture.settle();
            int starts = cluster.fixture.node(host).startCount();

            cluster.run(host, "start", Outcome.REFUSED);

            assertEquals(starts, cluster.fixture.node(host).startCount());
            cluster.host2.powerOn();
        });
    }

    @Test
    void rolledBackMemberIsStoppedByOperator_stillDoesNotCompleteQuorum() {
        assertRepaired(3, cluster -> {
            SimulatedHost host = cluster.host1;
            SimulatedHost.DiskImage image = host.saveDiskImage();
            cluster.write(cluster.host2, LOST_WRITES);
            cluster.fixture.scheduler.sleep(Duration.ofMinutes(5), "let the agent record the position");
            cluster.interruptRestart(host, Duration.ofSeconds(1));
            host.restoreDataVolume(image);
            cluster.fixture.settle();

            cluster.run(host, "stop", Outcome.SUCCEEDED);
            cluster.run(host, "start", Outcome.REFUSED);

            cluster.host2.powerOn();
        });
    }

    /** Crash recovery starts etcd after a short absence of the agent, and the rescue timer during a long one. */
    @ParameterizedTest
    @ValueSource(ints = {1, 900})
    void diskIsRolledBackDuringInterruptedRestart_memberDoesNotCompleteQuorum(int agentDownSeconds) {
        assertRepaired(3, cluster -> {
            SimulatedHost host = cluster.host1;
            SimulatedHost.DiskImage image = host.saveDiskImage();
            cluster.write(cluster.host2, LOST_WRITES);
            cluster.fixture.scheduler.sleep(Duration.ofMinutes(5), "let the agent record the position");
            int starts = cluster.fixture.node(host).startCount();
            cluster.interruptRestart(host, Duration.ofSeconds(agentDownSeconds));
            host.restoreDataVolume(image);

            cluster.fixture.scheduler.sleep(Duration.ofMinutes(20), "outlast the rescue timer");
            cluster.run(host, "start", Outcome.REFUSED);

            assertEquals(starts, cluster.fixture.node(host).startCount());
            cluster.host2.powerOn();
        });
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 900})
    void quorumIsLostDuringInterruptedRestart_intactMemberRestoresIt(int agentDownSeconds) {
        assertRepaired(3, cluster -> {
            cluster.write(cluster.host2, LOST_WRITES);
            cluster.fixture.scheduler.sleep(Duration.ofMinutes(5), "let the agent record the position");
            cluster.interruptRestart(cluster.host1, Duration.ofSeconds(agentDownSeconds));

            cluster.fixture.scheduler.sleep(Duration.ofMinutes(10), "outlast the rescue timer");

            assertTrue(cluster.fixture.node(cluster.host1).hasQuorum());
            cluster.host2.powerOn();
            cluster.fixture.await("the agent is back", cluster.host1::isAgentResponsive);
        });
    }

    /** The stop itself ends the quorum, so a refused start would prolong an outage that the agent has caused. */
    @ParameterizedTest
    @ValueSource(ints = {2, 3})
    void rolledBackMemberHasCaughtUp_isStartedWithoutQuorum(int size) {
        assertRepaired(size, cluster -> {
            SimulatedHost host = cluster.host1;
            SimulatedHost.DiskImage image = host.saveDiskImage();
            cluster.write(cluster.host2, LOST_WRITES);
            cluster.fixture.scheduler.sleep(Duration.ofMinutes(5), "let the agent record the position");
            // A new leader does not remember how far the member was, so it lets the member catch up.
            List<SimulatedHost> others = cluster.fixture.hosts.subList(1, size);
            others.forEach(SimulatedHost::powerOff);
            host.restoreDataImage(image);
            others.forEach(SimulatedHost::powerOn);
            cluster.fixture.scheduler.sleep(Duration.ofMinutes(5), "let the member catch up");
            assertTrue(cluster.fixture.node(host).hasQuorum());
            assertEquals(
                    Assessment.Data.ROLLED_BACK, host.assess().orElseThrow().data());
            others.stream().skip(1).forEach(SimulatedHost::powerOff);
            host.unit().stopManually();
            cluster.fixture.settle();

            cluster.shell.run(host, "etcd-agentctl start");

            assertTrue(cluster.fixture.node(host).hasQuorum());
            others.stream().skip(1).forEach(SimulatedHost::powerOn);
        });
    }

    @Test
    void onlyVoterIsRolledBack_isStarted() {
        assertRepaired(1, cluster -> {
            SimulatedHost host = cluster.host1;
            SimulatedHost.DiskImage image = host.saveDiskImage();
            cluster.write(host, LOST_WRITES);
            cluster.fixture.scheduler.sleep(Duration.ofMinutes(5), "let the agent record the position");
            host.restoreDataImage(image);
            cluster.fixture.await("the host is up", host::isAgentResponsive);
            cluster.fixture.settle();
            host.unit().stopManually();
            cluster.fixture.settle();
            assertEquals(
                    Assessment.Data.ROLLED_BACK, host.assess().orElseThrow().data());
            int starts = cluster.fixture.node(host).startCount();

            cluster.shell.run(host, "etcd-agentctl start");

            assertTrue(cluster.fixture.node(host).startCount() > starts);
        });
    }

    @Test
    void rollbackWasJustAccepted_otherHostsDoNotAskAgain() {
        assertRepaired(3, cluster -> {
            cluster.rollBackMajorityWhileSurvivorIsStopped();
            cluster.run(cluster.host1, "accept-rollback --accept-loss host3", Outcome.SUCCEEDED);

            assertEquals("etcd-agentctl recover", cluster.advice(cluster.host3).get(0));
            assertEquals(List.of(), cluster.advice(cluster.host2));
        });
    }

    @Test
    void onlyVoterIsRolledBackDuringMaintenanceAndRunsOutOfSpace() {
        assertRepaired(1, cluster -> {
            SimulatedHost.DiskImage image = cluster.host1.saveDiskImage();
            cluster.write(cluster.host1, LOST_WRITES);
            cluster.fixture.settle();
            cluster.fixture.settle();
            cluster.run(cluster.host1, "stop --allow-outage", Outcome.SUCCEEDED);
            cluster.host1.restoreDataImage(image);
            cluster.fixture.await("the host is up", cluster.host1::isAgentResponsive);
            cluster.host1.unit().startManually();
            cluster.fixture.settle();
            assertTrue(cluster.fixture.clients.exceedQuota().isPresent());
            cluster.fixture.settle();
        });
    }

    @Test
    void survivorOfRollbackIsRunningDuringNoSpaceAlarm() {
        assertRepaired(3, cluster -> {
            SimulatedHost.DiskImage image1 = cluster.host1.saveDiskImage();
            SimulatedHost.DiskImage image2 = cluster.host2.saveDiskImage();
            cluster.write(cluster.host3, 10 * LOST_WRITES);
            cluster.fixture.scheduler.sleep(Duration.ofMinutes(1), "let the agents record the position");
            cluster.fixture.etcd.isolate(cluster.host3.name());
            cluster.host1.restoreDataImage(image1);
            cluster.host2.restoreDataImage(image2);
            cluster.fixture.await("the majority is back", cluster.fixture.node(cluster.host1)::hasQuorum);
            cluster.fixture.scheduler.sleep(Duration.ofMinutes(1), "let the agents report the loss");
            assertTrue(cluster.fixture.clients.exceedQuota().isPresent());
            cluster.fixture.etcd.healPartitions();
        });
    }

    @Test
    void onlyDataOfJoinedHostNamesItsCluster_rebuildIsRefused() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 3);
            SimulatedHost spare = cluster.joinUntil(Phase.COMPARE);
            cluster.lose(spare);
            cluster.fixture.settle();
            cluster.shell.run(
                    cluster.host1,
                    "etcdctl member remove "
                            + spare.data().orElseThrow().memberId().hex());
            spare.powerOn();
            cluster.fixture.scheduler.sleep(Duration.ofMinutes(2), "let the agent undo the join");

            Shell.Output output = cluster.shell.run(spare, "etcd-agentctl rebuild --accept-loss " + spare.name());
            assertEquals(Outcome.REFUSED, output.outcome(), output.summary());
            assertTrue(output.summary().contains("[no-quorum: The cluster has a quorum"), output.summary());
        });
    }

    @Test
    void removedHostIsReinstalledWhileQuorumIsLost() {
        assertRepaired(3, cluster -> {
            cluster.run(cluster.host1, "leave", Outcome.SUCCEEDED);
            cluster.lose(cluster.host2);
            cluster.host1.wipeDisk();
            cluster.fixture.scheduler.sleep(Duration.ofMinutes(2), "let etcd bootstrap and exit");
        });
    }

    @Test
    void onlyLearnerSurvives() {
        assertRepaired(1, cluster -> {
            cluster.joinUntil(Phase.CATCH_UP);
            cluster.fixture.scheduler.sleep(Duration.ofSeconds(2), "let the learner start");
            cluster.lose(cluster.host1);
        });
    }

    @Test
    void clusterToJoinHasAnotherMemberWhoseHostIsLost() {
        assertRepaired(5, cluster -> {
            List<SimulatedHost> hosts = cluster.fixture.hosts;
            cluster.lose(hosts.subList(1, 5).toArray(SimulatedHost[]::new));
            cluster.fixture.settle();
            cluster.runWithConsent(cluster.host1, "etcd-agentctl rebuild");
            cluster.discardRebuiltCluster();
            for (SimulatedHost host : hosts.subList(1, 4)) {
                cluster.inventory.setLost(host, false);
                host.powerOn();
            }
            cluster.fixture.settle();
        });
    }

    @Test
    void dataListsHostThatHasLeftSince_rebuildAsksForIt() {
        assertRepaired(2, cluster -> {
            SimulatedHost.DiskImage image = cluster.host1.saveDiskImage();
            cluster.run(cluster.host2, "leave", Outcome.SUCCEEDED);
            cluster.lose(cluster.host2);
            cluster.fixture.settle();
            cluster.fixture.settle();
            cluster.host1.restoreDataImage(image);
            cluster.fixture.await("the host is up", cluster.host1::isAgentResponsive);
            cluster.host1.unit().stopManually();
            cluster.fixture.settle();

            cluster.run(cluster.host1, "rebuild --accept-loss host1", Outcome.REFUSED);
            cluster.run(cluster.host1, "rebuild --accept-loss host2", Outcome.SUCCEEDED);
        });
    }

    @ParameterizedTest
    @EnumSource(names = {"RESTART", "RECOVER"})
    void hostReturnsDuringOperationAfterRebuild_agentDoesNotStartIt(OperationKind kind) {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 3);
            cluster.host3.unit().setEnabled(false);
            if (kind == OperationKind.RECOVER) {
                cluster.wipe(cluster.host3);
            }
            cluster.fixture.submit(cluster.host3, OperationRequest.of(kind));
            assertTrue(cluster.fixture.awaitPhase(cluster.host3, Phase.VERIFY));
            cluster.lose(cluster.host2, cluster.host3);
            cluster.fixture.settle();
            cluster.runWithConsent(cluster.host1, "etcd-agentctl rebuild");
            int starts = cluster.fixture.node(cluster.host3).startCount();
            cluster.host3.powerOn();
            cluster.fixture.settle();

            assertEquals(starts, cluster.fixture.node(cluster.host3).startCount());
        });
    }

    @Test
    void twoListedHostsMustJoin() {
        assertRepaired(5, cluster -> {
            List<SimulatedHost> majority = cluster.fixture.hosts.subList(2, 5);
            cluster.lose(majority.toArray(SimulatedHost[]::new));
            cluster.repair();
            Stream.of(cluster.host1, cluster.host2).forEach(host -> host.unit().stopManually());
            for (SimulatedHost host : majority) {
                cluster.inventory.setLost(host, false);
                host.powerOn();
            }
            cluster.fixture.settle();
        });
    }

    @Test
    void stoppedSurvivorOfUnreportedRollbackIsAhead_isNotStarted() {
        assertRepaired(3, cluster -> {
            cluster.rollBackMajority();
            cluster.host3.unit().stopManually();
            cluster.fixture.settle();
            cluster.run(cluster.host3, "start", Outcome.REFUSED);
        });
    }

    @Test
    void survivorOfRollbackIsLevelWithLeader() {
        assertRepaired(3, cluster -> {
            cluster.rollBackMajority();
            cluster.write(cluster.host1, cluster.lastIndex(cluster.host3) - cluster.lastIndex(cluster.host1));
            cluster.fixture.scheduler.sleep(Raft.HEARTBEAT_INTERVAL, "await a heartbeat");
            cluster.assertNoHostIsHealthy();
        });
    }

    @Test
    void survivorOfRollbackIsBehindLeader() {
        assertRepaired(3, cluster -> {
            cluster.rollBackMajority();
            cluster.write(cluster.host1, 2 * LOST_WRITES);
            cluster.run(cluster.host3, "recover --yes", Outcome.REFUSED);
        });
    }

    @Test
    void survivorOfRollbackIsReplaced_deletingItsDataIsNotSuggested() {
        assertRepaired(3, cluster -> {
            cluster.rollBackMajority();
            cluster.repair();
            OperationView recovery = cluster.fixture.lastOperation(cluster.host3);
            assertEquals(OperationKind.RECOVER, recovery.kind());
            assertEquals(List.of(), Objects.requireNonNull(recovery.notice()).next());
        });
    }

    @Test
    void agentKeepsStartingSurvivorOfRollback() {
        assertRepaired(3, cluster -> {
            cluster.rollBackMajority();
            cluster.host3.unit().stopManually();
            cluster.write(cluster.host1, 2 * LOST_WRITES);
            cluster.fixture.settle();
            cluster.run(cluster.host3, "start", Outcome.UNKNOWN);
        });
    }

    @ParameterizedTest
    @CsvSource({"CATCH_UP, false", "CATCH_UP, true", "VERIFY, false", "VERIFY, true", "COMPARE, false"})
    void dataIsWipedDuringJoin(Phase phase, boolean isStartedAgain) {
        assertRepaired(3, cluster -> {
            SimulatedHost spare = cluster.joinUntil(phase);
            spare.unit().kill(Duration.ofHours(1));
            spare.wipeData();
            if (isStartedAgain) {
                spare.unit().startManually();
            }
            cluster.assertFailsSoon(spare);
        });
    }

    @ParameterizedTest
    @CsvSource({"RECOVER, CATCH_UP", "RECOVER, VERIFY", "JOIN, CATCH_UP", "JOIN, PROMOTE", "JOIN, COMPARE"})
    void clusterIsRebuiltDuringReplacement(OperationKind kind, Phase phase) {
        assertRepaired(3, cluster -> {
            SimulatedHost host = cluster.host3;
            if (kind == OperationKind.JOIN) {
                host = cluster.joinUntil(phase);
                cluster.lose(cluster.host3);
            } else {
                cluster.wipe(host);
                cluster.fixture.submit(host, OperationRequest.of(kind));
                assertTrue(cluster.fixture.awaitPhase(host, phase));
            }
            cluster.lose(cluster.host1);
            cluster.host2.unit().stopManually();
            cluster.fixture.settle();
            cluster.runWithConsent(cluster.host2, "etcd-agentctl rebuild");
            cluster.assertFailsSoon(host);
        });
    }

    @Test
    void onlyVoterIsRolledBackToOldCluster() {
        assertRepaired(3, cluster -> {
            cluster.run(cluster.host1, "backup now", Outcome.SUCCEEDED);
            SimulatedHost.DiskImage image = cluster.host1.saveDiskImage();
            cluster.run(cluster.host2, "leave", Outcome.SUCCEEDED);
            cluster.run(cluster.host3, "leave", Outcome.SUCCEEDED);
            cluster.write(cluster.host1, LOST_WRITES);
            cluster.fixture.settle();
            cluster.host1.restoreDataImage(image);
            cluster.fixture.await("the host is up", cluster.host1::isAgentResponsive);
        });
    }

    /** etcd reuses the new member's ID, so only the diagnosis detects that the installed WAL has been replaced. */
    @Test
    void recoveredMemberRestartsWithoutData() {
        assertRepaired(3, cluster -> {
            cluster.wipe(cluster.host1);
            cluster.host1.changeSettings(settings -> settings.withExisting(true));
            cluster.fixture.submit(cluster.host1, OperationRequest.of(OperationKind.RECOVER));
            assertTrue(cluster.fixture.awaitPhase(cluster.host1, Phase.VERIFY));
            cluster.host1.unit().kill(Duration.ofHours(1));
            cluster.host1.wipeData();
            cluster.host1.unit().startManually();
            cluster.assertFailsSoon(cluster.host1);
        });
    }

    @Test
    void peerUrlOfOldMemberIsChangedBeforeRebuild() {
        assertRepaired(5, cluster -> {
            cluster.lose(cluster.fixture.hosts.subList(2, 5).toArray(SimulatedHost[]::new));
            cluster.changePeerUrl(cluster.host2);
            cluster.fixture.settle();
            cluster.runWithConsent(cluster.host1, "etcd-agentctl rebuild");
            cluster.fixture.settle();
        });
    }

    @Test
    void peerUrlOfRebuiltMemberIsChanged_hostReturnsToOldCluster() {
        assertRepaired(3, cluster -> {
            cluster.lose(cluster.host2, cluster.host3);
            cluster.changePeerUrl(cluster.host1);
            cluster.repair();
            cluster.restoreOldCluster();
            cluster.discardRebuiltCluster();
        });
    }

    @Test
    void peerUrlOfRebuiltMemberIsChanged() {
        assertRepaired(3, cluster -> {
            cluster.lose(cluster.host2, cluster.host3);
            cluster.changePeerUrl(cluster.host1);
            cluster.repair();
            cluster.inventory.setLost(cluster.host2, false);
            cluster.host2.powerOn();
            cluster.fixture.settle();
            cluster.fixture.settle();
            cluster.runWithConsent(cluster.host2, cluster.advice(cluster.host2).get(0));
        });
    }

    @Test
    void diskFillsUpAfterOldMemberWasStopped() {
        assertRepaired(3, cluster -> {
            SimulatedHost host = cluster.host2;
            cluster.lose(host, cluster.host3);
            cluster.repair();
            cluster.inventory.setLost(host, false);
            host.powerOn();
            cluster.fixture.settle();
            cluster.fixture.submit(
                    host,
                    OperationRequest.of(OperationKind.JOIN)
                            .withEndpoint(cluster.host1.agentEndpoint().toString())
                            .withAcceptLoss(List.of(host.name())));
            assertTrue(cluster.fixture.awaitDuringOperation(host, host.unit()::isStopped, "the stop"));
            host.fillDisk(Area.DATA);
            cluster.assertFailsSoon(host);
            assertTrue(host.unit().isStopped());
            host.freeDisk();
        });
    }

    @Test
    void staleMemberIsStartedWithForceNewCluster() {
        assertRepaired(3, cluster -> {
            cluster.host1.unit().stopManually();
            cluster.fixture.settle();
            cluster.write(cluster.host2, 5);
            cluster.host1.setForceNewCluster();
            cluster.host1.unit().startManually();
            cluster.fixture.settle();
            cluster.host1.repairSettings();
            // The commit index of the fork no longer shows that it lacks writes.
            cluster.write(cluster.host1, LOST_WRITES);
            cluster.fixture.settle();
            cluster.run(cluster.host2, "recover --yes", Outcome.REFUSED);
        });
    }

    @Test
    void clusterIsRolledBackToBeforeHostLeft() {
        assertRepaired(3, cluster -> {
            SimulatedHost.DiskImage image1 = cluster.host1.saveDiskImage();
            SimulatedHost.DiskImage image2 = cluster.host2.saveDiskImage();
            cluster.run(cluster.host3, "leave", Outcome.SUCCEEDED);
            cluster.host1.restoreDiskImage(image1);
            cluster.host2.restoreDiskImage(image2);
            cluster.fixture.settle();
        });
    }

    @ParameterizedTest
    @EnumSource(names = {"REBOOT_LOCK", "RESTART"})
    void memberIsRemovedWhileAgentKeepsStartingIt(OperationKind kind) {
        assertRepaired(3, cluster -> {
            SimulatedHost host = cluster.host1;
            String id = host.data().orElseThrow().memberId().hex();
            cluster.fixture.submit(host, OperationRequest.of(kind));
            cluster.fixture.awaitDuringOperation(host, host.unit()::isStopped, "the stop");
            host.powerOff();
            cluster.shell.run(cluster.host2, "etcdctl member remove " + id);
            host.powerOn();
            cluster.fixture.await("the host is up", host::isAgentResponsive);
            cluster.fixture.settle();
            assertEquals(
                    OperationState.FAILED,
                    host.checkpoints().lastOperation().orElseThrow().state());
        });
    }

    @ParameterizedTest
    @EnumSource(names = {"REBOOT_LOCK", "RESTART", "STOP"})
    void crashRecoveryKeepsStartingRolledBackMember(OperationKind kind) {
        assertRepaired(3, cluster -> {
            SimulatedHost host = cluster.host1;
            SimulatedHost.DiskImage image = host.saveDiskImage();
            cluster.write(cluster.host2, LOST_WRITES);
            cluster.fixture.settle();
            cluster.fixture.settle();
            cluster.fixture.submit(host, OperationRequest.of(kind));
            // A reboot lock leaves the stop to the reboot.
            assertEquals(
                    kind != OperationKind.REBOOT_LOCK,
                    cluster.fixture.awaitDuringOperation(host, host.unit()::isStopped, "the stop"));
            cluster.lose(cluster.host2, cluster.host3);
            host.restoreDataImage(image);
            cluster.fixture.await("the host is up", host::isAgentResponsive);
        });
    }

    @Test
    void quorumIsLostDuringRollout_rebuiltClusterHasNoActiveRollout() {
        assertRepaired(3, cluster -> {
            Rollouts rollouts = cluster.host1.agent().orElseThrow().rollouts();
            cluster.host1.send(
                    "rollout",
                    agent -> agent.rollouts().submit(RolloutRequest.of(RolloutKind.RESTART), "op", Optional.empty()));
            cluster.fixture.await(
                    "the rollout has started", () -> rollouts.active().isPresent());
            cluster.lose(cluster.host2, cluster.host3);
            cluster.repair();
            cluster.fixture.settle();

            assertEquals(Optional.empty(), rollouts.active());
        });
    }

    @Test
    void agentKeepsStartingMemberOfOldCluster_onlyWaitingIsSuggested() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler, 3);
            SimulatedHost.DiskImage image = cluster.host1.saveDiskImage();
            cluster.lose(cluster.host2, cluster.host3);
            cluster.repair();
            cluster.inventory.setLost(cluster.host2, false);
            cluster.host2.powerOn();
            cluster.fixture.settle();
            cluster.repair();
            cluster.host1.restoreDiskImage(image);
            cluster.fixture.await("the host is up", cluster.host1::isAgentResponsive);
            cluster.fixture.settle();
            assertFalse(cluster.advisesOnlyWaiting(cluster.host1));

            cluster.run(cluster.host1, "start", Outcome.UNKNOWN);

            assertTrue(cluster.advisesOnlyWaiting(cluster.host1));

            cluster.awaitCrashRecovery(cluster.host1);

            assertFalse(cluster.advisesOnlyWaiting(cluster.host1));
        });
    }

    @Test
    void memberIsStoppedDuringCrashRecovery_staysDownUntilAdviceIsFollowed() {
        assertRepaired(3, cluster -> {
            cluster.startWithoutQuorum();

            cluster.host1.unit().stopManually();
            cluster.fixture.scheduler.sleep(Duration.ofMinutes(10), "outlast the rescue timer");

            assertTrue(cluster.host1.unit().isStopped());
            assertTrue(commandsOf(cluster.run(cluster.host1, "diagnose", Outcome.SUCCEEDED))
                    .contains("etcd-agentctl start"));
        });
    }

    @Test
    void memberIsKilledDuringCrashRecovery_isStartedAgain() {
        assertRepaired(3, cluster -> {
            cluster.host1.unit().setRestartPolicy(RestartPolicy.NO);
            cluster.startWithoutQuorum();
            int startCount = cluster.fixture.node(cluster.host1).startCount();

            cluster.host1.unit().kill(Duration.ofHours(1));
            cluster.fixture.settle();

            assertEquals(startCount + 1, cluster.fixture.node(cluster.host1).startCount());
        });
    }

    @Test
    void memberIsStoppedDuringDefragmentation() {
        assertRepaired(3, cluster -> {
            SimulatedHost host = cluster.host1;
            cluster.fixture.submit(host, OperationRequest.of(OperationKind.DEFRAGMENT));
            assertTrue(cluster.fixture.awaitPhase(host, Phase.VERIFY));
            host.unit().stopManually();
            cluster.awaitCrashRecovery(host);
        });
    }

    @ParameterizedTest
    @EnumSource(names = {"DEFRAGMENT", "RESTART"})
    void rolledBackMemberKeepsCrashingWithoutRestartPolicy(OperationKind kind) {
        assertRepaired(3, cluster -> {
            SimulatedHost host = cluster.host1;
            host.unit().setRestartPolicy(RestartPolicy.NO);
            SimulatedHost.DiskImage image = host.saveDiskImage();
            cluster.write(cluster.host2, LOST_WRITES);
            cluster.fixture.settle();
            cluster.fixture.settle();
            cluster.fixture.submit(host, OperationRequest.of(kind));
            assertTrue(cluster.fixture.awaitPhase(host, Phase.VERIFY));
            host.restoreDataImage(image);
            cluster.fixture.await("the host is up", host::isAgentResponsive);
        });
    }

    @Test
    void oldClusterReturnsWithAlarmAndRebootLockOfRebuiltHost() {
        assertRepaired(3, cluster -> {
            cluster.fixture.submit(cluster.host1, OperationRequest.of(OperationKind.REBOOT_LOCK));
            cluster.fixture.settle();
            assertTrue(cluster.fixture.clients.exceedQuota().isPresent());
            cluster.fixture.settle();
            cluster.split();
        });
    }

    @Test
    void memberAwaitsQuorumAndAgentHasNoMemberList() {
        assertRepaired(3, cluster -> {
            SimulatedHost host = cluster.host1;
            SimulatedHost.DiskImage image = host.saveDiskImage();
            cluster.lose(cluster.host2, cluster.host3);
            host.wipeDisk();
            cluster.fixture.await("the host is up", host::isAgentResponsive);
            host.restoreDataImage(image);
            cluster.fixture.await("the host is up", host::isAgentResponsive);
        });
    }

    @Test
    void clusterIsRebuiltWhileJoinAwaitsQuorum() {
        assertRepaired(3, cluster -> {
            SimulatedHost host = cluster.joinUntil(Phase.CATCH_UP);
            cluster.lose(cluster.host1, cluster.host3);
            cluster.host2.unit().stopManually();
            host.restartAgent();
            cluster.fixture.settle();
            cluster.runWithConsent(cluster.host2, "etcd-agentctl rebuild");
            cluster.fixture.settle();
            cluster.fixture.settle();

            assertEquals(
                    OperationState.FAILED,
                    host.checkpoints().lastOperation().orElseThrow().state());
        });
    }

    @Test
    void replacedHostReturns_itsDataIsDiscardedOnlyWithConsent() {
        assertRepaired(3, cluster -> {
            cluster.lose(cluster.host3);
            cluster.repair();
            cluster.inventory.setLost(cluster.host3, false);
            cluster.host3.powerOn();
            cluster.fixture.settle();

            cluster.run(cluster.host3, "recover --yes", Outcome.REFUSED);
            cluster.repair();

            assertEquals(
                    4, cluster.fixture.etcd.servingClusters().get(0).hosts().size());
        });
    }

    @Test
    void removedHostReturnsWithOnlyCopyOfWrites_itsDataIsDiscardedOnlyWithConsent() {
        assertRepaired(3, cluster -> {
            SimulatedHost.DiskImage image1 = cluster.host1.saveDiskImage();
            SimulatedHost.DiskImage image2 = cluster.host2.saveDiskImage();
            cluster.write(cluster.host3, 1);
            cluster.lose(cluster.host3);
            cluster.host1.restoreDiskImage(image1);
            cluster.host2.restoreDiskImage(image2);
            cluster.fixture.await("the majority is back", cluster.fixture.node(cluster.host1)::hasQuorum);
            cluster.fixture.await("the host is up", cluster.host1::isAgentResponsive);
            cluster.fixture.settle();
            cluster.run(cluster.host1, "remove host3 --override host-lost --reason test", Outcome.SUCCEEDED);
            cluster.inventory.setLost(cluster.host3, false);
            cluster.host3.powerOn();
            cluster.fixture.settle();

            cluster.run(cluster.host3, "recover --yes", Outcome.REFUSED);
        });
    }

    @Test
    void retryOfCrashRecoveryFails_memberIsNotTreatedAsStoppedExternally() {
        assertRepaired(3, cluster -> {
            SimulatedHost host = cluster.host1;
            host.unit().setRestartPolicy(RestartPolicy.NO);
            cluster.fixture.submit(
                    host, OperationRequest.of(OperationKind.RESTART).withSettleSeconds(120.0));
            assertTrue(cluster.fixture.awaitPhase(host, Phase.VERIFY));
            host.crash(Duration.ofSeconds(1));
            cluster.fixture.settle();

            host.unit().setStartsDenied(true);
            host.unit().kill(Duration.ofHours(1));
            cluster.fixture.settle();
            host.unit().setStartsDenied(false);

            cluster.fixture.await("etcd is running again", cluster.fixture.node(host)::isReady);
        });
    }

    @Test
    void discardedClusterDoesNotKnowTheOtherOne() {
        assertRepaired(3, cluster -> {
            SimulatedHost host = cluster.host3;
            cluster.run(host, "leave", Outcome.SUCCEEDED);
            host.changeSettings(settings -> NodeSettings.of(host.name(), List.of(host.name())));
            host.wipeDisk();
            cluster.fixture.await("the host is up", host::isAgentResponsive);
            host.unit().startManually();
            cluster.fixture.settle();
            assertEquals(2, cluster.fixture.etcd.servingClusters().size());
        });
    }

    @Test
    void rebuildDidNotExpectToLoseWrites_newerDataIsDiscardedOnlyWithConsent() {
        assertRepaired(2, cluster -> {
            cluster.fixture.clients.stop();
            cluster.fixture.settle();
            SimulatedHost.DiskImage image = cluster.host1.saveDiskImage();
            cluster.write(cluster.host2, LOST_WRITES);
            cluster.host2.unit().stopManually();
            cluster.fixture.settle();
            cluster.host1.restoreDiskImage(image);
            cluster.fixture.await("the host is up", cluster.host1::isAgentResponsive);
            cluster.fixture.settle();
            cluster.runWithConsent(cluster.host1, "etcd-agentctl rebuild");
            cluster.fixture.settle();

            cluster.run(cluster.host2, "join http://host1:2379 --yes", Outcome.REFUSED);
        });
    }

    @Test
    void memberIsRolledBackDuringDefragmentation_startIsNotSuggested() {
        assertRepaired(3, cluster -> {
            SimulatedHost host = cluster.host1;
            SimulatedHost.DiskImage image = host.saveDiskImage();
            cluster.write(cluster.host2, LOST_WRITES);
            String id = cluster.fixture
                    .submit(host, OperationRequest.of(OperationKind.DEFRAGMENT))
                    .orElseThrow();
            assertTrue(cluster.fixture.awaitDuringOperation(
                    host, cluster.fixture.node(host)::isDefragmenting, "the defragmentation"));
            host.restoreDataImage(image);
            cluster.fixture.await("the host is up", host::isAgentResponsive);
            cluster.fixture.settle();

            List<NextStep> steps = cluster.run(host, "unlock " + id + " --reason test", Outcome.REFUSED);

            assertEquals(List.of(NextStep.findCause()), steps);
        });
    }

    /** An agent that misses its replacement cannot find the cluster again, and may be used to rebuild it. */
    @Test
    void hostJoins_otherAgentsLearnOfItImmediately() {
        assertRepaired(3, cluster -> {
            cluster.joinUntil(Phase.BOOTSTRAP);
            cluster.fixture.scheduler.sleep(Duration.ofSeconds(3), "await a health check");

            for (SimulatedHost host : List.of(cluster.host1, cluster.host2, cluster.host3)) {
                HealthReport cached = host.call(api -> api.health().health()).orElseThrow();
                assertEquals(4, cached.members().size(), host.name());
            }
        });
    }

    @Test
    void clusterIsRolledBackToNoSpaceAlarm() {
        assertRepaired(3, cluster -> {
            assertTrue(cluster.fixture.clients.exceedQuota().isPresent());
            cluster.fixture.settle();
            Map<SimulatedHost, SimulatedHost.DiskImage> images = new LinkedHashMap<>();
            cluster.fixture.hosts.forEach(host -> images.put(host, host.saveDiskImage()));
            cluster.repair();
            cluster.write(cluster.host1, LOST_WRITES);
            cluster.fixture.settle();
            cluster.fixture.settle();
            images.forEach(SimulatedHost::restoreDataImage);
            cluster.fixture.await(
                    "the hosts are up", () -> images.keySet().stream().allMatch(SimulatedHost::isAgentResponsive));
        });
    }

    @Test
    void recreatedClusterHasNoSpaceAlarm() {
        assertRepaired(1, cluster -> {
            cluster.host1.unit().stopManually();
            cluster.host1.wipeData();
            cluster.host1.changeSettings(settings -> settings.withToken("recreated"));
            cluster.host1.unit().startManually();
            cluster.fixture.settle();
            assertTrue(cluster.fixture.clients.exceedQuota().isPresent());
            cluster.fixture.settle();

            List<String> advice = commandsOf(
                    cluster.shell.run(cluster.host1, "etcd-agentctl health").steps());

            assertTrue(advice.get(0).endsWith("alarm disarm"), advice::toString);
        });
    }

    @ParameterizedTest
    @EnumSource(names = {"STOP", "RESTART"})
    void ownerOfRecordIsWipedDuringNoSpaceAlarm(OperationKind kind) {
        assertRepaired(3, cluster -> {
            SimulatedHost host = cluster.host1;
            cluster.fixture.submit(host, OperationRequest.of(kind));
            assertTrue(cluster.fixture.awaitDuringOperation(host, host.unit()::isStopped, "the stop"));
            host.wipeData();
            cluster.fixture.settle();
            assertTrue(cluster.fixture.clients.exceedQuota().isPresent());
        });
    }

    @ParameterizedTest
    @ValueSource(ints = {2, 3, 5})
    void joinedHostIsReinstalledAndKnowsNoPeers(int size) {
        assertRepaired(size, cluster -> {
            SimulatedHost host = cluster.joinUntil(Phase.VERIFY);
            cluster.fixture.awaitIdle(host);
            cluster.inventory.recordDiskReplacement(host, Instant.MIN);
            host.wipeDisk();
            host.unit().setEnabled(false);
            cluster.repair();

            assertEquals(
                    size + 1,
                    cluster.fixture.etcd.servingClusters().get(0).hosts().size());
            assertTrue(cluster.fixture.node(host).hasQuorum());
        });
    }

    @Test
    void diskIsRolledBackToBeforeAllMembersWereReplaced() {
        assertRepaired(3, cluster -> {
            SimulatedHost.DiskImage image = cluster.host3.saveDiskImage();
            for (SimulatedHost host : cluster.fixture.hosts) {
                cluster.wipe(host);
                cluster.repair();
            }
            cluster.host3.restoreDiskImage(image);
            cluster.fixture.await("the host is up", cluster.host3::isAgentResponsive);
        });
    }

    @ParameterizedTest
    @ValueSource(ints = {0, LOST_WRITES})
    void forkIsStoppedAndItsAgentHasForgottenTheOtherMembers(int forkWrites) {
        assertRepaired(3, cluster -> {
            SimulatedHost host = cluster.host3;
            cluster.fixture.clients.stop();
            cluster.fork(host);
            cluster.write(host, forkWrites);
            cluster.fixture.scheduler.sleep(Duration.ofMinutes(5), "let the agent record the position");
            host.unit().stopManually();
            host.restartAgent();
            cluster.fixture.settle();

            cluster.run(host, "recover --yes", Outcome.REFUSED);
            cluster.fixture.settle();
            assertEquals(
                    Verdict.HEALTHY,
                    cluster.shell.health(cluster.host1).orElseThrow().verdict(),
                    () -> Shell.summarize(cluster.shell.health(cluster.host1).orElseThrow()));
            assertFalse(cluster.run(host, "diagnose", Outcome.SUCCEEDED).stream()
                    .anyMatch(step -> step.condition() == null && "etcd-agentctl start".equals(step.command())));
        });
    }

    @ParameterizedTest
    @EnumSource(names = {"STOP", "REBOOT_LOCK", "RESTART"})
    void ownerOfRecordIsLostAndRemovedWithEtcdctl(OperationKind kind) {
        assertRepaired(3, cluster -> {
            SimulatedHost host = cluster.host1;
            String id = host.data().orElseThrow().memberId().hex();
            cluster.fixture.submit(host, OperationRequest.of(kind));
            cluster.fixture.awaitDuringOperation(host, host.unit()::isStopped, "the stop");
            cluster.lose(host);
            cluster.fixture.settle();
            assertEquals(
                    Outcome.SUCCEEDED,
                    cluster.shell
                            .run(cluster.host2, "etcdctl member remove " + id)
                            .outcome());
        });
    }

    @Test
    void forkIsAheadOfTheOtherMembers() {
        assertRepaired(3, cluster -> {
            SimulatedHost host = cluster.host3;
            cluster.fixture.clients.stop();
            cluster.fork(host);
            cluster.write(host, LOST_WRITES);
            cluster.fixture.scheduler.sleep(Duration.ofMinutes(5), "let the agent record the position");
            assertEquals(2, cluster.fixture.etcd.servingClusters().size());
        });
    }

    @ParameterizedTest
    @CsvSource({"MOVE_ASIDE, true", "START, true", "START, false", "VERIFY, true", "VERIFY, false"})
    void rebuildLosesItsData_failsAndCanBeRepeated(Phase phase, boolean wiped) {
        assertRepaired(3, cluster -> {
            SimulatedHost host = cluster.host1;
            SimulatedHost.DiskImage image = host.saveDiskImage();
            cluster.run(host, "backup now", Outcome.SUCCEEDED);
            cluster.lose(cluster.host2, cluster.host3);
            cluster.fixture.settle();
            cluster.fixture.submit(
                    host, OperationRequest.of(OperationKind.REBUILD).withAcceptLoss(List.of("host2", "host3")));
            assertTrue(
                    phase == Phase.MOVE_ASIDE
                            ? cluster.fixture.awaitDuringOperation(host, host.unit()::isStartBlocked, "the block")
                            : cluster.fixture.awaitPhase(host, phase));
            if (wiped) {
                host.unit().kill(Duration.ofHours(1));
                host.wipeData();
            } else {
                host.restoreDataImage(image);
            }
            cluster.fixture.await("the host is up", host::isAgentResponsive);
            cluster.fixture.settle();
            cluster.fixture.settle();

            assertEquals(
                    OperationState.FAILED,
                    host.checkpoints().lastOperation().orElseThrow().state());
        });
    }

    @Test
    void rolledBackMemberHasNewPeerUrlAndNoQuorum_startIsNotSuggested() {
        assertRepaired(3, cluster -> {
            SimulatedHost host = cluster.host1;
            SimulatedHost.DiskImage image = host.saveDiskImage();
            cluster.write(cluster.host2, LOST_WRITES);
            cluster.fixture.scheduler.sleep(Duration.ofMinutes(5), "let the agents record the position");
            cluster.lose(cluster.host2, cluster.host3);
            host.restoreDataImage(image);
            cluster.fixture.await(
                    "the rollback is reported",
                    () -> cluster.shell.health(host).stream()
                            .flatMap(report -> report.members().stream())
                            .anyMatch(member -> member.verdict() == HealthReport.MemberVerdict.ROLLED_BACK));
            host.unit().stopManually();
            cluster.changePeerUrl(host);
            cluster.fixture.settle();

            assertFalse(
                    commandsOf(cluster.run(host, "restart", Outcome.REFUSED)).contains("etcd-agentctl start"));
        });
    }

    @Test
    void oldClusterIsBootstrappedAgainAndListsFormerPeerUrlOfRebuiltHost() {
        assertRepaired(3, cluster -> {
            cluster.lose(cluster.host2, cluster.host3);
            cluster.repair();
            cluster.changePeerUrl(cluster.host1);
            cluster.fixture.settle();
            cluster.followAdvice(cluster.host1);
            cluster.host1.restartAgent();
            cluster.host2.wipeDisk();
            cluster.host3.wipeDisk();
            cluster.restoreOldCluster();

            cluster.runWithConsent(cluster.host1, cluster.advice(cluster.host2).get(0));
            assertEquals(1, cluster.fixture.etcd.servingClusters().size());
        });
    }

    @ParameterizedTest
    @ValueSource(ints = {3, 5})
    void emptyMemberBootstrapsOtherClusterDuringMaintenance(int size) {
        assertRepaired(size, cluster -> {
            SimulatedHost host = cluster.host3;
            cluster.run(host, "stop", Outcome.SUCCEEDED);
            host.wipeData();
            // With another peer URL, etcd does not find its former member and bootstraps a cluster with another ID.
            host.changeSettings(settings ->
                    settings.withInitialCluster(settings.initialCluster().replace("host3:2380", "host3:2381")));
            cluster.changePeerUrl(host);
            host.unit().startManually();
            cluster.fixture.settle();
            assertTrue(host.data().isPresent());

            assertEquals(List.of("etcd-agentctl health"), commandsOf(cluster.run(host, "start", Outcome.REFUSED)));
        });
    }

    /** The former member exits whenever the survivor rejects it, so it keeps running only during the rebuild. */
    @ParameterizedTest
    @ValueSource(ints = {0, 3, 6, 9})
    void replacedMemberIsBootstrappedAgainAndQuorumIsLost(int delaySeconds) {
        assertRepaired(3, cluster -> {
            SimulatedHost host = cluster.host1;
            host.unit().setRestartPolicy(RestartPolicy.ALWAYS);
            cluster.wipe(host);
            cluster.fixture.settle();
            cluster.run(host, "recover --yes", Outcome.SUCCEEDED);
            cluster.lose(cluster.host2);
            host.wipeDisk();
            cluster.fixture.scheduler.sleep(Duration.ofSeconds(delaySeconds), "shift the restart loop");
        });
    }

    @Test
    void reinstalledHostDoesNotRecognizeRebuiltCluster_rebuildIsRefused() {
        assertRepaired(3, cluster -> {
            cluster.lose(cluster.host2, cluster.host3);
            cluster.repair();
            cluster.changePeerUrl(cluster.host1);
            cluster.fixture.settle();
            cluster.followAdvice(cluster.host1);
            cluster.host3.wipeDisk();
            cluster.inventory.setLost(cluster.host3, false);
            cluster.host3.powerOn();
            cluster.fixture.settle();

            cluster.run(cluster.host3, REBUILD, Outcome.REFUSED);
        });
    }

    @ParameterizedTest
    @EnumSource(names = {"START", "CATCH_UP", "PROMOTE"})
    void recoveryIsInterruptedAndDeadMemberReturnsAsFork(Phase phase) {
        assertRepaired(3, cluster -> {
            SimulatedHost host = cluster.host1;
            SimulatedHost.DiskImage image = host.saveDiskImage();
            cluster.wipe(host);
            cluster.fixture.settle();
            cluster.fixture.submit(host, OperationRequest.of(OperationKind.RECOVER));
            assertTrue(cluster.fixture.awaitPhase(host, phase));
            cluster.lose(cluster.host2, cluster.host3);
            host.setForceNewCluster();
            host.restoreDataImage(image);
            cluster.fixture.await("the fork is serving", cluster.fixture.node(host)::hasQuorum);
            host.repairSettings();
        });
    }
}
