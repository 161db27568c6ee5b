package io.etcdagent.datadir.backend;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcd.jetcd.api.KeyValue;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.backend.KeyStore.Change;
import io.etcdagent.datadir.testing.Etcd;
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
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Compares the content of a backend file with the answers of the etcd that wrote it. */
@Timeout(600)
class KeyStoreIT {

    private static final Duration SOON = Duration.ofMinutes(1);
    private static final int SOME = 2000;

    @TempDir
    Path directory;

    /** Reads from a file, which must be undamaged. */
    private static <T> T read(Path file, KeyStore.Reading<T> reading) throws IOException, CorruptionException {
        KeyStore.Result<T> read = KeyStore.read(file, reading);
        assertEquals(List.of(), read.corruptions().first());
        return read.value();
    }

    @Test
    void theFileOfEtcdSaysWhatEtcdSays() throws Exception {
        try (Etcd etcd = new Etcd()) {
            RandomWrites writes = new RandomWrites(etcd, 7);
            long first = writes.put(SOME);
            writes.put(SOME);
            assertSame(etcd, first);
            etcd.compact(first);
            long second = writes.put(SOME);
            assertSame(etcd, first);
            assertOtherRevisionsAreRefused(etcd, first, second);

            long bare = etcd.grant(77);
            writes.put(SOME);
            assertSame(etcd, second);
            Map<Long, Set<String>> leased = new TreeMap<>();
            writes.leases().forEach(lease -> leased.put(lease, new TreeSet<>()));
            leased.put(bare, new TreeSet<>());
            for (KeyValue key : etcd.keys(0)) {
                if (key.getLease() != 0) {
                    leased.getOrDefault(key.getLease(), Set.of())
                            .add(latin1(key.getKey().toByteArray()));
                }
            }
            String member = Long.toHexString(etcd.status().getHeader().getMemberId());
            String removed = etcd.ctl().addLearner("m2", "http://127.0.0.1:2", SOON);
            etcd.ctl().removeMember(removed, SOON);
            String learner = etcd.ctl().addLearner("m3", "http://127.0.0.1:3", SOON);
            etcd.member().stop();

            Map<Long, Set<String>> found = new TreeMap<>();
            for (KeyStore.Lease lease : read(etcd.file(), KeyStore::leases).leases()) {
                assertEquals(lease.id() == bare, lease.ttl() == 77);
                found.put(
                        lease.id(),
                        new TreeSet<>(
                                lease.keys().stream().map(KeyStoreIT::latin1).toList()));
            }
            assertEquals(leased, found);
            KeyStore.Members members = read(etcd.file(), KeyStore::members);
            assertEquals(List.of(removed), members.removed());
            assertEquals(
                    Set.of(member + " false " + etcd.member().peerUrl(), learner + " true http://127.0.0.1:3"),
                    members.members().stream()
                            .map(each -> each.id() + " " + each.learner() + " "
                                    + each.peerUrls().get(0))
                            .collect(Collectors.toSet()));
            KeyStore.Info info = read(etcd.file(), KeyStore::info);
            assertEquals(first, info.compacted());
            assertTrue(info.compactionFinished());
            assertTrue(info.consistentIndex().orElseThrow() > info.revision());
            BoltCheck.Result check = read(etcd.file(), KeyStore::check);
            assertTrue(check.sound(), check::toString);
        }
    }

    private static void assertOtherRevisionsAreRefused(Etcd etcd, long first, long newest) {
        assertEquals(
                "revision " + (first - 1) + " has been compacted; the oldest one left is " + first,
                assertThrows(IOException.class, () -> keys(etcd.file(), first - 1))
                        .getMessage());
        assertEquals(
                "revision " + (newest + 1) + " is not in this file; the newest is " + newest,
                assertThrows(IOException.class, () -> keys(etcd.file(), newest + 1))
                        .getMessage());
    }

