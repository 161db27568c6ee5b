package io.etcdagent.daemon.host.systemd;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.systemd.BusProperties;
import io.etcdagent.systemd.ServiceDefinition;
import io.etcdagent.systemd.UnitName;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The host scenario platform_unit checks that a daemon-reload changes /run/systemd. */
class DefinitionCacheTest {

    private static final UnitName ETCD = new UnitName("etcd.service");

    @TempDir
    Path root;

    private Process process;
    private String unitFile = "opt/etcd/etcd.service";
    private boolean reloadNeeded;
    private int queries;
    private DefinitionCache cache;

    @BeforeEach
    void start() throws Exception {
        process = new ProcessBuilder("cat").start();
        cache = new DefinitionCache(this::query, root);
    }

    @AfterEach
    void stop() {
        process.destroy();
    }

    private ServiceDefinition query(UnitName unit) {
        queries++;
        return ServiceDefinition.of(
                unit,
                new BusProperties(Map.of(
                        "MainPID",
                        process.pid(),
                        "FragmentPath",
                        root.resolve(unitFile).toString(),
                        "NeedDaemonReload",
                        reloadNeeded)),
                List.of(),
                user -> Optional.empty());
    }

    private void fill() throws Exception {
        cache.read(ETCD);
        cache.read(ETCD);
        queries = 0;
    }

    private int queriesOfNextRead() throws Exception {
        cache.read(ETCD);
        return queries;
    }

    @Test
    void read_withConfirmation_asksSystemdOnlyIfThatFails() throws Exception {
        fill();

        cache.read(ETCD, remembered -> true);
        assertEquals(0, queries);
        cache.read(ETCD, remembered -> false);
        assertEquals(1, queries);
    }

    @Test
    void read_nothingChanged_doesNotAskSystemd() throws Exception {
        fill();

        assertEquals(0, queriesOfNextRead());
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "opt/etcd/etcd.service",
                "etc/systemd/system/etcd.service",
                "etc/systemd/system/etcd.service.d/override.conf",
                "run/systemd/system/service.d/all.conf",
                "run/systemd/generator"
            })
    void read_fileCreated_asksSystemd(String name) throws Exception {
        fill();

        Files.createDirectories(root.resolve(name).getParent());
        Files.createFile(root.resolve(name));

        assertEquals(1, queriesOfNextRead());
    }

    @Test
    void read_dropInNotLoadedYet_keepsAskingSystemd() throws Exception {
        Files.createDirectories(root.resolve("etc/systemd/system/etcd.service.d"));
        fill();

        assertEquals(1, queriesOfNextRead());
    }

    @Test
    void read_processExited_asksSystemd() throws Exception {
        fill();

        process.destroyForcibly().waitFor();

        assertEquals(1, queriesOfNextRead());
    }

    @Test
    void read_reloadNeeded_asksSystemd() throws Exception {
        reloadNeeded = true;
        fill();

        assertEquals(1, queriesOfNextRead());
    }

    @Test
    void read_generatedUnit_asksSystemd() throws Exception {
        unitFile = "run/systemd/generator/etcd.service";
        fill();

        assertEquals(1, queriesOfNextRead());
    }
}
