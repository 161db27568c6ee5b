package io.etcdagent.daemon.health.diagnosis;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.ConfigItem;
import io.etcdagent.daemon.cluster.view.Detail.Suspicion;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.daemon.health.diagnosis.DiskEvidence.DirectoryState;
import io.etcdagent.daemon.host.spelling.KubeadmSpelling;
import io.etcdagent.daemon.operation.preflight.PreflightFinding;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Step;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class UndoAdviceTest {

    @ParameterizedTest
    @CsvSource({
        "file:ETCD_CERT_FILE, UNREACHABLE, false",
        "ETCD_MAX_WALS, UNREACHABLE, false",
        "unit:, UNREACHABLE, true",
        "unit:, PACKET_LOSS, false",
        "unit_ExecStopPost, DISCONNECTED, false",
        "ETCD_MAX_WALS, DISCONNECTED, false",
        "unit_IPAddressDeny, DISCONNECTED, true",
        "file:ETCD_CERT_FILE, CERTIFICATE_REJECTED, true"
    })
    void plan_connectionsFail_undoesOnlyRelatedChange(String item, Symptom symptom, boolean undone) {
        List<NextStep> steps = EvidenceFixture.of(3)
                .cluster(cluster -> cluster.peerFails(symptom, 2, 3))
                .changed(ConfigItem.parse(item))
                .steps();

        assertEquals(undone, steps.get(0).purpose().startsWith("Undo"), steps::toString);
    }

    /** No setting makes data differ, and the start after the undoing would serve that data. */
    @Test
    void plan_suspectDataBesideChange_neitherUndoesNorStarts() {
        EvidenceFixture stopped =
                EvidenceFixture.down(3, EvidenceFixture.STOPPED).storedCorruptAlarm();
        EvidenceFixture rejected = EvidenceFixture.crashLooping(3, 1)
                .withLog("{\"level\":\"fatal\",\"msg\":\"checkInitialHashKV failed\"}");

        for (EvidenceFixture fixture : List.of(stopped, rejected)) {
            String steps = NextStep.join(fixture.steps());

            assertEquals(
                    steps,
                    NextStep.join(fixture.changed(ConfigItem.setting("quota-backend-bytes"))
                            .steps()));
        }
    }

    @ParameterizedTest
    @CsvSource({"PACKET_LOSS, false", "SLOW_NETWORK, true"})
    void plan_poorLinkToLeader_movesLeadershipUnlessPacketsAreLost(Symptom symptom, boolean moves) {
        List<NextStep> steps = EvidenceFixture.of(3)
                .cluster(cluster -> cluster.peerFails(symptom, 2))
                .steps();

        assertEquals(moves, steps.stream().anyMatch(step -> step.text().contains("move-leader")), steps::toString);
    }

    @ParameterizedTest
    @CsvSource({"data-dir, true", "wal-dir, true", "max-wals, false"})
    void plan_writesLostAfterChange_offersFormerDirectoryBeforeAcceptance(String flag, boolean offered) {
        List<NextStep> steps = EvidenceFixture.of(3)
                .cluster(cluster -> cluster.lostWrites("Writes were lost."))
                .changed(ConfigItem.setting(flag))
                .steps();

        assertEquals(offered, steps.get(0).purpose().startsWith("The former directory"), steps::toString);
        assertEquals(
                "etcd-agentctl accept-rollback", steps.get(steps.size() - 1).command());
    }

    @ParameterizedTest
    @CsvSource({
        "file:ETCD_CERT_FILE, open /var/lib/etcd/member/snap/db: permission denied, false",
        "ETCD_MAX_WALS, open /var/lib/etcd/member/snap/db: permission denied, false",
        "unit:, open /var/lib/etcd/member/snap/db: permission denied, true",
        "file:ETCD_DATA_DIR, open /var/lib/etcd/member/snap/db: permission denied, true",
        "file:ETCD_CERT_FILE, bind: address already in use, false",
        "ETCD_MAX_WALS, bind: address already in use, false",
        "ETCD_MAX_WALS, input/output error, false",
        "file:ETCD_PEER_KEY_FILE, input/output error, false",
        "ETCD_LISTEN_PEER_URLS, bind: address already in use, true",
        "file:ETCD_CERT_FILE, tls: private key does not match public key, true"
    })
    void plan_etcdNamesCause_undoesOnlyRelatedChange(String item, String error, boolean undone) {
        List<NextStep> steps = EvidenceFixture.crashLooping(3, 1)
                .withLog("2026-11-27 01:00:00.000000 C | etcdmain: " + error)
                .changed(ConfigItem.parse(item))
                .steps();

        assertEquals(undone, steps.get(0).purpose().startsWith("Undo"), steps::toString);
    }

    @ParameterizedTest
    @CsvSource({
        "SUSPECT, unit:, true",
        "POSSIBLE_REPAIR, binary:, false",
        "POSSIBLE_REPAIR, unit:, false",
        "POSSIBLE_REPAIR, file:ETCD_DATA_DIR, true",
        "POSSIBLE_REPAIR, file:ETCD_DATA_DIR unit:, false",
        "IRREVERSIBLE, file:ETCD_DATA_DIR, false"
    })
    void plan_possibleRepair_isUndoneOnlyIfErrorConcernsIt(Suspicion suspicion, String items, boolean undone) {
        List<NextStep> steps = EvidenceFixture.crashLooping(3, 1)
                .withLog(
                        "2026-11-27 01:00:00.000000 C | etcdmain: open /var/lib/etcd/member/snap/db: permission denied")
                .changed(
                        suspicion,
                        Stream.of(items.split(" ")).map(ConfigItem::parse).toList())
                .steps();

        assertEquals(undone, steps.toString().contains("Undo"), steps::toString);
    }

    @ParameterizedTest
    @CsvSource({"ETCD_DATA_DIR, Undo that change", "ETCD_DATA_DIR ETCD_MAX_WALS, Undo the change of the data's location"
    })
    void plan_dataDirectoryChangedDuringTrouble_isUndoneBeforeRecovery(String items, String expected) {
        List<NextStep> steps = EvidenceFixture.crashLooping(3, 1)
                .disk(EvidenceFixture.diskWithoutData(DirectoryState.EMPTY))
                .changed(
                        Suspicion.POSSIBLE_REPAIR,
                        Stream.of(items.split(" ")).map(ConfigItem::parse).toList())
                .steps();

        assertEquals(expected, steps.get(0).purpose());
    }

    @ParameterizedTest
    @CsvSource({
        "POSSIBLE_REPAIR, ETCD_DATA_DIR ETCD_MAX_WALS, true, false",
        "POSSIBLE_REPAIR, ETCD_DATA_DIR, true, true",
        "SUSPECT, ETCD_DATA_DIR, false, false",
        "SUSPECT, ETCD_DATA_DIR ETCD_MAX_WALS, true, true"
    })
    void plan_manifestMovesData_isRestoredOnlyIfThatIsSafe(
            Suspicion suspicion, String items, boolean restorable, boolean restored) {
        List<NextStep> steps = EvidenceFixture.crashLooping(3, 1)
                .disk(EvidenceFixture.diskWithoutData(DirectoryState.EMPTY))
                .staticPod(new NextStart.Pod(
                        KubeadmSpelling.MANIFEST, "", "", Path.of("/last-good.yaml"), List.of(), restorable))
                .changed(
                        suspicion,
                        Stream.of(items.split(" ")).map(ConfigItem::parse).toList())
                .steps();

        assertTrue(steps.get(0).text().contains(restored ? "/last-good.yaml" : "data's location"), steps::toString);
    }

    @Test
    void plan_invalidManifest_restoresItOnce() {
        NextStart.Pod pod =
                new NextStart.Pod(KubeadmSpelling.MANIFEST, "", "", Path.of("/last-good.yaml"), List.of(), true);
        EvidenceFixture fixture = EvidenceFixture.crashLooping(3, 1).changed(ConfigItem.setting("max-wals"));
        Step restore = Steps.restoreManifest(pod, fixture.evidence().node().host(), false);

        List<NextStep> steps = fixture.staticPod(
                        pod,
                        new PreflightFinding(PreflightFinding.Kind.SETTINGS_REJECTED, "Invalid.", List.of(restore)))
                .steps();

        assertEquals(
                1,
                steps.stream()
                        .filter(step -> step.text().contains("/last-good.yaml"))
                        .count(),
                steps::toString);
    }
}
