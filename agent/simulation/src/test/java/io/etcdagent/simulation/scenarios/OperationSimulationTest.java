package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.http.ApiException;
import io.etcdagent.daemon.api.http.Caller;
import io.etcdagent.daemon.api.http.Role;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.protocol.BackupRequest;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.UnlockRequest;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.simulation.etcd.EtcdData;
import io.etcdagent.simulation.etcd.EtcdNode;
import io.etcdagent.simulation.etcd.NodeSettings;
import io.etcdagent.simulation.etcd.SimulatedEtcd;
import io.etcdagent.simulation.host.SimulatedAgent;
import io.etcdagent.simulation.host.SimulatedDisk;
import io.etcdagent.simulation.host.SimulatedDisk.Area;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.host.SimulatedUnit;
import io.etcdagent.simulation.kernel.Scheduler;
import java.time.Duration;
import java.util.EnumSet;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * Runs each operation that changes data or membership in its intended scenario. Just before a random
 * change to a file, the agent crashes, or its host loses power, disk space or connectivity. The operation is repeated
 * if it was undone, and must reach its goal without losing an acknowledged write or creating a second cluster.
 */
@Tag("ci")
class OperationSimulationTest {

    private static final List<String> HOSTS = List.of("host1", "host2", "host3");
    private static final String TOKEN = "production";
    private static final Caller OPERATOR = new Caller("op", Role.OPERATE);
    private static final Duration POLL_INTERVAL = Duration.ofSeconds(5);
    private static final Duration TIMEOUT = Duration.ofMinutes(20);

    /** Exceeds the time for which etcd rejects a membership change after a member has connected. */
    private static final Duration SETTLE_TIME = Duration.ofSeconds(20);

    /** The number of file changes of the longest operation, in either area. */
    private static final int MAX_FILE_CHANGES = 100;

    private enum Case {
        RECOVER_WIPED,
        RECOVER_ROLLED_BACK,
        REBUILD_FROM_DISK,
        REBUILD_FROM_BACKUP,
        JOIN,
        JOIN_REPLACE,
        LEAVE,
        REMOVE,
        DEFRAGMENT,
        CLEAR_ALARM
    }

    private enum Faults {
        NONE,
        /** One random fault, just before a random change to a file. */
        RANDOM,
        /** The agent is killed before and after it checkpoints each phase for the first time. */
        EVERY_PHASE
    }

    /** The state that must be unchanged after an operation is undone. */
    private record Footprint(
            Optional<MemberList> members,
            Optional<MemberId> dataOwner,
            boolean startBlocked,
            List<String> movedAside,
            List<KeyValue> records) {}

    private static OperationRequest overriding(GateId gate, OperationRequest request) {
        return request.withOverrides(List.of(gate.wireName())).withReason("confirmed by the operator");
    }

    private static final class Cluster {
        private final Scheduler scheduler;
        private final SimulatedEtcd etcd;
        private final SimulatedClients clients;
        private final List<SimulatedHost> hosts;
        private final SimulatedHost host;
        private final SimulatedHost peer;
        private final Faults faults;
        private long checkedChangeCount;

        private Cluster(Scheduler scheduler, Faults faults) {
            this.scheduler = scheduler;
            this.faults = faults;
            etcd = new SimulatedEtcd(scheduler);
            hosts = SimulatedHost.createCluster(scheduler, etcd, HOSTS, settings -> settings.withToken(TOKEN));
            host = hosts.get(0);
            peer = hosts.get(1);
            clients = new SimulatedClients(scheduler, etcd);
            scheduler.addInvariant("at most one cluster serves", this::isAtMostOneServing);
            clients.start(Duration.ofSeconds(3));
            settle();
        }

        private boolean isAtMostOneServing() {
            boolean unchanged = checkedChangeCount == etcd.changeCount();
            checkedChangeCount = etcd.changeCount();
            return unchanged || etcd.servingClusters().size() <= 1;
        }

