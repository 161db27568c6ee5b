package io.etcdagent.datadir.backend;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import io.etcd.jetcd.api.DeleteRangeRequest;
import io.etcd.jetcd.api.KeyValue;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.backend.MvccStore.Change;
import io.etcdagent.datadir.testing.EtcdFixture;
import io.etcdagent.datadir.testing.StoreWriter;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Commands;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Compares the contents of a database file with the responses of the etcd that wrote it. */
@Timeout(600)
class MvccStoreIT {

    private static final Duration TIMEOUT = Duration.ofMinutes(1);
    private static final int KEY_COUNT = 2000;

    @TempDir
    Path directory;

    /** Runs a query and asserts that it finds no corruption. */
    private static <T> T read(Path file, MvccStore.Query<T> query) throws IOException, CorruptionException {
        MvccStore.QueryResult<T> result = MvccStore.read(file, query);
        assertEquals(List.of(), result.corruptions().retained());
        return result.value();
    }

    @Test
    void read_matchesResponsesOfRunningEtcd() throws Exception {
        try (EtcdFixture etcd = new EtcdFixture()) {
            RandomWrites writes = new RandomWrites(etcd, 7);
            long firstRevision = writes.put(KEY_COUNT);
            writes.put(KEY_COUNT);
            assertMatchesEtcd(etcd, firstRevision);
            etcd.compact(firstRevision);
            long secondRevision = writes.put(KEY_COUNT);
            assertMatchesEtcd(etcd, firstRevision);
            assertOutOfRangeRevisionsFail(etcd, firstRevision, secondRevision);

            long unusedLease = etcd.grantLease(77);
            writes.put(KEY_COUNT);
            assertMatchesEtcd(etcd, secondRevision);
            Map<Long, Set<String>> expectedLeases = new TreeMap<>();
            writes.leases().forEach(lease -> expectedLeases.put(lease, new TreeSet<>()));
            expectedLeases.put(unusedLease, new TreeSet<>());
            for (KeyValue key : etcd.keys(0)) {
                if (key.getLease() != 0) {
                    expectedLeases
                            .getOrDefault(key.getLease(), Set.of())
                            .add(latin1(key.getKey().toByteArray()));
                }
            }
            String member = Long.toHexString(etcd.status().getHeader().getMemberId());
            String removedId = etcd.ctl().addLearner("m2", "http://127.0.0.1:2", TIMEOUT);
            etcd.ctl().removeMember(removedId, TIMEOUT);
            String learner = etcd.ctl().addLearner("m3", "http://127.0.0.1:3", TIMEOUT);
            etcd.member().stop();

            Map<Long, Set<String>> actual = new TreeMap<>();
            for (MvccStore.Lease lease :
                    read(etcd.databaseFile(), MvccStore::leases).leases()) {
                assertEquals(lease.id() == unusedLease, lease.ttl() == 77);
                actual.put(
                        lease.id(),
                        new TreeSet<>(
                                lease.keys().stream().map(MvccStoreIT::latin1).toList()));
            }
            assertEquals(expectedLeases, actual);
            MvccStore.Members members = read(etcd.databaseFile(), MvccStore::members);
            assertEquals(List.of(removedId), members.removed());
            assertEquals(
                    Set.of(member + " false " + etcd.member().peerUrl(), learner + " true http://127.0.0.1:3"),
                    members.members().stream()
                            .map(storedMember -> storedMember.id() + " " + storedMember.learner() + " "
                                    + storedMember.peerUrls().get(0))
                            .collect(Collectors.toSet()));
            MvccStore.Info info = read(etcd.databaseFile(), MvccStore::info);
            assertEquals(firstRevision, info.compacted());
            assertTrue(info.compactionFinished());
            assertTrue(info.consistentIndex().orElseThrow() > info.revision());
            BoltCheck.CheckResult check = read(etcd.databaseFile(), MvccStore::check);
            assertTrue(check.valid(), check::toString);
        }
    }

