package io.etcdagent.daemon.etcd.settings;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.settings.ConfigWarnings.ConfigProblem;
import io.etcdagent.daemon.etcd.settings.EtcdDiscovery.DiscoveryResult;
import io.etcdagent.daemon.host.systemd.UnitException;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The host suite {@code kubeadm} covers the manifest that kubeadm really writes. */
final class PodDiscoveryTest {

    private static final String MANIFEST = """
            kind: Pod
            metadata: {name: etcd, namespace: kube-system}
            spec:
              hostNetwork: true
              containers:
              - name: sidecar
                command: [sleep]
              - name: etcd
                image: etcd:3.6
                command:
                - etcd
                - --data-dir=/var/lib/etcd
                - --listen-client-urls=https://$(ADDRESS):2379
                args: [--trusted-ca-file, /pki/ca.crt]
                env:
                - {name: ADDRESS, value: 10.0.0.1}
                - {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
                - {name: ETCD_WAL_DIR, value: /var/lib/etcd/wal/current}
                volumeMounts:
                - {name: data, mountPath: /var/lib/etcd/}
                - {name: fast, mountPath: /var/lib/etcd/wal, subPath: etcd}
                - {name: certs, mountPath: /pki}
              volumes:
              - {name: data, hostPath: {path: /srv/restored}}
              - {name: fast, hostPath: {path: /nvme}}
              - {name: certs, hostPath: {path: /etc/kubernetes/pki/etcd}}
            """;

    @TempDir
    private Path directory;

    private Path manifest;
    private PodDiscovery discovery;

    @BeforeEach
    void writeManifest() throws IOException {
        manifest = Files.createDirectory(directory.resolve("manifests")).resolve("etcd.yaml");
        Files.writeString(manifest, MANIFEST);
        discovery = new PodDiscovery(manifest, directory, directory.resolve("proc"));
    }

    private void edit(String text, String replacement) throws IOException {
        Files.writeString(manifest, MANIFEST.replace(text, replacement));
    }

    private void saveLastGood() throws Exception {
        Files.copy(
                manifest,
                discovery.readNextStart().sources().pod().orElseThrow().lastGood());
    }

    @Test
    void discover_volumesAndVariables_givePathsOfHost() throws UnitException {
        LocalMember member = discovery.discover().member().orElseThrow();

        assertEquals(
                URI.create("https://10.0.0.1:2379"),
                member.endpoint().orElseThrow().value());
        assertEquals(
                Path.of("/etc/kubernetes/pki/etcd/ca.crt"),
                member.ca().orElseThrow().value());
        assertEquals(
                List.of(Path.of("/srv/restored"), Path.of("/nvme/etcd/current")),
                member.settings().storageDirectories());
        assertEquals(List.of(), discovery.readNextStart().errors());
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "hostNetwork: true | hostNetwork: [ | not valid YAML (line",
                "hostNetwork: true | hostPID: true | the host's network",
                "- name: etcd | - name: other | no container named etcd",
                "- etcd | - /bin/sh | is not etcd",
                "$(ADDRESS) | $(NODE) | the value of $(NODE)",
                "name: NODE | name: ETCD_NAME | the value of ETCD_NAME",
                "--trusted-ca-file | --config-file | a config file"
            })
    void discover_unusualManifest_namesReasonAndManualSettings(String text, String replacement, String reason)
            throws IOException {
        edit(text, replacement);

        DiscoveryResult result = discovery.discover();

        assertEquals(Optional.empty(), result.member());
        String problem = result.problems().get(0).describe();
        assertTrue(problem.contains(reason) && problem.contains("ETCD_AGENT_ENDPOINT"), problem);
        assertThrows(UnitException.class, discovery::readNextStart);
    }

    @Test
    void readNextStart_invalidManifest_isErrorWithLastGoodSettings() throws Exception {
        saveLastGood();
        edit("hostNetwork: true", "hostNetwork: [");

        NextStart nextStart = discovery.readNextStart();

        assertEquals(1, nextStart.errors().size());
        assertEquals(
                Path.of("/srv/restored"), nextStart.settings().dataDirectory().value());
    }

    @Test
    void readNextStart_manifestMovedAway_isNoError() throws Exception {
        saveLastGood();
        Files.delete(manifest);

        assertEquals(List.of(), discovery.readNextStart().errors());
        assertTrue(discovery.discover().member().isPresent());
    }

    @Test
    void readNextStart_dataOutsideVolumes_isError() throws Exception {
        edit("--data-dir=/var/lib/etcd", "--data-dir=/var/lib/etcd-restored");

        List<ConfigProblem> errors = discovery.readNextStart().errors();

        assertEquals(1, errors.size());
        assertTrue(errors.get(0).message().startsWith("/var/lib/etcd-restored (--data-dir in "), errors::toString);
    }

    @Test
    void readNextStart_otherFiles_areCopiesOnlyIfKubeletWouldRunThem() throws Exception {
        Path copy = Files.copy(manifest, manifest.resolveSibling("etcd.yaml.bak"));
        Files.copy(manifest, manifest.resolveSibling(".etcd.yaml.swp"));
        Files.copy(
                manifest, Files.createDirectory(manifest.resolveSibling("old")).resolve("etcd.yaml"));
        Files.writeString(
                manifest.resolveSibling("etcd-events.yaml"), MANIFEST.replace("{name: etcd,", "{name: etcd-events,"));
        Files.writeString(manifest.resolveSibling("notes"), "[");

        assertEquals(
                List.of(copy),
                discovery.readNextStart().sources().pod().orElseThrow().copies());
    }
}
