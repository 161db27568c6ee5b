package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import io.etcdagent.protocol.text.Paragraph;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A {@link Step} as it is sent and printed, with its command line. Scripts can execute a step without parsing its
 * {@code purpose}.
 *
 * @param purpose the goal of the step, without final punctuation, such as "To find the cause". May be empty if there
 *     is a target
 * @param command a complete shell command line, or null if the purpose describes a manual action
 * @param target where to run the command, or null for the agent's own host
 * @param condition what the operator must confirm first, or null if the step always applies
 * @param place the wire name of a {@link Place.Kind}, which is more exact than the target. Null if {@code actions} is
 * @param actions the command as values. Null if the command is already complete for the caller's machine
 * @param id equal for the steps of several agents that mean the same work, which is then done once
 * @param template the purpose with its references to the agent's host in braces, or null if it has none
 */
@Json
public record NextStep(
        String purpose,
        @Nullable String command,
        @Nullable Target target,
        @Nullable Condition condition,
        @Nullable String place,
        @Nullable List<ActionView> actions,
        @Nullable String id,
        @Nullable String template) {

    private static final Pattern OWN_HOST = Pattern.compile("[{]([Tt]his (?:host|member))[}]");

    private static final Pattern UNSAFE_NAME_CHARACTER = Pattern.compile("[^\\p{L}\\p{N}._:\\[\\]-]");

    /**
     * An {@link Action} as it is sent.
     *
     * @param type what is run, such as {@link #CTL}. Later versions may add types
     * @param name which action of that type it is, or empty
     * @param arguments for {@link #CTL}, the subcommand and its arguments, unquoted
     * @param request what an action that starts an operation sends to the agent
     */
    @Json
    public record ActionView(
            String type,
            String name,
            List<String> arguments,
            @Nullable OperationRequest request) {
        public static final String CTL = "ctl";
        public static final String AGENT = "agent";
        public static final String ETCD = "etcd";
        public static final String ETCDCTL = "etcdctl";
        public static final String SHELL = "shell";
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
        /** Like {@link #OTHER}, but it continues or qualifies the previous step, which is never shown without it. */
        PREVIOUS_STEP,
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

        /**
         * Returns the target. A client takes a missing one for the agent's host, so a place that has no scope gets a name that
         * matches no host.
         */
        private static @Nullable Target of(Place place) {
            return switch (place.kind()) {
                case HERE, NAMED, WHOLE_CLUSTER ->
                    place.hosts().isEmpty() ? null : new Target(Scope.NAMED, place.hosts());
                case OTHER_HOSTS -> new Target(Scope.OTHER_HOSTS, List.of());
                case HEALTHY_HOST -> new Target(Scope.HEALTHY_HOST, List.of());
                case NEW_HOST -> new Target(Scope.NEW_HOST, List.of());
                case EVERY_HOST -> new Target(Scope.NAMED, List.of("EACH_HOST"));
                case OPERATOR_CHOOSES -> new Target(Scope.NAMED, List.of("ITS_HOST"));
                case HOST_LIST -> new Target(Scope.NAMED, List.of("YOUR_WORKSTATION"));
            };
        }

        private Place toPlace() {
            return switch (scope) {
                case NAMED -> Place.named(names);
                case OTHER_HOSTS -> Place.OTHER_HOSTS;
                case HEALTHY_HOST -> Place.HEALTHY_HOST;
                case NEW_HOST -> Place.NEW_HOST;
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

    /**
     * Returns a step with the command lines of its actions. In the daemon, only a {@code Spelling} may call this.
     *
     * @param lines joined so that each runs only if the previous one has succeeded
     */
    public static NextStep spelled(Step step, List<String> lines) {
        Matcher ownHost = OWN_HOST.matcher(step.purpose());
        String template = ownHost.find() ? step.purpose() : null;
        return new NextStep(
                ownHost.replaceAll("$1"),
                lines.isEmpty() ? null : String.join(" && ", lines),
                Target.of(step.place()),
                step.condition(),
                step.place().kind().wireName(),
                step.actions().stream().map(Action::toView).toList(),
                step.id(),
                template);
    }

    /** Returns a step for the agent's own host that is spelled alike on all platforms. */
    public static NextStep here(String purpose, Action.Portable... actions) {
        return at(Place.HERE, purpose, actions);
    }

    /** Returns a step that is spelled alike on all platforms. */
    public static NextStep at(Place place, String purpose, Action.Portable... actions) {
        return forUnit(place, purpose, actions);
    }

    /**
     * Returns a step for a host on which systemd is known to run etcd. The daemon asks its {@code Spelling} instead.
     */
    public static NextStep forUnit(Place place, String purpose, Action.Fixed... actions) {
        return fixed(Step.at(place, purpose, actions));
    }

    /** Spells a step whose actions are all {@link Action.Fixed}. */
    static NextStep fixed(Step step) {
        return spelled(
                step,
                step.actions().stream()
                        .map(action -> ((Action.Fixed) action).line())
                        .toList());
    }

    /** Returns a step of a client, whose command is complete for the caller's machine. */
    public static NextStep forCaller(String purpose, String command) {
        return new NextStep(purpose, command, null, null, null, null, null, null);
    }

    /** Returns the step that remains after a rebuild whose restore tool cannot bump the revision. */
    public static NextStep restartWatchClients() {
        return manual(
                "Restart all watch clients, which may otherwise miss changes: kube-apiserver, all controllers and kubelets, Calico, Vitess, APISIX and the like");
    }

    /** Returns a step that has no command. */
    public static NextStep manual(String action) {
        return here(action);
    }

    /** Returns the step that shows the diagnosis of the local member, and its next step. */
    public static NextStep findCause() {
        return here(Step.FIND_CAUSE.purpose(), Action.Show.CAUSE);
    }

    /** Returns a copy to be run on the given host. */
    public NextStep on(String host) {
        return on(List.of(host));
    }

    /** Returns a copy to be run on each of the given hosts, or on all other hosts if the list is empty. */
    public NextStep on(List<String> hosts) {
        return on(Place.named(hosts));
    }

    public NextStep on(Place newPlace) {
        String kind = actions == null ? null : newPlace.kind().wireName();
        return new NextStep(purpose, command, Target.of(newPlace), condition, kind, actions, id, template);
    }

    /** Returns the place. If the step has none that this version knows, it follows from the target. */
    public Place where() {
        Place fromTarget = target == null ? Place.HERE : target.toPlace();
        return WireEnum.find(Place.Kind.values(), String.valueOf(place))
                .map(kind -> new Place(
                        kind,
                        kind == Place.Kind.NAMED || kind == Place.Kind.WHOLE_CLUSTER ? fromTarget.hosts() : List.of()))
                .orElse(fromTarget);
    }

    /** Returns whether the step consists of exactly this action. */
    public boolean is(Action action) {
        return List.of(action.toView()).equals(actions);
    }

    /** Returns whether the step has no command. */
    public boolean isManual() {
        return command == null;
    }

    /** Returns a copy with a command that is complete for the caller's machine. */
    public NextStep withCallerCommand(String line) {
        return forCaller(purpose.isEmpty() ? "Run" : purpose, line).onlyIf(condition);
    }

    public NextStep onlyIf(@Nullable Condition precondition) {
        return new NextStep(purpose, command, target, precondition, place, actions, id, template);
    }

    /** Returns a copy that is marked as optional or conditional. See {@link Condition#OTHER}. */
    public NextStep optional() {
        return onlyIf(Condition.OTHER);
    }

    public NextStep withPurpose(String newPurpose) {
        return new NextStep(newPurpose, command, target, condition, place, actions, id, null);
    }

    /** Words the step for a reader who is not on the host whose agent has advised it. A command gets its place later. */
    public NextStep fromHost(String host) {
        if (template != null) {
            return withPurpose(OWN_HOST.matcher(template).replaceAll(Matcher.quoteReplacement(host)));
        }
        return isManual() && where().isHere() && id == null ? withPurpose("On " + host + ": " + purpose) : this;
    }

    /** Returns the step as one line, such as {@code To find the cause, run on etcd-2: etcd-agentctl health}. */
    public String text() {
        return text(command);
    }

    /** Like {@link #text()}, but marks the command, so that {@link Paragraph} does not wrap it. */
    public String textForTerminal() {
        return text(command == null ? null : Paragraph.keepTogether(command));
    }

    private String text(@Nullable String line) {
        if (line == null) {
            return purpose;
        }
        String where = where().describe().orElse(null);
        if (where == null) {
            return purpose + ": " + line;
        }
        if (purpose.isEmpty()) {
            return "On " + where + ", run: " + line;
        }
        return purpose + ", run on " + where + ": " + line;
    }

    /** Returns the steps as one line without a final period. */
    public static String join(List<NextStep> steps) {
        return join(steps.stream().map(NextStep::text));
    }

    private static String join(Stream<String> texts) {
        return texts.distinct()
                .reduce((line, text) -> line + (line.endsWith(".") ? " " : ". ") + text)
                .orElse("");
    }

    /** Like {@link #join}, with {@link #textForTerminal}. */
    public static String joinForTerminal(List<NextStep> steps) {
        return join(steps.stream().map(NextStep::textForTerminal));
    }

    /** Returns whether the step starts an operation of this kind, and has another action after it. */
    public boolean continuesAfter(OperationKind kind) {
        return actions != null
                && !actions.isEmpty()
                && actions.subList(0, actions.size() - 1).stream()
                        .map(ActionView::request)
                        .anyMatch(request -> request != null && request.kind() == kind);
    }
}
