package io.etcdagent.daemon.operation.gates;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ConfiguredMember;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.LostFiles;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.operation.gates.StopGates.LockState;
import io.etcdagent.daemon.operation.gates.StopGates.RecordState;
import io.etcdagent.protocol.GateId;
import java.util.Optional;
import java.util.function.Function;

/**
 * What the gates of every operation that takes the restart lock are evaluated on.
 *
 * @param observation a fresh observation of the unit and the members
 * @param lostFiles the only input that is not this agent's own measurement
 * @param configuredMember the local member according to etcd's settings; empty if they are unavailable
 * @param expectedMemberId the member for which the operation was requested; empty outside an operation
 * @param allowOutage whether the operator accepts an outage of a cluster with one or two voters
 */
public record GateInput(
        HealthObservation observation,
        LostFiles lostFiles,
        LockState lock,
        RecordState record,
        Optional<ConfiguredMember> configuredMember,
        Optional<MemberId> expectedMemberId,
        boolean allowOutage,
        Spelling spelling) {

    public ClusterView cluster() {
        return observation.cluster();
    }

    /** Evaluates a gate on the other members, and fails if they cannot be determined. */
    GateResult evaluateOthers(Function<OtherMembers, GateResult> evaluator) {
        Optional<Member> local = cluster().localMember();
        if (local.isEmpty()) {
            return GateResult.fail("Cannot determine the other members.").withCause(GateId.CLUSTER_REACHABLE);
        }
        return evaluator.apply(new OtherMembers(cluster().members().orElseThrow(), local, cluster()));
    }
}
