package io.etcdagent.protocol;

import io.avaje.jsonb.Json;

/**
 * A command for the operator to run next.
 *
 * @param purpose why or where to run the command, without final punctuation, such as "To find the cause"
 * @param command a complete shell command line
 */
@Json
public record NextStep(String purpose, String command) {

    /** Returns the step that diagnoses the local member. */
    public static NextStep diagnose() {
        return new NextStep("To find the cause", "etcd-agentctl diagnose");
    }

    /** Returns the step as one line, such as {@code To find the cause: etcd-agentctl diagnose}. */
    public String text() {
        return purpose + ": " + command;
    }
}
