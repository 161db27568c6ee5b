package io.etcdagent.daemon.restart;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.time.SystemTime;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.datadir.StoredMember;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class UpgradeCheckTest {

    private static final List<Member> LIVE_MEMBERS =
            List.of(ClusterFixture.member(1, "m1", false), ClusterFixture.member(2, "m2", true));

    private static StoredMember stored(int number, boolean learner) {
        return new StoredMember(ClusterFixture.id(number).hex(), "", List.of(), List.of(), learner);
    }

    private static boolean matches(StoredMember... stored) {
        return UpgradeCheck.compareMembers(List.of(stored), LIVE_MEMBERS).isEmpty();
    }

    @Test
    void compareMembers_requiresSameIdsAndRoles() {
        assertTrue(matches(stored(2, true), stored(1, false)));
        assertFalse(matches(stored(1, true), stored(2, true)), "promoted learner");
        assertFalse(matches(stored(1, false), stored(2, true), stored(3, false)), "removed member");
        assertFalse(matches(stored(1, false)), "missing member");
    }

    @Test
    void findRestarts_storedMembersDiffer_areAdvisedOnlyOnReleaseThatRepairsThem() {
        GateView stored = GateView.fail(GateId.STORED_MEMBERS, "A voter is a learner.");

        assertTrue(UpgradeStopOperation.findRestarts(stored, GateView.fail(GateId.UPGRADE_PATH, "Too old."))
                .isEmpty());
        assertTrue(UpgradeStopOperation.findRestarts(stored, GateView.pass(GateId.UPGRADE_PATH, "Recent."))
                .isPresent());
    }

    @Test
    void check_unreadableDatabase_fails(@TempDir Path directory) {
        EtcdSettings settings = EtcdSettings.of(Map.of(), "in the unit", directory);
        UpgradeCheck check = new UpgradeCheck(
                () -> {
                    throw new UnitException("unused");
                },
                () -> Optional.of(settings),
                new SystemTime());

        List<GateView> failures =
                check.check(new EtcdVersion(3, 4, 45), ClusterFixture.of(3).cluster());

        assertEquals(
                List.of(GateId.UPGRADE_CHECKED.wireName()),
                failures.stream().map(GateView::name).toList());
    }
}
