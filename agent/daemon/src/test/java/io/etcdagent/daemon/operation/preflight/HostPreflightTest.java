package io.etcdagent.daemon.operation.preflight;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.etcd.settings.EtcdCommand;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.FakeTime;
import io.etcdagent.datadir.testing.WalWriter;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class HostPreflightTest {

    @TempDir
    private Path data;

    @ParameterizedTest
    @CsvSource({
        "3.5.0, true, 3.5.0, '', /1/key, true",
        "3.5.0, true, 3.5.0, false, /1/key, true",
        "3.5.0, true, 3.5.0, true, /1/key, false",
        "3.5.0, true, 3.5.0, '', /0/version, false",
        "3.5.0, '', 3.5.0, '', /1/key, false",
        "3.3.0, '', 3.4.0, '', /1/key, true",
        "3.3.0, '', 3.4.0, true, /1/key, false",
        "3.3.0, true, 3.3.1, '', /1/key, false"
    })
    void checkV2Api_blocksOnlyRestartThatHidesKeys(
            String version, String setting, String nextVersion, String nextSetting, String path, boolean blocks)
            throws IOException {
        // A v2 request, with the method in field 2 and the path in field 3.
        String request = "\022\003PUT\032" + (char) path.length() + path;
        new WalWriter(Files.createDirectories(data.resolve("member/wal")))
                .entry(1, 1, request.getBytes(StandardCharsets.UTF_8))
                .state(1, 0, 1)
                .save(0);
        NextStart next = new NextStart(
                "etcd.service",
                new EtcdCommand(List.of("etcd"), "in a test", Map.of(), false),
                settings(nextSetting),
                Optional.empty(),
                Optional.of(settings(setting)),
                new NextStart.Sources(List.of(), List.of(), Optional.empty(), Optional.empty(), Optional.empty()),
                Optional.empty(),
                false,
                List.of(),
                List.of(),
                Optional.empty());

        Optional<PreflightFinding> finding = HostPreflight.checkV2Api(
                next,
                EtcdVersion.parse(nextVersion).orElseThrow(),
                ClusterFixture.of(1).version(1, version).cluster(),
                new FakeTime(() -> 0).after(Duration.ofSeconds(1)));

        assertEquals(blocks, finding.filter(PreflightFinding::blocksRestart).isPresent());
    }

    private EtcdSettings settings(String enableV2) {
        return EtcdSettings.of(Map.of("data-dir", data.toString(), "enable-v2", enableV2), "in a test", Path.of("/"));
    }
}
