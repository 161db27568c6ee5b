package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import io.soabase.recordbuilder.core.RecordBuilder;
import java.util.Collection;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The result of checking one gate, that is, one precondition of an operation.
 *
 * @param name the wire name of a {@link GateId}, or of a gate that was added in a later version
 * @param hard whether the gate cannot be overridden
 * @param evidence what the agent observed, in complete sentences
 * @param remedy free-form advice that does not fit a single command, or null
 * @param next the commands that help to resolve the failure, most useful first
 * @param overridden whether the gate passed only because an operator overrode it
 * @param retryWith the option to add to the command so that this gate passes, or null if none is recommended
 * @param causedBy the name of another failed gate that fully explains this failure, or null
 * @param loss the members whose data is given up, which the request must name in {@code acceptLoss}, or null if there
 *     are none
 * @param skipped true if the gate passed although all or part of its check was not possible, and otherwise null
 */
@Json
@RecordBuilder
@RecordBuilder.Options(defaultNotNull = true, addStaticBuilder = false, enableGetters = false)
public record GateView(
        String name,
        boolean hard,
        boolean passed,
        String evidence,
        @Nullable String remedy,
        List<NextStep> next,
        boolean overridden,
        @Nullable RetryOption retryWith,
        @Nullable String causedBy,
        @Nullable List<String> loss,
        @Nullable Boolean skipped)
        implements GateViewBuilder.With {
    /** Creates a result without next steps, a retry option or a cause. */
    public GateView(
            GateId id, boolean hard, boolean passed, String evidence, @Nullable String remedy, boolean overridden) {
        this(id.wireName(), hard, passed, evidence, remedy, List.of(), overridden, null, null, null, null);
    }

    /** Returns the result of a hard gate that passed. */
    public static GateView pass(GateId id, String evidence) {
        return new GateView(id, true, true, evidence, null, false);
    }

    /** Returns the result of a hard gate that failed. */
    public static GateView fail(GateId id, String evidence, NextStep... next) {
        return new GateView(id.wireName(), true, false, evidence, null, List.of(next), false, null, null, null, null);
    }

    public GateView withCause(GateId cause) {
        return withCausedBy(cause.wireName());
    }

    /** Returns a copy that has the field only if it is true. */
    public GateView withSkipped(boolean value) {
        return withSkipped(value ? Boolean.TRUE : null);
    }

    public boolean wasSkipped() {
        return Boolean.TRUE.equals(skipped);
    }

    /** Returns the result for a request that can override only the named gates. Any other failure is hard for it. */
    public GateView overridableOnlyIfIn(Collection<String> names) {
        if (passed || names.contains(name)) {
            return this;
        }
        RetryOption retry = retryWith != null && retryWith.option().equals(RetryOption.OVERRIDE) ? null : retryWith;
        return new GateView(name, true, false, evidence, remedy, next, false, retry, causedBy, loss, skipped);
    }

    public boolean is(GateId id) {
        return name.equals(id.wireName());
    }

    /** Returns whether this gate fails only because the given one does. */
    public boolean isCausedBy(GateView cause) {
        return !cause.passed && cause.name.equals(causedBy);
    }

    /** Returns the given gates without those that fail only because another gate in the list fails. */
    public static List<GateView> rootCauses(List<GateView> gates) {
        return gates.stream()
                .filter(gate -> gates.stream().noneMatch(gate::isCausedBy))
                .toList();
    }

    /** Returns the members to name if only the consent to a loss is missing, and otherwise an empty list. */
    public static List<String> missingConsent(List<GateView> gates) {
        List<GateView> failed = gates.stream().filter(gate -> !gate.passed).toList();
        List<String> members = failed.size() == 1 ? failed.get(0).loss : null;
        return members == null ? List.of() : members;
    }

    /**
     * An option that etcd-agentctl appends to the operator's command line to suggest a retry.
     *
     * @param value the option's argument, or null for a flag
     */
    @Json
    public record RetryOption(String option, @Nullable String value) {

        public static final String OVERRIDE = "--override";

        /** The option that accepts a loss. Its value is a placeholder, because the operator must type the names. */
        public static final RetryOption ACCEPT_LOSS = new RetryOption("--accept-loss", "MEMBERS");

        public static RetryOption override(GateId gate) {
            return new RetryOption(OVERRIDE, gate.wireName());
        }
    }
}
