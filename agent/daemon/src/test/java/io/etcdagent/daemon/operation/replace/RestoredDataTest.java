package io.etcdagent.daemon.operation.replace;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.discovery.EtcdSettings;
import io.etcdagent.daemon.discovery.LocalMember;
import io.etcdagent.daemon.operation.replace.RebuildCheck.BeforeStop;
import io.etcdagent.daemon.operation.replace.RebuildCheck.Parameters;
import io.etcdagent.daemon.operation.replace.RestoredData.Manifest;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests how the restored data is put in place. AgentsRebuildClusterIT has etcd's own program restore it. */
class RestoredDataTest {

    private static final String ASIDE = "removed-op-1";

    @TempDir
    Path directory;

    private final Map<String, String> settings = new HashMap<>();

    private RestoredData data() {
        settings.put("data-dir", directory.resolve("data").toString());
        settings.put("name", "m1");
        settings.put("initial-advertise-peer-urls", "http://127.0.0.1:2380");
        LocalMember member = new LocalMember(
                EtcdSettings.of(settings, "in a test", directory),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty());
        return new RestoredData(Optional.of(member), directory.resolve("backups"), List.of());
    }

    private void write(String file, String content) throws IOException {
        Path path = directory.resolve(file);
        Files.createDirectories(path.getParent());
        Files.writeString(path, content);
    }

    private String read(String file) throws IOException {
        return Files.readString(directory.resolve(file));
    }

    @Test
    void theNewDataIsPutInThePlaceOfTheOldWhichIsKept() throws IOException {
        write("data/member/db", "old");
        write("data/restored-by-etcd-agent/member/db", "new");

        data().putInPlace(ASIDE);
        data().putInPlace(ASIDE);

        assertEquals("new", read("data/member/db"));
        assertEquals("old", read("data/member.removed-op-1-1/db"));
        assertEquals(List.of(directory.resolve("data/member.removed-op-1-1")), data().kept(ASIDE));
    }

    @Test
    void thePointOfNoReturnIsTheFirstRenameEvenWithoutOldData() throws IOException {
        write("data/restored-by-etcd-agent/member/db", "new");
        Manifest manifest =
                new Manifest(new Parameters(null, "c", false), new BeforeStop(true, 1, 2), List.of(), 3, 4, 5);
        data().writeManifest(manifest);
        assertEquals(Optional.of(manifest), data().readManifest());
        assertFalse(data().hasRenamed(ASIDE));

        data().putInPlace(ASIDE);
        assertTrue(data().hasRenamed(ASIDE));
        assertEquals(List.of(), data().kept(ASIDE));

        data().drop();
        assertFalse(data().hasRenamed(ASIDE), "dropped data is not data in place");
    }

    @Test
    void theFingerprintShowsThatEtcdHasCreatedOrWrittenData() throws IOException {
        List<String> none = data().fingerprint();
        write("data/member/wal/0000000000000000-0000000000000000.wal", "log");
        write("data/member/snap/db", "old");
        List<String> old = data().fingerprint();
        assertEquals(old, data().fingerprint());

        Files.setLastModifiedTime(directory.resolve("data/member/snap/db"), FileTime.fromMillis(1));

        assertNotEquals(none, old);
        assertNotEquals(old, data().fingerprint());
    }

    @Test
    void theNewRevisionIsAboveAllThatWereServedWhateverTheClockSays() {
        Instant now = Instant.parse("2026-12-01T00:00:00Z");
        long first = RestoredData.targetRevision(24, now);

        assertTrue(RestoredData.targetRevision(24, now.plusSeconds(60)) > first + 60 * 50_000);
        assertTrue(RestoredData.targetRevision(first, now.minusSeconds(60)) >= first + 1_000_000_000);
        assertTrue(RestoredData.targetRevision(24, Instant.ofEpochSecond(60)) > 1_000_000_000);
        assertTrue(RestoredData.targetRevision(24, Instant.parse("2999-01-01T00:00:00Z")) < 1L << 53);
        assertTrue(RestoredData.targetRevision(24, Instant.parse("2050-01-01T00:00:00Z")) < 100_000_000_000_000L);
    }

    @Test
    void etcdsDefaultTokenNamesNoCluster() {
        settings.put("initial-cluster-token", "etcd-cluster");
        assertEquals(Optional.empty(), data().clusterToken());

        settings.put("initial-cluster-token", "production");
        assertEquals(Optional.of("production"), data().clusterToken());
    }

    /** That etcd created a member directory while there was none. */
    @Test
    void whatAnEtcdLeavesThatIsStartedInBetweenIsMovedAsideToo() throws IOException {
        write("data/member.removed-op-1-1/db", "old");
        write("data/member/db", "of a moment");
        write("data/restored-by-etcd-agent/member/db", "new");

        data().putInPlace(ASIDE);

        assertEquals("new", read("data/member/db"));
        assertEquals("old", read("data/member.removed-op-1-1/db"));
        assertEquals("of a moment", read("data/member.removed-op-1-2/db"));
    }

    @Test
    void aLogInADirectoryOfItsOwnGoesWithItsDatabase() throws IOException {
        settings.put("wal-dir", directory.resolve("wal").toString());
        write("data/member/db", "old");
        write("wal/0.wal", "old log");
        write("data/restored-by-etcd-agent/member/db", "new");
        write("wal.restored-by-etcd-agent/0.wal", "new log");

        data().putInPlace(ASIDE);

        assertEquals("new", read("data/member/db"));
        assertEquals("new log", read("wal/0.wal"));
        assertEquals("old log", read("wal.removed-op-1-1/0.wal"));
    }

    @Test
    void aCrashBetweenDatabaseAndLogIsMadeGood() throws IOException {
        settings.put("wal-dir", directory.resolve("wal").toString());
        write("data/member/db", "new");
        write("wal.restored-by-etcd-agent/0.wal", "new log");

        data().putInPlace(ASIDE);

        assertEquals("new", read("data/member/db"));
        assertEquals("new log", read("wal/0.wal"));
    }

    @Test
    void whatIsNotPutInPlaceIsDeletedAndTheOldDataStays() throws IOException {
        write("data/member/db", "old");
        write("data/restored-by-etcd-agent/member/db", "new");

        data().drop();

        assertEquals("old", read("data/member/db"));
        assertFalse(Files.exists(directory.resolve("data/restored-by-etcd-agent")));
    }

    @Test
    void whereThereIsNoDataThatIsSaid() {
        String why = data().source(Optional.empty()).error().orElseThrow();

        assertTrue(why.contains(directory.resolve("data/member/snap/db") + " does not exist"), why);
    }

    @Test
    void whatIsNoDatabaseIsDamaged() throws IOException {
        write("data/member/snap/db", "old");

        String damage = data().damage(Optional.empty()).orElseThrow();

        assertTrue(damage.contains("data/member/snap/db"), damage);
    }

    /** The agent's service has its own /tmp. */
    @Test
    void whereABackupMustNotBeIsSaid() {
        String why =
                data().source(Optional.of("/tmp/no-such-backup.db")).error().orElseThrow();

        assertTrue(why.startsWith("There is no usable data: /tmp/no-such-backup.db does not exist."), why);
        assertTrue(why.contains("sees nothing of /tmp"), why);
    }
}
