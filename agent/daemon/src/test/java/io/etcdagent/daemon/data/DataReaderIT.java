package io.etcdagent.daemon.data;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.data.DataReader.KeyQuery;
import io.etcdagent.daemon.data.DataReader.KeysQuery;
import io.etcdagent.daemon.data.DataReader.TablesQuery;
import io.etcdagent.daemon.data.DataReader.TooManyReads;
import io.etcdagent.daemon.data.DataReader.WatchQuery;
import io.etcdagent.daemon.data.PagePlanner.Sizes;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.EtcdFailover;
import io.etcdagent.daemon.etcd.LeaseId;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.EventKind;
import io.etcdagent.protocol.InspectLine.InspectHeader;
import io.etcdagent.protocol.InspectLine.KeyView;
import io.etcdagent.protocol.InspectLine.LeaseView;
import io.etcdagent.protocol.InspectLine.TableView;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.KeyWriter;
import io.etcdagent.testkit.LocalCluster;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

/** Reads data from a real etcd. */
class DataReaderIT {

    private static final Duration SOON = Duration.ofSeconds(20);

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
        return cluster.createMember(0);
    }

    private static DataReader reader(Sizes sizes) {
        EtcdFailover members =
                new EtcdFailover(() -> List.of(connections.to(member())), Duration.ofSeconds(30), System::nanoTime);
        return new DataReader(members, name -> connections.to(member()), sizes);
    }

    private static Sizes pagesOf(int keys) {
        return new Sizes(keys, keys, 1 << 20, 2 << 20);
    }

    private static List<KeyView> keys(DataReader reader, KeysQuery query) throws Exception {
        CollectedOutput output = new CollectedOutput();
        reader.keys(query, output);
        return output.keys();
    }

    private static KeysQuery under(String prefix) {
        return new KeysQuery(prefix.getBytes(UTF_8), 0, false, false, Integer.MAX_VALUE);
    }

    private static byte[] decoded(String base64) {
        return Base64.getDecoder().decode(base64);
    }

    @Test
    void pagesOfAnySizeGiveWhatOnePageGives() throws Exception {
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
        List<KeyView> whole = keys(reader(pagesOf(100_000)), under("/any/"));
        assertTrue(whole.size() > 500, whole.size() + " keys");
        for (int size : new int[] {1, 2, 3, 7, 50, 699, 700}) {
            assertEquals(whole, keys(reader(pagesOf(size)), under("/any/")), size + " keys a page");
        }
        assertEquals(whole, keys(reader(Sizes.USUAL), under("/any/")));
    }

    private static byte[] concat(byte[] first, byte[] second) {
        byte[] both = Arrays.copyOf(first, first.length + second.length);
        System.arraycopy(second, 0, both, first.length, second.length);
        return both;
    }

    @Test
    void aKeyOfAnyBytesIsShownWithAllThatIsKnownOfIt() throws Exception {
        byte[] key = {'/', 'b', 0, 1, (byte) 0xff, '"', '\\', '\n'};
        byte[] value = {0, (byte) 0x80, 27, '[', '2', 'J'};
        long lease = writer.grantLease(600);
        writer.put(key, new byte[0], 0);
        long created = writer.flush();
        writer.put(key, value, lease);
        long modified = writer.flush();

        CollectedOutput output = new CollectedOutput();
        reader(Sizes.USUAL).key(new KeyQuery(key, 0, false, Integer.MAX_VALUE), output);

        String encoded = Base64.getEncoder().encodeToString(key);
        assertEquals(
                List.of(new KeyView(
                        encoded,
                        created,
                        modified,
                        2,
                        new LeaseId(lease).hex(),
                        6L,
                        Base64.getEncoder().encodeToString(value))),
                output.keys());

        CollectedOutput before = new CollectedOutput();
        reader(Sizes.USUAL).key(new KeyQuery(key, created, false, Integer.MAX_VALUE), before);
        assertEquals(List.of(new KeyView(encoded, created, created, 1, null, 0L, "")), before.keys());
    }

    @Test
    void largeAndSmallValuesComeInPagesThatFit() throws Exception {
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
        int most = 5_000;
        List<KeyView> keys = keys(reader(Sizes.USUAL), new KeysQuery("/sizes/".getBytes(UTF_8), 0, false, false, most));
        assertEquals(307, keys.size());
        for (KeyView key : keys.subList(300, 306)) {
            assertArrayEquals(Arrays.copyOf(large, most), decoded(Objects.requireNonNull(key.value())));
            assertEquals((Long) 1_400_000L, key.size());
        }
        List<KeyView> cut = keys(reader(Sizes.USUAL), new KeysQuery("/sizes/b".getBytes(UTF_8), 0, true, false, 5));
        assertEquals((Long) 1_400_000L, cut.get(0).size());
        assertArrayEquals(
                Arrays.copyOf(large, 5),
                decoded(Objects.requireNonNull(cut.get(0).value())));
    }

    @Test
    void aPairThatIsLongerThanAPageMayBeIsToldWithoutItsValue() throws Exception {
        writer.put("/long/a", "x");
        writer.put("/long/b", "y".repeat(9_000));
        writer.put("/long/c", "z");
        writer.flush();
        List<KeyView> keys = keys(reader(new Sizes(16, 16, 1000, 4000)), under("/long/"));
        assertEquals(
                Arrays.asList(1L, null, 1L), keys.stream().map(KeyView::size).toList());
        assertNull(keys.get(1).value());
    }

    @Test
    void withoutValuesNoSizesAreTold() throws Exception {
        writer.put("/only/a", "x");
        writer.flush();
        KeyView key = keys(reader(Sizes.USUAL), new KeysQuery("/only/".getBytes(UTF_8), 0, false, true, 0))
                .get(0);
        assertNull(key.size());
        assertNull(key.value());
    }

    @Test
    void allOfAnAnswerIsOfOneRevisionWhateverIsWrittenMeanwhile() throws Exception {
        writer.fill("/one/", 500, 10);
        CollectedOutput output = new CollectedOutput(write -> {
            writer.put("/one/000499", "changed").put("/one/zzz", "new");
            writer.flush();
        });
        reader(pagesOf(20)).keys(under("/one/"), output);
        List<KeyView> keys = output.keys();
        long revision = Objects.requireNonNull(output.lines().get(0).header()).revision();
        assertEquals(500, keys.size());
        assertTrue(keys.stream().allMatch(key -> key.modRevision() <= revision), keys::toString);
    }

    @Test
    void aCompactionInTheMiddleIsAnErrorAndNoMixedAnswer() throws Exception {
        writer.fill("/compacted/", 500, 2_000);
        CollectedOutput output = new CollectedOutput(write -> {
            if (write == 1) {
                writer.put("/compacted/zzz", "new");
                writer.compact(writer.flush());
            }
        });
        EtcdException failure =
                assertThrows(EtcdException.class, () -> reader(pagesOf(20)).keys(under("/compacted/"), output));
        assertEquals(EtcdException.Kind.COMPACTED, failure.kind());
        List<InspectLine> lines = output.lines();
        assertNotNull(lines.get(0).header());
        assertTrue(lines.stream().allMatch(line -> line.trailer() == null), "an end was written");
    }

    @Test
    void callToEtcdEndsWhenTheClientLeaves() throws Exception {
        writer.fill("/left/", 100, 10);
        member().pause();
        try {
            CollectedOutput output = new CollectedOutput();
            FutureTask<Boolean> read = task(() -> reader(Sizes.USUAL).keys(under("/left/"), output));
            Thread reader = new Thread(read);
            reader.start();
            Await.until("it waits for etcd", SOON, () -> reader.getState() == Thread.State.WAITING);
            output.leave();
            ExecutionException failed = assertThrows(ExecutionException.class, () -> read.get(60, TimeUnit.SECONDS));
            EtcdException why = assertInstanceOf(EtcdException.class, failed.getCause());
            assertEquals(EtcdException.Kind.UNREACHABLE, why.kind(), "it has waited until its deadline");
        } finally {
            member().resume();
        }
    }

    /** A read on another thread. */
    private interface Look {
        void take() throws EtcdException, OutputGone, TooManyReads;
    }

    private static FutureTask<Boolean> task(Look look) {
        return new FutureTask<>(() -> {
            look.take();
            return true;
        });
    }

    @Test
    void tablesHaveTheSizesOfTheirKeysAndValues() throws Exception {
        writer.put("/t/a/1", "xx")
                .put("/t/a/2", "yyyy")
                .put("/t/b/c/1", "z".repeat(100))
                .put("/t/d", "");
        long revision = writer.flush();
        CollectedOutput output = new CollectedOutput();
        reader(pagesOf(2)).tables(new TablesQuery("/t/".getBytes(UTF_8), 2, 0, false), output);

        List<TableView> tables = new ArrayList<>();
        output.lines().forEach(line -> {
            if (line.table() != null) {
                tables.add(line.table());
            }
        });
        assertEquals(
                List.of(
                        table("/t/", 0, 4, 6 + 2 + 6 + 4 + 8 + 100 + 4, revision),
                        table("/t/b/", 1, 1, 108, revision),
                        table("/t/b/c/", 2, 1, 108, revision),
                        table("/t/a/", 1, 2, 18, revision)),
                tables);
    }

    private static TableView table(String prefix, int depth, long keys, long bytes, long newest) {
        return new TableView(
                Base64.getEncoder().encodeToString(prefix.getBytes(UTF_8)), depth, keys, bytes, newest, null);
    }

    @Test
    void leasesAreToldWithTheirKeysAndWithoutTheLeaderByTheirIdsOnly() throws Exception {
        long lease = writer.grantLease(500);
        writer.put("/leased".getBytes(UTF_8), "x".getBytes(UTF_8), lease);
        writer.flush();
        LeaseView told = lease(lease, false);
        assertEquals((Long) 500L, told.grantedSeconds());
        assertTrue(Objects.requireNonNull(told.remainingSeconds()) > 400, told::toString);
        assertEquals(List.of(Base64.getEncoder().encodeToString("/leased".getBytes(UTF_8))), told.keys());
        assertNull(lease(lease, true).grantedSeconds());
    }

    private static LeaseView lease(long id, boolean stale) throws Exception {
        CollectedOutput output = new CollectedOutput();
        reader(Sizes.USUAL).leases(stale, output);
        InspectHeader head = Objects.requireNonNull(output.lines().get(0).header());
        assertEquals(stale, head.stale());
        for (InspectLine line : output.lines()) {
            if (line.lease() != null && line.lease().id().equals(new LeaseId(id).hex())) {
                return line.lease();
            }
        }
        throw new AssertionError("no such lease in " + output.lines());
    }

    @Test
    void everyChangeIsWrittenOnceAndInOrderUntilTheClientLeaves() throws Exception {
        CollectedOutput output = new CollectedOutput();
        FutureTask<Boolean> watch =
                task(() -> reader(Sizes.USUAL).watch(new WatchQuery("/w/".getBytes(UTF_8), 0, 3), output));
        new Thread(watch).start();
        Await.until("the watch has begun", SOON, () -> output.lines().size() == 1);
        long put = writer.put("/w/a", "value").flush();
        long other = writer.put("/elsewhere", "value").flush();
        long deleted = writer.delete("/w/a".getBytes(UTF_8));
        assertTrue(put < other && other < deleted);
        List<InspectLine> lines = Await.until("both are told", SOON, output::lines, told -> told.size() == 3);
        var first = Objects.requireNonNull(lines.get(1).event());
        var second = Objects.requireNonNull(lines.get(2).event());
        String key = Base64.getEncoder().encodeToString("/w/a".getBytes(UTF_8));
        assertEquals(EventKind.PUT, first.kind());
        assertEquals(
                new KeyView(key, put, put, 1, null, 5L, Base64.getEncoder().encodeToString("val".getBytes(UTF_8))),
                first.key());
        assertEquals(EventKind.DELETE, second.kind());
        assertEquals(new KeyView(key, 0, deleted, 0, null, null, null), second.key());

        output.leave();
        assertThrows(ExecutionException.class, () -> watch.get(60, TimeUnit.SECONDS));
        Await.until(
                "etcd has no watch any more",
                SOON,
                () -> member().metric("etcd_debugging_mvcc_watcher_total", ""),
                watchers -> watchers == 0);
    }

    /** Each answer needs memory while it is written, so their number is limited. */
    @Test
    void numberOfAnswersAtATimeIsLimited() throws Exception {
        writer.put("/few", "x").flush();
        DataReader reader = reader(Sizes.USUAL);
        CountDownLatch writing = new CountDownLatch(3);
        CountDownLatch goOn = new CountDownLatch(1);
        List<FutureTask<Boolean>> reads = new ArrayList<>();
        for (int i = 0; i < 3; i++) {
            reads.add(task(() -> reader.keys(under("/few"), new CollectedOutput(write -> {
                writing.countDown();
                await(goOn);
            }))));
            new Thread(reads.get(i)).start();
        }
        assertTrue(writing.await(60, TimeUnit.SECONDS));
        assertThrows(TooManyReads.class, () -> reader.keys(under("/few"), new CollectedOutput()));
        goOn.countDown();
        for (FutureTask<Boolean> read : reads) {
            assertTrue(read.get(60, TimeUnit.SECONDS));
        }
        assertEquals(1, keys(reader, under("/few")).size());
    }

    private static void await(CountDownLatch latch) {
        try {
            assertTrue(latch.await(60, TimeUnit.SECONDS));
        } catch (InterruptedException e) {
            throw new AssertionError(e);
        }
    }
}
