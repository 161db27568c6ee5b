package io.etcdagent.daemon.space;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.steps.EtcdctlCommand;
import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.daemon.etcd.model.SpaceUsage;
import io.etcdagent.daemon.host.spelling.Spelling.Supervisor;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.protocol.Action.Control;
import io.etcdagent.protocol.Action.Etcdctl;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.Step;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests what is said, advised and refused during NOSPACE, for quotas of all kinds. Member 1 leads, and is the local one. */
class MemberQuotasTest {

    private static final long MIB = 1L << 20;
    private static final Etcdctl ETCDCTL = EtcdctlCommand.of(List.of(), Optional.empty());

    /**
     * Returns a cluster with an alarm on its last member.
     *
     * @param quotasMib one for each member: 0 if it cannot be read, and -1 if it is disabled
     */
    private static ClusterView cluster(long sizeMib, String quotasMib) {
        String[] values = quotasMib.split(" ", -1);
        ClusterFixture fixture = ClusterFixture.withLeader(values.length, 1).alarm(values.length, "NOSPACE");
        Map<MemberId, Quota> quotas = new HashMap<>();
        for (int number = 1; number <= values.length; number++) {
            fixture.dbSize(number, sizeMib * MIB, sizeMib * MIB);
            long mib = Long.parseLong(values[number - 1]);
            if (mib != 0) {
                quotas.put(ClusterFixture.id(number), new Quota(mib < 0 ? mib : mib * MIB));
            }
        }
        return fixture.cluster().with(copy -> copy.quotas(quotas));
    }

    private static List<Step> plan(ClusterView cluster) {
        return new SpacePlanner(cluster, Quota.UNKNOWN).planFromAlarm(Supervisor.SYSTEMD);
    }

    private static GateView gate(ClusterView cluster, @Nullable Long liveMib, boolean requested) {
        return CompactionGate.check(
                        MemberQuotas.of(cluster),
                        Optional.ofNullable(liveMib).map(mib -> mib * MIB),
                        requested,
                        ETCDCTL,
                        ClusterFixture.SPELLING)
                .toView(GateId.COMPACTION_HELPS);
    }

    private static SpaceUsage usage(long fileMib, long liveMib, long oldMib) {
        return new SpaceUsage(fileMib * MIB, liveMib * MIB, oldMib * MIB, 0, 167);
    }

    @ParameterizedTest
    @CsvSource({
        "40, 256 256 16, m3, 268435456",
        "40, 16 256 256, m1, 268435456",
        "40, 16 16 256, m2, 268435456",
        "40, 256 0 40, m3, 268435456",
        "40, -1 -1 16, m3, -1",
        "40, 16 16 16, m2, 83886080",
        "40, 16 0 0, m1, 83886080",
        "40, 16, m1, 83886080"
    })
    void quotaTooSmall_namesSettingAndMember_andKeepsKeysAndHistory(long size, String quotas, String host, long bytes) {
        ClusterView cluster = cluster(size, quotas);
        List<Step> steps = plan(cluster);

        assertTrue(steps.get(0).is(Control.RESTART), steps::toString);
        assertEquals(
                host.equals("m1") ? Place.HERE : Place.named(host), steps.get(0).place());
        assertTrue(
                steps.get(0).purpose().contains("ETCD_QUOTA_BACKEND_BYTES=" + bytes + " for " + host), steps::toString);
        assertTrue(steps.stream().allMatch(step -> step.operations().isEmpty()), steps::toString);
        // The command prefixes agrees, although it finds that live data fills the smallest quota.
        List<Step> measured =
                new SpacePlanner(cluster, Quota.UNKNOWN).plan(usage(size, size, 0), ETCDCTL, Supervisor.SYSTEMD);
        assertEquals(
                steps.stream().map(Step::actions).toList(),
                measured.stream().map(Step::actions).toList());
        assertFalse(gate(cluster, null, false).passed());
    }

    @Test
    void explainAlarm_oneSmallerQuota_comparesIt() {
        assertEquals(
                Optional.of("Writes are refused (alarm NOSPACE), because quota-backend-bytes on m3 is too small for the"
                        + " database of 40.0 MiB: it is 16.0 MiB on m3, but 256.0 MiB on m1 and m2."),
                MemberQuotas.of(cluster(40, "256 256 16")).explainAlarm());
    }

    @ParameterizedTest
    @CsvSource({"256 256 256, 16", "256 256 64, 63", "48 48 48, 83", "-1 256 256, 16"})
    void quotaCorrected_alarmIsOld_andClearedWithoutCompaction(String quotas, int percent) {
        ClusterView cluster = cluster(40, quotas);

        assertEquals(
                Optional.of("Writes are refused by an old NOSPACE alarm: the database uses only " + percent
                        + "% of its quota."),
                MemberQuotas.of(cluster).explainAlarm());
        assertEquals(List.of(Steps.CLEAR_ALARM), plan(cluster));
        assertTrue(new SpacePlanner(cluster, Quota.UNKNOWN).keepsHistory());
    }

    /** The database has grown: to the quota, a little beyond it under load, or to one request short of a tiny one. */
    @ParameterizedTest
    @CsvSource({
        "256, 256 256 256",
        "300, 256 256 256",
        "20, 16 16 16",
        "256, 260 256 256",
        "7, 8 8 8",
        "256, 256 0 0",
        "40, 0 0 0"
    })
    void databaseHasGrown_blamesNoSetting(long size, String quotas) {
        ClusterView cluster = cluster(size, quotas);

        assertEquals(Optional.empty(), MemberQuotas.of(cluster).explainAlarm());
        assertFalse(new SpacePlanner(cluster, Quota.UNKNOWN).keepsHistory());
        assertTrue(gate(cluster, null, false).passed());
        assertTrue(gate(cluster, 1L, false).passed());
    }

    @Test
    void quotaOfAlarmedMemberUnreadable_refersToItsHost() {
        ClusterView cluster = cluster(40, "256 0 0");

        assertEquals(Optional.empty(), MemberQuotas.of(cluster).explainAlarm());
        assertTrue(plan(cluster).get(0).is(Show.CAUSE));
        assertEquals(Place.named("m3"), plan(cluster).get(0).place());
    }

    @Test
    void gate_liveDataFillsQuota_refusesCompaction() {
        ClusterView cluster = cluster(256, "256 256 256");

        assertFalse(gate(cluster, 240L, false).passed());
        assertFalse(gate(cluster, 240L, true).passed());
        assertTrue(gate(cluster, 200L, false).passed());
    }

    @Test
    void gate_smallerQuotaAndCompactionRequested_refusesOnlyIfInVain() {
        ClusterView cluster = cluster(40, "256 256 16");

        assertTrue(gate(cluster, 2L, true).passed());
        assertFalse(gate(cluster, 38L, true).passed());
    }
}
