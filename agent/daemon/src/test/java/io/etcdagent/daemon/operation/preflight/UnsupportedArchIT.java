package io.etcdagent.daemon.operation.preflight;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.settings.ChildProcessDiscovery;
import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.daemon.host.files.DataDirectory;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.SystemTime;
import io.etcdagent.daemon.recover.StagingEtcd;
import io.etcdagent.daemon.testing.TrustingLauncher;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.EtcdBinaries;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs a real etcd behind the check with which etcd 3.4 begins on arm64. */
final class UnsupportedArchIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    @TempDir
    Path directory;

    private final EtcdValidator validator = new EtcdValidator(new TrustingLauncher(), file -> false);
    private Path program;
    private Path environment;

    @BeforeEach
    void installEtcd() throws IOException {
        // Without "#!", which would mark it as a wrapper.
        program = Files.writeString(directory.resolve("etcd"), """
                [ "$ETCD_UNSUPPORTED_ARCH" = arm64 ] || { echo unsupported platform; exit 1; }
                exec '%s' "$@"
                """.formatted(EtcdBinaries.etcd()));
        assertTrue(program.toFile().setExecutable(true));
        environment = Files.writeString(directory.resolve("etcd.env"), "ETCD_UNSUPPORTED_ARCH=arm64\n");
    }

    @Test
    void version_variableInUnit_isKnown() throws Exception {
        assertTrue(validator.version(nextStart(), deadline()).isPresent());
    }

    @Test
    void stagingVersion_variableInUnit_isKnown() {
        assertTrue(stagingEtcd().version().isPresent());
    }

    @Test
    void version_variableMissing_isUnknown() throws Exception {
        Files.writeString(environment, "");

        assertEquals(Optional.empty(), validator.version(nextStart(), deadline()));
    }

    @Test
    void validate_variableInUnit_doesNotAdviseItsRemoval() throws Exception {
        assertEquals(List.of(), validator.validate(nextStart(), List.of(), deadline()));
    }

    @Test
    void validate_configFileWithTypo_findsIt() throws Exception {
        useConfigFile("snapshot-cuont: 5\n");

        String findings = validator.validate(nextStart(), List.of(), deadline()).toString();

        assertTrue(findings.contains("snapshot-cuont"), findings);
    }

    @Test
    void startIsolated_configFile_passesVariable() throws Exception {
        useConfigFile("name: a\n");
        DataDirectory data = new DataDirectory(Files.createDirectory(directory.resolve("data")), Optional.empty());
        data.createStaging();

        // Without data or peers, etcd exits at once.
        try (StagingEtcd.Instance instance = stagingEtcd().startIsolated(data, "a=http://localhost:2380")) {
            Await.until("etcd has exited", TIMEOUT, () -> !instance.isRunning());
            assertTrue(instance.lastMessage().contains("cannot fetch cluster info"), instance.lastMessage());
        }
    }

    private void useConfigFile(String content) throws IOException {
        Path file = Files.writeString(directory.resolve("etcd.yml"), content);
        Files.writeString(environment, "ETCD_UNSUPPORTED_ARCH=arm64\nETCD_CONFIG_FILE=" + file + "\n");
    }

    private NextStart nextStart() throws UnitException {
        return ChildProcessDiscovery.nextStart(program, environment, directory);
    }

    private StagingEtcd stagingEtcd() {
        return new StagingEtcd(
                this::nextStart,
                ChildProcessDiscovery.discover(program, environment, directory).member(),
                new TrustingLauncher());
    }

    private static Deadline deadline() {
        return new SystemTime().after(TIMEOUT);
    }
}
