package io.etcdagent.daemon.restore;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.host.systemd.EtcdTool;
import io.etcdagent.daemon.host.systemd.ProcessLauncher;
import io.etcdagent.daemon.restore.RebuildCheck.PreStopState;
import io.etcdagent.daemon.restore.RebuildCheck.RebuildParameters;
import io.etcdagent.daemon.restore.RestoredData.RebuildManifest;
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

/** Tests the on-disk state of a rebuild. {@code RebuildIT} covers the restore with etcd's own tool. */
class RestoredDataTest {

    private static final EtcdTool NO_TOOL = new EtcdTool(List.of(), new ProcessLauncher());
    private static final String SUFFIX = "removed-op-1";

    @TempDir
    Path directory;

    private final Map<String, String> settings = new HashMap<>();

    private RestoredData restoredData() {
        return new RestoredData(sources(), directory, NO_TOOL);
    }

    private RebuildSources sources() {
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
        return new RebuildSources(Optional.of(member), directory.resolve("backups"), NO_TOOL);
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
    void isInstalling_isTrueFromOwnInhibitorUntilStagingIsDeleted() throws IOException {
        write("data/staged-by-etcd-agent/member/snap/db", "new");
        RebuildManifest manifest = new RebuildManifest(
                new RebuildParameters(null, 7, false), new PreStopState(true, 1, 2), List.of(), 3, 4, 5, "c1");
        restoredData().writeManifest(manifest);
        assertEquals(Optional.of(manifest), restoredData().readManifest());
        restoredData().data().blockStart("another-operation", "A test.");
        assertFalse(restoredData().isInstalling(SUFFIX));

        restoredData().data().blockStart(SUFFIX, "A test.");
        assertTrue(restoredData().isInstalling(SUFFIX));

        restoredData().data().installStaged(SUFFIX);
        assertTrue(restoredData().isInstalling(SUFFIX));
        assertEquals(List.of(), restoredData().data().findMovedAside(SUFFIX));

        restoredData().deleteStaged();
        assertFalse(restoredData().isInstalling(SUFFIX), "deleted data must not be reported as installed");
    }

    @Test
    void fingerprint_changesWhenDataIsCreatedOrModified() throws IOException {
        List<String> withoutData = sources().fingerprint();
        write("data/member/wal/0000000000000000-0000000000000000.wal", "log");
        write("data/member/snap/db", "old");
        List<String> withData = sources().fingerprint();
        assertEquals(withData, sources().fingerprint());

        Files.setLastModifiedTime(directory.resolve("data/member/snap/db"), FileTime.fromMillis(1));

        assertNotEquals(withoutData, withData);
        assertNotEquals(withData, sources().fingerprint());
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
    void deleteStaged_keepsOldData() throws IOException {
        write("data/member/db", "old");
        write("data/staged-by-etcd-agent/member/db", "new");

        restoredData().deleteStaged();

        assertEquals("old", read("data/member/db"));
        assertFalse(Files.exists(directory.resolve("data/staged-by-etcd-agent")));
    }

    @Test
    void source_missingDatabase_reportsPath() {
        String error = sources().source(Optional.empty()).error().orElseThrow();

        assertTrue(error.contains(directory.resolve("data/member/snap/db") + " does not exist"), error);
    }

    @Test
    void findCorruption_invalidFile_reportsPath() throws IOException {
        write("data/member/snap/db", "old");

        String corruption = sources().findCorruption(Optional.empty()).orElseThrow();

        assertTrue(corruption.contains("data/member/snap/db"), corruption);
    }

    @Test
    void source_unknownName_saysSo() {
        assertEquals(
                Optional.of("none.db is neither a backup on this host nor a file of the caller."),
                sources().source(Optional.of("none.db")).error());
    }

    @Test
    void source_nameOfOldData_readsItsDatabase() throws IOException {
        write("data/member.removed-1/snap/db", "not a database");

        String error = sources().source(Optional.of("member.removed-1")).error().orElseThrow();

        assertTrue(error.contains("data/member.removed-1/snap/db"), error);
    }
}
