package io.etcdagent.daemon.operation.gates;

import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.GateView.RetryOption;
import io.etcdagent.protocol.NextStep;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** The result of evaluating a gate, before overrides are applied. See {@link GateView} for the components. */
public record GateResult(
        boolean passed,
        String evidence,
        @Nullable String remedy,
        List<NextStep> nextSteps,
        @Nullable RetryOption retry,
        @Nullable GateId cause,
        boolean skipped) {

    public static GateResult pass(String evidence) {
        return new GateResult(true, evidence, null, List.of(), null, null, false);
    }

    /** Returns the result of a check that was not made, and does not block. */
    public static GateResult skip(String evidence) {
        return new GateResult(true, evidence, null, List.of(), null, null, true);
    }

    public static GateResult fail(String evidence, NextStep... nextSteps) {
        return new GateResult(false, evidence, null, List.of(nextSteps), null, null, false);
    }

    public static GateResult fail(String evidence, String remedy, NextStep... nextSteps) {
        return new GateResult(false, evidence, remedy, List.of(nextSteps), null, null, false);
    }

    public GateResult withRetry(RetryOption option) {
        return new GateResult(passed, evidence, remedy, nextSteps, option, cause, skipped);
    }

    /** Attributes this failure to another gate. The attribution is dropped if that gate passes. */
    public GateResult withCause(GateId gate) {
        return new GateResult(passed, evidence, remedy, nextSteps, retry, gate, skipped);
    }

    /** Replaces the remedy and the next steps of a failure. Returns a passing result unchanged. */
    public GateResult withAdvice(NextStep... steps) {
        return passed ? this : new GateResult(false, evidence, null, List.of(steps), retry, cause, false);
    }

    /** Returns the result of a hard gate. */
    public GateView toView(GateId gate) {
        return toView(gate, true, Set.of());
    }

    /** Applies the operator's overrides, which have no effect on a hard gate. */
    public GateView toView(GateId gate, boolean hard, Set<GateId> overrides) {
        boolean overridden = !passed && !hard && overrides.contains(gate);
        return new GateView(
                        gate.wireName(),
                        hard,
                        passed || overridden,
                        evidence,
                        remedy,
                        nextSteps,
                        overridden,
                        overridden ? null : retry,
                        overridden || cause == null ? null : cause.wireName(),
                        null,
                        null)
                .withSkipped(skipped);
    }
}
