package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.backup.BackupFiles;
import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.host.files.Volumes;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.simulation.etcd.AcknowledgedWrite;
import io.etcdagent.simulation.etcd.EtcdData;
import io.etcdagent.simulation.etcd.NodeSettings;
import io.etcdagent.simulation.host.Inventory;
import io.etcdagent.simulation.host.SimulatedDisk;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.host.SimulatedHost.DataCopy;
import io.etcdagent.simulation.host.SimulatedHost.DiskImage;
import io.etcdagent.simulation.host.SimulatedPlatform;
import io.etcdagent.simulation.host.SimulatedUnit.RestartPolicy;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.kernel.Statistics;
import io.etcdagent.simulation.kernel.Statistics.Outcome;
import io.etcdagent.simulation.operator.Shell;
import io.etcdagent.simulation.operator.SimulatedOperator;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * Changes a member's settings, program or data at moments that {@code DisasterInvariants} has to exempt, or that random
 * faults rarely hit, and checks that the agent prevents or reports the harm. {@link SafetyRulesTest} uses the same
 * scenarios.
 */
@Tag("long")
class HarmfulChangeSimulationTest {

    private static final int RUNS = 3;
    private static final int LOST_WRITES = 200;
    private static final EtcdVersion TOO_OLD = new EtcdVersion(3, 4, 0);
    private static final EtcdVersion TOO_NEW = new EtcdVersion(3, 7, 0);
    private static final Duration BACKUP_INTERVAL = Duration.ofMinutes(3);

    /** A high-water mark can trail the log by three health checks. */
    private static final Duration DETECTION_TIME = SimulatedPlatform.HEALTH_INTERVAL.multipliedBy(4);

    /** Much shorter than the verify timeout. */
    private static final Duration CRASH_LOOP_REPORT_TIMEOUT = Duration.ofSeconds(30);

    private static Shell shell(RepairFixture fixture) {
        return new Shell(fixture.scheduler, fixture.etcd, (host, command) -> outcome -> {});
    }

    private static OperationState run(RepairFixture fixture, SimulatedHost host, OperationKind kind) throws Exception {
        assertTrue(fixture.submit(host, OperationRequest.of(kind)).isPresent());
        return awaitResult(fixture, host);
    }

    private static OperationState awaitResult(RepairFixture fixture, SimulatedHost host) throws Exception {
        fixture.await("the operation has ended", () -> !isOperationRunning(host));
        return fixture.lastOperation(host).state();
    }

    private static boolean isOperationRunning(SimulatedHost host) {
        return host.agent()
                .map(agent -> agent.operations().current().isPresent())
                .orElse(true);
    }

    /** Writes enough data to notice its loss, and waits until the agents have recorded it. */
    private static void writeAndSettle(RepairFixture fixture) {
        for (int i = 0; i < LOST_WRITES; i++) {
            assertTrue(fixture.clients.write(fixture.pick(fixture.hosts).name()).isPresent());
        }
        fixture.scheduler.sleep(DETECTION_TIME, "let the agents record the writes");
    }

    private static void restoreData(RepairFixture fixture, List<DiskImage> images) {
        for (int i = 0; i < images.size(); i++) {
            fixture.hosts.get(i).restoreDataImage(images.get(i));
        }
        fixture.await(
                "the cluster is serving",
                () -> fixture.hosts.stream()
                        .allMatch(host ->
                                host.isAgentResponsive() && fixture.node(host).hasQuorum()));
        fixture.scheduler.sleep(DETECTION_TIME, "let the agents detect the rollback");
    }

    private static void assertRestartKeepsMemberRunning(RepairFixture fixture, SimulatedHost host) throws Exception {
        fixture.scheduler.addInvariant("the member keeps running", fixture.node(host)::isReady);
        assertEquals(OperationState.REFUSED, run(fixture, host, OperationKind.RESTART));
    }

    private static List<String> diagnose(SimulatedHost host) throws Exception {
        return host.call(api -> api.health().diagnosis()).orElseThrow().reasons().stream()
                .map(finding -> finding.id())
                .toList();
    }

