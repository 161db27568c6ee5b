package io.etcdagent.daemon.backup;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.host.time.SystemTime;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.datadir.backend.MvccStore;
import io.etcdagent.datadir.files.SafeFiles;
import io.etcdagent.datadir.snapshot.Members;
import io.etcdagent.datadir.snapshot.Members.Member;
import io.etcdagent.datadir.snapshot.Proof;
import io.etcdagent.datadir.snapshot.Proof.Verdict;
import io.etcdagent.datadir.snapshot.ProvenCopy;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.LocalCluster;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Takes copies from three real members, whose files are damaged or compacted meanwhile. */
@Tag("ci")
class ProvenCopyIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);
    private static final int PAGE_BYTES = 4096;

    @TempDir
    Path directory;

    private LocalCluster cluster;
    private TestConnections connections;
    private List<Member> members;
    private final Random random = new Random(136);

    @BeforeEach
    void startCluster() {
        cluster = LocalCluster.plain(3);
        connections = TestConnections.plain();
        members = cluster.members().stream()
                .map(member -> new Member(Long.toHexString(member.id()), member.name()))
                .toList();
    }

    @AfterEach
    void stopCluster() {
        connections.close();
        cluster.close();
    }

    private Proof take(int source) throws IOException {
        Members snapshots = new MemberSnapshots(
                id -> connections.to(
                        cluster.member(members.stream().map(Member::id).toList().indexOf(id))),
                new SystemTime(),
                (file, progress) -> {});
        return ProvenCopy.take(
                snapshots,
                new ProvenCopy.Choice(members, 3, members.get(source), true),
                directory.resolve("copy"),
                directory.resolve("witness"));
    }

    /** Changes random keys, with values of which some span pages, and keeps track of them. */
    private void write(int count, Map<String, String> keys) throws EtcdException {
        for (int number = 0; number < count; number++) {
            String key = "/key/" + random.nextInt(300);
            String value = Long.toHexString(random.nextLong()).repeat(random.nextInt(20) == 0 ? 700 : 10);
            boolean deletes = random.nextInt(5) == 0;
            leader().commit(
                            deletes
                                    ? Transaction.begin().delete(key)
                                    : Transaction.begin().put(key, value),
                            TIMEOUT);
            keys.compute(key, (name, former) -> deletes ? null : value);
        }
    }

    private EtcdConnection leader() {
        return connections.to(cluster.member(0));
    }

    @Test
    void take_sourceIsDamaged_verifiesOnlyCopiesWithTheClustersKeys() throws Exception {
        damageAtRandom(20);
    }

    @Test
    @Tag("long")
    void take_sourceIsDamagedAtManyPlaces_verifiesOnlyCopiesWithTheClustersKeys() throws Exception {
        damageAtRandom(200);
    }

    private void damageAtRandom(int places) throws Exception {
        Map<String, String> keys = new TreeMap<>();
        write(500, keys);
        leader().compact(leader().revision(TIMEOUT), TIMEOUT);
        write(300, keys);
        for (EtcdProcess member : cluster.members()) {
            // Damage to a free page would prove nothing.
            connections.to(member).linearizableRead(TIMEOUT);
            connections.to(member).defragment(TIMEOUT);
        }
        Map<String, Integer> verdicts = new TreeMap<>();
        for (int place = 0; place < places; place++) {
            Proof proof;
            try {
                proof = takeWithDamage(place % 3);
            } catch (IOException e) {
                // Every commit reads the root page, so etcd does not survive damage to that one, whoever causes the
                // commit.
                Await.until(
                        "the source has crashed",
                        TIMEOUT,
                        () -> !cluster.members().stream().allMatch(EtcdProcess::isRunning));
                cluster.member(place % 3).start();
                cluster.awaitHealthy(TIMEOUT);
                verdicts.merge("no copy", 1, Integer::sum);
                continue;
            }
            verdicts.merge(
                    proof.damage().isPresent()
                            ? "damaged page"
                            : proof.verdict().name(),
                    1,
                    Integer::sum);
            if (proof.isVerified()) {
                assertEquals(keys, restore("restored-" + place));
            }
        }
        System.out.println("Verdicts: " + verdicts);
        assertTrue(verdicts.keySet().containsAll(Set.of("VERIFIED", "CORRUPT", "damaged page")), verdicts::toString);
        assertTrue(cluster.members().stream().allMatch(EtcdProcess::isRunning));
    }

    /** Flips a bit, or zeroes a sector or a page, and undoes that afterward. An idle etcd does not notice. */
    private Proof takeWithDamage(int source) throws IOException, EtcdException {
        EtcdProcess member = cluster.member(source);
        long size = connections.to(member).status(TIMEOUT).dbSize();
        int length = List.of(1, 512, PAGE_BYTES).get(random.nextInt(3));
        // etcd reads the two meta pages for every snapshot, and would crash.
        long offset = random.nextLong(2 * PAGE_BYTES / length, size / length) * length;
        try (FileChannel file = FileChannel.open(
                MemberFiles.databaseFile(member.dataDirectory()), StandardOpenOption.READ, StandardOpenOption.WRITE)) {
            ByteBuffer original = ByteBuffer.allocate(length);
            file.read(original, offset);
            byte[] damage =
                    length == 1 ? new byte[] {(byte) (original.get(0) ^ (1 << random.nextInt(8)))} : new byte[length];
            file.write(ByteBuffer.wrap(damage), offset);
            try {
                return take(source);
            } finally {
                file.write(original.flip(), offset);
            }
        }
    }

    private Map<String, String> restore(String name) throws IOException, CorruptionException {
        Path restored = directory.resolve(name);
        new Etcdctl(cluster.member(0).clientUrl())
                .run("snapshot", "restore", directory + "/copy", "--data-dir=" + restored);
        List<MvccStore.Change> values = MvccStore.read(
                        MemberFiles.databaseFile(restored), store -> store.values(OptionalLong.empty(), new byte[0]))
                .requireIntact()
                .changes();
        SafeFiles.deleteRecursively(restored);
        return values.stream()
                .collect(Collectors.toMap(
                        key -> key.key().toStringUtf8(), key -> key.value().toStringUtf8()));
    }

    @Test
    void take_clientsWriteAndCompactAllTheTime_isVerified() throws Exception {
        AtomicBoolean done = new AtomicBoolean();
        AtomicInteger compactions = new AtomicInteger();
        FutureTask<Boolean> client = new FutureTask<>(() -> {
            while (!done.get()) {
                write(200, new HashMap<>());
                leader().compact(leader().revision(TIMEOUT), TIMEOUT);
                compactions.incrementAndGet();
            }
            return true;
        });
        new Thread(client).start();
        try {
            for (int round = 0; compactions.get() < 8 && !client.isDone(); round++) {
                Proof proof = take(round % 3);
                assertEquals(
                        new Proof(
                                Verdict.VERIFIED,
                                members.get(round % 3),
                                proof.revision(),
                                List.of(),
                                Optional.empty()),
                        proof);
            }
        } finally {
            done.set(true);
            client.get();
        }
    }
}
