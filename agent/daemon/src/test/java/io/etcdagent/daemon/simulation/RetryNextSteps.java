package io.etcdagent.daemon.simulation;

import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.GateView.RetryOption;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.NextStep.Condition;
import io.etcdagent.protocol.ShellWords;
import java.util.List;
import java.util.Optional;

/**
 * Builds the retry command after a refusal. It appends the gates' retry options, as etcd-agentctl does, and the names and
 * the reason that the operator types.
 */
public final class RetryNextSteps {

    private RetryNextSteps() {}

    /** Returns the retry, or empty if a failed gate offers no option. */
    public static Optional<NextStep> find(String line, List<GateView> gates) {
        StringBuilder command = new StringBuilder(line.replace(" --dry-run", ""));
        Optional<Condition> condition = Optional.empty();
        for (GateView gate : gates) {
            List<String> loss = gate.loss();
            if (!gate.passed() && loss != null) {
                command.append(" --accept-loss ").append(String.join(",", loss));
                condition = Optional.of(Condition.LOSS_ACCEPTED);
                continue;
            }
            RetryOption retry = gate.retryWith();
            if (retry == null) {
                if (!gate.passed()) {
                    return Optional.empty();
                }
                continue;
            }
            String value = retry.value();
            String option = " " + retry.option() + (value == null ? "" : " " + ShellWords.quote(value));
            if (!line.contains(option)) {
                command.append(option);
            }
            if (retry.option().equals(RetryOption.OVERRIDE)
                    && !condition.equals(Optional.of(Condition.LOSS_ACCEPTED))) {
                condition = Optional.of(gate.is(GateId.HOST_LOST) ? Condition.HOST_LOST : Condition.LOSS_ACCEPTED);
            }
        }
        if (command.indexOf(RetryOption.OVERRIDE) >= 0 && !line.contains("--reason")) {
            command.append(" --reason 'confirmed by the operator'");
        }
        NextStep step = new NextStep("To proceed", command.toString());
        return Optional.of(condition.map(step::onlyIf).orElse(step));
    }
}
