package io.etcdagent.daemon.recover;

import io.etcdagent.daemon.operation.gates.GateResult;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.GateView.RetryOption;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.OperationRequest;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The only way to accept a loss of writes: the operator names the members whose data is given up. No suggested command
 * contains those names, so a loss cannot be accepted by pasting.
 */
public final class LossGate {

    private LossGate() {}

    /**
     * Passes if the request names all of the given members.
     *
     * @param members the names of the members whose data is given up; empty if nothing is lost
     * @param evidence what is lost, in complete sentences
     */
    public static GateView check(List<String> members, String evidence, OperationRequest request) {
        return check(members, evidence, request.acceptLoss());
    }

    public static GateView check(List<String> members, String evidence, @Nullable List<String> accepted) {
        if (members.isEmpty()) {
            return GateView.pass(GateId.LOSS_ACCEPTED, evidence);
        }
        // A name from etcd may contain separators, which would make it impossible to enter.
        List<String> names = sanitize(members);
        GateResult result = accepted != null && sanitize(accepted).containsAll(names)
                ? GateResult.pass(evidence)
                : GateResult.fail(evidence).withRetry(RetryOption.ACCEPT_LOSS);
        return result.toView(GateId.LOSS_ACCEPTED).withLoss(names);
    }

    private static List<String> sanitize(List<String> names) {
        return names.stream().map(NextStep::sanitizeName).distinct().sorted().toList();
    }
}
