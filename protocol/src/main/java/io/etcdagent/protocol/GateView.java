package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * One gate: a precondition, and what was found.
 *
 * @param hard whether it cannot be overridden
 * @param evidence what was seen
 * @param remedy what would open it; absent if it passed
 * @param overridden whether it passed only because an operator overrides it
 * @param retryWith the option that gets the same command past this gate; absent if there is none, or if that is not
 *     advisable
 * @param causedBy the name of the gate whose failure explains this one; absent if this gate passed or failed for a reason of its own
 */
@Json
public record GateView(
        String name,
        boolean hard,
        boolean passed,
        String evidence,
        @Nullable String remedy,
        boolean overridden,
        @Nullable RetryOption retryWith,
        @Nullable String causedBy) {

    /** Creates a result without a retry option or a cause. */
    public GateView(
            GateId id, boolean hard, boolean passed, String evidence, @Nullable String remedy, boolean overridden) {
        this(id.wireName(), hard, passed, evidence, remedy, overridden, null, null);
    }

    public boolean is(GateId id) {
        return name.equals(id.wireName());
    }

    /** Returns the given gates without those that fail only because another gate in the list fails. */
    public static List<GateView> rootCauses(List<GateView> gates) {
        return gates.stream()
                .filter(gate -> gates.stream().noneMatch(gate::isCausedBy))
                .toList();
    }

    private boolean isCausedBy(GateView cause) {
        return !cause.passed && cause.name.equals(causedBy);
    }

    /**
     * An option of etcd-agentctl, which adds it to the operator's command line and prints the result.
     *
     * @param value absent for a flag
     */
    @Json
    public record RetryOption(String option, @Nullable String value) {

        public static final String OVERRIDE = "--override";

        public static RetryOption override(GateId gate) {
            return new RetryOption(OVERRIDE, gate.wireName());
        }
    }
}
