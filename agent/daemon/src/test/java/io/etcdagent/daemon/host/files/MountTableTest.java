package io.etcdagent.daemon.host.files;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class MountTableTest {

    /** A service with a private /tmp and /var/tmp, on a host that has /tmp on a tmpfs. */
    private static final String MOUNTS = """
            30 1 8:1 / / ro - ext4 /dev/sda1 rw
            31 30 0:40 / /tmp ro - tmpfs tmpfs rw
            32 31 0:40 /systemd-private-1f-etcd-agent.service-Ab12Cd/tmp /tmp rw - tmpfs tmpfs rw
            33 30 8:1 /var/tmp/systemd-private-1f-etcd-agent.service-Ef34Gh/tmp /var/tmp rw - ext4 /dev/sda1 rw
            34 33 8:17 / /var/tmp/backup\\040disk rw - ext4 /dev/sdb1 rw
            """;

    @ParameterizedTest
    @CsvSource({
        "/tmp, true",
        "/tmp/backups, true",
        "/var/tmp/etcd/backups, true",
        "/var/tmp/backup disk/etcd, false",
        "/var/tmp-backups, false",
        "/var/lib/etcd-agent/backups, false"
    })
    void isInPrivateTmp_usesVisibleMount(Path path, boolean expected, @TempDir Path directory) throws IOException {
        MountTable table = new MountTable(Files.writeString(directory.resolve("mountinfo"), MOUNTS));

        assertEquals(expected, table.isInPrivateTmp(path));
    }

    @Test
    void volumes_excludesMountsOfSandbox(@TempDir Path directory) throws IOException {
        MountTable table = new MountTable(Files.writeString(directory.resolve("mountinfo"), """
                30 1 0:30 /@ / rw - btrfs /dev/sda1 rw
                31 30 0:30 /@/usr /usr ro - btrfs /dev/sda1 rw
                32 31 0:30 /@/usr/local /usr/local rw - btrfs /dev/sda1 rw
                33 30 0:30 /@/srv/volume /var/lib/etcd rw - btrfs /dev/sda1 rw
                34 35 8:33 / /data/wal rw - ext4 /dev/sdc1 rw
                35 30 8:17 / /data rw - ext4 /dev/sdb1 rw
                36 35 8:17 /my\\040etcd /data/my\\040etcd rw - ext4 /dev/sdb1 rw
                """));

        assertEquals(List.of("/", "/data", "/data/wal", "/var/lib/etcd"), table.volumes());
    }
}
