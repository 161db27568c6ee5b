package io.etcdagent.daemon.etcd.settings;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class DropInsTest {

    @ParameterizedTest
    @CsvSource({
        "etc/systemd/system/etcd.service.d/new.conf, [Service], true",
        "run/systemd/system/etcd.service.d/new.conf, [Service], true",
        "etc/systemd/system/etcd.service.d/loaded.conf, [Service], false",
        // Hidden by the loaded one; an editor's files; a mask; another unit's.
        "run/systemd/system/etcd.service.d/loaded.conf, [Service], false",
        "etc/systemd/system/etcd.service.d/new.conf.bak, [Service], false",
        "etc/systemd/system/etcd.service.d/.#new.conf, [Service], false",
        "etc/systemd/system/etcd.service.d/new.conf, '', false",
        "etc/systemd/system/other.service.d/new.conf, [Service], false"
    })
    void hasUnloaded_countsOnlyWhatSystemdWouldLoad(String name, String content, boolean expected, @TempDir Path root)
            throws IOException {
        Path file = root.resolve(name);
        Files.createDirectories(file.resolveSibling(".").normalize());
        Files.writeString(file, content);
        List<Path> loaded = List.of(root.resolve("etc/systemd/system/etcd.service.d/loaded.conf"));

        assertEquals(expected, DropIns.hasUnloaded(root, "etcd.service", loaded));
    }
}
