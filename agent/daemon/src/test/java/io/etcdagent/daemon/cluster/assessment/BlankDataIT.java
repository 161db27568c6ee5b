package io.etcdagent.daemon.cluster.assessment;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.assessment.StoredMembers.StoredCluster;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.datadir.testing.WalWriter;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests the proof that data holds no write, on the files of a real etcd. */
final class BlankDataIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    private static boolean isBlank(Path data) {
        return DataContents.isBlank(data, data.resolve("member/wal"));
    }

    private static Optional<StoredCluster> readMembers(EtcdProcess member, Path data, String initialCluster) {
        EtcdSettings settings = EtcdSettings.of(
                Map.of(
                        "data-dir",
                        data.toString(),
                        "initial-advertise-peer-urls",
                        member.peerUrl().toString(),
                        "initial-cluster",
                        initialCluster),
                "in a test",
                data);
        return new StoredMembers()
                .read(
                        new LocalMember(
                                settings,
                                Optional.empty(),
                                Optional.empty(),
                                Optional.empty(),
                                Optional.empty(),
                                Optional.empty()),
                        member.clientUrl());
    }

    private static Process start(EtcdProcess member, Path data, String initialCluster) throws IOException {
        List<String> command = new ArrayList<>(member.command());
        command.addAll(List.of("--data-dir=" + data, "--initial-cluster=" + initialCluster));
        return new ProcessBuilder(command)
                .redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.DISCARD)
                .start();
    }

    @Test
    void isBlank_holdsOnlyBeforeTheFirstElection(@TempDir Path fresh) throws Exception {
        try (LocalCluster cluster = LocalCluster.plain(1)) {
            EtcdProcess member = cluster.member(0);
            Path used = member.dataDirectory();
            String alone = member.name() + "=" + member.peerUrl();
            String withPeer = alone + ",absent=http://127.0.0.1:1";
            assertFalse(isBlank(used), "after an election");
            new Etcdctl(member.clientUrl()).run("put", "key", "value");
            member.stop();
            assertTrue(readMembers(member, used, alone).isPresent(), "a sole member");
            assertFalse(readMembers(member, used, withPeer).isPresent(), "a leftover cluster of one");
            Files.move(used.resolve("member/wal"), used.resolve("lost"));
            assertFalse(isBlank(used), "a database without its WAL");

            assertTrue(isBlank(fresh), "no files");
            assertEquals(1, start(member, fresh, "other=" + member.peerUrl()).waitFor());
            assertTrue(isBlank(fresh), "after a failed start");
            Process waiting = start(member, fresh, withPeer);
            try {
                Await.until(
                        "the initial members are stored",
                        TIMEOUT,
                        () -> readMembers(member, fresh, withPeer)
                                .filter(StoredCluster::blank)
                                .isPresent());
            } finally {
                waiting.destroyForcibly().waitFor();
            }
            assertTrue(isBlank(fresh), "after a wait for the quorum");
        }
    }

    @Test
    void isBlank_restoredWal_isFalse(@TempDir Path data) {
        new WalWriter(data.resolve("member/wal"))
                .confChange(1, 1, 0, 7, "{}")
                .snapshot(1, 1)
                .save(0);

        assertFalse(isBlank(data));
    }
}