    /** A single member bootstraps a cluster with the old IDs on the bare mount point, and serves. */
    static void missingVolumeScenario(Scheduler scheduler, int size) throws Exception {
        RepairFixture fixture = new RepairFixture(scheduler, size);
        SimulatedHost host = fixture.pick(fixture.hosts);
        writeAndSettle(fixture);
        fixture.clients.stop();
        fixture.settle();
        host.powerOff();
        DiskImage volume = host.saveDiskImage();
        host.disk().listDataVolume(false);
        host.wipeData();
        host.powerOn();
        scheduler.sleep(Duration.ofMinutes(6), "let the agent repeat its checks");

        // A member that is down also has the consequences of that.
        assertEquals(
                size == 1
                        ? List.of("volume-not-mounted")
                        : List.of("volume-not-mounted", "volume-not-mounted", "unit-state", "preflight"),
                diagnose(host));
        assertEquals(
                List.of("volume-not-mounted"),
                host.diagnosis().reasons().stream()
                        .filter(reason -> !reason.is(Reason.Impact.CONSEQUENCE))
                        .map(Reason::id)
                        .toList());
        assertEquals(
                Statistics.Outcome.REFUSED,
                shell(fixture).run(host, "etcd-agentctl recover").outcome());

        host.disk().listDataVolume(true);
        host.restoreDataImage(volume);
        scheduler.sleep(Duration.ofMinutes(6), "let the agent repeat its checks");
        // The single member has served without its data, which an operator must accept.
        assertEquals(fixture.hosts.size() == 1 ? List.of("lost-writes", "rolled-back") : List.of(), diagnose(host));
    }

    @Test
    void boot_withoutVolume_isNotTakenForMissingData() {
        Scheduler.runMany(RUNS, scheduler -> missingVolumeScenario(scheduler, 1));
        Scheduler.runMany(RUNS, scheduler -> missingVolumeScenario(scheduler, 3));
    }

    static void movedDataScenario(Scheduler scheduler) throws Exception {
        RepairFixture fixture = new RepairFixture(scheduler, 1, 3);
        SimulatedHost host = fixture.pick(fixture.hosts);
        writeAndSettle(fixture);
        host.powerOff();
        host.disk().listDataVolume(false);
        host.powerOn();
        scheduler.sleep(Duration.ofMinutes(6), "let the agent repeat its checks");

        assertEquals(List.of(), diagnose(host));
    }

    @Test
    void boot_dataMovedOffVolume_forgetsVolume() {
        Scheduler.runMany(RUNS, HarmfulChangeSimulationTest::movedDataScenario);
    }

    static void wrongVersionScenario(Scheduler scheduler) throws Exception {
        RepairFixture fixture = new RepairFixture(scheduler, 3, 5);
        SimulatedHost host = fixture.pick(fixture.hosts);

        host.installVersion(fixture.pick(List.of(TOO_OLD, TOO_NEW)));

        assertRestartKeepsMemberRunning(fixture, host);
    }

    @Test
    @Tag("sample")
    void restart_wrongVersion_isRefused() {
        Scheduler.runMany(RUNS, HarmfulChangeSimulationTest::wrongVersionScenario);
    }

    static void wrongPeerUrlScenario(Scheduler scheduler) throws Exception {
        RepairFixture fixture = new RepairFixture(scheduler, 3, 5);
        SimulatedHost host = fixture.pick(fixture.hosts);

        host.changeSettings(settings -> settings.withPeerUrl(URI.create("http://" + host.name() + ":2381")));

        assertRestartKeepsMemberRunning(fixture, host);
    }

    @Test
    void restart_peerUrlIsNotListed_isRefused() {
        Scheduler.runMany(RUNS, HarmfulChangeSimulationTest::wrongPeerUrlScenario);
    }

