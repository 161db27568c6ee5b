package io.etcdagent.daemon.health.diagnosis;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.assessment.LocalData;
import io.etcdagent.daemon.cluster.assessment.RebuildSource;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.NextStep;
import java.util.List;
import java.util.Optional;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests an agent that has never seen its cluster, beside an etcd that has a member's data. */
final class LostSettingsTest {

    private static final Optional<DiagnosisId> UNLIKE = Optional.of(DiagnosisId.SETTINGS_UNLIKE_DATA);

    /** A join is offered only with a peer URL at which the other members could reach this host. */
    @ParameterizedTest
    @CsvSource({
        "https://10.9.9.9:2380, true",
        "https://10.0.0.1:2390, true",
        "http://localhost:2380, false",
        "https://127.0.1.1:2380, false",
        "https://[::1]:2380, false",
        "https://0.0.0.0:2380, false"
    })
    void steps_otherPeerUrl_restoreSettingsBeforeAnyLoss(String url, boolean offersJoin) {
        EvidenceFixture fixture = runningOnDataOf(3).setting("initial-advertise-peer-urls", url);

        List<NextStep> steps = fixture.steps();

        assertEquals(UNLIKE, fixture.assess().failure());
        assertTrue(fixture.assess().cause().contains(url), fixture.assess()::cause);
        assertEquals("systemctl cat etcd.service", steps.get(0).command());
        assertTrue(NextStep.join(steps).contains("the data is a copy or a leftover"), steps::toString);
        assertEquals(offersJoin, NextStep.join(steps).contains("etcd-agentctl join"), steps::toString);
    }

    /** Only a stopped etcd with a usable peer URL may be meant for a rebuild on a new host. */
    @ParameterizedTest
    @CsvSource({
        "FAILED, timeout, http://localhost:2380, true",
        "FAILED, timeout, https://10.9.9.9:2380, true",
        "INACTIVE, success, http://localhost:2380, true",
        "INACTIVE, success, https://10.9.9.9:2380, false"
    })
    void steps_etcdIsDown_stillRestoreSettingsFirst(ActiveState state, String result, String url, boolean blamed) {
        EvidenceFixture fixture = onDataOf(3, EvidenceFixture.unit(state, "dead", result, 0, 0))
                .setting("initial-advertise-peer-urls", url);

        assertEquals(blamed, UNLIKE.equals(fixture.assess().failure()), fixture.assess()::cause);
        List<NextStep> steps = fixture.steps();
        assertEquals(blamed, "systemctl cat etcd.service".equals(steps.get(0).command()), steps::toString);
    }

    @Test
    void assess_dataWithoutName_namesMemberById() {
        List<Member> stored = List.of(ClusterFixture.member(1, "", false), ClusterFixture.member(2, "m2", false));
        EvidenceFixture fixture = runningOnDataOf(2)
                .rebuildSource(new RebuildSource(Optional.empty(), 5, stored))
                .setting("initial-advertise-peer-urls", "http://localhost:2380");

        String cause = fixture.assess().cause();

        assertTrue(cause.contains("that of member " + ClusterFixture.id(1).hex() + " at "), cause);
    }

    /** Debian's package leaves a cluster of one, which a new host is meant to give up. */
    @Test
    void assess_sameUrlOrClusterOfOne_blamesNoSetting() {
        assertNotEquals(UNLIKE, runningOnDataOf(3).assess().failure());
        assertNotEquals(
                UNLIKE,
                runningOnDataOf(1)
                        .setting("initial-advertise-peer-urls", "https://10.9.9.9:2380")
                        .assess()
                        .failure());
    }

    @Test
    void assess_fileUnreadable_blamesNoSetting() {
        EvidenceFixture fixture = runningOnDataOf(3).setting("initial-advertise-peer-urls", "http://localhost:2380");

        assertNotEquals(UNLIKE, fixture.settingsUnreadable().assess().failure());
    }

    private static EvidenceFixture runningOnDataOf(int size) {
        return onDataOf(size, EvidenceFixture.WAITING);
    }

    private static EvidenceFixture onDataOf(int size, UnitState unit) {
        List<Member> stored = IntStream.rangeClosed(1, size)
                .mapToObj(number -> ClusterFixture.member(number, "m" + number, false))
                .toList();
        return EvidenceFixture.down(3, unit)
                .cluster(cluster -> cluster.noMemberList().local(Optional.empty()))
                .storedData(new LocalData(
                        LocalData.State.PRESENT,
                        Optional.of(ClusterFixture.CLUSTER_ID),
                        Optional.of(ClusterFixture.id(1))))
                .rebuildSource(new RebuildSource(Optional.empty(), 5, stored));
    }
}
