package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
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
 */
@Json
public record GateView(
        String name,
        boolean hard,
        boolean passed,
        String evidence,
        @Nullable String remedy,
        boolean overridden,
        @Nullable RetryOption retryWith) {

    /** A gate that suggests no option. */
    public GateView(
            String name, boolean hard, boolean passed, String evidence, @Nullable String remedy, boolean overridden) {
        this(name, hard, passed, evidence, remedy, overridden, null);
    }

    /**
     * An option of etcd-agentctl, which adds it to the operator's command line and prints the result.
     *
     * @param value absent for a flag
     */
    @Json
    public record RetryOption(String option, @Nullable String value) {

        public static final String OVERRIDE = "--override";

        public static RetryOption override(String gate) {
            return new RetryOption(OVERRIDE, gate);
        }
    }
}