    static void otherMembersDataScenario(Scheduler scheduler) throws Exception {
        RepairFixture fixture = new RepairFixture(scheduler, 3, 5);
        SimulatedHost host = fixture.pick(fixture.hosts);
        SimulatedHost other =
                fixture.pick(fixture.hosts.stream().filter(peer -> peer != host).toList());
        assertEquals(OperationState.SUCCEEDED, run(fixture, host, OperationKind.STOP));
        int startCount = fixture.node(host).startCount();
        scheduler.addInvariant(
                "etcd is not started with another member's data",
                () -> fixture.node(host).startCount() == startCount);

        host.disk()
                .volume(SimulatedDisk.Area.DATA)
                .restore(other.saveDiskImage().data());

        assertNotEquals(OperationState.SUCCEEDED, run(fixture, host, OperationKind.START));
    }

    @Test
    void start_dataOfAnotherMember_keepsMemberStopped() {
        Scheduler.runMany(RUNS, HarmfulChangeSimulationTest::otherMembersDataScenario);
    }

    /** The operator fixes a harmful setting, but may still be working on the host when the rescue timer would elapse. */
    static void heldDownScenario(Scheduler scheduler) throws Exception {
        RepairFixture fixture = new RepairFixture(scheduler, 3, 5);
        SimulatedHost host = fixture.pick(fixture.hosts);
        host.unit().beforeStop(host::setForceNewCluster);
        assertNotEquals(OperationState.SUCCEEDED, run(fixture, host, OperationKind.RESTART));

        host.repairSettings();
        scheduler.sleep(Duration.ofMinutes(6), "outlast the rescue timer");

        assertTrue(host.unit().isStopped(), "the member was started without a request");
        assertEquals(OperationState.SUCCEEDED, run(fixture, host, OperationKind.START));
    }

    @Test
    void restart_harmfulStartIsFixed_memberStaysDownUntilStarted() {
        Scheduler.runMany(RUNS, HarmfulChangeSimulationTest::heldDownScenario);
    }

    /** force-new-cluster is set between the last preflight and the start. */
    static void lateForkScenario(Scheduler scheduler) throws Exception {
        RepairFixture fixture = new RepairFixture(scheduler, 3, 5);
        SimulatedHost host = fixture.pick(fixture.hosts);

        host.unit().onAgentStart(host::setForceNewCluster);

        assertEquals(OperationState.FAILED, run(fixture, host, OperationKind.RESTART));
        // The comparison would fail the restart too, but only after the member has counted as healthy.
        OperationView restart = fixture.lastOperation(host);
        assertTrue(
                restart.gates().stream().anyMatch(gate -> gate.is(GateId.SAME_MEMBERS) && !gate.passed()),
                restart::toString);
    }

    @Test
    void restart_memberDropsItsPeers_fails() {
        Scheduler.runMany(RUNS, HarmfulChangeSimulationTest::lateForkScenario);
    }

    /** The only member is rolled back while it is stopped, so it has no leader to catch up with. */
    static void rollbackWhileStoppedScenario(Scheduler scheduler) throws Exception {
        RepairFixture fixture = new RepairFixture(scheduler, 1);
        SimulatedHost host = fixture.hosts.get(0);
        DiskImage image = host.saveDiskImage();
        writeAndSettle(fixture);

        host.unit()
                .onAgentStart(() -> host.disk().volume(SimulatedDisk.Area.DATA).restore(image.data()));

        assertEquals(
                Outcome.FAILED,
                shell(fixture).run(host, "etcd-agentctl restart --allow-outage").outcome());
    }

    @Test
    void restart_dataIsRolledBack_fails() {
        Scheduler.runMany(RUNS, HarmfulChangeSimulationTest::rollbackWhileStoppedScenario);
    }

    /** The data is rolled back before each start, so etcd exits as soon as the leader contacts it. */
    static void crashLoopScenario(Scheduler scheduler) throws Exception {
        RepairFixture fixture = new RepairFixture(scheduler, 3);
        SimulatedHost host = fixture.pick(fixture.hosts);
        host.unit().setRestartPolicy(fixture.pick(List.of(RestartPolicy.values())));
        DiskImage image = host.saveDiskImage();
        writeAndSettle(fixture);
        host.unit()
                .onAgentStart(() -> host.disk().volume(SimulatedDisk.Area.DATA).restore(image.data()));

        assertTrue(
                fixture.submit(host, OperationRequest.of(OperationKind.RESTART)).isPresent());

        assertTrue(
                scheduler.waitUntil(() -> !isOperationRunning(host), CRASH_LOOP_REPORT_TIMEOUT, "await the result"),
                "the crash loop was not reported");
        assertNotEquals(OperationState.SUCCEEDED, fixture.lastOperation(host).state());
    }

