package io.etcdagent.daemon.inspect;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnection.SnapshotReceiver;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.host.time.SystemTime;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.protocol.transfer.TransferProgress;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Commands;
import io.etcdagent.testkit.EtcdBinaries;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.LocalCluster;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.MessageDigest;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@Tag("ci")
class SnapshotFileIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);
    private static final Duration IDLE_TIMEOUT = Duration.ofSeconds(10);

    /** Enough values for a snapshot that has many chunks and is many times larger than gRPC's flow control window. */
    private static final int VALUES = 60;

    private static LocalCluster cluster;
    private static TestConnections connections;
    private static EtcdProcess member;
    private static long lastRevision;

    @TempDir
    private Path directory;

    @BeforeAll
    static void start() throws EtcdException {
        cluster = LocalCluster.plain(1);
        connections = TestConnections.plain();
        member = cluster.member(0);
        String value = "x".repeat(250_000);
        for (int i = 0; i < VALUES; i++) {
            lastRevision = connection()
                    .commit(Transaction.begin().put("/snapshot/" + i, value), TIMEOUT)
                    .revision();
        }
    }

    @AfterAll
    static void stop() {
        connections.close();
        cluster.close();
    }

    private static EtcdConnection connection() {
        return connections.to(member);
    }

    private Path file() {
        return directory.resolve("etcd.db");
    }

    private SnapshotFile snapshotFile() {
        return new SnapshotFile(file(), new SystemTime());
    }

    private List<String> fileNames() throws IOException {
        try (Stream<Path> files = Files.list(directory)) {
            return files.map(path -> path.getFileName().toString()).toList();
        }
    }

    private long take(EtcdConnection connection) throws SnapshotException {
        return snapshotFile().take(connection, TIMEOUT, IDLE_TIMEOUT, progress -> {});
    }

    private void assertRejected(String expectedMessage, UnaryOperator<SnapshotReceiver> tamper) throws IOException {
        SnapshotException failure =
                assertThrows(SnapshotException.class, () -> take(TamperedConnection.of(connection(), tamper)));
        assertEquals(List.of(), fileNames(), "a failed snapshot must leave no files");
        assertTrue(failure.getMessage().contains(expectedMessage), failure.getMessage());
    }

    @Test
    void take_producesFileThatEtcdctlRestores() throws Exception {
        List<TransferProgress> reports = new ArrayList<>();
        long bytes = snapshotFile().take(connection(), TIMEOUT, IDLE_TIMEOUT, reports::add);

        assertEquals(List.of("etcd.db"), fileNames());
        assertEquals(Files.size(file()), bytes);
        assertEquals(32, bytes % 512);
        assertTrue(reports.size() > VALUES, reports::toString);
        assertEquals(bytes, reports.get(0).totalBytes());
        assertEquals(bytes, reports.get(reports.size() - 1).bytes());
        assertEquals("rw-------", PosixFilePermissions.toString(Files.getPosixFilePermissions(file())));

        String status = Commands.run(List.of(
                "env",
                "ETCDCTL_API=3",
                EtcdBinaries.etcdctl().toString(),
                "snapshot",
                "status",
                file().toString(),
                "--write-out=fields"));
        assertTrue(status.contains("\"Revision\" : " + lastRevision), status);
        Path restored = directory.resolve("restored");
        Commands.run(List.of(
                "env",
                "ETCDCTL_API=3",
                EtcdBinaries.etcdctl().toString(),
                "snapshot",
                "restore",
                file().toString(),
                "--data-dir=" + restored));
        assertTrue(Files.exists(restored.resolve("member/snap/db")));
    }

    @Test
    void take_missingOrExtraBytes_isRejected() throws IOException {
        assertRejected("is invalid and was deleted: received ", receiver -> (bytes, remaining) -> {
            if (remaining > 0) {
                receiver.accept(bytes, remaining);
            }
        });
        assertRejected("plus a 32-byte checksum", receiver -> (bytes, remaining) -> {
            if (bytes.remaining() != 32) {
                receiver.accept(bytes, remaining);
            }
        });
        assertRejected(" bytes, expected ", receiver -> (bytes, remaining) -> {
            int length = bytes.remaining();
            receiver.accept(bytes, remaining);
            if (length == 32) {
                receiver.accept(ByteBuffer.wrap(new byte[] {1}), 0);
            }
        });
        int[] chunks = {0};
        assertRejected("bytes remaining after", receiver -> (bytes, remaining) -> {
            if (++chunks[0] != 3) {
                receiver.accept(bytes, remaining);
            }
        });
        assertEquals(4, chunks[0], "must fail on the chunk after the dropped one");
    }

    @Test
    void take_flippedBit_isRejected() throws IOException {
        int[] chunks = {0};
        assertRejected("computed SHA-256 ", receiver -> (bytes, remaining) -> {
            ByteBuffer copy = ByteBuffer.allocate(bytes.remaining()).put(bytes).flip();
            if (++chunks[0] == 5) {
                copy.put(100, (byte) (copy.get(100) ^ 4));
            }
            receiver.accept(copy, remaining);
        });
        assertRejected("computed SHA-256 ", receiver -> (bytes, remaining) -> {
            ByteBuffer copy = ByteBuffer.allocate(bytes.remaining()).put(bytes).flip();
            if (copy.remaining() == 32) {
                copy.put(31, (byte) (copy.get(31) ^ 4));
            }
            receiver.accept(copy, remaining);
        });
    }

    /** The second case simulates a database file that was truncated before etcd read it. */
    @Test
    void take_invalidDatabaseWithValidDigest_isRejected() throws Exception {
        assertRejected("no valid meta page", withValidDigest(Optional.of(new byte[8192])));
        assertRejected("the meta page lists ", withValidDigest(Optional.empty()));
    }

    /** Sends the given content (or etcd's first chunk if none is given), followed by the matching digest. */
    private static UnaryOperator<SnapshotReceiver> withValidDigest(Optional<byte[]> content) throws Exception {
        MessageDigest digest = MessageDigest.getInstance("SHA-256");
        boolean[] sent = {false};
        return receiver -> (bytes, remaining) -> {
            if (!sent[0]) {
                sent[0] = true;
                ByteBuffer first = content.map(ByteBuffer::wrap).orElse(bytes);
                digest.update(first.duplicate());
                receiver.accept(first, 0);
                receiver.accept(ByteBuffer.wrap(digest.digest()), 0);
            }
        };
    }

    @Test
    void take_fileExists_doesNotOverwrite() throws IOException {
        Files.writeString(file(), "existing");
        SnapshotException failure = assertThrows(SnapshotException.class, () -> take(connection()));
        assertTrue(failure.getMessage().contains("already exists"), failure.getMessage());
        assertEquals("existing", Files.readString(file()));
    }

    @Test
    void take_stalePartFile_isReplacedWithoutFollowingLink() throws Exception {
        Path linkTarget = Files.writeString(directory.resolve("elsewhere"), "unrelated");
        Files.createSymbolicLink(directory.resolve("etcd.db.part"), linkTarget);
        take(connection());
        assertEquals("unrelated", Files.readString(linkTarget));
        assertFalse(Files.exists(directory.resolve("etcd.db.part")));
    }

    @Test
    void take_memberStalls_timesOut() throws IOException {
        assertTimesOut("no data was received for 1 s", TIMEOUT, Duration.ofSeconds(1));
        assertTimesOut("total time limit exceeded", Duration.ofSeconds(1), IDLE_TIMEOUT);
    }

    private void assertTimesOut(String expectedMessage, Duration timeout, Duration idleTimeout) throws IOException {
        try {
            SnapshotException failure = assertThrows(
                    SnapshotException.class,
                    () -> snapshotFile().take(connection(), timeout, idleTimeout, progress -> member.pause()));
            assertTrue(failure.getMessage().contains(expectedMessage), failure.getMessage());
            assertEquals(List.of(), fileNames());
        } finally {
            member.resume();
        }
    }

    /** Backpressure is essential, because database files are often larger than the agent's heap. */
    @Test
    void take_slowReceiver_appliesBackpressure() throws Exception {
        CountDownLatch started = new CountDownLatch(1);
        CountDownLatch release = new CountDownLatch(1);
        String sentBytesMetric = "etcd_network_client_grpc_sent_bytes_total";
        double before = member.metric(sentBytesMetric, "");
        FutureTask<Long> task =
                new FutureTask<>(() -> snapshotFile().take(connection(), TIMEOUT, IDLE_TIMEOUT, progress -> {
                    started.countDown();
                    try {
                        release.await();
                    } catch (InterruptedException e) {
                        Thread.currentThread().interrupt();
                    }
                }));
        new Thread(task).start();
        assertTrue(started.await(TIMEOUT.toSeconds(), TimeUnit.SECONDS));
        double[] last = {-1};
        double sentBytes = Await.until(
                "the member stops sending",
                TIMEOUT,
                () -> {
                    double value = member.metric(sentBytesMetric, "") - before;
                    boolean unchanged = value == last[0];
                    last[0] = value;
                    TimeUnit.MILLISECONDS.sleep(300);
                    return unchanged ? value : -1.0;
                },
                value -> value > 0);
        assertTrue(
                sentBytes < 6_000_000, "the member has sent " + sentBytes + " bytes to a receiver that read one chunk");
        release.countDown();
        long bytes = task.get(TIMEOUT.toSeconds(), TimeUnit.SECONDS);
        assertEquals(Files.size(file()), bytes);
    }

    @Test
    void snapshot_receiverFails_cancelsCallOnMember() throws Exception {
        String call = "grpc_method=\"Snapshot\"";
        Await.until(
                "previous snapshot calls have finished on the member",
                TIMEOUT,
                () -> member.metric("grpc_server_started_total", call)
                        == member.metric("grpc_server_handled_total", call));
        double before = member.metric("grpc_server_handled_total", call);
        IOException diskFull = new IOException("No space left on device");
        IOException thrown = assertThrows(
                IOException.class,
                () -> connection()
                        .snapshot(
                                (bytes, remaining) -> {
                                    throw diskFull;
                                },
                                TIMEOUT,
                                IDLE_TIMEOUT));
        assertEquals(diskFull, thrown);
        Await.until(
                "the call has finished on the member",
                TIMEOUT,
                () -> member.metric("grpc_server_handled_total", call),
                (Double value) -> value == before + 1);
    }
}