    /** Compares the keys at the newest and at an earlier revision, and the history of the key with the most changes. */
    private static void assertSame(Etcd etcd, long earlier) throws Exception {
        long newest = etcd.revision();
        // etcd commits writes to the file up to a tenth of a second later.
        Await.until(
                "all is committed",
                SOON,
                () -> read(etcd.file(), KeyStore::info).revision() == newest);
        assertEquals(withoutValues(etcd.keys(newest)), keys(etcd.file(), newest));
        assertEquals(withoutValues(etcd.keys(earlier)), keys(etcd.file(), earlier));
        KeyValue most = Collections.max(etcd.keys(newest), Comparator.comparing(KeyValue::getVersion));
        List<KeyValue> expected = new ArrayList<>(List.of(most));
        while (expected.get(0).getVersion() > 1 && expected.get(0).getModRevision() > earlier) {
            expected.add(0, etcd.key(most.getKey(), expected.get(0).getModRevision() - 1));
        }
        byte[] name = most.getKey().toByteArray();
        List<Change> history = read(etcd.file(), store -> store.history(OptionalLong.empty(), name, true))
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

    private static List<String> withoutValues(List<KeyValue> keys) {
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
    void theSizeOfOlderRevisionsIsCounted() throws Exception {
        Path file = Files.write(
                directory.resolve("db"),
                new StoreWriter()
                        .put("a", "12")
                        .put("a", "123")
                        .put("b", "1")
                        .delete("b")
                        .write());
        List<KeyStore.Key> keys = read(file, store -> store.keys(OptionalLong.empty(), new byte[0]))
                .keys();
        assertEquals(
                List.of("a 3 older 3", "b 0 older 2, deleted"),
                keys.stream()
                        .map(key -> latin1(key.name()) + ' ' + key.valueSize() + " older " + key.olderBytes()
                                + (key.deleted() ? ", deleted" : ""))
                        .toList());
    }

    @Test
    void theEntriesOfRevisionBumpsAreNeitherKeysNorCorruption() throws Exception {
        StoreWriter store = new StoreWriter().put("a", "1").bump(1000).put("b", "2");
        Path file = Files.write(
                directory.resolve("db"), store.bump(1000).compacted(2003).write());

        assertEquals(List.of(), read(file, KeyStore::check).damages());
        assertEquals(2003, read(file, KeyStore::info).revision());
        assertEquals(List.of("a 2 2 1 0 1", "b 1003 1003 1 0 1"), keys(file, 2003));
        assertEquals(List.of(), read(file, KeyStore::leases).leases());
    }

    @Test
    void anEmptyEntryAfterTheLastCompactionIsCorruption() throws Exception {
        Path file = Files.write(
                directory.resolve("db"),
                new StoreWriter().put("a", "1").compacted(2).bump(1).write());

        assertEquals(1, read(file, KeyStore::check).damages().size());
    }

    /** Simulates commits with two files, one with a single key and one with many, which overwrite each other. */
    @Test
    void aReadDuringCommitsSeesASingleCommitOrFails() throws Exception {
        byte[] before = new StoreWriter().put("before", "1").write();
        StoreWriter many = new StoreWriter();
        for (int number = 100; number < 400; number++) {
            many.put("after-" + number, "1");
        }
        byte[] after = many.write();
        Path file = Files.write(directory.resolve("db"), before);
        int[] readings = {0};

        List<KeyStore.Key> keys = read(file, store -> {
            List<KeyStore.Key> found =
                    store.keys(OptionalLong.empty(), new byte[0]).keys();
            if (readings[0]++ == 0) {
                Files.write(file, after);
            }
            return found;
        });
        assertEquals(300, keys.size());
        assertEquals(2, readings[0]);

        String refusal = String.valueOf(assertThrows(
                        IOException.class,
                        () -> read(file, store -> Files.write(file, readings[0]++ % 2 == 0 ? before : after)))
                .getMessage());
        assertTrue(refusal.contains("etcd-agentctl snapshot"), refusal);
        assertEquals(5, readings[0]);
    }

    /** Uses the heap size of etcd-agentctl. */
    @Test
    void aHundredThousandKeysFitIntoTheHeapOfTheTool() throws Exception {
        int count = 100_000;
        StoreWriter store = new StoreWriter();
        for (int number = 0; number < count; number++) {
            store.put(
                    String.format("/registry/pods/some-namespace/some-deployment-%010d", number * 7919L % count), "v");
        }
        Path file = Files.write(directory.resolve("db"), store.write());
        assertEquals(count + "\n", Commands.runJava("64m", Reading.class, file.toString()));
    }

    /** Reads a file in a process of its own. */
    static final class Reading {

        private Reading() {}

        public static void main(String[] arguments) throws Exception {
            System.out.println(read(Path.of(arguments[0]), store -> store.keys(OptionalLong.empty(), new byte[0]))
                    .keys()
                    .size());
        }
    }
}
