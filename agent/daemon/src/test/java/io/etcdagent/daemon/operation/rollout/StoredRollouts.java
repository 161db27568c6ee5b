package io.etcdagent.daemon.operation.rollout;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;

import io.etcdagent.daemon.etcd.coordination.VersionedJson;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.RolloutView.UpgradeBackup;
import java.time.Instant;
import java.util.List;
import java.util.Optional;

/** Gives the fuzz test access to stored rollouts. */
public final class StoredRollouts {

    private StoredRollouts() {}

    /** Returns the value of a paused rollout with a hook, a window and a failed member. */
    public static String sample(String id) {
        Rollout rollout = RolloutFixture.withWindow("Sat 02:00-05:00 UTC", RolloutFixture.rollout(id, "upgrade"));
        return VersionedJson.write(
                RolloutFixture.withMemberState(rollout, RolloutFixture.M1, RolloutMemberState.FAILED, 1)
                        .pauseAutomatically(Notice.of("m1 failed."), RolloutFixture.NOW));
    }

    /** Applies the state transitions to a valid rollout, and checks that the results are valid too. */
    public static void exercise(KeyValue entry) {
        assertDoesNotThrow(() -> {
            Rollout rollout = RolloutStore.FORMAT.read(entry);
            rollout.view(Optional.of(RolloutFixture.M1));
            rollout.nextMember(Optional.empty());
            rollout.nextOpening(Instant.parse(RolloutFixture.NOW));
            RolloutStore.FORMAT.write(entry.key(), rollout.conclude(RolloutFixture.NOW));
            RolloutStore.FORMAT.write(
                    entry.key(), rollout.reconcile(new MemberList(new ClusterId(1), List.of()), RolloutFixture.NOW));
            if (rollout.isActive()) {
                for (RolloutState target : List.of(RolloutState.RUNNING, RolloutState.PAUSED, RolloutState.ABORTED)) {
                    RolloutStore.FORMAT.write(
                            entry.key(), rollout.transitionTo(target, "uid 0", "", RolloutFixture.NOW));
                }
            }
        });
    }

    /** Returns a valid upgrade. */
    public static String upgradeSample(String id) {
        return VersionedJson.write(
                RolloutFixture.upgrade(id, "3.5.32", "3.6.17").withBackup(new UpgradeBackup("m1", "/backups/etcd.db")));
    }
}
