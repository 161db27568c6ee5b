package io.etcdagent.daemon.restore;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.FaultInjectingAgent;
import io.etcdagent.daemon.InProcessAgent;
import io.etcdagent.protocol.BackupRequest;
import io.etcdagent.protocol.BackupsView;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.HealthReport.MemberVerdict;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.testkit.AgentsSetup;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Commands;
import io.etcdagent.testkit.EtcdBinaries;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.FaultPoints;
import io.etcdagent.testkit.FileTree;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Tests rebuilding a three-member cluster that has permanently lost its quorum. */
@Timeout(value = 10, unit = TimeUnit.MINUTES)
@Tag("extra")
final class RebuildIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(90);

    private TestAgents agents;
    private TestAgent first;
    private TestAgent second;
    private TestAgent third;

    @BeforeEach
    void startAgents() {
        agents = TestAgents.start(AgentsSetup.of(3).withEmbedded(InProcessAgent::start));
        first = agents.get(0);
        second = agents.get(1);
        third = agents.get(2);
        new Etcdctl(first.endpoint()).run("put", "/kept", "a value");
    }

    @AfterEach
    void stopAgents() {
        agents.close();
    }

    @Test
    void rebuild_twoDisksLost_createsClusterThatPeersCanJoin() throws Exception {
        awaitHighWaterMark();
        loseDisk(second);
        loseDisk(third);
        // An agent that runs as root then gives the restore tool pinned paths.
        Files.setPosixFilePermissions(first.dataDirectory(), PosixFilePermissions.fromString("rwxrwxrwx"));

        assertRefusedBy(rebuildRequest().withAcceptLoss(null), GateId.LOSS_ACCEPTED);
        assertRefusedBy(rebuildRequest().withAcceptLoss(List.of(second.name())), GateId.LOSS_ACCEPTED);
        assertSucceeded(first.awaitResult(submitWithRetry(first, rebuildRequest())));
        assertEquals("a value", readValue(first));
        assertEquals(1, memberCount());
        second.restoreEtcdBinary();
        assertDryRunKeepsClusterId(second);

        assertSucceeded(second.awaitResult(submitWithRetry(second, joinRequest(false))));
        assertEquals("a value", readValue(second));
        assertEquals(2, memberCount());
    }

    /** The second rebuild starts while the first member is down, so it cannot detect the first rebuild. */
    @Test
    @Tag("long")
    void rebuild_concurrentOnTwoHosts_reportsSplitBrain() throws Exception {
        second.breakEtcd();
        third.breakEtcd();
        FaultPoints points = FaultPoints.of(first);
        points.arm("start.before");
        String firstOperationId = first.submit(rebuildRequest());
        points.awaitReached();
        second.restoreEtcdBinary();

        assertSucceeded(second.awaitResult(submitWithRetry(second, givingUpAll(rebuildRequest()))));
        points.disarm();
        OperationView result = first.awaitResult(firstOperationId);

        assertEquals(OperationState.FAILED, result.state(), result.message());
        assertTrue(result.message().contains("another cluster is running"), result.message());
        for (TestAgent agent : List.of(first, second)) {
            Await.until(
                    agent.name() + " warns of the other cluster",
                    TIMEOUT,
                    () -> {
                        // A request triggers the search for other clusters, which otherwise runs once a minute.
                        agent.awaitResult(agent.submit(rebuildRequest().withDryRun(true)));
                        return agent.client().health().checks();
                    },
                    checks -> checks.stream()
                            .anyMatch(check ->
                                    check.id().equals("other-cluster") && check.state() == CheckState.CRITICAL));
        }
    }

    /** The quorum is lost after the recovery has removed this node's member and blocked etcd from starting. */
    @Test
    @Tag("long")
    void rebuild_recoveryLostQuorum_usesBackupTakenWithoutLocalMember() throws Exception {
        FaultInjectingAgent.restartAsProcess(first);
        destroyFirstEtcd();
        Await.until(
                "the agent sees that only its own member is down",
                TIMEOUT,
                () -> first.client().freshHealth().members(),
                members -> members.stream()
                        .allMatch(member -> member.verdict()
                                == (member.name().equals(first.name())
                                        ? MemberVerdict.UNREACHABLE
                                        : MemberVerdict.HEALTHY)));
        String backup = backUp();
        FaultPoints points = FaultPoints.of(first);
        points.arm("add.after");
        submitWithRetry(first, givingUpAll(OperationRequest.of(OperationKind.RECOVER)));
        points.awaitReached();
        second.breakEtcd();
        third.breakEtcd();
        first.kill();
        points.disarm();
        first.start();

        assertSucceeded(first.awaitResult(submitWithRetry(first, givingUpAll(rebuildRequest(backup)))));

        assertEquals("a value", readValue(first));
        assertEquals(1, memberCount());
    }

    @Test
    @Tag("long")
    void rebuild_sameBackupTwice_invalidatesOldWatches() throws Exception {
        String backup = backUp();
        second.breakEtcd();
        third.breakEtcd();
        OperationRequest request = givingUpAll(rebuildRequest(backup));
        assertSucceeded(first.awaitResult(submitWithRetry(first, request)));
        Etcdctl etcd = new Etcdctl(first.endpoint());
        write(first, 20);
        long lastRevision = etcd.revision();

        // Erase all local traces of the first rebuild.
        first.terminate();
        loseDisk(first);
        Files.delete(first.stateDirectory().resolve("members.json"));
        Files.deleteIfExists(first.stateDirectory().resolve("high-water.json"));
        first.replaceEtcdBinary(createFailingEtcdWithTools());
        first.start();
        Await.until(
                "etcd has failed",
                TIMEOUT,
                () -> first.client().health().node().unit().activeState().matches("failed|inactive"));
        first.restoreEtcdBinary();
        OperationView result = first.awaitResult(submitWithRetry(first, request));

        assertSucceeded(result);
        assertFalse(result.message().contains("old data"), result.message());
        if (EtcdBinaries.minorVersion() < 5 && etcd.revision() < lastRevision) {
            assertTrue(result.message().contains("kube-apiserver"), result.message());
            return;
        }
        assertTrue(etcd.revision() > lastRevision);
        etcd.run("put", "/kept", "after the restore");
        String watchError = assertThrows(
                        IllegalStateException.class, () -> etcd.run("watch", "/kept", "--rev=" + (lastRevision + 1)))
                .getMessage();
        assertTrue(String.valueOf(watchError).contains("compacted"), watchError);
        backUp();
    }

    @Test
    @Tag("long")
    void rebuild_fromBackup_memberWithNewerDataNeedsOwnConsent() throws Exception {
        OperationRequest request = rebuildRequest(backUp());
        write(first, 3);
        awaitHighWaterMark();
        assertRefusedBy(request, GateId.NO_QUORUM);
        second.breakEtcd();
        third.breakEtcd();
        assertRefusedBy(request, GateId.LOSS_ACCEPTED);
        assertSucceeded(first.awaitResult(submitWithRetry(first, givingUpAll(request))));

        second.restoreEtcdBinary();
        String oldCluster = second.client().health().cluster().id();
        String learner = new Etcdctl(first.endpoint()).addLearner("other", "http://127.0.0.1:1", TIMEOUT);
        assertEquals(
                OperationState.REFUSED,
                second.awaitResult(submitWithRetry(second, joinRequest(false))).state());
        assertEquals(oldCluster, second.client().health().cluster().id());
        assertTrue(listFiles(second.stateDirectory()).stream().noneMatch(name -> name.contains(oldCluster)));
        new Etcdctl(first.endpoint()).removeMember(learner, TIMEOUT);

        // The consent for the rebuild has named this member too, but before its data was known.
        OperationView refusal = second.awaitResult(submitWithRetry(second, joinRequest(false)));
        assertEquals(List.of(second.name()), GateView.missingConsent(refusal.gates()), refusal.toString());
        OperationView joinResult = second.awaitResult(submitWithRetry(second, givingUpAll(joinRequest(false))));
        assertSucceeded(joinResult);
        Notice notice = Objects.requireNonNull(joinResult.notice());
        assertFalse(notice.text().contains("rm -r"), notice.text());
        assertEquals(2, memberCount());
    }

    @Test
    @Tag("long")
    void rebuild_frozenPeersOrCorruptBackup_refusesWithoutStop() throws Exception {
        Path backup = first.stateDirectory().resolve("backups").resolve(backUp());
        long pid = first.etcd().orElseThrow().pid();
        for (TestAgent agent : List.of(second, third)) {
            Commands.run(List.of(
                    "sh", "-c", "kill -STOP " + agent.etcd().orElseThrow().pid()));
        }
        assertRefusedBy(givingUpAll(rebuildRequest()), GateId.NO_QUORUM);

        second.breakEtcd();
        third.breakEtcd();
        byte[] bytes = Files.readAllBytes(backup);
        bytes[bytes.length - 1] ^= 1;
        Files.write(backup, bytes);
        assertRefusedBy(givingUpAll(rebuildRequest(String.valueOf(backup.getFileName()))), GateId.INTACT_DATA);

        assertEquals(pid, first.etcd().orElseThrow().pid());
    }

    @Test
    @Tag("long")
    void rebuild_dataBehindWalOrHighWaterMark_reportsLoss() throws Exception {
        Path databaseFile = first.dataDirectory().resolve("member/snap/db");
        Path backup = first.stateDirectory().resolve("backups").resolve(backUp());
        write(first, 5);
        destroyFirstEtcd();
        write(second, 5);
        awaitHighWaterMark(second);
        second.breakEtcd();
        third.breakEtcd();
        OperationView plan =
                first.awaitResult(submitWithRetry(first, rebuildRequest().withDryRun(true)));
        assertTrue(plan.gates().toString().contains("committed entries are missing"), plan.toString());

        // Simulates a power failure that loses the last bbolt commits.
        Files.copy(backup, databaseFile, StandardCopyOption.REPLACE_EXISTING);
        FileTree initialFiles = FileTree.of(first.dataDirectory());
        assertRefusedBy(rebuildRequest(), GateId.LOSS_ACCEPTED);

        assertEquals(initialFiles, FileTree.of(first.dataDirectory()));
    }

    @Test
    @Tag("long")
    void resume_etcdRanSinceCopy_abortsRebuild() throws Exception {
        FaultInjectingAgent.restartAsProcess(first);
        awaitHighWaterMark();
        second.breakEtcd();
        third.breakEtcd();
        FaultPoints points = FaultPoints.of(first);
        points.arm("move-aside.after");
        String operationId = first.submit(givingUpAll(rebuildRequest()));
        points.awaitReached();
        first.kill();
        points.disarm();

        // Without its checkpoint the agent starts etcd, as the rescue timer would.
        Path checkpointFile = first.stateDirectory().resolve("operation.json");
        Path savedCheckpoint = Files.move(checkpointFile, checkpointFile.resolveSibling("aside"));
        first.start();
        second.restoreEtcdBinary();
        second.restart();
        Await.until("the quorum is restored", TIMEOUT, () -> readValue(first).equals("a value"));
        new Etcdctl(first.endpoint()).run("put", "/kept", "acknowledged later");
        first.terminate();
        Files.move(savedCheckpoint, checkpointFile, StandardCopyOption.REPLACE_EXISTING);
        first.start();

        Await.until(
                "the staged copy is removed",
                TIMEOUT,
                () -> listFiles(first.dataDirectory()).stream().noneMatch(name -> name.startsWith("staged")));
        assertEquals(List.of("member"), listFiles(first.dataDirectory()));
        assertEquals(OperationState.FAILED, first.awaitResult(operationId).state());
        assertEquals("acknowledged later", readValue(first));
        assertEquals(3, memberCount());
        first.awaitReady();
    }

    /** The agent searches for etcdctl and etcdutl in the directory of the etcd binary. */
    private Path createFailingEtcdWithTools() throws IOException {
        Path directory = Files.createDirectory(first.stateDirectory().resolveSibling("tools"));
        for (String tool : List.of("etcdctl", "etcdutl")) {
            Files.createSymbolicLink(
                    directory.resolve(tool), EtcdBinaries.etcd().resolveSibling(tool));
        }
        return Commands.writeScript(directory.resolve("etcd"), "exit 1");
    }

    private void assertRefusedBy(OperationRequest request, GateId... gates) throws AgentException {
        OperationView result = first.awaitResult(submitWithRetry(first, request));
        assertEquals(OperationState.REFUSED, result.state(), result.message());
        assertEquals(
                Stream.of(gates).map(GateId::wireName).toList(),
                result.gates().stream().map(GateView::name).toList(),
                result.gates().toString());
    }

    private OperationRequest givingUpAll(OperationRequest request) {
        return request.withAcceptLoss(agents.all().stream().map(TestAgent::name).toList());
    }

    private static void write(TestAgent agent, int count) {
        for (int number = 0; number < count; number++) {
            String key = "/written/" + agent.name() + "/" + number;
            Await.until(
                    "a write succeeds",
                    TIMEOUT,
                    () -> !new Etcdctl(agent.endpoint()).run("put", key, "x").isEmpty());
        }
    }

    /** Takes a backup on the first node and returns its file name. */
    private String backUp() throws AgentException {
        first.client().startBackup(BackupRequest.CREATE);
        BackupsView view = Await.until(
                "the backup has finished",
                TIMEOUT,
                () -> first.client().backups(),
                backups -> Objects.requireNonNull(backups.task()).state() != OperationState.RUNNING);
        assertEquals(
                OperationState.SUCCEEDED, Objects.requireNonNull(view.task()).state(), view.toString());
        return view.backups().get(0).file();
    }

    private void awaitHighWaterMark() {
        awaitHighWaterMark(first);
    }

    /** Waits until the first agent has recorded the member's current Raft index. */
    private void awaitHighWaterMark(TestAgent member) {
        long index = TestAgent.findNumber(
                "\"raftIndex\":(\\d+)", new Etcdctl(member.endpoint()).run("endpoint", "status", "-w=json"));
        Path file = first.stateDirectory().resolve("high-water.json");
        Await.until(
                "the high-water mark is recorded",
                TIMEOUT,
                () -> TestAgent.findNumber("(?s)\"clusterMark\".*?\"index\":\\s*(\\d+)", Files.readString(file))
                        >= index);
    }

    /** Waits for a new leader, because etcd loses the writes that it forwards to a dead one. */
    private void destroyFirstEtcd() {
        first.destroyEtcd();
        Etcdctl survivor = new Etcdctl(second.endpoint());
        Await.until(
                "the other members serve linearizable reads",
                TIMEOUT,
                () -> survivor.keys("/kept").contains("/kept"));
    }

    private static void loseDisk(TestAgent agent) throws IOException {
        agent.breakEtcd();
        Files.move(agent.dataDirectory(), agent.dataDirectory().resolveSibling("lost"));
    }

    private OperationRequest rebuildRequest() {
        return rebuildRequest(null);
    }

    private OperationRequest rebuildRequest(@Nullable String backup) {
        return OperationRequest.newCluster(backup)
                .withReason("a test")
                .withAcceptLoss(List.of(second.name(), third.name()))
                .withSettleSeconds(0.2);
    }

    /** Retries, because an agent that has just started may still be running crash recovery. */
    private static String submitWithRetry(TestAgent agent, OperationRequest request) {
        return Await.until(
                agent.name() + " accepts the request",
                TIMEOUT,
                () -> agent.submit(request),
                operationId -> !operationId.isEmpty());
    }

    private OperationRequest joinRequest(boolean dryRun) {
        return OperationRequest.of(OperationKind.JOIN)
                .withEndpoint(first.endpoint().toString())
                .withReason("a test")
                .withSettleSeconds(0.2)
                .withDryRun(dryRun);
    }

    private void assertDryRunKeepsClusterId(TestAgent agent) throws AgentException {
        String cluster = agent.client().health().cluster().id();

        OperationView result = agent.awaitResult(submitWithRetry(agent, joinRequest(true)));

        assertSucceeded(result);
        assertFalse(result.gates().isEmpty(), "the gates are checked in the rebuilt cluster");
        assertEquals(cluster, agent.client().health().cluster().id());
    }

    private static void assertSucceeded(OperationView result) {
        assertEquals(OperationState.SUCCEEDED, result.state(), result.message());
    }

    private long memberCount() {
        return new Etcdctl(first.endpoint()).run("member", "list").lines().count();
    }

    private static String readValue(TestAgent agent) {
        return new Etcdctl(agent.endpoint()).values("/kept").strip();
    }

    private static List<String> listFiles(Path directory) throws IOException {
        try (Stream<Path> files = Files.list(directory)) {
            return files.map(file -> file.getFileName().toString()).sorted().toList();
        }
    }
}
