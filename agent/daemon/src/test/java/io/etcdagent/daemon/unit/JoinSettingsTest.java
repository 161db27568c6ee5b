package io.etcdagent.daemon.unit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class JoinSettingsTest {

    private static final String CLUSTER = "a=http://10.0.0.1:2380";

    @TempDir
    private Path directory;

    private Path path;

    @BeforeEach
    void setUp() throws Exception {
        path = Files.createFile(directory.resolve("etcd.env"));
    }

    private JoinSettings settings() {
        return new JoinSettings(path, Optional::empty);
    }

    @Test
    void write_persistsUntilCleared() throws Exception {
        settings().write("a-much-longer-name-that-must-be-overwritten=http://10.0.0.1:2380");
        settings().write(CLUSTER);

        assertEquals(JoinSettings.variables(CLUSTER), EnvironmentFile.read(path));

        settings().clear();

        assertEquals(0, Files.size(path));
    }

    /** systemd reads the file as root, so it must never be redirected to another file. */
    @Test
    void write_keepsInodeAndDoesNotFollowSymlinks() throws Exception {
        Object inode = Files.getAttribute(path, "unix:ino");
        settings().write(CLUSTER);
        assertEquals(inode, Files.getAttribute(path, "unix:ino"));

        Path target = Files.createFile(directory.resolve("other"));
        Files.delete(path);
        Files.createSymbolicLink(path, target);

        assertTrue(settings().blocker().isPresent());
        assertThrows(UnitException.class, () -> settings().write(CLUSTER));
        assertEquals(0, Files.size(target));
    }

    @Test
    void blocker_missingFile_isReportedAndFileIsNotCreated() throws Exception {
        Files.delete(path);

        assertEquals(
                Optional.of("the join settings file " + path + " is missing or not writable. Run as root:"
                        + " /usr/lib/etcd-agent/etcd-agent-adapt && systemctl restart etcd-agent"),
                settings().blocker());
        settings().clear();
        assertThrows(UnitException.class, () -> settings().write(CLUSTER));
        assertFalse(Files.exists(path));
    }

    @Test
    void blocker_fileExists_delegatesToUnitSettings() throws Exception {
        assertEquals(Optional.empty(), settings().blocker());
        assertEquals(
                Optional.of("--initial-cluster"),
                new JoinSettings(path, () -> Optional.of("--initial-cluster")).blocker());
    }

    @Test
    void clear_partialWrite_emptiesFile() throws Exception {
        Files.writeString(path, "ETCD_INITIAL_CLUSTER=\"a=http");

        settings().clear();

        assertEquals(0, Files.size(path));
    }

    /**
     * A host that crashes during the second write, after its data was moved aside, must not bootstrap a new cluster.
     */
    @Test
    void write_interruptedOverwrite_keepsClusterStateExisting() throws Exception {
        String first = EnvironmentFile.format(JoinSettings.variables(CLUSTER));
        String second = EnvironmentFile.format(JoinSettings.variables("a=http://10.0.0.1:2380,b=http://10.0.0.2:2380"));
        for (int offset = 0; offset < first.length(); offset++) {
            Files.writeString(path, second.substring(0, offset) + first.substring(offset));

            assertEquals(
                    "ETCD_INITIAL_CLUSTER_STATE=\"existing\"",
                    Files.readAllLines(path).get(0),
                    "interrupted at offset " + offset);
        }
    }
}
