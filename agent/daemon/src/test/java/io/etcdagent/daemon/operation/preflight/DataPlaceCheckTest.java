package io.etcdagent.daemon.operation.preflight;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class DataPlaceCheckTest {

    private static List<Kind> check(Path data, Path sandboxed) {
        EtcdSettings settings = EtcdSettings.of(Map.of("data-dir", data.toString()), "", Path.of("/"));
        return DataPlaceCheck.check(settings, new Sandbox(List.of(sandboxed))).stream()
                .map(PreflightFinding::kind)
                .toList();
    }

    @ParameterizedTest
    @CsvSource({
        "data-dir, /tmp/etcd, DATA_TEMPORARY DATA_HIDDEN",
        "wal-dir, /tmp/wal, DATA_TEMPORARY DATA_HIDDEN",
        "data-dir, /var/tmp/etcd, DATA_HIDDEN",
        "data-dir, /home/etcd/data, DATA_HIDDEN",
        "data-dir, /srv/tmp/etcd, ''",
        "data-dir, /homes/etcd, ''"
    })
    void predict_judgesByPathAndNamesTheSetting(String setting, String path, String kinds) {
        List<PreflightFinding> findings = DataPlaceCheck.predict(
                EtcdSettings.of(Map.of(setting, path), "", Path.of("/")), HostPreflight.SANDBOXED_DIRECTORIES);

        assertEquals(
                kinds, findings.stream().map(finding -> finding.kind().name()).collect(Collectors.joining(" ")));
        findings.forEach(finding -> assertEquals(List.of(setting), finding.settings()));
    }

    @Test
    void check_linkIntoSandbox_isHiddenUntilDropInExposesIt(@TempDir Path root) throws IOException {
        Path home = Files.createDirectory(root.resolve("home"));
        Path link = Files.createSymbolicLink(root.resolve("data"), home.resolve("etcd"));
        assertEquals(List.of(Kind.DATA_HIDDEN), check(link, home));

        Files.createDirectory(home.resolve("etcd"));
        assertEquals(List.of(), check(link, home));
    }
}
