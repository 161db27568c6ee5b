package io.etcdagent.daemon.operation.replace;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.discovery.EtcdSettings;
import io.etcdagent.daemon.discovery.LocalMember;
import io.etcdagent.daemon.operation.replace.RebuildCheck.PreStopState;
import io.etcdagent.daemon.operation.replace.RebuildCheck.RebuildParameters;
import io.etcdagent.daemon.operation.replace.RestoredData.RebuildManifest;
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

/** Tests how staged data is installed. {@code RebuildIT} covers the restore with etcd's own tool. */
class RestoredDataTest {

    private static final String SUFFIX = "removed-op-1";

    @TempDir
    Path directory;

    private final Map<String, String> settings = new HashMap<>();

    private RestoredData restoredData() {
        settings.put("data-dir", directory.resolve("data").toString());
        settings.put("name", "m1");
        settings.put("initial-advertise-peer-urls", "http://127.0.0.1:2380");
        LocalMember member = new LocalMember(
                EtcdSettings.of(settings, "test", directory),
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
    void install_replacesAndKeepsOldData() throws IOException {
        write("data/member/db", "old");
        write("data/restored-by-etcd-agent/member/db", "new");

        restoredData().install(SUFFIX);
        restoredData().install(SUFFIX);

        assertEquals("new", read("data/member/db"));
        assertEquals("old", read("data/member.removed-op-1-1/db"));
        assertEquals(
                List.of(directory.resolve("data/member.removed-op-1-1")),
                restoredData().findMovedAside(SUFFIX));
    }

    @Test
    void hasRenamed_noOldData_isTrueAfterInstall() throws IOException {
        write("data/restored-by-etcd-agent/member/db", "new");
        RebuildManifest manifest = new RebuildManifest(
                new RebuildParameters(null, "c", false), new PreStopState(true, 1, 2), List.of(), 3, 4, 5);
        restoredData().writeManifest(manifest);
        assertEquals(Optional.of(manifest), restoredData().readManifest());
        assertFalse(restoredData().hasRenamed(SUFFIX));

        restoredData().install(SUFFIX);
        assertTrue(restoredData().hasRenamed(SUFFIX));
        assertEquals(List.of(), restoredData().findMovedAside(SUFFIX));

        restoredData().deleteStaged();
        assertFalse(restoredData().hasRenamed(SUFFIX), "deleted data must not count as installed");
    }

    @Test
    void fingerprint_changesWhenDataIsCreatedOrModified() throws IOException {
        List<String> withoutData = restoredData().fingerprint();
        write("data/member/wal/0000000000000000-0000000000000000.wal", "log");
        write("data/member/snap/db", "old");
        List<String> withData = restoredData().fingerprint();
        assertEquals(withData, restoredData().fingerprint());

        Files.setLastModifiedTime(directory.resolve("data/member/snap/db"), FileTime.fromMillis(1));

        assertNotEquals(withoutData, withData);
        assertNotEquals(withData, restoredData().fingerprint());
    }

    @Test
    void targetRevision_exceedsOldRevisionsRegardlessOfClock() {
        Instant now = Instant.parse("2026-12-01T00:00:00Z");
        long first = RestoredData.targetRevision(24, now);

        assertTrue(RestoredData.targetRevision(24, now.plusSeconds(60)) > first + 60 * 50_000);
        assertTrue(RestoredData.targetRevision(first, now.minusSeconds(60)) >= first + 1_000_000_000);
        assertTrue(RestoredData.targetRevision(24, Instant.ofEpochSecond(60)) > 1_000_000_000);
        assertTrue(RestoredData.targetRevision(24, Instant.parse("2999-01-01T00:00:00Z")) < 1L << 53);
        assertTrue(RestoredData.targetRevision(24, Instant.parse("2050-01-01T00:00:00Z")) < 100_000_000_000_000L);
    }

    @Test
    void clusterToken_defaultToken_isEmpty() {
        settings.put("initial-cluster-token", "etcd-cluster");
        assertEquals(Optional.empty(), restoredData().clusterToken());

        settings.put("initial-cluster-token", "production");
        assertEquals(Optional.of("production"), restoredData().clusterToken());
    }

    /** An etcd that starts between the renames creates a new member directory. */
    @Test
    void install_memberDirectoryRecreated_movesItAsideToo() throws IOException {
        write("data/member.removed-op-1-1/db", "old");
        write("data/member/db", "recreated");
        write("data/restored-by-etcd-agent/member/db", "new");

        restoredData().install(SUFFIX);

        assertEquals("new", read("data/member/db"));
        assertEquals("old", read("data/member.removed-op-1-1/db"));
        assertEquals("recreated", read("data/member.removed-op-1-2/db"));
    }

    @Test
    void install_separateWalDirectory_replacesBoth() throws IOException {
        settings.put("wal-dir", directory.resolve("wal").toString());
        write("data/member/db", "old");
        write("wal/0.wal", "old WAL");
        write("data/restored-by-etcd-agent/member/db", "new");
        write("wal.restored-by-etcd-agent/0.wal", "new WAL");

        restoredData().install(SUFFIX);

        assertEquals("new", read("data/member/db"));
        assertEquals("new WAL", read("wal/0.wal"));
        assertEquals("old WAL", read("wal.removed-op-1-1/0.wal"));
    }

    @Test
    void install_crashBetweenRenames_completesInstallation() throws IOException {
        settings.put("wal-dir", directory.resolve("wal").toString());
        write("data/member/db", "new");
        write("wal.restored-by-etcd-agent/0.wal", "new WAL");

        restoredData().install(SUFFIX);

        assertEquals("new", read("data/member/db"));
        assertEquals("new WAL", read("wal/0.wal"));
    }

    @Test
    void deleteStaged_keepsOldData() throws IOException {
        write("data/member/db", "old");
        write("data/restored-by-etcd-agent/member/db", "new");

        restoredData().deleteStaged();

        assertEquals("old", read("data/member/db"));
        assertFalse(Files.exists(directory.resolve("data/restored-by-etcd-agent")));
    }

    @Test
    void source_missingDatabase_reportsPath() {
        String blocker = restoredData().source(Optional.empty()).error().orElseThrow();

        assertTrue(blocker.contains(directory.resolve("data/member/snap/db") + " does not exist"), blocker);
    }

    @Test
    void findCorruption_invalidFile_reportsPath() throws IOException {
        write("data/member/snap/db", "old");

        String corruption = restoredData().findCorruption(Optional.empty()).orElseThrow();

        assertTrue(corruption.contains("data/member/snap/db"), corruption);
    }

    /** The agent's unit has a private /tmp. */
    @Test
    void source_backupInTmp_explainsSandbox() {
        String blocker = restoredData()
                .source(Optional.of("/tmp/no-such-backup.db"))
                .error()
                .orElseThrow();

        assertTrue(blocker.startsWith("Cannot use the source data: /tmp/no-such-backup.db does not exist."), blocker);
        assertTrue(blocker.contains("outside /tmp"), blocker);
    }
}
