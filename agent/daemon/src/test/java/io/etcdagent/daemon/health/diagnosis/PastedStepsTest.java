package io.etcdagent.daemon.health.diagnosis;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.view.ConfigItem;
import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.daemon.health.advice.FindingSteps;
import io.etcdagent.daemon.health.diagnosis.DiskEvidence.DirectoryState;
import io.etcdagent.daemon.host.kubelet.StaticPod;
import io.etcdagent.daemon.host.spelling.Guides;
import io.etcdagent.daemon.host.spelling.KubeadmSpelling;
import io.etcdagent.daemon.host.spelling.Spelling.Supervisor;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Step;
import io.etcdagent.testkit.Commands;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Runs the steps for a kubeadm host in a shell, on real files. The programs that control processes only record their
 * calls.
 */
final class PastedStepsTest {

    private static final NextStart.Pod POD = new NextStart.Pod(
            KubeadmSpelling.MANIFEST, "", "", Path.of("/var/lib/etcd-agent/last-good-manifest.yaml"), List.of());

    @TempDir
    private Path root;

    private Path manifest;
    private Path data;

    @BeforeEach
    void createHost() throws IOException {
        manifest = Files.createDirectories(root.resolve("etc/kubernetes/manifests"))
                .resolve("etcd.yaml");
        data = Files.createDirectories(root.resolve("var/lib/etcd/member"));
        Files.writeString(manifest, "edit");
        Files.writeString(data.resolve("db"), "keys");
        Files.writeString(
                Files.createDirectories(root.resolve("var/lib/etcd-agent")).resolve("last-good-manifest.yaml"), "good");
    }

    private void paste(String host, String command) {
        Commands.run(List.of(
                "sh",
                "-c",
                """
                root=$1 host=$2
                uname() { echo "$host"; }
                systemctl() { echo "systemctl $*" >>"$root/calls"; }
                pkill() { echo "pkill $*" >>"$root/calls"; }
                kubeadm() { echo "kubeadm $*" >>"$root/calls"; }
                eval "$3" || true
                """,
                "sh",
                root.toString(),
                host,
                command.replaceAll(" (/etc/|/var/lib/)", " " + root + "$1")));
    }

    /** Returns all files with their content, including the recorded calls. */
    private String readHost() {
        return Commands.run(List.of("sh", "-c", "grep -r '' \"$1\" | sort", "sh", root.toString())) + "\n";
    }

    private void assertDoesNothing(String host, String command) {
        String before = readHost();
        paste(host, command);
        assertEquals(before, readHost(), command);
    }

    private static String findCommand(EvidenceFixture fixture, String text) {
        return fixture.steps().stream()
                .map(step -> String.valueOf(step.command()))
                .filter(command -> command.contains(text))
                .findFirst()
                .orElseThrow(() -> new AssertionError(fixture.steps()));
    }

    private static String findBlockInGuide(String text) throws IOException {
        return Pattern.compile("(?s)```sh\n(# On etcd-3\n.*?)```")
                .matcher(Files.readString(Path.of("../../packaging/docs/kubeadm-replace.md")))
                .results()
                .map(block -> block.group(1).replace("etcd-3", "host1"))
                .filter(block -> block.contains(text))
                .findFirst()
                .orElseThrow();
    }

    private static EvidenceFixture withEditedManifest(NextStart.Pod pod) {
        return EvidenceFixture.crashLooping(3, 1).staticPod(pod).changed(ConfigItem.MANIFEST);
    }

    private static EvidenceFixture withoutManifest(NextStart.Pod pod) {
        return EvidenceFixture.down(
                        3, EvidenceFixture.unit(ActiveState.INACTIVE, StaticPod.NO_MANIFEST, "success", 0, 0))
                .staticPod(pod);
    }

    @Test
    void suspectData_kubeadm_getsNoReplacementInPlaceOfDryRun() {
        EvidenceFixture suspect = EvidenceFixture.crashLooping(3, 1).storedCorruptAlarm();
        assertEquals("etcd-agentctl recover --dry-run", suspect.steps().get(0).command());

        List<NextStep> steps = suspect.staticPod(POD).steps();

        assertTrue(steps.stream().allMatch(step -> step.command() == null), steps::toString);
    }

