package io.etcdagent.daemon;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.BackupRequest;
import io.etcdagent.protocol.BackupsView;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.HealthReport.CheckState;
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
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Tests how a cluster of three that has lost its quorum for good is rebuilt from what is left. */
@Timeout(value = 10, unit = TimeUnit.MINUTES)
final class AgentsRebuildClusterIT {

    private static final Duration SOON = Duration.ofSeconds(90);

    private TestAgents agents;
    private TestAgent first;
    private TestAgent second;
    private TestAgent third;

    @BeforeEach
    void startAgents() {
        agents = TestAgents.start(AgentsSetup.of(3).withEmbedded(AgentInThisProcess::start));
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
    void whenTwoOfThreeDisksAreLostAnotherMemberJoinsTheClusterThatIsMadeFromTheThird() throws Exception {
        awaitHighWaterMark();
        loseDisk(second);
        loseDisk(third);

        OperationView misnamed = first.awaitResult(first.submit(rebuild("another cluster")));
        assertEquals(OperationState.REFUSED, misnamed.state(), misnamed.message());
        assertRefusedBy(rebuild(clusterName()).withOverrides(List.of()), "members-lost");
        assertSucceeded(first.awaitResult(ordered(first, rebuild(clusterName()))));
        assertEquals("a value", valueAt(first));
        assertEquals(1, members());
        second.restoreEtcdBinary();
        assertADryRunLeavesItInItsCluster(second);

        assertSucceeded(second.awaitResult(ordered(second, recover(false))));
        assertEquals("a value", valueAt(second));
        assertEquals(2, members());
    }

    /**
     * The second agent gets its request while the first one's etcd is down, so it cannot know about the first rebuild.
     */
    @Test
    @Tag("long")
    void twoWhoRebuildItAtOnceAreToldThatThereAreTwoClusters() throws Exception {
        second.breakEtcd();
        third.breakEtcd();
        FaultPoints points = FaultPoints.of(first);
        points.arm("start.before");
        String held = first.submit(rebuild(clusterName()));
        points.awaitReached();
        second.restoreEtcdBinary();

        assertSucceeded(second.awaitResult(
                ordered(second, overriding(rebuild(clusterName()), "members-lost", "wal-applied", "latest-data"))));
        points.disarm();
        OperationView ended = first.awaitResult(held);

        assertEquals(OperationState.FAILED, ended.state(), ended.message());
        assertTrue(ended.message().contains("there is another cluster"), ended.message());
        for (TestAgent agent : List.of(first, second)) {
            Await.until(
                    agent.name() + " warns of the other cluster",
                    SOON,
                    () -> {
                        // Without a request it looks for other clusters only once a minute.
                        agent.awaitResult(agent.submit(rebuild(clusterName()).withDryRun(true)));
                        return agent.client().health().checks();
                    },
                    checks -> checks.stream()
                            .anyMatch(check ->
                                    check.id().equals("other-cluster") && check.state() == CheckState.CRITICAL));
        }
    }

    /** Each process of the agent continues where the previous one ended. */
    @Test
    @Tag("long")
    void anAgentThatDiesLeavesTheOldDataAsItWasAndOnceThatIsMovedGoesOnByItself() throws Exception {
        AgentWithFaultPoints.startAsProgram(first);
        second.breakEtcd();
        third.breakEtcd();
        FaultPoints points = FaultPoints.of(first);
        points.arm("move-aside.before");
        first.submit(rebuild(clusterName()));
        points.awaitReached();
        first.kill();
        points.disarm();
        first.start(AgentWithFaultPoints.PROGRAM);
        Await.until("nothing is left of it", SOON, () -> entries(first.dataDirectory()), List.of("member")::equals);

        points.arm("move-aside.after");
        ordered(first, overriding(rebuild(clusterName()), "members-lost", "wal-applied"));
        points.awaitReached();
        for (String next : List.of("start.before", "etcd-start.after", "cleanup.before")) {
            first.kill();
            points.arm(next);
            first.start(AgentWithFaultPoints.PROGRAM);
            points.awaitReached();
        }
        first.kill();
        points.disarm();
        first.start();

        Await.until("the cluster is made", SOON, () -> valueAt(first).equals("a value") && members() == 1);
        first.awaitReady();
        assertEquals(2, entries(first.dataDirectory()).size(), "the old data is kept, once");
    }

    /** By then this node has no data and is not on the member list. */
    @Test
    @Tag("long")
    void aRecoveryThatLosesTheQuorumHalfWayMakesRoomForARebuildFromItsSnapshot() throws Exception {
        AgentWithFaultPoints.startAsProgram(first);
        first.destroyEtcd();
        FaultPoints points = FaultPoints.of(first);
        points.arm("add.after");
        String recovery = ordered(first, recover(false).withOverrides(List.of("data-unusable")));
        points.awaitReached();
        second.breakEtcd();
        third.breakEtcd();
        first.kill();
        points.disarm();
        first.start();

        Path snapshot = first.stateDirectory().resolve("snapshots").resolve(recovery + ".db");
        assertSucceeded(first.awaitResult(ordered(
                first, overriding(rebuild(clusterName(), snapshot.toString()), "members-lost", "latest-data"))));

        assertEquals("a value", valueAt(first));
        assertEquals(1, members());
    }

    @Test
    @Tag("long")
    void aWatchResumedAtAnOldRevisionIsNotSilentEvenIfOneBackupIsRestoredTwice() throws Exception {
        String backup = backUp();
        second.breakEtcd();
        third.breakEtcd();
        OperationRequest request = overriding(rebuild(clusterName(), backup), "members-lost", "latest-data");
        assertSucceeded(first.awaitResult(ordered(first, request)));
        Etcdctl etcd = new Etcdctl(first.endpoint());
        write(first, 20);
        long served = etcd.revision();

        // Nothing is left that remembers the first rebuild.
        first.terminate();
        loseDisk(first);
        Files.delete(first.stateDirectory().resolve("members.json"));
        Files.deleteIfExists(first.stateDirectory().resolve("high-water.json"));
        first.replaceEtcdBinary(failingEtcdBesideItsTools());
        first.start();
        Await.until(
                "its etcd has failed",
                SOON,
                () -> first.client().health().node().unit().activeState().matches("failed|inactive"));
        first.restoreEtcdBinary();
        OperationView ended = first.awaitResult(ordered(first, request));

        assertSucceeded(ended);
        assertFalse(ended.message().contains("old data"), ended.message());
        if (EtcdBinaries.minorVersion() < 5 && etcd.revision() < served) {
            assertTrue(ended.message().contains("kube-apiserver"), ended.message());
            return;
        }
        assertTrue(etcd.revision() > served);
        etcd.run("put", "/kept", "after the restore");
        String watched = assertThrows(
                        IllegalStateException.class, () -> etcd.run("watch", "/kept", "--rev=" + (served + 1)))
                .getMessage();
        assertTrue(String.valueOf(watched).contains("compacted"), watched);
        backUp();
    }

    @Test
    @Tag("long")
    void aHealthyClusterGoesBackToABackupAndAMemberWithNewerDataJoins() throws Exception {
        OperationRequest request = rebuild(clusterName(), backUp());
        write(first, 3);
        awaitHighWaterMark();
        assertRefusedBy(request, "no-quorum", "latest-data");
        second.breakEtcd();
        third.breakEtcd();
        assertRefusedBy(request, "latest-data");
        assertSucceeded(first.awaitResult(ordered(first, overriding(request, "latest-data"))));

        second.restoreEtcdBinary();
        String oldCluster = second.client().health().cluster().id();
        String learner = new Etcdctl(first.endpoint()).addLearner("other", "http://127.0.0.1:1", SOON);
        assertEquals(
                OperationState.REFUSED,
                second.awaitResult(ordered(second, recover(false))).state());
        assertEquals(oldCluster, second.client().health().cluster().id());
        assertTrue(entries(second.stateDirectory()).stream().noneMatch(name -> name.contains(oldCluster)));
        new Etcdctl(first.endpoint()).removeMember(learner, SOON);

        OperationView joined = second.awaitResult(ordered(second, recover(false)));
        assertSucceeded(joined);
        assertTrue(joined.message().contains("newer than what the rebuild took"), joined.message());
        assertEquals(2, members());
    }

    @Test
    @Tag("long")
    void refusesMembersThatOnlyListenAndADamagedBackupWithoutStoppingEtcd() throws Exception {
        Path backup = first.stateDirectory().resolve("backups").resolve(backUp());
        long pid = first.etcd().orElseThrow().pid();
        for (TestAgent agent : List.of(second, third)) {
            Commands.run(List.of(
                    "sh", "-c", "kill -STOP " + agent.etcd().orElseThrow().pid()));
        }
        assertRefusedBy(overriding(rebuild(clusterName()), "latest-data", "members-lost"), "no-quorum");

        second.breakEtcd();
        third.breakEtcd();
        byte[] bytes = Files.readAllBytes(backup);
        bytes[bytes.length - 1] ^= 1;
        Files.write(backup, bytes);
        assertRefusedBy(overriding(rebuild(clusterName(), backup.toString()), "latest-data"), "intact-data");

        assertEquals(pid, first.etcd().orElseThrow().pid());
    }

    @Test
    @Tag("long")
    void refusesDataThatIsBehindItsWalOrTheHighWaterMark() throws Exception {
        Path backend = first.dataDirectory().resolve("member/snap/db");
        Path earlier = first.stateDirectory().resolve("backups").resolve(backUp());
        write(first, 5);
        first.destroyEtcd();
        write(second, 5);
        awaitHighWaterMark(second);
        second.breakEtcd();
        third.breakEtcd();
        assertRefusedBy(overriding(rebuild(clusterName()), "wal-applied"), "latest-data");

        // As after a power failure, which loses the backend's last batch.
        Files.copy(earlier, backend, StandardCopyOption.REPLACE_EXISTING);
        FileTree before = FileTree.of(first.dataDirectory());
        assertRefusedBy(overriding(rebuild(clusterName()), "latest-data"), "wal-applied");

        assertEquals(before, FileTree.of(first.dataDirectory()));
    }

    @Test
    @Tag("long")
    void aResumedRebuildGivesUpIfEtcdHasRunSinceTheCopyWasMade() throws Exception {
        AgentWithFaultPoints.startAsProgram(first);
        awaitHighWaterMark();
        second.breakEtcd();
        third.breakEtcd();
        FaultPoints points = FaultPoints.of(first);
        points.arm("move-aside.after");
        String operation = first.submit(overriding(rebuild(clusterName()), "latest-data"));
        points.awaitReached();
        first.kill();
        points.disarm();

        // Without its journal the agent starts etcd, as the rescue timer would.
        Path journal = first.stateDirectory().resolve("operation.json");
        Path aside = Files.move(journal, journal.resolveSibling("aside"));
        first.start();
        second.restoreEtcdBinary();
        second.restart();
        Await.until("the quorum is back", SOON, () -> valueAt(first).equals("a value"));
        new Etcdctl(first.endpoint()).run("put", "/kept", "acknowledged later");
        first.terminate();
        Files.move(aside, journal, StandardCopyOption.REPLACE_EXISTING);
        first.start();

        Await.until(
                "the copy is gone",
                SOON,
                () -> entries(first.dataDirectory()).stream().noneMatch(name -> name.startsWith("restored")));
        assertEquals(List.of("member"), entries(first.dataDirectory()));
        assertEquals(OperationState.FAILED, first.awaitResult(operation).state());
        assertEquals("acknowledged later", valueAt(first));
        assertEquals(3, members());
        first.awaitReady();
    }

    /** An agent looks for the restore program beside the etcd that it finds when it starts. */
    private Path failingEtcdBesideItsTools() throws IOException {
        Path directory = Files.createDirectory(first.stateDirectory().resolveSibling("tools"));
        for (String tool : List.of("etcdctl", "etcdutl")) {
            Files.createSymbolicLink(
                    directory.resolve(tool), EtcdBinaries.etcd().resolveSibling(tool));
        }
        return Commands.writeScript(directory.resolve("etcd"), "exit 1");
    }

    private void assertRefusedBy(OperationRequest request, String... gates) throws AgentException {
        OperationView ended = first.awaitResult(ordered(first, request));
        assertEquals(OperationState.REFUSED, ended.state(), ended.message());
        assertEquals(
                List.of(gates),
                ended.gates().stream().map(GateView::name).toList(),
                ended.gates().toString());
    }

    private static OperationRequest overriding(OperationRequest request, String... gates) {
        return request.withReason("a test")
                .withOverrides(Stream.concat(Stream.of("members-lost"), Stream.of(gates))
                        .distinct()
                        .toList());
    }

    private static void write(TestAgent agent, int count) {
        for (int number = 0; number < count; number++) {
            String key = "/written/" + agent.name() + "/" + number;
            Await.until(
                    "a write succeeds",
                    SOON,
                    () -> !new Etcdctl(agent.endpoint()).run("put", key, "x").isEmpty());
        }
    }

    /** Makes a backup on the first node, and returns its name. */
    private String backUp() throws AgentException {
        first.client().startBackup(new BackupRequest(false));
        BackupsView view = Await.until(
                "the backup has ended",
                SOON,
                () -> first.client().backups(),
                backups -> Objects.requireNonNull(backups.task()).state() != OperationState.RUNNING);
        assertEquals(
                OperationState.SUCCEEDED, Objects.requireNonNull(view.task()).state(), view.toString());
        return view.backups().get(0).file();
    }

    private void awaitHighWaterMark() {
        awaitHighWaterMark(first);
    }

    /** Waits until the first agent has recorded the index that this member has now. */
    private void awaitHighWaterMark(TestAgent member) {
        long index =
                number("\"raftIndex\":(\\d+)", new Etcdctl(member.endpoint()).run("endpoint", "status", "-w=json"));
        Path file = first.stateDirectory().resolve("high-water.json");
        Await.until(
                "the mark is recorded",
                SOON,
                () -> number("(?s)\"cluster\".*?\"index\":\\s*(\\d+)", Files.readString(file)) >= index);
    }

    private static long number(String pattern, String text) {
        return Long.parseLong(Pattern.compile(pattern)
                .matcher(text)
                .results()
                .findFirst()
                .orElseThrow()
                .group(1));
    }

    private static void loseDisk(TestAgent agent) throws IOException {
        agent.breakEtcd();
        Files.move(agent.dataDirectory(), agent.dataDirectory().resolveSibling("lost"));
    }

    private static OperationRequest rebuild(String cluster) {
        return rebuild(cluster, null);
    }

    private static OperationRequest rebuild(String cluster, @Nullable String backup) {
        return OperationRequest.of(OperationKind.REBUILD)
                .withReason("a test")
                .withOverrides(List.of("members-lost"))
                .withSettleSeconds(0.2)
                .withCluster(cluster)
                .withBackup(backup);
    }

    /** The name of the test's cluster, from ETCD_INITIAL_CLUSTER_TOKEN. */
    private String clusterName() {
        return "test-" + first.endpoint().getHost();
    }

    /**
     * Submits a request, again if necessary: an agent that has just started may still be checking for unfinished work.
     */
    private static String ordered(TestAgent agent, OperationRequest request) {
        return Await.until(
                agent.name() + " takes the order",
                SOON,
                () -> agent.submit(request),
                operation -> !operation.isEmpty());
    }

    private static OperationRequest recover(boolean dryRun) {
        return OperationRequest.of(OperationKind.RECOVER)
                .withReason("a test")
                .withSettleSeconds(0.2)
                .withDryRun(dryRun);
    }

    private static void assertADryRunLeavesItInItsCluster(TestAgent agent) throws AgentException {
        String cluster = agent.client().health().cluster().id();

        OperationView ended = agent.awaitResult(ordered(agent, recover(true)));

        assertSucceeded(ended);
        assertFalse(ended.gates().isEmpty(), "the gates are checked in the rebuilt cluster");
        assertEquals(cluster, agent.client().health().cluster().id());
    }

    private static void assertSucceeded(OperationView ended) {
        assertEquals(OperationState.SUCCEEDED, ended.state(), ended.message());
    }

    private long members() {
        return new Etcdctl(first.endpoint()).run("member", "list").lines().count();
    }

    private static String valueAt(TestAgent agent) {
        return new Etcdctl(agent.endpoint()).values("/kept").strip();
    }

    private static List<String> entries(Path directory) throws IOException {
        try (Stream<Path> files = Files.list(directory)) {
            return files.map(file -> file.getFileName().toString()).sorted().toList();
        }
    }
}
