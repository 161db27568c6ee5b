package io.etcdagent.daemon.space;

import static io.etcdagent.daemon.testing.ClusterFixture.id;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.steps.EtcdctlCommand;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class DefragmentGatesTest {

    private static final long MIB = 1L << 20;
    private static final Set<GateId> OVERRIDE = Set.of(GateId.DISK_SPACE);

    @ParameterizedTest
    @CsvSource({
        // size, in use, free, passes
        "41, 41, 12, false",
        "1000, 100, 174, true",
        "1000, 100, 173, false",
        // etcd 3.3 does not report the size in use.
        "1000, 0, 500, false"
    })
    void check_knownShortage_cannotBeOverridden(long size, long inUse, long free, boolean passes) {
        ClusterView cluster =
                ClusterFixture.of(3).dbSize(1, size * MIB, inUse * MIB).cluster();
        OptionalLong freeBytes = OptionalLong.of(free * MIB);

        assertEquals(
                passes,
                DefragmentGates.checkLocalDisk(cluster, freeBytes, OVERRIDE).passed());
        assertEquals(
                passes,
                DefragmentGates.checkDiskForAlarmClearing(
                                cluster.observation(id(1)).orElseThrow(),
                                false,
                                freeBytes,
                                EtcdctlCommand.of(List.of(), Optional.empty()),
                                ClusterFixture.SPELLING)
                        .passed());
    }

    @Test
    void check_shortage_reportsMissingBytes() {
        ClusterView cluster =
                ClusterFixture.of(3).dbSize(1, 100 * MIB, 100 * MIB).cluster();

        GateView gate = DefragmentGates.checkLocalDisk(cluster, OptionalLong.of(74 * MIB), Set.of());

        assertTrue(gate.evidence().contains(FileSize.format(100 * MIB)), gate::evidence);
    }

    @Test
    void check_unknownFreeSpace_failsUnlessOverridden() {
        ClusterView cluster = ClusterFixture.of(3).cluster();
        OptionalLong unknown = OptionalLong.empty();

        assertFalse(DefragmentGates.checkLocalDisk(cluster, unknown, Set.of()).passed());
        assertTrue(DefragmentGates.checkLocalDisk(cluster, unknown, OVERRIDE).passed());
        assertFalse(DefragmentGates.checkDiskForAlarmClearing(
                        cluster.observation(id(2)).orElseThrow(),
                        false,
                        unknown,
                        EtcdctlCommand.of(List.of(), Optional.empty()),
                        ClusterFixture.SPELLING)
                .passed());
    }
}