    @Test
    void hash_matchesEtcd() throws Exception {
        try (EtcdFixture etcd = new EtcdFixture()) {
            assertHashMatches(etcd, etcd.revision());
            RandomWrites writes = new RandomWrites(etcd, 11);
            long firstRevision = writes.put(200);
            long secondRevision = writes.put(200);
            assertHashMatches(etcd, firstRevision);

            // The transaction at this revision includes deletions.
            etcd.compact(firstRevision);
            assertHashMatches(etcd, secondRevision);
            assertHashMatches(etcd, writes.put(200));

            ByteString allKeys = ByteString.copyFrom(new byte[1]);
            long emptyRevision = etcd.kv()
                    .deleteRange(DeleteRangeRequest.newBuilder()
                            .setKey(allKeys)
                            .setRangeEnd(allKeys)
                            .build())
                    .getHeader()
                    .getRevision();
            assertHashMatches(etcd, emptyRevision);
            etcd.compact(emptyRevision);
            assertHashMatches(etcd, etcd.put("a", "b"));
        }
    }

    private static void assertHashMatches(EtcdFixture etcd, long revision) throws Exception {
        Await.until(
                "all writes are committed",
                TIMEOUT,
                () -> read(etcd.databaseFile(), MvccStore::info).revision() == etcd.revision());
        assertEquals(
                etcd.hash(revision),
                read(etcd.databaseFile(), store -> store.hash(OptionalLong.of(revision)))
                        .hash());
    }

    private static void assertOutOfRangeRevisionsFail(EtcdFixture etcd, long firstRevision, long latest) {
        assertEquals(
                "Revision " + (firstRevision - 1) + " has been compacted. The oldest available revision is "
                        + firstRevision + ".",
                assertThrows(IOException.class, () -> keys(etcd.databaseFile(), firstRevision - 1))
                        .getMessage());
        assertEquals(
                "Revision " + (latest + 1) + " is not in this file. The latest revision is " + latest + ".",
                assertThrows(IOException.class, () -> keys(etcd.databaseFile(), latest + 1))
                        .getMessage());
    }

    /** Compares the keys at the latest and an older revision, and the history of the most modified key. */
    private static void assertMatchesEtcd(EtcdFixture etcd, long olderRevision) throws Exception {
        long latest = etcd.revision();
        // etcd commits to the file up to 100 ms after a write.
        Await.until(
                "all writes are committed",
                TIMEOUT,
                () -> read(etcd.databaseFile(), MvccStore::info).revision() == latest);
        assertEquals(describeKeys(etcd.keys(latest)), keys(etcd.databaseFile(), latest));
        assertEquals(describeKeys(etcd.keys(olderRevision)), keys(etcd.databaseFile(), olderRevision));
        KeyValue mostModified = Collections.max(etcd.keys(latest), Comparator.comparing(KeyValue::getVersion));
        List<KeyValue> expected = new ArrayList<>(List.of(mostModified));
        while (expected.get(0).getVersion() > 1 && expected.get(0).getModRevision() > olderRevision) {
            expected.add(0, etcd.key(mostModified.getKey(), expected.get(0).getModRevision() - 1));
        }
        byte[] name = mostModified.getKey().toByteArray();
        List<Change> history = read(
                        etcd.databaseFile(),
                        store -> store.history(OptionalLong.empty(), ByteString.copyFrom(name)::equals, true))
                .changes();
        assertEquals(
                expected,
                history.subList(history.size() - expected.size(), history.size()).stream()
                        .map(change -> KeyValue.newBuilder()
                                .setKey(change.key())
                                .setValue(change.value())
                                .setCreateRevision(change.createRevision())
                                .setModRevision(change.revision())
                                .setVersion(change.version())
                                .setLease(change.lease())
                                .build())
                        .toList());
    }

    private static List<String> describeKeys(List<KeyValue> keys) {
        return keys.stream()
                .map(key -> latin1(key.getKey().toByteArray())
                        + ' '
                        + key.getCreateRevision()
                        + ' '
                        + key.getModRevision()
                        + ' '
                        + key.getVersion()
                        + ' '
                        + key.getLease()
                        + ' '
                        + key.getValue().size())
                .toList();
    }

    private static List<String> keys(Path file, long revision) throws IOException, CorruptionException {
        return read(file, store -> store.keys(OptionalLong.of(revision), new byte[0])).keys().stream()
                .filter(key -> !key.deleted())
                .map(key -> latin1(key.name())
                        + ' '
                        + key.createRevision()
                        + ' '
                        + key.modRevision()
                        + ' '
                        + key.version()
                        + ' '
                        + key.lease()
                        + ' '
                        + key.valueSize())
                .toList();
    }

