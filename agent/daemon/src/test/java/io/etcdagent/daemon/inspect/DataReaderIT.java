package io.etcdagent.daemon.inspect;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.client.EtcdConnection.PageRequest;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.client.KeyPage;
import io.etcdagent.daemon.etcd.model.LeaseId;
import io.etcdagent.daemon.inspect.DataReader.KeyQuery;
import io.etcdagent.daemon.inspect.DataReader.KeysQuery;
import io.etcdagent.daemon.inspect.DataReader.PrefixesQuery;
import io.etcdagent.daemon.inspect.DataReader.TooManyReadsException;
import io.etcdagent.daemon.inspect.PagePlanner.PageSizes;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.InspectHeader;
import io.etcdagent.protocol.InspectLine.KeyView;
import io.etcdagent.protocol.InspectLine.LeaseView;
import io.etcdagent.protocol.InspectLine.PrefixSizeView;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.KeyWriter;
import io.etcdagent.testkit.LocalCluster;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalInt;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests reads from a real etcd. */
@Tag("ci")
class DataReaderIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(20);

    private static LocalCluster cluster;
    private static TestConnections connections;
    private static KeyWriter writer;

    @BeforeAll
    static void start() {
        cluster = LocalCluster.plain(1);
        connections = TestConnections.plain();
        writer = new KeyWriter(member().clientUrl());
    }

    @AfterAll
    static void stop() {
        writer.close();
        connections.close();
        cluster.close();
    }

    private static EtcdProcess member() {
        return cluster.member(0);
    }

    private static DataReader reader(PageSizes sizes) {
        EtcdFailover members =
                new EtcdFailover(() -> List.of(connections.to(member())), Duration.ofSeconds(30), System::nanoTime);
        return new DataReader(
                members, name -> connections.to(member()), LocalDatabases.of(member()), System::nanoTime, sizes);
    }

    private static PageSizes pageSize(int keys) {
        return new PageSizes(keys, keys, 1 << 20, 2 << 20);
    }

    private static List<KeyView> keys(DataReader reader, KeysQuery query) throws Exception {
        RecordingOutput output = new RecordingOutput();
        reader.keys(query, output);
        return output.keys();
    }

    private static KeysQuery prefixQuery(String prefix) {
        return new KeysQuery(prefix.getBytes(UTF_8), 0, false, false, Integer.MAX_VALUE);
    }

    private static byte[] decode(String base64) {
        return Base64.getDecoder().decode(base64);
    }

    @Test
    void keys_anyPageSize_returnsSameKeys() throws Exception {
        Random random = new Random(11);
        Map<byte[], byte[]> values = new TreeMap<>(Arrays::compareUnsigned);
        for (int i = 0; i < 700; i++) {
            byte[] key = new byte[1 + random.nextInt(10)];
            random.nextBytes(key);
            byte[] value = new byte[random.nextInt(300)];
            random.nextBytes(value);
            values.put(key, value);
        }
        for (var pair : values.entrySet()) {
            writer.put(concat("/any/".getBytes(UTF_8), pair.getKey()), pair.getValue(), 0);
        }
        writer.flush();
        List<KeyView> expected = keys(reader(pageSize(100_000)), prefixQuery("/any/"));
        assertTrue(expected.size() > 500, expected.size() + " keys");
        for (int size : new int[] {1, 2, 3, 7, 50, 699, 700}) {
            assertEquals(expected, keys(reader(pageSize(size)), prefixQuery("/any/")), size + " keys per page");
        }
        assertEquals(expected, keys(reader(PageSizes.DEFAULT), prefixQuery("/any/")));
    }

    private static byte[] concat(byte[] first, byte[] second) {
        byte[] result = Arrays.copyOf(first, first.length + second.length);
        System.arraycopy(second, 0, result, first.length, second.length);
        return result;
    }

    @Test
    void key_binaryName_returnsAllFields() throws Exception {
        byte[] key = {'/', 'b', 0, 1, (byte) 0xff, '"', '\\', '\n'};
        byte[] value = {0, (byte) 0x80, 27, '[', '2', 'J'};
        long lease = writer.grantLease(600);
        writer.put(key, new byte[0], 0);
        long created = writer.flush();
        writer.put(key, value, lease);
        long modified = writer.flush();

        RecordingOutput output = new RecordingOutput();
        reader(PageSizes.DEFAULT).key(new KeyQuery(key, 0, false, Integer.MAX_VALUE), output);

        String encoded = Base64.getEncoder().encodeToString(key);
        assertEquals(
                new KeyView(
                        encoded,
                        created,
                        modified,
                        2,
                        new LeaseId(lease).hex(),
                        6L,
                        Base64.getEncoder().encodeToString(value)),
                output.keyResponse().key());

        RecordingOutput before = new RecordingOutput();
        reader(PageSizes.DEFAULT).key(new KeyQuery(key, created, false, Integer.MAX_VALUE), before);
        assertEquals(
                new KeyView(encoded, created, created, 1, null, 0L, ""),
                before.keyResponse().key());

        RecordingOutput missing = new RecordingOutput();
        reader(PageSizes.DEFAULT).key(new KeyQuery(key, created - 1, false, Integer.MAX_VALUE), missing);
        assertNull(missing.keyResponse().key());
        assertEquals(created - 1, missing.keyResponse().header().revision());
    }

    @Test
    void keys_mixedValueSizes_fitPageLimit() throws Exception {
        byte[] large = new byte[1_400_000];
        new Random(3).nextBytes(large);
        for (int i = 0; i < 300; i++) {
            writer.put("/sizes/a%03d".formatted(i), "small");
        }
        writer.flush();
        for (int i = 0; i < 6; i++) {
            writer.put("/sizes/b%03d".formatted(i).getBytes(UTF_8), large, 0);
            writer.flush();
        }
        writer.put("/sizes/c", "small");
        writer.flush();

        // The JSON parser does not accept longer strings.
        int maxValueBytes = 5_000;
        List<KeyView> keys = keys(
                reader(PageSizes.DEFAULT), new KeysQuery("/sizes/".getBytes(UTF_8), 0, false, false, maxValueBytes));
        assertEquals(307, keys.size());
        for (KeyView key : keys.subList(300, 306)) {
            assertArrayEquals(Arrays.copyOf(large, maxValueBytes), decode(Objects.requireNonNull(key.value())));
            assertEquals((Long) 1_400_000L, key.size());
        }
        List<KeyView> truncated =
                keys(reader(PageSizes.DEFAULT), new KeysQuery("/sizes/b".getBytes(UTF_8), 0, true, false, 5));
        assertEquals((Long) 1_400_000L, truncated.get(0).size());
        assertArrayEquals(
                Arrays.copyOf(large, 5),
                decode(Objects.requireNonNull(truncated.get(0).value())));
    }

    @Test
    void keys_valueExceedsPageLimit_omitsValue() throws Exception {
        writer.put("/long/a", "x");
        writer.put("/long/b", "y".repeat(9_000));
        writer.put("/long/c", "z");
        writer.flush();
        List<KeyView> keys = keys(reader(new PageSizes(16, 16, 1000, 4000)), prefixQuery("/long/"));
        assertEquals(
                Arrays.asList(1L, null, 1L), keys.stream().map(KeyView::size).toList());
        assertNull(keys.get(1).value());
    }

    /** The names differ only at their ends, at their starts, or in the middle. */
    @ParameterizedTest
    @Timeout(value = 2, unit = TimeUnit.MINUTES)
    @CsvSource({"1500000, 0", "0, 1500000", "750000, 750000"})
    void keys_longestNamesThatEtcdTakes_listsAll(int sharedBytes, int trailingBytes) throws Exception {
        String prefix = "/names/" + sharedBytes + "/";
        for (int i = 10; i < 22; i++) {
            writer.put(prefix + "x".repeat(sharedBytes) + i + "y".repeat(trailingBytes), "value")
                    .flush();
        }

        KeyScanner scanner = KeyScanner.open(
                connections.to(member()),
                new PageRequest(prefix.getBytes(UTF_8), KeyPage.prefixEnd(prefix.getBytes(UTF_8)), 0, 0, false, false),
                PageSizes.DEFAULT,
                new RecordingOutput(),
                TIMEOUT);

        try {
            assertEquals(12, scanner.scan((key, hasValue) -> assertTrue(hasValue)));
        } finally {
            // Other tests list all keys.
            new Etcdctl(member().clientUrl()).run("del", "--prefix", prefix);
        }
    }

    @Test
    void keys_nameExceedsPageLimit_blamesAgent() {
        writer.put("/name/" + "x".repeat(9_000), "").flush();

        EtcdException failure = assertThrows(
                EtcdException.class, () -> keys(reader(new PageSizes(16, 16, 1000, 4000)), prefixQuery("/name/")));

        assertEquals(EtcdException.Kind.TOO_LARGE, failure.kind());
        assertTrue(failure.getMessage().contains("the agent's limit"), failure.getMessage());
    }

    @Test
    void prefixes_noRoomToReadFile_isRejectedBeforeAnyOutput() throws Exception {
        writer.put("/busy", "x").flush();
        DataReader reader = reader(PageSizes.DEFAULT);
        PrefixesQuery query = new PrefixesQuery("/busy".getBytes(UTF_8), OptionalInt.empty(), 0, false);
        CountDownLatch release = new CountDownLatch(1);
        FutureTask<Boolean> first = startBlockedRead(reader, release);
        reader.prefixes(query, new RecordingOutput());
        FutureTask<Boolean> second = startBlockedRead(reader, release);
        RecordingOutput output = new RecordingOutput();

        try {
            assertThrows(TooManyReadsException.class, () -> reader.prefixes(query, output));
        } finally {
            release.countDown();
        }

        assertEquals(List.of(), output.lines());
        assertTrue(first.get(60, TimeUnit.SECONDS) && second.get(60, TimeUnit.SECONDS));
        reader.prefixes(query, output);
    }

    private static FutureTask<Boolean> startBlockedRead(DataReader reader, CountDownLatch release) {
        CountDownLatch writing = new CountDownLatch(1);
        FutureTask<Boolean> read = task(() -> reader.keys(prefixQuery("/busy"), new RecordingOutput(write -> {
            writing.countDown();
            await(release);
        })));
        new Thread(read).start();
        await(writing);
        return read;
    }

    @Test
    void keys_keysOnly_omitsSizes() throws Exception {
        writer.put("/only/a", "x");
        writer.flush();
        KeyView key = keys(reader(PageSizes.DEFAULT), new KeysQuery("/only/".getBytes(UTF_8), 0, false, true, 0))
                .get(0);
        assertNull(key.size());
        assertNull(key.value());
    }

    @Test
    void keys_concurrentWrites_readsOneRevision() throws Exception {
        writer.fill("/one/", 500, 10);
        RecordingOutput output = new RecordingOutput(write -> {
            writer.put("/one/000499", "changed").put("/one/zzz", "new");
            writer.flush();
        });
        reader(pageSize(20)).keys(prefixQuery("/one/"), output);
        List<KeyView> keys = output.keys();
        long revision = Objects.requireNonNull(output.lines().get(0).header()).revision();
        assertEquals(500, keys.size());
        assertTrue(keys.stream().allMatch(key -> key.modRevision() <= revision), keys::toString);
    }

    @Test
    void keys_compactedMidScan_failsWithoutTrailer() throws Exception {
        writer.fill("/compacted/", 500, 2_000);
        RecordingOutput output = new RecordingOutput(write -> {
            if (write == 1) {
                writer.put("/compacted/zzz", "new");
                writer.compact(writer.flush());
            }
        });
        EtcdException failure =
                assertThrows(EtcdException.class, () -> reader(pageSize(20)).keys(prefixQuery("/compacted/"), output));
        assertEquals(EtcdException.Kind.COMPACTED, failure.kind());
        List<InspectLine> lines = output.lines();
        assertNotNull(lines.get(0).header());
        assertTrue(lines.stream().allMatch(line -> line.trailer() == null), "unexpected trailer");
    }

    @Test
    void keys_clientDisconnects_cancelsEtcdCall() throws Exception {
        writer.fill("/disconnect/", 100, 10);
        member().pause();
        try {
            RecordingOutput output = new RecordingOutput();
            FutureTask<Boolean> read = task(() -> reader(PageSizes.DEFAULT).keys(prefixQuery("/disconnect/"), output));
            Thread reader = new Thread(read);
            reader.start();
            Await.until("the reader is blocked on etcd", TIMEOUT, () -> reader.getState() == Thread.State.WAITING);
            output.disconnect();
            ExecutionException failure = assertThrows(ExecutionException.class, () -> read.get(60, TimeUnit.SECONDS));
            EtcdException cause = assertInstanceOf(EtcdException.class, failure.getCause());
            assertEquals(EtcdException.Kind.UNREACHABLE, cause.kind(), "the call timed out instead of being canceled");
        } finally {
            member().resume();
        }
    }

    private interface ReadAction {
        void run() throws EtcdException, ClientDisconnectedException, TooManyReadsException;
    }

    private static FutureTask<Boolean> task(ReadAction action) {
        return new FutureTask<>(() -> {
            action.run();
            return true;
        });
    }

    @Test
    void prefixes_sumKeyAndValueSizes() throws Exception {
        writer.put("/t/a/1", "xx")
                .put("/t/a/2", "yyyy")
                .put("/t/b/c/1", "z".repeat(100))
                .put("/t/d", "")
                .flush();
        RecordingOutput output = new RecordingOutput();
        reader(pageSize(2)).prefixes(new PrefixesQuery("/t/".getBytes(UTF_8), OptionalInt.of(2), 0, false), output);

        List<PrefixSizeView> prefixes = new ArrayList<>();
        output.lines().forEach(line -> {
            if (line.prefixSize() != null) {
                prefixes.add(line.prefixSize());
            }
        });
        assertEquals(
                List.of(
                        prefixSize("/t/b/c/", false, 1, 8 + 100),
                        prefixSize("/t/a/", false, 2, 6 + 2 + 6 + 4),
                        prefixSize("/t/", true, 1, 4)),
                prefixes);
    }

    private static PrefixSizeView prefixSize(String prefix, boolean remainder, long keys, long bytes) {
        return new PrefixSizeView(
                Base64.getEncoder().encodeToString(prefix.getBytes(UTF_8)), remainder, keys, bytes, 0L, keys);
    }

    @Test
    void leases_includeDetailsUnlessSerializable() throws Exception {
        long lease = writer.grantLease(500);
        writer.put("/leased".getBytes(UTF_8), "x".getBytes(UTF_8), lease);
        writer.flush();
        LeaseView view = lease(lease, false);
        assertEquals((Long) 500L, view.grantedSeconds());
        assertTrue(Objects.requireNonNull(view.remainingSeconds()) > 400, view::toString);
        assertEquals(List.of(Base64.getEncoder().encodeToString("/leased".getBytes(UTF_8))), view.keys());
        assertNull(lease(lease, true).grantedSeconds());
    }

    private static LeaseView lease(long id, boolean stale) throws Exception {
        RecordingOutput output = new RecordingOutput();
        reader(PageSizes.DEFAULT).leases(stale, output);
        InspectHeader header = Objects.requireNonNull(output.lines().get(0).header());
        assertEquals(stale, header.stale());
        for (InspectLine line : output.lines()) {
            if (line.lease() != null && line.lease().id().equals(new LeaseId(id).hex())) {
                return line.lease();
            }
        }
        throw new AssertionError("no such lease in " + output.lines());
    }

    /** Each read holds memory while it runs, so concurrency is limited. */
    @Test
    void keys_tooManyConcurrentReads_isRejected() throws Exception {
        writer.put("/concurrent", "x").flush();
        DataReader reader = reader(PageSizes.DEFAULT);
        CountDownLatch writing = new CountDownLatch(3);
        CountDownLatch release = new CountDownLatch(1);
        List<FutureTask<Boolean>> reads = new ArrayList<>();
        for (int i = 0; i < 3; i++) {
            reads.add(task(() -> reader.keys(prefixQuery("/concurrent"), new RecordingOutput(write -> {
                writing.countDown();
                await(release);
            }))));
            new Thread(reads.get(i)).start();
        }
        assertTrue(writing.await(60, TimeUnit.SECONDS));
        assertThrows(TooManyReadsException.class, () -> reader.keys(prefixQuery("/concurrent"), new RecordingOutput()));
        release.countDown();
        for (FutureTask<Boolean> read : reads) {
            assertTrue(read.get(60, TimeUnit.SECONDS));
        }
        assertEquals(1, keys(reader, prefixQuery("/concurrent")).size());
    }

    private static void await(CountDownLatch latch) {
        try {
            assertTrue(latch.await(60, TimeUnit.SECONDS));
        } catch (InterruptedException e) {
            throw new AssertionError(e);
        }
    }
}