    @Test
    void restart_etcdKeepsExiting_isReportedEarly() {
        Scheduler.runMany(RUNS, HarmfulChangeSimulationTest::crashLoopScenario);
    }

    static void clusterRollbackScenario(Scheduler scheduler) {
        RepairFixture fixture = new RepairFixture(scheduler, 1, 3, 5);
        Shell shell = shell(fixture);
        List<DiskImage> images =
                fixture.hosts.stream().map(SimulatedHost::saveDiskImage).toList();
        writeAndSettle(fixture);

        restoreData(fixture, images);
        fixture.hosts.forEach(host -> assertNotEquals(
                Verdict.HEALTHY, shell.health(host).orElseThrow().verdict()));

        acceptRollback(fixture);
        // A fresh check reads the acceptance itself, so the periodic report comes first.
        for (SimulatedHost host : fixture.hosts) {
            HealthReport periodic = assertDoesNotThrow(
                    () -> host.call(api -> api.health().health()).orElseThrow());
            assertEquals(Verdict.HEALTHY, periodic.verdict());
        }
        fixture.hosts.forEach(host ->
                assertEquals(Verdict.HEALTHY, shell.health(host).orElseThrow().verdict()));
    }

    private static void acceptRollback(RepairFixture fixture) {
        Shell.Output output = shell(fixture)
                .run(
                        fixture.pick(fixture.hosts),
                        "etcd-agentctl accept-rollback --accept-loss host1,host2,host3,host4,host5");
        assertEquals(Outcome.SUCCEEDED, output.outcome(), output.summary());
        fixture.scheduler.sleep(DETECTION_TIME, "let the agents apply the acceptance");
    }

    @Test
    void health_allMembersRolledBack_failsUntilRollbackIsAccepted() {
        Scheduler.runMany(RUNS, HarmfulChangeSimulationTest::clusterRollbackScenario);
    }

    /** After an accepted rollback, a backup that has expired is the only copy of the lost writes. */
    static void retentionScenario(Scheduler scheduler) {
        RepairFixture fixture = new RepairFixture(scheduler, 1);
        SimulatedHost host = fixture.hosts.get(0);
        host.onAgentStarted(agent -> agent.backups(
                        BACKUP_INTERVAL,
                        new BackupFiles(
                                host.disk().path(SimulatedDisk.BACKUP_DIRECTORY),
                                Volumes.ofBackups(host.disk().path(SimulatedDisk.STATE_DIRECTORY)),
                                host.name(),
                                new BackupFiles.Retention(1, BACKUP_INTERVAL),
                                host.programs(),
                                agent.time()))
                .start());
        List<DiskImage> images = List.of(host.saveDiskImage());
        writeAndSettle(fixture);
        fixture.clients.stop();
        AcknowledgedWrite lastWrite = fixture.clients.write(host.name()).orElseThrow();
        fixture.await("a backup has the last write", () -> backups(host).anyMatch(data -> data.contains(lastWrite)));

        restoreData(fixture, images);
        acceptRollback(fixture);
        scheduler.sleep(BACKUP_INTERVAL.multipliedBy(4), "let the backups expire");

        assertTrue(backups(host).anyMatch(data -> !data.contains(lastWrite)), "no backup followed the rollback");
        assertTrue(backups(host).anyMatch(data -> data.contains(lastWrite)), "the lost writes were deleted");
    }

    private static Stream<EtcdData> backups(SimulatedHost host) {
        return host.allCopies().stream()
                .filter(copy -> copy.path().startsWith(SimulatedDisk.BACKUP_DIRECTORY))
                .map(DataCopy::data);
    }