        private void settle() {
            scheduler.sleep(SETTLE_TIME, "settle");
        }

        private EtcdData data() {
            return etcd.servingClusters().get(0).data();
        }

        private List<String> voters() {
            return etcd.servingClusters().stream()
                    .flatMap(cluster -> cluster.data().members().voters().stream())
                    .map(Member::name)
                    .sorted()
                    .toList();
        }

        private SimulatedHost newSpare() {
            SimulatedHost spare = SimulatedHost.createSpare(
                    scheduler,
                    etcd,
                    NodeSettings.of("host4", List.of("host1", "host2", "host3", "host4"))
                            .withExisting(true));
            settle();
            return spare;
        }

        private OperationRequest joinRequest() {
            return OperationRequest.of(OperationKind.JOIN)
                    .withEndpoint(peer.agentEndpoint().toString());
        }

        /** Submits the request until it has reached its goal. Without a fault, the first attempt must succeed. */
        private void run(SimulatedHost target, OperationRequest request, BooleanSupplier goal) throws ApiException {
            if (faults == Faults.NONE) {
                submit(target, request);
                awaitIdle(target);
                OperationView operation = lastOperation(target);
                assertEquals(OperationState.SUCCEEDED, operation.state(), operation.toString());
                assertTrue(goal.getAsBoolean());
                return;
            }
            if (faults == Faults.RANDOM) {
                armFault(target);
            } else {
                killInEveryPhase(target);
            }
            long deadline = scheduler.deadlineAfter(TIMEOUT);
            while (!goal.getAsBoolean()) {
                assertTrue(scheduler.nanos() < deadline, "the operation did not reach its goal");
                if (request.kind() == OperationKind.RECOVER
                        && etcd.node(target.name()).hasQuorum()) {
                    // A reboot before the start inhibitor brings the old member back, and ends its recovery.
                    target.unit().stopManually();
                    settle();
                }
                Footprint before = footprint(target);
                try {
                    // A join that was undone may have removed the member that it replaces.
                    submit(
                            target,
                            request.member() == null || voters().contains(request.member())
                                    ? request
                                    : request.withMember(null));
                } catch (ApiException e) {
                    scheduler.record("refused:", e.problem());
                }
                awaitIdle(target);
                target.disk().runBeforeChange(Area.DATA, 0, () -> {});
                settle();
                if (!goal.getAsBoolean()
                        && faults == Faults.EVERY_PHASE
                        && List.of(OperationKind.RECOVER, OperationKind.JOIN).contains(request.kind())) {
                    assertEquals(before, footprint(target), "the operation was not undone completely");
                }
            }
        }

        private Footprint footprint(SimulatedHost target) {
            return new Footprint(
                    peer.data().map(EtcdData::members),
                    target.data().map(EtcdData::memberId),
                    target.unit().isStartBlocked(),
                    movedAside(target),
                    etcd.committedKeys(SimulatedAgent.KEYS.disruption()));
        }

        /** Returns the data that is staged or was moved aside. */
        private static List<String> movedAside(SimulatedHost target) {
            return target.allCopies().stream()
                    .map(SimulatedHost.DataCopy::path)
                    .filter(path -> path.startsWith(SimulatedDisk.DATA_DIRECTORY)
                            && !path.startsWith(SimulatedDisk.DATA_DIRECTORY + "/member/"))
                    .toList();
        }

        private static void killInEveryPhase(SimulatedHost target) {
            target.checkpoints().beforeWrite(killOncePerPhase(target));
            target.checkpoints().afterWrite(killOncePerPhase(target));
        }

        private static Consumer<OperationCheckpoint> killOncePerPhase(SimulatedHost target) {
            Set<Phase> phases = EnumSet.noneOf(Phase.class);
            return checkpoint -> {
                if (phases.add(checkpoint.phase())) {
                    target.crash(Duration.ofSeconds(1));
                }
            };
        }

