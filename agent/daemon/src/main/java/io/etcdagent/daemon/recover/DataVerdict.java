package io.etcdagent.daemon.recover;

import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.cluster.assessment.UniqueWrites;
import io.etcdagent.daemon.cluster.view.ConfiguredMember;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.OperationRequest;
import java.util.List;
import java.util.Optional;

/**
 * Whether a recovery or a join may replace the local data without consent.
 *
 * @param doubt the diagnosis of a listed member that is not proven to need new data
 */
public record DataVerdict(UniqueWrites uniqueWrites, Optional<String> doubt) {

    public static Optional<String> findDoubt(Assessment assessment) {
        if (assessment.needsNewData() || assessment.member().isEmpty()) {
            return Optional.empty();
        }
        // The diagnosis is worded as a fact even if only etcd's log suggests it.
        return Optional.of(
                (assessment.data() == Assessment.Data.SUSPECT ? "Possible cause: " : "") + assessment.cause());
    }

    /** Adds a later comparison, which cannot lift an earlier finding: a stop or a switch may hide its evidence. */
    public DataVerdict and(UniqueWrites later) {
        return later.level() == UniqueWrites.Level.NONE ? this : new DataVerdict(later, doubt);
    }

    /** Returns whether the cluster has all local writes. False after an unproven failure: the log may have diverged. */
    public boolean isRedundant() {
        return uniqueWrites.level() == UniqueWrites.Level.NONE && doubt.isEmpty();
    }

    /** Evaluates the gate. It is attributed to any other failed gate, so that consent is asked only when it suffices. */
    public GateView check(ConfiguredMember member, List<GateView> otherGates, OperationRequest request) {
        String evidence = doubt.filter(cause -> uniqueWrites.level() == UniqueWrites.Level.NONE)
                .map(cause ->
                        "Nothing proves that this member's data is unusable, so replacing it may not help. " + cause)
                .orElse(uniqueWrites.evidence());
        GateView gate = LossGate.check(isRedundant() ? List.of() : List.of(member.name()), evidence, request);
        return Gate.failed(otherGates).stream()
                .filter(other -> !gate.passed())
                .findFirst()
                .flatMap(other -> GateId.find(other.name()))
                .map(gate::withCause)
                .orElseGet(
                        () -> gate.passed() || doubt.isEmpty() ? gate : gate.withNext(List.of(NextStep.findCause())));
    }
}
