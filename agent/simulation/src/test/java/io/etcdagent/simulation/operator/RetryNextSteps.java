package io.etcdagent.simulation.operator;

import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.GateView.RetryOption;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.NextStep.ActionView;
import io.etcdagent.protocol.NextStep.Condition;
import io.etcdagent.protocol.Place;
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
    public static Optional<NextStep> find(Invocation refused, List<GateView> gates) {
        String line = refused.text();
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
            command.append(" --reason confirmed");
        }
        // The operator types this line.
        Command typed = CommandParser.parse(command.toString()).command();
        List<String> words = List.of(command.toString().split(" ", -1));
        ActionView action = new ActionView(
                ActionView.CTL,
                words.get(1),
                words.subList(1, words.size()),
                typed instanceof Command.Operation operation ? operation.request() : null);
        return Optional.of(new NextStep(
                "To proceed",
                command.toString(),
                null,
                condition.orElse(null),
                Place.Kind.HERE.wireName(),
                List.of(action),
                null,
                null));
    }
}
