package io.etcdagent.daemon.recover;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.FaultInjectingAgent;
import io.etcdagent.daemon.host.files.DataDirectory;
import io.etcdagent.daemon.testing.SharedClusterExtension;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.testkit.AgentProgram;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.FaultPoints;
import io.etcdagent.testkit.FileTree;
import io.etcdagent.testkit.LoopbackAddresses;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import io.etcdagent.testkit.Workload;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;

/** Tests replacing a failed member of a three-member cluster, with real agents. */
@ExtendWith(SharedClusterExtension.class)
@Timeout(value = 20, unit = TimeUnit.MINUTES)
@Tag("extra")
final class RecoverIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(90);
    private static final OperationRequest RECOVER =
            OperationRequest.of(OperationKind.RECOVER).withReason("a test").withSettleSeconds(0.2);

    /** Replaces a member whose data is intact. */
    private static final OperationRequest FORCED_RECOVER = RECOVER.withAcceptLoss(List.of("node1", "node2", "node3"));

    private static final AgentProgram FAULT_INJECTING_AGENT = FaultInjectingAgent.PROGRAM;

    private static final String MARKER_VALUE = "marker value to corrupt";

    private final TestAgents agents;
    private final TestAgent target;
    private final FaultPoints points;

    RecoverIT(TestAgents agents) {
        this.agents = agents;
        this.target = agents.followers().get(0);
        this.points = FaultPoints.of(target);
    }

    @AfterEach
    void assertClusterConsistent() {
        assertEquals(3, members().size());
        assertEquals(1, hashes().size());
    }

    /** Recovers a member that was stopped for maintenance, as for a planned disk replacement. */
    @Test
    @Tag("sample")
    void recover_stoppedMemberUnderLoad_keepsOldData() throws Exception {
        String oldMemberId = memberId();
        target.runToSuccess(OperationKind.STOP);
        assertDryRunChangesNothing();
        List<URI> peerEndpoints = agents.all().stream()
                .filter(agent -> agent != target)
                .map(TestAgent::endpoint)
                .toList();
        try (Workload writers = Workload.start(peerEndpoints, 2)) {
            List<OperationEvent> events = target.follow(submitWithRetry(FORCED_RECOVER));

            OperationView result = events.get(events.size() - 1).operation();
            assertEquals(OperationState.SUCCEEDED, result.state(), result.message());
            assertEquals(
                    List.of(
                            Phase.QUEUE,
                            Phase.CHECK,
                            Phase.RECORD,
                            Phase.STOP,
                            Phase.REMOVE,
                            Phase.ADD,
                            Phase.BOOTSTRAP,
                            Phase.MOVE_ASIDE,
                            Phase.START,
                            Phase.CATCH_UP,
                            Phase.PROMOTE,
                            Phase.VERIFY,
                            Phase.COMPARE,
                            Phase.CLEANUP),
                    events.stream()
                            .map(event -> event.operation().phase())
                            .distinct()
                            .toList());
            writers.awaitMoreWrites(5, TIMEOUT);
            assertEquals(List.of(), writers.stopAndFindLostWrites());
            Path oldData = movedDataDirectories().stream()
                    .filter(path -> path.getFileName().toString().startsWith("member.removed-" + oldMemberId + "-"))
                    .findFirst()
                    .orElseThrow();
            assertTrue(Files.exists(oldData.resolve("snap/db")));
            assertTrue(result.message().contains("Keep the old data"), result.message());
        }
        assertNotEquals(oldMemberId, memberId());
    }

    private void assertDryRunChangesNothing() throws Exception {
        List<String> members = members();
        FileTree data = FileTree.of(target.dataDirectory());

        List<OperationEvent> events = target.follow(submitWithRetry(FORCED_RECOVER.withDryRun(true)));

        OperationView result = events.get(events.size() - 1).operation();
        assertEquals(OperationState.SUCCEEDED, result.state(), result.message());
        assertTrue(events.stream().anyMatch(event -> event.operation().phase() == Phase.ADD), events.toString());
        assertEquals(members, members());
        assertEquals(data, FileTree.of(target.dataDirectory()));
    }

    /**
     * The agent is killed at the start of the remove phase, and again when the new data is staged. The start inhibitor
     * must exist by then, or an etcd without data would bootstrap a new cluster.
     */
    @Test
    void recover_removedMemberAndAgentKilledTwice_resumes() throws Exception {
        String oldMemberId = memberId();
        int movedCount = movedDataDirectories().size();
        points.arm("remove.after");
        restartAs(FAULT_INJECTING_AGENT);
        removeMember(oldMemberId);
        Await.until("etcd has exited", TIMEOUT, () -> target.etcd().isEmpty());
        submitWithRetry(RECOVER);
        points.awaitReached();
        target.kill();
        agents.revokeLocks();

        points.arm("move-aside.before");
        target.start(FAULT_INJECTING_AGENT);
        points.awaitReached();
        assertTrue(Files.exists(target.dataDirectory().resolve("member")));
        assertTrue(new DataDirectory(target.dataDirectory(), Optional.empty())
                .startBlockReason()
                .isPresent());
        target.kill();
        points.disarm();
        restartAndAwaitRecovery();

        assertNotEquals(oldMemberId, memberId());
        assertEquals(movedCount + 1, movedDataDirectories().size());
    }

    /** Makes etcd exit at every start, although its data passes the preflight check. */
    private void breakEtcd() throws IOException {
        target.destroyEtcd();
        Files.move(databaseFile(), databaseFile().resolveSibling("db.saved"));
        Files.createDirectory(databaseFile());
    }

    private Path databaseFile() {
        return target.dataDirectory().resolve("member/snap/db");
    }

    private void restartAndAwaitRecovery() {
        target.start();
        target.awaitResponding();
        agents.awaitIdle();
    }

    private void restartAs(AgentProgram program) {
        target.terminate();
        target.start(program);
        target.awaitResponding();
    }

    /** The operator may have replaced the host, so the agent must not add its member again. */
    @Test
    @Tag("long")
    void recover_newMemberRemovedWhileAgentDown_failsAndCanBeRepeated() throws Exception {
        restartAs(FAULT_INJECTING_AGENT);
        breakEtcd();
        points.arm("verify.after");
        String operationId = submitWithRetry(FORCED_RECOVER);
        points.awaitReached();
        removeMember(memberId());
        target.kill();
        agents.revokeLocks();
        points.disarm();
        target.start();

        assertEndsWithoutMember(operationId);
        OperationView result = target.awaitResult(submitWithRetry(RECOVER));
        assertEquals(OperationState.SUCCEEDED, result.state(), result.message());
    }

    @Test
    @Tag("long")
    void recover_peerPortInUse_removesLearnerAndCanBeRepeated() throws Exception {
        target.runToSuccess(OperationKind.STOP);
        points.arm("add.before");
        String operationId = submitWithRetry(FORCED_RECOVER);
        points.awaitReached();
        try (ServerSocket peerPort = new ServerSocket()) {
            peerPort.bind(new InetSocketAddress(target.endpoint().getHost(), LoopbackAddresses.PEER_PORT));
            points.disarm();
            assertEndsWithoutMember(operationId);
        }

        OperationView result = target.awaitResult(submitWithRetry(RECOVER));
        assertEquals(OperationState.SUCCEEDED, result.state(), result.message());
    }

    private void assertEndsWithoutMember(String operationId) throws Exception {
        Await.until(
                "the recovery has failed",
                TIMEOUT,
                () -> target.client().operation(operationId).state(),
                OperationState.FAILED::equals);
        Await.until(
                "the record is removed",
                TIMEOUT,
                () -> new Etcdctl(agents.leader().endpoint()).keys("/etcd-agent/disruption"),
                List::isEmpty);
        assertEquals(2, members().size());
        assertTrue(new DataDirectory(target.dataDirectory(), Optional.empty())
                .startBlockReason()
                .isPresent());
    }

    @Test
    @Tag("long")
    void recover_dataMismatch_blocksRestartsUntilAcknowledged() throws Exception {
        Etcdctl leader = new Etcdctl(agents.leader().endpoint());
        leader.run("put", "/changed", MARKER_VALUE);
        removeMember(memberId());
        Await.until("etcd has exited", TIMEOUT, () -> target.etcd().isEmpty());
        points.arm("compare.after");
        String operationId = submitWithRetry(RECOVER);
        points.awaitReached();
        Path databaseFile = databaseFile();
        Await.until("the value is in the database file", TIMEOUT, () -> countMarkers(databaseFile) > 0);
        // etcd can move the value to another page between the search and the overwrite.
        Await.until("all copies of the value are corrupted", TIMEOUT, () -> {
            corruptMarkers(databaseFile);
            return countMarkers(databaseFile) == 0;
        });
        points.disarm();

        Await.until(
                "the mismatch is reported",
                TIMEOUT,
                () -> target.client().operation(operationId).message(),
                message -> message.contains("has hash") && message.contains("etcd-agentctl cancel " + operationId));
        assertNotNull(agents.leader().client().lock().disruption());

        target.client().cancelOperation(operationId);
        OperationView result = target.awaitResult(operationId);

        assertEquals(OperationState.FAILED, result.state());
        assertTrue(result.message().contains("differs from that of the other members"), result.message());
        agents.awaitIdle();
        // After this write, only an old revision differs. Compaction removes that revision on every member.
        leader.run("put", "/changed", "new value");
        leader.run("compact", String.valueOf(leader.revision()));
        Await.until("the hashes match", TIMEOUT, () -> hashes().size() == 1);
    }

    private static int countMarkers(Path databaseFile) throws IOException {
        String bytes = Files.readString(databaseFile, StandardCharsets.ISO_8859_1);
        return (bytes.length() - bytes.replace(MARKER_VALUE, "").length()) / MARKER_VALUE.length();
    }

    /**
     * Corrupts the values in place. A running etcd reads the change, because bbolt maps the file into memory and has no
     * page checksums.
     */
    private static void corruptMarkers(Path databaseFile) throws IOException {
        String bytes = Files.readString(databaseFile, StandardCharsets.ISO_8859_1);
        try (FileChannel file = FileChannel.open(databaseFile, StandardOpenOption.WRITE)) {
            for (int offset = bytes.indexOf(MARKER_VALUE);
                    offset >= 0;
                    offset = bytes.indexOf(MARKER_VALUE, offset + 1)) {
                file.write(ByteBuffer.wrap("Another".getBytes(StandardCharsets.US_ASCII)), offset);
            }
        }
    }

    /** Retries, because an agent that has just started may still be running crash recovery. */
    private String submitWithRetry(OperationRequest request) {
        return Await.until(
                target.name() + " accepts the request",
                TIMEOUT,
                () -> target.submit(request),
                operationId -> !operationId.isEmpty());
    }

    private void removeMember(String id) {
        new Etcdctl(agents.leader().endpoint()).removeMember(id, TIMEOUT);
    }

    private List<Path> movedDataDirectories() throws IOException {
        try (Stream<Path> files = Files.list(target.dataDirectory())) {
            return files.filter(file -> file.getFileName().toString().startsWith("member.removed-"))
                    .toList();
        }
    }

    private List<String> members() {
        return new Etcdctl(agents.leader().endpoint())
                .run("member", "list")
                .lines()
                .sorted()
                .toList();
    }

    private Set<String> hashes() {
        String revision = String.valueOf(new Etcdctl(agents.leader().endpoint()).revision());
        return agents.all().stream()
                // A lagging follower rejects a revision that it has not applied yet.
                .map(agent -> Await.until(
                                agent.name() + " has reached revision " + revision,
                                TIMEOUT,
                                () -> new Etcdctl(agent.endpoint())
                                        .run("endpoint", "hashkv", "--rev=" + revision, "--write-out=json"),
                                output -> !output.isEmpty())
                        .replaceAll(".*\"hash\":(\\d+).*", "$1"))
                .collect(Collectors.toSet());
    }

    private String memberId() {
        return members().stream()
                .filter(line -> line.contains(" " + target.name() + ","))
                .map(line -> line.substring(0, line.indexOf(',')))
                .findFirst()
                .orElseThrow();
    }
}