        private void armFault(SimulatedHost target) {
            Random random = scheduler.random();
            Area area = random.nextBoolean() ? Area.DATA : Area.STATE;
            int changes = 1 + random.nextInt(1 + random.nextInt(MAX_FILE_CHANGES));
            Duration duration = scheduler.randomLogDuration(Duration.ofMinutes(8));
            target.disk()
                    .runBeforeChange(
                            area,
                            changes,
                            switch (random.nextInt(6)) {
                                case 0, 1 -> target::reboot;
                                case 2, 3 -> () -> target.crash(duration);
                                case 4 ->
                                    () -> {
                                        target.fillDisk(area);
                                        scheduler.schedule(duration, target::freeDisk);
                                    };
                                default ->
                                    () -> {
                                        etcd.isolate(target.name());
                                        scheduler.schedule(duration, etcd::healPartitions);
                                    };
                            });
        }

        private Optional<OperationView> submit(SimulatedHost target, OperationRequest request) throws ApiException {
            return target.call(api -> api.operations().start(request, Optional.empty(), OPERATOR));
        }

        private OperationView lastOperation(SimulatedHost target) throws ApiException {
            return target.call(api -> api.operations().operations().get(0)).orElseThrow();
        }

        private void awaitIdle(SimulatedHost target) {
            long deadline = scheduler.deadlineAfter(TIMEOUT);
            do {
                assertTrue(scheduler.nanos() < deadline, "the operation did not finish");
                scheduler.sleep(POLL_INTERVAL, "await the operation");
            } while (!target.isIdle() || hasUnfinishedMembershipChange(target));
        }

        private static boolean hasUnfinishedMembershipChange(SimulatedHost target) {
            return target.checkpoints()
                    .storedCheckpoint()
                    .filter(checkpoint -> checkpoint.state() == OperationState.RUNNING
                            && checkpoint.kind().changesMembership())
                    .isPresent();
        }

        private void assertDiagnosis(SimulatedHost target, DiagnosisId expected) throws Exception {
            assertEquals(
                    expected.wireName(),
                    target.call(api -> api.health().diagnosis())
                            .orElseThrow()
                            .reasons()
                            .get(0)
                            .id());
        }

        private void recover(SimulatedHost target, ClusterId clusterId) throws Exception {
            Optional<EtcdData> oldData = target.data();
            OperationRequest request = target == host
                    ? OperationRequest.of(OperationKind.RECOVER)
                    : OperationRequest.of(OperationKind.JOIN)
                            .withEndpoint(host.agentEndpoint().toString());
            // After a fault, systemd may bootstrap a wiped member again, and its data then looks intact.
            // A survivor that lags behind the source of a rebuild cannot prove that it has the same history.
            run(
                    target,
                    faults == Faults.RANDOM || target != host
                            ? request.withAcceptLoss(List.of(target.name()))
                            : request,
                    () -> etcd.node(target.name()).hasQuorum()
                            && voters().contains(target.name())
                            && target.data().orElseThrow().clusterId().equals(clusterId)
                            && !target.data().map(EtcdData::memberId).equals(oldData.map(EtcdData::memberId)));
        }

        private void rebuild(Optional<String> backup) throws Exception {
            ClusterId oldId = peer.data().orElseThrow().clusterId();
            run(
                    host,
                    OperationRequest.newCluster(backup.orElse(null))
                            .withAcceptLoss(
                                    backup.isPresent()
                                            ? List.of("host1", "host2", "host3")
                                            : List.of("host2", "host3")),
                    () -> voters().equals(List.of("host1")));
            assertNotEquals(oldId, data().clusterId());
        }

        private void stopClients() {
            clients.stop();
            settle();
        }

        private void assertHealthyWithoutLoss() throws Exception {
            long deadline = scheduler.deadlineAfter(TIMEOUT);
            SimulatedHost observer = voters().contains(peer.name()) ? peer : host;
            while (!observer.call(api -> api.health().freshHealth().cluster().verdict())
                    .equals(Optional.of(Verdict.HEALTHY))) {
                assertTrue(scheduler.nanos() < deadline, "the cluster did not become healthy");
                settle();
            }
            assertEquals(List.of(), clients.missingFrom(data()));
        }

