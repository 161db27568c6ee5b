package io.etcdagent.daemon.recover;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.assessment.LocalData;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.settings.ChildProcessDiscovery;
import io.etcdagent.daemon.host.files.DataDirectory;
import io.etcdagent.daemon.recover.RecoverGates.JoinSupport;
import io.etcdagent.daemon.testing.TrustingLauncher;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Commands;
import io.etcdagent.testkit.EtcdBinaries;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.LocalCluster;
import java.io.IOException;
import java.net.ConnectException;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Checks the staging etcd and the start inhibitor against a real etcd. */
@Tag("ci")
final class StagingEtcdIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    @TempDir
    Path directory;

    /** The settings alone would bootstrap a separate cluster, because the configuration file lists no peers. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void start_configFile_letsMemberJoinWithUnchangedSettings(boolean othersCanWrite) throws Exception {
        try (LocalCluster cluster = LocalCluster.plain(1)) {
            EtcdProcess leader = cluster.member(0);
            EtcdProcess joiner = cluster.addMember();
            Etcdctl etcdctl = new Etcdctl(leader.clientUrl());
            etcdctl.run("put", "/key", "value");
            StagingEtcd staging = stagingEtcd(EtcdBinaries.etcd(), """
                    name: %s
                    data-dir: %s
                    listen-client-urls: %3$s
                    advertise-client-urls: %3$s
                    listen-peer-urls: %4$s
                    initial-advertise-peer-urls: %4$s
                    initial-cluster-state: new
                    force-new-cluster: true
                    quota-backend-bytes: 1
                    """.formatted(
                            joiner.name(), joiner.dataDirectory(), joiner.clientUrl(), joiner.peerUrl()));
            DataDirectory data = new DataDirectory(joiner.dataDirectory(), Optional.empty());
            String learnerId =
                    etcdctl.addLearner(joiner.name(), joiner.peerUrl().toString(), TIMEOUT);
            data.blockStart("test", "A test is running.");
            if (othersCanWrite) {
                Files.setPosixFilePermissions(data.path(), PosixFilePermissions.fromString("rwxrwxrwx"));
            }
            data.createStaging();

            try (StagingEtcd.Instance instance = staging.start(
                    data, leader.name() + "=" + leader.peerUrl() + "," + joiner.name() + "=" + joiner.peerUrl())) {
                Await.until("the staging etcd is ready", TIMEOUT, instance::isReady);
                assertThrows(
                        ConnectException.class,
                        () -> new Socket(
                                        joiner.clientUrl().getHost(),
                                        joiner.clientUrl().getPort())
                                .close());
            }
            data.installStaged("removed");
            joiner.start();

            assertEquals(
                    MemberId.parse(learnerId),
                    LocalData.read(data.walPath()).member().orElseThrow());
            Await.until(
                    "the learner has the key",
                    TIMEOUT,
                    () -> new Etcdctl(joiner.clientUrl())
                            .run("get", "/key", "--consistency=s")
                            .contains("value"));
            assertFalse(etcdctl.run("alarm", "list").contains("NOSPACE"));
        }
    }

    @Test
    void blockStart_emptyDirectory_etcdExitsWithoutBootstrapping() throws Exception {
        try (LocalCluster cluster = LocalCluster.plain(1)) {
            EtcdProcess member = cluster.member(0);
            member.kill();
            DataDirectory data = new DataDirectory(member.dataDirectory(), Optional.empty());
            data.blockStart("test", "A test is running.");
            data.moveAside("removed");

            member.start();
            Await.until("etcd has exited", TIMEOUT, () -> !member.isRunning());
            assertEquals(List.of(), data.findData());

            data.unblockStart();
            member.start();
            cluster.awaitHealthy(TIMEOUT);
            assertTrue(LocalData.read(data.walPath()).member().isPresent());
        }
    }

    @Test
    void check_script_needsHostCommand() throws IOException {
        Path script = Commands.writeScript(directory.resolve("etcd"), "exec podman run etcd");

        assertInstanceOf(
                JoinSupport.Wrapped.class, stagingEtcd(script, "name: a").check());
    }

    @Test
    void check_dataDirectoryChanged_requiresAgentRestart() throws IOException {
        StagingEtcd staging = stagingEtcd(EtcdBinaries.etcd(), "data-dir: /old");
        assertInstanceOf(JoinSupport.Supported.class, staging.check());

        Files.writeString(directory.resolve("etcd.yml"), "data-dir: /new");

        assertInstanceOf(JoinSupport.SettingsChanged.class, staging.check());
    }

    private StagingEtcd stagingEtcd(Path program, String configuration) throws IOException {
        Path configFile = Files.writeString(directory.resolve("etcd.yml"), configuration);
        Path environment = Files.writeString(directory.resolve("etcd.env"), "ETCD_CONFIG_FILE=" + configFile + "\n");
        return new StagingEtcd(
                () -> ChildProcessDiscovery.nextStart(program, environment, directory),
                ChildProcessDiscovery.discover(program, environment, directory).member(),
                new TrustingLauncher());
    }
}