    private static String latin1(byte[] bytes) {
        return new String(bytes, StandardCharsets.ISO_8859_1);
    }

    @Test
    void usage_countsOldRevisionsAtTheirStoredSize() throws Exception {
        String longKey = "k".repeat(100_000);
        Path file = Files.write(
                directory.resolve("db"),
                new StoreWriter()
                        .put("a", "12")
                        .put("a", "123")
                        .put("b", "1")
                        .delete("b")
                        .put(longKey, "v".repeat(300_000))
                        .put("empty", "")
                        .write());

        MvccStore.Usage usage =
                read(file, store -> store.usage(OptionalLong.empty(), new byte[0], OptionalInt.of(0), bytes -> {}));

        assertEquals(4 + 400_000 + 5, usage.liveBytes());
        // Each has 33 bytes for its element and its revision. Then come the key, the three numbers and the value.
        assertEquals((33 + 3 + 6 + 4) + (33 + 3 + 6 + 3) + (34 + 3), usage.oldRevisionBytes());
        assertEquals(3, usage.prefixes().get(0).keys());
    }

    @Test
    void read_revisionBumpEntry_isIgnored() throws Exception {
        StoreWriter store = new StoreWriter().put("a", "1").bumpRevision(1000).put("b", "2");
        Path file = Files.write(
                directory.resolve("db"),
                store.bumpRevision(1000).markCompacted(2003).write());

        assertEquals(List.of(), read(file, MvccStore::check).corruptions());
        assertEquals(2003, read(file, MvccStore::info).revision());
        assertEquals(List.of("a 2 2 1 0 1", "b 1003 1003 1 0 1"), keys(file, 2003));
        assertEquals(List.of(), read(file, MvccStore::leases).leases());
    }

    @Test
    void check_emptyEntryAfterCompaction_reportsCorruption() throws Exception {
        Path file = Files.write(
                directory.resolve("db"),
                new StoreWriter().put("a", "1").markCompacted(2).bumpRevision(1).write());

        assertEquals(1, read(file, MvccStore::check).corruptions().size());
    }

    /** Simulates commits by alternating the file between a one-key and a 300-key database. */
    @Test
    void read_concurrentCommits_retriesThenFails() throws Exception {
        byte[] smallDatabase = new StoreWriter().put("before", "1").write();
        StoreWriter largeStore = new StoreWriter();
        for (int number = 100; number < 400; number++) {
            largeStore.put("after-" + number, "1");
        }
        byte[] largeDatabase = largeStore.write();
        Path file = Files.write(directory.resolve("db"), smallDatabase);
        int[] attempts = {0};

        List<MvccStore.Key> keys = read(file, store -> {
            List<MvccStore.Key> actual =
                    store.keys(OptionalLong.empty(), new byte[0]).keys();
            if (attempts[0]++ == 0) {
                Files.write(file, largeDatabase);
            }
            return actual;
        });
        assertEquals(300, keys.size());
        assertEquals(2, attempts[0]);

        assertThrows(
                MvccStore.FileChangedException.class,
                () -> read(file, store -> Files.write(file, attempts[0]++ % 2 == 0 ? smallDatabase : largeDatabase)));
        assertEquals(5, attempts[0]);
    }

    /** 64 MiB is the heap size of etcd-agentctl. */
    @Test
    @Tag("ci")
    void keys_hundredThousandKeys_fitIn64MibHeap() throws Exception {
        int count = 100_000;
        StoreWriter store = new StoreWriter();
        for (int number = 0; number < count; number++) {
            store.put(
                    String.format("/registry/pods/some-namespace/some-deployment-%010d", number * 7919L % count), "v");
        }
        Path file = Files.write(directory.resolve("db"), store.write());
        assertEquals(count + "\n", Commands.runJava("64m", ReadKeysMain.class, file.toString()));
    }

    /** Reads a file in a separate JVM. */
    static final class ReadKeysMain {

        private ReadKeysMain() {}

        public static void main(String[] arguments) throws Exception {
            System.out.println(read(Path.of(arguments[0]), store -> store.keys(OptionalLong.empty(), new byte[0]))
                    .keys()
                    .size());
        }
    }
}
