package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * An action for the operator to take next. Scripts can execute a step without parsing its {@code purpose}.
 *
 * @param purpose the goal of the step, without final punctuation, such as "To find the cause". May be empty if there
 *     is a target
 * @param command a complete shell command line, or null if the purpose describes a manual action
 * @param target where to run the command, or null for the agent's own host
 * @param condition what the operator must confirm first, or null if the step always applies
 */
@Json
public record NextStep(
        String purpose,
        @Nullable String command,
        @Nullable Target target,
        @Nullable Condition condition) {

    private static final Pattern UNSAFE_NAME_CHARACTER = Pattern.compile("[^\\p{L}\\p{N}._:\\[\\]-]");

    /** Creates an unconditional step for the local host. */
    public NextStep(String purpose, String command) {
        this(purpose, command, null, null);
    }

    /**
     * A precondition of a step that the agent cannot verify. The step's {@code purpose} describes it to the operator.
     */
    public enum Condition implements WireEnum {
        /** The host of an unreachable member is permanently lost, or was reinstalled. */
        HOST_LOST,
        /** The voters that still have their data cannot form a quorum. */
        QUORUM_LOST,
        /** The operator accepts the loss of acknowledged writes. */
        LOSS_ACCEPTED,
        /** The step is optional, or its condition is described only in its {@code purpose}. */
        OTHER
    }

    /** Selects hosts by name or by role. */
    public enum Scope implements WireEnum {
        /** Each of the named hosts. */
        NAMED,
        /** Each host in the cluster except the local one. */
        OTHER_HOSTS,
        /** Any one host whose member is healthy. */
        HEALTHY_HOST,

        /** A host that is not a member yet. */
        NEW_HOST
    }

    /**
     * The hosts on which to run a command.
     *
     * @param names the names of the hosts or of their members. Empty unless the scope is {@link Scope#NAMED}
     */
    @Json
    public record Target(Scope scope, List<String> names) {

        private String describe() {
            List<String> hosts = names.stream().map(NextStep::sanitizeName).toList();
            int last = hosts.size() - 1;
            return switch (scope) {
                case NAMED ->
                    last < 1
                            ? String.join("", hosts)
                            : String.join(", ", hosts.subList(0, last)) + " and " + hosts.get(last);
                case OTHER_HOSTS -> "each of the other hosts";
                case HEALTHY_HOST -> "any host with a healthy member";
                case NEW_HOST -> "the new host";
            };
        }
    }

    /**
     * Replaces spaces and shell metacharacters in a host or member name with question marks. The name may
     * have been read from etcd, and must not look like a command in the text of a step.
     */
    public static String sanitizeName(String name) {
        return UNSAFE_NAME_CHARACTER.matcher(name).replaceAll("?");
    }

    /** Returns a step with an empty purpose. The caller must add a target. */
    public static NextStep run(String command) {
        return new NextStep("", command);
    }

    /** Returns the step that remains after a rebuild whose restore tool cannot bump the revision. */
    public static NextStep restartWatchClients() {
        return manual(
                "Restart all watch clients, which may otherwise miss changes: kube-apiserver, all controllers and kubelets, Calico, Vitess, APISIX and the like");
    }

    /** Returns a step that has no command. */
    public static NextStep manual(String action) {
        return new NextStep(action, null, null, null);
    }

    /** Returns the step that shows the diagnosis of the local member, and its next step. */
    public static NextStep findCause() {
        return new NextStep("To find the cause", "etcd-agentctl health");
    }

    /** Returns a copy to be run on the given host. */
    public NextStep on(String host) {
        return on(List.of(host));
    }

    /** Returns a copy to be run on each of the given hosts, or on all other hosts if the list is empty. */
    public NextStep on(List<String> hosts) {
        return hosts.isEmpty()
                ? on(Scope.OTHER_HOSTS)
                : new NextStep(purpose, command, new Target(Scope.NAMED, List.copyOf(hosts)), condition);
    }

    /** Returns a copy to be run on the hosts that have the given role. */
    public NextStep on(Scope scope) {
        return new NextStep(purpose, command, new Target(scope, List.of()), condition);
    }

    public NextStep onlyIf(Condition precondition) {
        return new NextStep(purpose, command, target, precondition);
    }

    /** Returns a copy that is marked as optional or conditional. See {@link Condition#OTHER}. */
    public NextStep optional() {
        return onlyIf(Condition.OTHER);
    }

    public NextStep withPurpose(String newPurpose) {
        return new NextStep(newPurpose, command, target, condition);
    }

    /** Returns the step as one line, such as {@code To find the cause, run on etcd-2: etcd-agentctl health}. */
    public String text() {
        if (command == null) {
            return purpose;
        }
        if (target == null) {
            return purpose + ": " + command;
        }
        String where = target.describe();
        if (purpose.isEmpty()) {
            return "On " + where + ", run: " + command;
        }
        return purpose + (purpose.endsWith("then run") ? " on " : ", run on ") + where + ": " + command;
    }

    /** Returns the steps as one line without a final period. */
    public static String join(List<NextStep> steps) {
        return steps.stream()
                .map(NextStep::text)
                .distinct()
                .reduce((line, text) -> line + (line.endsWith(".") ? " " : ". ") + text)
                .orElse("");
    }
}
