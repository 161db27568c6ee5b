package io.etcdagent.daemon.data;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.data.SnapshotFile.TakenSnapshot;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdConnection.SnapshotReceiver;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.Transaction;
import io.etcdagent.daemon.testing.TestConnections;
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
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SnapshotFileIT {

    private static final Duration DEADLINE = Duration.ofSeconds(30);
    private static final Duration PROGRESS = Duration.ofSeconds(10);

    /** Enough data to need many parts, and to exceed gRPC's flow control window many times. */
    private static final int VALUES = 60;

    private static LocalCluster cluster;
    private static TestConnections connections;
    private static EtcdProcess member;
    private static long written;

    @TempDir
    private Path directory;

    @BeforeAll
    static void start() throws EtcdException {
        cluster = LocalCluster.plain(1);
        connections = TestConnections.plain();
        member = cluster.createMember(0);
        String value = "x".repeat(250_000);
        for (int i = 0; i < VALUES; i++) {
            written = connection()
                    .commit(Transaction.begin().put("/snapshot/" + i, value), DEADLINE)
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

    private List<String> names() throws IOException {
        try (Stream<Path> files = Files.list(directory)) {
            return files.map(path -> path.getFileName().toString()).toList();
        }
    }

    private TakenSnapshot take(EtcdConnection from) throws SnapshotException {
        return new SnapshotFile(file()).take(from, DEADLINE, PROGRESS, () -> {});
    }

    private void assertRefused(String words, UnaryOperator<SnapshotReceiver> between) throws IOException {
        SnapshotException refused =
                assertThrows(SnapshotException.class, () -> take(TamperedConnection.of(connection(), between)));
        assertEquals(List.of(), names(), "a failed snapshot leaves nothing");
        assertTrue(refused.getMessage().contains(words), refused.getMessage());
    }

    @Test
    void etcdsOwnToolAcceptsTheSnapshot() throws Exception {
        AtomicInteger parts = new AtomicInteger();
        TakenSnapshot taken = new SnapshotFile(file()).take(connection(), DEADLINE, PROGRESS, parts::incrementAndGet);

        assertEquals(List.of("etcd.db"), names());
        assertEquals(file(), taken.path());
        assertEquals(Files.size(file()), taken.bytes());
        assertEquals(32, taken.bytes() % 512);
        assertTrue(parts.get() > VALUES, parts::toString);
        assertEquals("rw-------", PosixFilePermissions.toString(Files.getPosixFilePermissions(file())));
        assertEquals(
                taken.sha256(),
                Commands.run(List.of("sha256sum", file().toString())).substring(0, 64));

        String told = Commands.run(List.of(
                "env",
                "ETCDCTL_API=3",
                EtcdBinaries.etcdctl().toString(),
                "snapshot",
                "status",
                file().toString(),
                "--write-out=fields"));
        assertTrue(told.contains("\"Revision\" : " + written), told);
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
    void aSnapshotThatLacksSomethingOrHasMoreIsRefused() throws IOException {
        assertRefused("is not valid and was deleted: it has ", to -> (bytes, remaining) -> {
            if (remaining > 0) {
                to.take(bytes, remaining);
            }
        });
        assertRefused("plus the 32 of their SHA-256", to -> (bytes, remaining) -> {
            if (bytes.remaining() != 32) {
                to.take(bytes, remaining);
            }
        });
        assertRefused("it has ", to -> (bytes, remaining) -> {
            int length = bytes.remaining();
            to.take(bytes, remaining);
            if (length == 32) {
                to.take(ByteBuffer.wrap(new byte[] {1}), 0);
            }
        });
        int[] parts = {0};
        assertRefused("bytes are still to come, after", to -> (bytes, remaining) -> {
            if (++parts[0] != 3) {
                to.take(bytes, remaining);
            }
        });
        assertEquals(4, parts[0], "it is refused when the third part is missed");
    }

    @Test
    void oneFlippedBitIsRefusedWhereverItIs() throws IOException {
        int[] parts = {0};
        assertRefused("its SHA-256 is ", to -> (bytes, remaining) -> {
            ByteBuffer copy = ByteBuffer.allocate(bytes.remaining()).put(bytes).flip();
            if (++parts[0] == 5) {
                copy.put(100, (byte) (copy.get(100) ^ 4));
            }
            to.take(copy, remaining);
        });
        assertRefused("its SHA-256 is ", to -> (bytes, remaining) -> {
            ByteBuffer copy = ByteBuffer.allocate(bytes.remaining()).put(bytes).flip();
            if (copy.remaining() == 32) {
                copy.put(31, (byte) (copy.get(31) ^ 4));
            }
            to.take(copy, remaining);
        });
    }

    /** The second file looks like a backend file that had lost its end before etcd read it. */
    @Test
    void incompleteBackendFileIsRefusedEvenWithTheCorrectDigest() throws Exception {
        assertRefused("no meta page is valid", onlyWithItsDigest(Optional.of(new byte[8192])));
        assertRefused("its meta page lists ", onlyWithItsDigest(Optional.empty()));
    }

    /**
     * Sends these bytes, or else the first part of what etcd sends, followed by the correct digest and nothing more.
     */
    private static UnaryOperator<SnapshotReceiver> onlyWithItsDigest(Optional<byte[]> other) throws Exception {
        MessageDigest digest = MessageDigest.getInstance("SHA-256");
        boolean[] sent = {false};
        return to -> (bytes, remaining) -> {
            if (!sent[0]) {
                sent[0] = true;
                ByteBuffer first = other.map(ByteBuffer::wrap).orElse(bytes);
                digest.update(first.duplicate());
                to.take(first, 0);
                to.take(ByteBuffer.wrap(digest.digest()), 0);
            }
        };
    }

    @Test
    void aFileThatIsThereIsNotWrittenOver() throws IOException {
        Files.writeString(file(), "mine");
        SnapshotException refused = assertThrows(SnapshotException.class, () -> take(connection()));
        assertTrue(refused.getMessage().contains("already exists"), refused.getMessage());
        assertEquals("mine", Files.readString(file()));
    }

    @Test
    void partFileOfAnEarlierAttemptIsReplacedAndLinksAreNotFollowed() throws Exception {
        Path elsewhere = Files.writeString(directory.resolve("elsewhere"), "not ours");
        Files.createSymbolicLink(directory.resolve("etcd.db.part"), elsewhere);
        take(connection());
        assertEquals("not ours", Files.readString(elsewhere));
        assertFalse(Files.exists(directory.resolve("etcd.db.part")));
    }

    @Test
    void aMemberThatFallsSilentIsGivenUpAfterTheTimeForProgressOrForTheWhole() throws IOException {
        assertGivenUp("no data was received for 1 s", DEADLINE, Duration.ofSeconds(1));
        assertGivenUp("it took too long", Duration.ofSeconds(1), PROGRESS);
    }

    private void assertGivenUp(String words, Duration whole, Duration progress) throws IOException {
        try {
            SnapshotException failure = assertThrows(
                    SnapshotException.class,
                    () -> new SnapshotFile(file()).take(connection(), whole, progress, () -> member.pause()));
            assertTrue(failure.getMessage().contains(words), failure.getMessage());
            assertEquals(List.of(), names());
        } finally {
            member.resume();
        }
    }

    /** The agent's heap is smaller than many backend files. */
    @Test
    void memberSendsNoFasterThanTheReceiverTakes() throws Exception {
        CountDownLatch begun = new CountDownLatch(1);
        CountDownLatch goOn = new CountDownLatch(1);
        String sent = "etcd_network_client_grpc_sent_bytes_total";
        double before = member.metric(sent, "");
        FutureTask<TakenSnapshot> taking =
                new FutureTask<>(() -> new SnapshotFile(file()).take(connection(), DEADLINE, PROGRESS, () -> {
                    begun.countDown();
                    try {
                        goOn.await();
                    } catch (InterruptedException e) {
                        Thread.currentThread().interrupt();
                    }
                }));
        new Thread(taking).start();
        assertTrue(begun.await(DEADLINE.toSeconds(), TimeUnit.SECONDS));
        double[] last = {-1};
        double stuck = Await.until(
                "the member sends no more",
                DEADLINE,
                () -> {
                    double seen = member.metric(sent, "") - before;
                    boolean same = seen == last[0];
                    last[0] = seen;
                    TimeUnit.MILLISECONDS.sleep(300);
                    return same ? seen : -1.0;
                },
                seen -> seen > 0);
        assertTrue(stuck < 6_000_000, "the member has sent " + stuck + " bytes to a receiver that took one part");
        goOn.countDown();
        assertEquals(file(), taking.get(DEADLINE.toSeconds(), TimeUnit.SECONDS).path());
    }

    @Test
    void cancelledSnapshotEndsAtTheMemberToo() throws Exception {
        String call = "grpc_method=\"Snapshot\"";
        Await.until(
                "the calls before it have ended at the member",
                DEADLINE,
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
                                DEADLINE,
                                PROGRESS));
        assertEquals(diskFull, thrown);
        Await.until(
                "the call has ended at the member",
                DEADLINE,
                () -> member.metric("grpc_server_handled_total", call),
                (Double seen) -> seen == before + 1);
    }
}