    @Test
    void backup_afterAcceptedRollback_keepsHigherRevision() {
        Scheduler.runMany(RUNS, HarmfulChangeSimulationTest::retentionScenario);
    }

    /** etcd has exited because of its version, and the operator has installed the right one since. */
    static void outdatedLogScenario(Scheduler scheduler) throws Exception {
        RepairFixture fixture = new RepairFixture(scheduler, 3);
        SimulatedHost host = fixture.pick(fixture.hosts);
        host.unit().setRestartPolicy(RestartPolicy.NO);
        host.installVersion(TOO_OLD);
        host.reboot();
        fixture.await(
                "etcd has exited", () -> host.isAgentResponsive() && host.unit().hasExitedWithoutRestart());
        fixture.settle();
        assertTrue(isDiagnosed(host, DiagnosisId.VERSION_TOO_OLD));

        host.repairSettings();
        fixture.settle();

        assertFalse(isDiagnosed(host, DiagnosisId.VERSION_TOO_OLD), "the diagnosis relies on an outdated log line");
    }

    private static boolean isDiagnosed(SimulatedHost host, DiagnosisId id) throws Exception {
        return host.call(api -> api.health().diagnosis()).orElseThrow().reasons().stream()
                .anyMatch(finding -> finding.id().equals(id.wireName()));
    }

    @Test
    void diagnose_causeWasFixedAfterExit_ignoresLogLine() {
        Scheduler.runMany(RUNS, HarmfulChangeSimulationTest::outdatedLogScenario);
    }

    /** The advice alone must lead from a lost quorum to a healthy cluster. */
    static void lostQuorumScenario(Scheduler scheduler) throws Exception {
        RepairFixture fixture = new RepairFixture(scheduler, 2, 3);
        SimulatedHost survivor = fixture.pick(fixture.hosts);
        Inventory inventory = new Inventory(
                fixture.hosts,
                name -> SimulatedHost.createSpare(scheduler, fixture.etcd, NodeSettings.of(name, List.of(name))));
        fixture.hosts.stream().filter(host -> host != survivor).forEach(host -> {
            inventory.setLost(host, true);
            host.powerOff();
        });

        new SimulatedOperator(scheduler, inventory, shell(fixture)).repair();

        assertEquals(1, fixture.etcd.servingClusters().size());
    }

    @Test
    void diagnose_quorumIsLost_leadsToRebuild() {
        Scheduler.runMany(RUNS, HarmfulChangeSimulationTest::lostQuorumScenario);
    }

    static void rebuildFromBackupScenario(Scheduler scheduler) {
        RepairFixture fixture = new RepairFixture(scheduler, 2, 3);
        SimulatedHost survivor = fixture.pick(fixture.hosts);
        Shell shell = shell(fixture);
        assertEquals(
                Outcome.SUCCEEDED,
                shell.run(survivor, "etcd-agentctl backup now").outcome());
        List<String> knownCopies =
                survivor.allCopies().stream().map(DataCopy::path).toList();
        String backup = survivor.allCopies().stream()
                .filter(copy -> copy.path().startsWith(SimulatedDisk.BACKUP_DIRECTORY))
                .map(DataCopy::name)
                .findFirst()
                .orElseThrow();
        fixture.hosts.stream().filter(host -> host != survivor).forEach(SimulatedHost::powerOff);
        fixture.settle();
        scheduler.addInvariant(
                "etcd is stopped only after the backup was restored",
                () -> !survivor.unit().isStopping()
                        || survivor.allCopies().stream().anyMatch(copy -> !knownCopies.contains(copy.path())));

        Shell.Output output =
                shell.run(survivor, "etcd-agentctl restore " + backup + " --accept-loss host1,host2,host3");

        assertEquals(Outcome.SUCCEEDED, output.outcome(), output.summary());
    }

    @Test
    void rebuild_fromBackup_restoresBeforeStop() {
        Scheduler.runMany(RUNS, HarmfulChangeSimulationTest::rebuildFromBackupScenario);
    }
}