    @Test
    void mixedVersions_kubeadm_linksToGuideInsteadOfUpgrade() {
        List<Step> steps = FindingSteps.alignVersions(
                ClusterFixture.of(3).version(2, "3.6.1").cluster(), Supervisor.KUBELET, Optional.empty());

        assertEquals(
                "To bring all members to one version, follow " + Guides.KUBEADM,
                NextStep.join(new KubeadmSpelling("host1").spell(steps)));
    }

    @Test
    void restore_formerManifestFailsPreflight_isNotOffered() {
        String steps = List.of(
                        withEditedManifest(POD).steps(), withoutManifest(POD).steps())
                .toString();

        assertFalse(steps.contains("last-good") || steps.contains("Undo"), steps);
    }

    @Test
    void restore_onWrongHostOrRepeated_keepsEveryEdit() throws IOException {
        String command = findCommand(withEditedManifest(POD.asRestorable()), "last-good");
        assertDoesNothing("host2", command);

        paste("host1", command);
        assertEquals("good", Files.readString(manifest));
        assertTrue(readHost().contains("systemctl start kubelet"));
        assertDoesNothing("host1", command);

        Files.writeString(manifest, "second edit");
        paste("host1", command);
        assertTrue(readHost().contains(":edit\n") && readHost().contains(":second edit\n"), this::readHost);
    }

    @Test
    void restoreLostManifest_onWrongHostOrOnceItIsBack_doesNothing() throws IOException {
        String command = findCommand(withoutManifest(POD.asRestorable()), "last-good");
        assertDoesNothing("host1", command);

        Files.delete(manifest);
        assertDoesNothing("host2", command);
        paste("host1", command);
        assertEquals("good", Files.readString(manifest));
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void replace_onWrongHostOrRepeated_keepsOldFilesAndNewMember(boolean fromGuide) throws IOException {
        EvidenceFixture wiped = EvidenceFixture.crashLooping(3, 1)
                .disk(EvidenceFixture.diskWithoutData(DirectoryState.EMPTY))
                .staticPod(POD);
        String moveAside = fromGuide ? findBlockInGuide("yaml.removed") : findCommand(wiped, "yaml.removed");
        String join = fromGuide ? findBlockInGuide("kubeadm join") : findCommand(wiped, "kubeadm join");
        assertDoesNothing("host2", moveAside);
        assertDoesNothing("host2", join);

        paste("host1", moveAside);
        paste("host1", moveAside);
        paste("host1", join);
        assertFalse(Files.exists(manifest) || Files.exists(data));
        for (String text : List.of(":edit\n", ":keys\n", "systemctl start kubelet", "kubeadm join")) {
            assertTrue(readHost().contains(text), this::readHost);
        }

        Files.writeString(manifest, "joined");
        Files.writeString(Files.createDirectory(data).resolve("db"), "new keys");
        assertDoesNothing("host1", moveAside);
    }

    @Test
    void etcdctl_otherUserRunsProcessesNamedEtcd_isNotTakenFromThem() {
        String command = findCommand(
                EvidenceFixture.of(3)
                        .cluster(cluster -> cluster.alarm(2, "CORRUPT"))
                        .staticPod(POD),
                "/etcdctl");
        String program = command.substring(command.indexOf("/proc/"), command.indexOf("/etcdctl"));

        // A shell and its subshell take the name, and live until their output is closed.
        List<String> lines =
                Commands.run(List.of("sh", "-c", """
                [ "$(id -u)" != 0 ] || unprivileged='setpriv --reuid 65534'
                $unprivileged sh -c 'printf etcd >/proc/self/comm; while echo $$; do :; done & wait' |
                    { read -r pid; cat "/proc/$pid/comm"; echo "$pid"; eval "echo $1"; }
                """, "sh", program)).lines().toList();

        assertEquals("etcd", lines.get(0));
        assertTrue(lines.get(2).matches("/proc/(?!" + lines.get(1) + "/)\\d*/root/usr/local/bin"), lines::toString);
    }
}