        private void simulate(Case testCase) throws Exception {
            SimulatedHost third = hosts.get(2);
            ClusterId clusterId = data().clusterId();
            switch (testCase) {
                case RECOVER_WIPED -> {
                    host.wipeData();
                    host.unit().kill(Duration.ofSeconds(1));
                    settle();
                    assertDiagnosis(host, DiagnosisId.WIPED);
                    recover(host, clusterId);
                }
                case RECOVER_ROLLED_BACK -> {
                    SimulatedHost.DiskImage image = host.saveDiskImage();
                    scheduler.sleep(Duration.ofMinutes(4), "write after the image");
                    host.restoreDataImage(image);
                    awaitIdle(host);
                    settle();
                    host.unit().stopManually();
                    settle();
                    assertDiagnosis(host, DiagnosisId.ROLLED_BACK);
                    recover(host, clusterId);
                }
                case REBUILD_FROM_DISK -> {
                    peer.unit().stopManually();
                    third.unit().stopManually();
                    settle();
                    rebuild(Optional.empty());
                    recover(peer, data().clusterId());
                    settle();
                    recover(third, data().clusterId());
                }
                case REBUILD_FROM_BACKUP -> {
                    stopClients();
                    host.call(api -> api.backupStarter().start(BackupRequest.CREATE));
                    settle();
                    hosts.forEach(member -> member.unit().stopManually());
                    settle();
                    host.wipeData();
                    rebuild(Optional.of(host.allCopies().get(0).name()));
                }
                case JOIN -> run(newSpare(), joinRequest(), () -> voters().contains("host4"));
                case JOIN_REPLACE -> {
                    third.powerOff();
                    run(
                            newSpare(),
                            overriding(GateId.HOST_LOST, joinRequest().withMember("host3")),
                            () -> voters().equals(List.of("host1", "host2", "host4")));
                }
                case LEAVE ->
                    run(
                            host,
                            OperationRequest.of(OperationKind.LEAVE).withAllowOutage(true),
                            () -> voters().equals(List.of("host2", "host3"))
                                    && host.unit().isStartBlocked());
                case REMOVE -> {
                    third.powerOff();
                    settle();
                    run(
                            host,
                            overriding(
                                    GateId.HOST_LOST,
                                    OperationRequest.of(OperationKind.REMOVE).withMember("host3")),
                            () -> voters().equals(List.of("host1", "host2")));
                }
                case DEFRAGMENT -> {
                    clients.writeHistory(500L << 20);
                    etcd.connections(host.name(), scheduler.newProcess("client"))
                            .get(host.agentEndpoint())
                            .compact(data().revision(), TIMEOUT);
                    settle();
                    run(
                            host,
                            OperationRequest.of(OperationKind.DEFRAGMENT),
                            () -> host.data().orElseThrow().dbSize() < 100L << 20);
                }
                case CLEAR_ALARM -> {
                    clients.exceedQuota();
                    settle();
                    assertNotEquals(List.of(), data().alarms());
                    run(
                            host,
                            OperationRequest.of(OperationKind.CLEAR_ALARM),
                            () -> data().alarms().isEmpty());
                }
            }
            assertHealthyWithoutLoss();
        }
    }

    @ParameterizedTest
    @EnumSource
    @Tag("sample")
    void operation_withoutFault_succeeds(Case testCase) {
        Scheduler.runMany(1, scheduler -> new Cluster(scheduler, Faults.NONE).simulate(testCase));
    }

    @ParameterizedTest
    @EnumSource(names = {"RECOVER_ROLLED_BACK", "REBUILD_FROM_DISK"})
    void operation_agentKilledInEveryPhase_isUndoneOrResumed(Case testCase) {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler, Faults.EVERY_PHASE);

            cluster.simulate(testCase);

