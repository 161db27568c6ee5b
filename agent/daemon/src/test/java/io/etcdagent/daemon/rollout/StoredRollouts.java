package io.etcdagent.daemon.rollout;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;

import io.etcdagent.daemon.cluster.coordination.CoordinationException.UnsupportedFormatException;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.coordination.VersionedJson;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.host.files.AtomicFile;
import io.etcdagent.protocol.HistoryEntry;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/** Stored rollouts, also for the fuzz test. The constants are exactly as version 0.5.0 writes them. */
public final class StoredRollouts {

    public static final String PREVIOUS_WITH_STEPS = """
            {"version":1,"clusterId":"cdf8","view":{"id":"r1","kind":"restart","state":"paused",\
            "message":"Status. To find the cause, run on m1: etcd-agentctl health","reason":"",\
            "requestedBy":"uid 0","createdAt":"2026-11-23T12:00:00Z","ifRequired":false,"settleMillis":2000,\
            "failureBudget":0,"pause":{"reason":"m1 failed.","since":"2026-11-23T12:01:01Z"},"notes":[],"gates":[],\
            "members":[{"id":"11","name":"m1","state":"failed","phase":"check",\
            "message":"Status. To find the cause, run on m1: etcd-agentctl health",\
            "startedAt":"2026-11-23T12:00:01Z","endedAt":"2026-11-23T12:01:01Z","gates":[{"name":"others-healthy",\
            "hard":true,"passed":false,"evidence":"m2 is down.","next":[{"purpose":"To find the cause",\
            "command":"etcd-agentctl health","target":{"scope":"named","names":["m1"]}}],"overridden":false}],\
            "notice":{"summary":"Status.","details":[],"next":[{"purpose":"To find the cause",\
            "command":"etcd-agentctl health","target":{"scope":"named","names":["m1"]}}]}}],"revision":0,\
            "notice":{"summary":"Status.","details":[],"next":[{"purpose":"To find the cause",\
            "command":"etcd-agentctl health","target":{"scope":"named","names":["m1"]}}]}},"excludedIds":[],\
            "invocationId":"run-1"}""";

    static final String PREVIOUS_FINISHED_UPGRADE = """
            {"version":1,"clusterId":"cdf8","view":{"id":"r1","kind":"upgrade","state":"succeeded",\
            "message":"Status.","reason":"","requestedBy":"uid 0","createdAt":"2026-11-23T12:00:00Z",\
            "endedAt":"2026-11-23T12:01:01Z","hook":"install","ifRequired":false,"settleMillis":2000,\
            "failureBudget":0,"upgrade":{"targetVersion":"3.6.17","previousVersion":"3.5.32",\
            "backup":{"memberName":"m1","file":"/backups/etcd.db"}},"notes":[],"gates":[],"members":[{"id":"11",\
            "name":"m1","state":"succeeded","phase":"cleanup","message":"","startedAt":"2026-11-23T12:00:01Z",\
            "endedAt":"2026-11-23T12:01:01Z","gates":[]}],"revision":0,"notice":{"summary":"Status.","details":[],\
            "next":[]}},"excludedIds":[],"invocationId":"run-1","authorization":{"serial":1795435200000,\
            "mac":"5e1f"}}""";

    static final String PREVIOUS_WITH_HOOK = """
            {"version":1,"clusterId":"cdf8","view":{"id":"r1","kind":"restart","state":"running",\
            "message":"Status.","reason":"","requestedBy":"uid 0","createdAt":"2026-11-23T12:00:00Z","hook":"patch",\
            "ifRequired":false,"settleMillis":2000,"failureBudget":0,"notes":[],"gates":[],"members":[{"id":"11",\
            "name":"m1","state":"running","phase":"hook","message":"","startedAt":"2026-11-23T12:00:01Z",\
            "gates":[]}],"revision":0,"notice":{"summary":"Status.","details":[],"next":[]}},"excludedIds":[],\
            "invocationId":"run-1","authorization":{"serial":1795435200000,"mac":"5e1f"}}""";

    static final String PREVIOUS_WITH_WINDOW = """
            {"version":1,"clusterId":"cdf8","view":{"id":"r1","kind":"defragment","state":"running",\
            "message":"Status.","reason":"","requestedBy":"uid 0","createdAt":"2026-11-23T12:00:00Z",\
            "ifRequired":false,"settleMillis":2000,"failureBudget":0,"notes":[],"gates":[],"members":[{"id":"11",\
            "name":"m1","state":"pending","message":"","gates":[]}],"revision":0,"notice":{"summary":"Status.",\
            "details":[],"next":[]}},"excludedIds":[],"window":"Sat 02:00-05:00 UTC"}""";

    static final String PREVIOUS_WITH_HOOK_IN_REASON = """
            {"version":1,"clusterId":"cdf8","view":{"id":"r1","kind":"restart","state":"running",\
            "message":"Status.","reason":"no \\"hook\\": \\"window\\":\\"kind\\":\\"upgrade\\"",\
            "requestedBy":"uid 0","createdAt":"2026-11-23T12:00:00Z","ifRequired":false,"settleMillis":2000,\
            "failureBudget":0,"notes":[],"gates":[],"members":[{"id":"11","name":"m1","state":"pending",\
            "message":"","gates":[]}],"revision":0,"notice":{"summary":"Status.","details":[],"next":[]}},\
            "excludedIds":[]}""";

    private StoredRollouts() {}

    /** Returns the value of a paused rollout with a failed member. */
    public static String sample(String id) {
        Rollout rollout = RolloutFixture.rollout(id);
        return VersionedJson.write(
                StoredFormat.ROLLOUT,
                RolloutFixture.withMemberState(rollout, RolloutFixture.M1, RolloutMemberState.FAILED, 1)
                        .pauseAutomatically(Notice.of("m1 failed."), RolloutFixture.NOW));
    }

    public static Rollout read(KeyValue entry) throws UnsupportedFormatException {
        return RolloutStore.read(entry);
    }

    public static List<HistoryEntry> history(Path file) {
        return new RolloutHistory(file).entries();
    }

    public static boolean hasEnded(Path file, String id) {
        return new EndedRollouts(new AtomicFile(file)).contains(id);
    }

    /** Applies the state transitions to a valid rollout, and checks that the results are valid too. */
    public static void exercise(KeyValue entry) {
        assertDoesNotThrow(() -> {
            Rollout rollout = read(entry).withoutSteps();
            rollout.view(Optional.of(RolloutFixture.M1));
            rollout.nextMember(Optional.empty());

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
}
