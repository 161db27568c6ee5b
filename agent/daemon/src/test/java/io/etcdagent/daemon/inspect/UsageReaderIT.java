package io.etcdagent.daemon.inspect;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.inspect.DataReader.KeysQuery;
import io.etcdagent.daemon.inspect.DataReader.PrefixesQuery;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.datadir.backend.MvccStore;
import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.DatabaseUsage;
import io.etcdagent.protocol.InspectLine.KeyView;
import io.etcdagent.protocol.InspectLine.PrefixSizeView;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.KeyWriter;
import io.etcdagent.testkit.LocalCluster;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.Random;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;

/** Tests the reading of a running etcd's file, which rests on behavior that etcd does not promise. */
@Tag("ci")
class UsageReaderIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);
    private static final int KEYS = 2000;
    private static final int VALUE_BYTES = 4000;

    @TempDir
    private Path directory;

    private final LocalCluster cluster = LocalCluster.plain(1);
    private final EtcdProcess member = cluster.member(0);
    private final Path file = MemberFiles.databaseFile(member.dataDirectory());
    private final TestConnections connections = TestConnections.plain();
    private final EtcdConnection etcd = connections.to(member);
    private final KeyWriter writer = new KeyWriter(member.clientUrl());

    /** Makes the database too large for the stream's buffers. */
    @BeforeEach
    void fill() {
        writer.fill("/a/", KEYS, VALUE_BYTES);
    }

    @AfterEach
    void stop() {
        writer.close();
        connections.close();
        cluster.close();
    }

    private DataReader reader(EtcdConnection connection, Path database) {
        // Each look at the clock takes time, so that progress is due.
        AtomicLong nanos = new AtomicLong();
        return new DataReader(
                new EtcdFailover(() -> List.of(connection), TIMEOUT, System::nanoTime),
                name -> connection,
                LocalDatabases.of(database),
                () -> nanos.addAndGet(TimeUnit.MICROSECONDS.toNanos(200)),
                PagePlanner.PageSizes.DEFAULT);
    }

    private static PrefixesQuery allKeys() {
        return new PrefixesQuery(new byte[0], OptionalInt.empty(), 0, false);
    }

    private DatabaseUsage measure(Path database) throws Exception {
        return measure(etcd, database);
    }

    /** Measures the database, and asserts that the live keys and bytes are those that etcd has at that revision. */
    private DatabaseUsage measure(EtcdConnection connection, Path database) throws Exception {
        RecordingOutput output = new RecordingOutput();
        reader(connection, database).prefixes(allKeys(), output);
        long revision = Objects.requireNonNull(output.lines().get(0).header()).revision();
        List<PrefixSizeView> rows = output.lines().stream()
                .map(InspectLine::prefixSize)
                .filter(Objects::nonNull)
                .toList();
        RecordingOutput listing = new RecordingOutput();
        reader(etcd, database).keys(new KeysQuery(new byte[0], revision, false, false, 0), listing);
        List<KeyView> keys = listing.keys();
        long bytes = keys.stream()
                .mapToLong(key -> Base64.getDecoder().decode(key.name()).length + Objects.requireNonNull(key.size()))
                .sum();
        assertEquals(keys.size(), rows.stream().mapToLong(PrefixSizeView::keys).sum());
        assertEquals(bytes, rows.stream().mapToLong(PrefixSizeView::bytes).sum());
        assertEquals(bytes, output.usage().liveBytes());
        return output.usage();
    }

    @Test
    @Tag("sample")
    void prefixes_underHeavyWrites_equalsEtcdAtTheSameRevision() throws Exception {
        AtomicBoolean done = new AtomicBoolean();
        AtomicLong writes = new AtomicLong();
        FutureTask<Void> load = new FutureTask<>(
                () -> {
                    Random random = new Random(1);
                    while (!done.get()) {
                        writer.put(key(random), "w".repeat(random.nextInt(VALUE_BYTES)))
                                .flush();
                        // etcd commits at once after a deletion.
                        writer.delete(key(random).getBytes(UTF_8));
                        writes.incrementAndGet();
                    }
                },
                null);
        new Thread(load).start();
        try {
            for (int round = 1; round <= 5; round++) {
                long count = 10L * round;
                Await.until("there are writes", TIMEOUT, () -> writes.get() >= count);
                DatabaseUsage usage = measure(file);
                assertNull(usage.limitation());
                assertTrue(Objects.requireNonNull(usage.oldRevisionBytes()) > 0);
            }
        } finally {
            done.set(true);
            load.get();
        }
    }

    private static String key(Random random) {
        return "/a/%06d".formatted(random.nextInt(KEYS));
    }

    @Test
    void prefixes_fileIsNotTheMembers_readsThroughTheApi() throws Exception {
        Path olderCopy = Files.copy(file, directory.resolve("older"));
        writer.put("/b", "new").flush();
        Path missing = directory.resolve("missing");

        assertEquals(
                olderCopy + " lacks etcd's latest commit", measure(olderCopy).limitation());
        assertEquals(missing + " does not exist", measure(missing).limitation());
        assertNull(measure(missing).oldRevisionBytes());
    }

    @Test
    void prefixes_fileDiffersFromSnapshot_readsNoFurtherKeys() throws Exception {
        Path twin = directory.resolve("twin");
        // The twin is as recent and as intact as the member's own file, but has other values.
        EtcdConnection withTwin = TamperedConnection.of(etcd, receiver -> (ByteBuffer bytes, long remaining) -> {
            if (!Files.exists(twin)) {
                String content = Files.readString(file, ISO_8859_1);
                Files.writeString(twin, content.replace("v".repeat(100), "x".repeat(100)), ISO_8859_1);
            }
            receiver.accept(bytes, remaining);
        });

        EtcdException failure = assertThrows(EtcdException.class, () -> measure(withTwin, twin));

        assertEquals("This member's database is damaged: it does not match etcd's snapshot.", failure.getMessage());
    }

    @Test
    void prefixes_pageIsZeroed_keepsEveryReadAwayFromEtcd() throws Exception {
        // This leaves one copy of each key in the file, and none in etcd's buffer.
        etcd.defragment(TIMEOUT);
        int key = Files.readString(file, ISO_8859_1).indexOf("/a/001000");
        try (FileChannel channel = FileChannel.open(file, StandardOpenOption.WRITE)) {
            channel.write(ByteBuffer.allocate(16 * 4096), key / 4096 * 4096L);
        }
        DataReader reader = reader(etcd, file);

        List<Executable> reads = List.of(
                () -> reader.prefixes(allKeys(), new RecordingOutput()),
                () -> reader.keys(new KeysQuery(new byte[0], 0, false, false, 0), new RecordingOutput()),
                () -> reader.prefixes(
                        new PrefixesQuery("/a/001".getBytes(UTF_8), OptionalInt.empty(), 0, false),
                        new RecordingOutput()));

        for (Executable read : reads) {
            assertEquals(
                    EtcdException.Kind.DAMAGED,
                    assertThrows(EtcdException.class, read).kind());
        }
        assertTrue(member.isHealthy());
    }

    @Test
    void prefixes_smallDatabase_needsNoFile() throws Exception {
        writer.fill("/a/", KEYS, 1);
        writer.compact(writer.flush());
        Await.until("the database is small", TIMEOUT, () -> {
            etcd.defragment(TIMEOUT);
            return etcd.status(TIMEOUT).dbSize() < 1 << 20;
        });

        DatabaseUsage usage = measure(directory.resolve("missing"));

        assertNull(usage.limitation());
        assertEquals(0, usage.oldRevisionBytes());
    }

    @Test
    void prefixes_clientDoesNotRead_writesNothingDuringTheHold() throws Exception {
        RecordingOutput reading = new RecordingOutput();
        reader(etcd, file).prefixes(allKeys(), reading);
        RecordingOutput stalled = new RecordingOutput();
        stalled.setWritable(false);
        reader(etcd, file).prefixes(allKeys(), stalled);

        assertTrue(reading.lines().stream().anyMatch(line -> line.progress() != null));
        assertFalse(stalled.lines().stream().anyMatch(line -> line.progress() != null));
        assertNull(stalled.usage().limitation());
    }

    @Test
    void prefixes_clientDisconnects_endsTheHold() throws Exception {
        RecordingOutput output = new RecordingOutput();
        AtomicInteger chunks = new AtomicInteger();
        EtcdConnection interrupted = TamperedConnection.of(etcd, receiver -> (ByteBuffer bytes, long remaining) -> {
            chunks.incrementAndGet();
            output.disconnect();
            receiver.accept(bytes, remaining);
        });

        assertThrows(
                ClientDisconnectedException.class,
                () -> reader(interrupted, file).prefixes(allKeys(), output));

        assertEquals(1, chunks.get());
        // It would wait for the transaction.
        etcd.defragment(Duration.ofSeconds(5));
    }

    /** What happens to etcd between the first message and the read of the file. */
    private interface Disturbance {
        void run() throws Exception;
    }

    private MvccStore.Usage readAfter(Duration timeout, Disturbance disturbance) throws EtcdException, IOException {
        return HeldSnapshot.read(etcd, Optional.of(file), timeout, store -> {
            try {
                disturbance.run();
            } catch (Exception e) {
                throw new AssertionError(e);
            }
            return store.usage(OptionalLong.empty(), new byte[0], OptionalInt.empty(), bytes -> {});
        });
    }

    private static void assertOriginalKeys(MvccStore.Usage usage) {
        assertEquals(KEYS * ("/a/000000".length() + (long) VALUE_BYTES), usage.liveBytes());
        assertEquals(0, usage.oldRevisionBytes());
    }

    /** Without the hold, the new values would take the pages of the compacted ones. */
    @Test
    void read_compactionAndWritesMeanwhile_seesTheHeldCommit() throws Exception {
        assertOriginalKeys(readAfter(TIMEOUT, () -> {
            for (int round = 0; round < 3; round++) {
                writer.fill("/a/", KEYS, 1000);
                etcd.compact(writer.flush(), TIMEOUT);
            }
            // The unread stream does not block the other calls on its connection.
            assertNotNull(etcd.status(TIMEOUT));
        }));
    }

    @Test
    void read_compactionHasLeftPagesHalfEmpty_predictsWhatDefragmentationGains() throws Exception {
        writer.fill("/b/", 20_000, 400);
        for (int i = 0; i < 20_000; i += 2) {
            writer.put("/b/%06d".formatted(i), "");
        }
        etcd.compact(writer.flush(), TIMEOUT);
        long slackBytes = readAfter(TIMEOUT, () -> {}).slackBytes();
        // etcd counts freed pages only at a later commit.
        writer.delete("/b/000000".getBytes(UTF_8));
        writer.delete("/b/000002".getBytes(UTF_8));
        long inUse = etcd.status(TIMEOUT).dbSizeInUse();

        etcd.defragment(TIMEOUT);

        assertTrue(slackBytes > 2 << 20, () -> slackBytes + " bytes");
        assertEquals(
                (double) (inUse - slackBytes), (double) etcd.status(TIMEOUT).dbSize(), inUse / 20.0);
        assertTrue(readAfter(TIMEOUT, () -> {}).slackBytes() < inUse / 20);
    }

    @Test
    void read_defragmentationMeanwhile_waitsOnlyUntilTheReadEnds() throws Exception {
        FutureTask<Boolean> defragmentation = new FutureTask<>(() -> {
            etcd.defragment(TIMEOUT);
            return true;
        });

        assertOriginalKeys(readAfter(TIMEOUT, () -> {
            new Thread(defragmentation).start();
            Await.until(
                    "etcd defragments",
                    TIMEOUT,
                    () -> MemberFiles.listNames(
                                            MemberFiles.snapDirectory(member.dataDirectory()),
                                            Pattern.compile("db\\.tmp.*"))
                                    .size()
                            == 1);
        }));

        assertTrue(defragmentation.get());
        assertNull(measure(file).limitation());
    }

    /** The file is intact, and the buffers still deliver a part of the stream. */
    @Test
    void read_etcdRestartsMeanwhile_fails() {
        assertThrows(
                EtcdException.class,
                () -> readAfter(TIMEOUT, () -> {
                    // Until then, the window is not full.
                    etcd.status(TIMEOUT);
                    member.kill();
                    member.start();
                    cluster.awaitHealthy(TIMEOUT);
                }));
    }

    @Test
    void read_readerHangs_etcdEndsTheTransaction() {
        // The defragmentation returns only once the transaction has ended.
        Exception failure =
                assertThrows(Exception.class, () -> readAfter(Duration.ofSeconds(2), () -> etcd.defragment(TIMEOUT)));

        assertEquals(EtcdException.Kind.TIMEOUT, ((EtcdException) failure).kind());
    }

    @Test
    void prefixes_withoutQuorum_readsTheMemberAndSaysSo() throws Exception {
        try (LocalCluster pair = LocalCluster.plain(2)) {
            EtcdConnection survivor = connections.to(pair.member(0));
            pair.member(1).kill();
            Await.until(
                    "there is no leader",
                    TIMEOUT,
                    () -> survivor.status(TIMEOUT).leader().isNone());
            RecordingOutput output = new RecordingOutput();

            reader(survivor, MemberFiles.databaseFile(pair.member(0).dataDirectory()))
                    .prefixes(allKeys(), output);

            assertTrue(Objects.requireNonNull(output.lines().get(0).header()).stale());
            assertNull(output.usage().limitation());
        }
    }
}