            assertEquals(1, Cluster.movedAside(cluster.host).size(), "the old data must be kept exactly once");
        });
    }

    @ParameterizedTest
    @EnumSource(names = {"QUEUE", "CHECK", "RECORD"})
    void join_rebootAfterSwitchToRebuiltCluster_canBeRepeated(Phase phase) {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler, Faults.NONE);
            SimulatedHost peer = cluster.peer;
            peer.unit().stopManually();
            cluster.hosts.get(2).powerOff();
            cluster.settle();
            cluster.rebuild(Optional.empty());
            ClusterId rebuiltId = cluster.data().clusterId();
            peer.checkpoints().afterWrite(checkpoint -> {
                if (checkpoint.phase() == phase && peer.isInFirstBoot()) {
                    peer.reboot();
                }
            });
            cluster.submit(
                    peer,
                    OperationRequest.of(OperationKind.JOIN)
                            .withEndpoint(cluster.host.agentEndpoint().toString()));
            cluster.awaitIdle(peer);
            peer.unit().startManually();
            cluster.settle();
            assertNotEquals(EtcdNode.Phase.DOWN, cluster.etcd.node(peer.name()).phase());

            cluster.recover(peer, rebuiltId);
        });
    }

    @Test
    void join_restartLoopWithoutData_succeeds() {
        Scheduler.runMany(3, scheduler -> {
            Cluster cluster = new Cluster(scheduler, Faults.NONE);
            SimulatedHost spare = cluster.newSpare();
            spare.unit().startManually();
            scheduler.sleep(scheduler.randomDuration(SETTLE_TIME, SETTLE_TIME.multipliedBy(2)), "let etcd fail");
            assertTrue(cluster.etcd.node(spare.name()).startCount() > 1);

            cluster.run(spare, cluster.joinRequest(), () -> cluster.voters().contains(spare.name()));
            cluster.assertHealthyWithoutLoss();
        });
    }

    static void crashScenario(Scheduler scheduler) throws Exception {
        Case testCase = Case.values()[scheduler.random().nextInt(Case.values().length)];
        scheduler.record("case", testCase);
        new Cluster(scheduler, Faults.RANDOM).simulate(testCase);
    }

    @Test
    void operation_faultAtFileChange_reachesGoal() {
        Scheduler.runMany(Scheduler.longRuns(20), OperationSimulationTest::crashScenario);
    }

    @Test
    void unlock_ownerIsGone_removesRecord() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler, Faults.NONE);
            SimulatedUnit unit = cluster.host.unit();
            String id = cluster.submit(cluster.host, OperationRequest.of(OperationKind.STOP))
                    .orElseThrow()
                    .id();
            cluster.awaitIdle(cluster.host);
            cluster.host.crash(Duration.ofDays(1));
            unit.startManually();
            scheduler.sleep(Duration.ofMinutes(1), "await lease expiry");

            cluster.peer.call(api -> api.locks().unlock(new UnlockRequest(id, "the agent is gone", true), OPERATOR));

            assertEquals(List.of(), cluster.etcd.committedKeys(SimulatedAgent.KEYS.disruption()));
        });
    }

    @Test
    void clearAlarm_peerSendsSnapshot_failsUntilTransferEnds() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler, Faults.NONE);
            OperationRequest request = OperationRequest.of(OperationKind.CLEAR_ALARM);
            EtcdNode sender = cluster.etcd.node(cluster.peer.name());
            scheduler.addInvariant(
                    "a sender is not defragmented", () -> sender.snapshotsInFlight() == 0 || !sender.isDefragmenting());
            cluster.clients.exceedQuota();
            cluster.settle();
            sender.setSnapshotsInFlight(1);

            cluster.submit(cluster.host, request);
            cluster.awaitIdle(cluster.host);

            assertEquals(
                    OperationState.FAILED, cluster.lastOperation(cluster.host).state());
            sender.setSnapshotsInFlight(0);
            cluster.run(cluster.host, request, () -> cluster.data().alarms().isEmpty());
        });
    }
}
