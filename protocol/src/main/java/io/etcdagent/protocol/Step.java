package io.etcdagent.protocol;

import io.etcdagent.protocol.NextStep.Condition;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * What an operator should do next, and where. Decisions read the actions, the place and the condition, and never the
 * purpose. The daemon's {@code Spelling} turns a step into the {@link NextStep} that is sent and printed.
 *
 * @param purpose the goal, without final punctuation, such as "To find the cause". It contains no command, and names no
 *     place. It may be empty unless the place is {@link Place#HERE}. It calls the agent's host "{this host}" or "{this
 *     member}", which a reader of several hosts gets as a name
 * @param actions run in order, each only if the previous one has succeeded. Empty if the purpose describes manual work
 * @param condition what the operator must confirm first, or null if the step always applies
 * @param id identifies work that is done once, however many hosts advise it. The purpose then names the hosts concerned
 */
public record Step(
        Place place,
        String purpose,
        List<Action> actions,
        @Nullable Condition condition,
        @Nullable String id) {

    /** Shows the diagnosis of the local member, and its next step. */
    public static final Step FIND_CAUSE = here("To find the cause", Action.Show.CAUSE);

    public Step {
        actions = List.copyOf(actions);
    }

    public Step(Place place, String purpose, List<Action> actions, @Nullable Condition condition) {
        this(place, purpose, actions, condition, null);
    }

    /** Returns a step for the agent's own host. */
    public static Step here(String purpose, Action... actions) {
        return at(Place.HERE, purpose, actions);
    }

    public static Step at(Place place, String purpose, Action... actions) {
        return new Step(place, purpose, List.of(actions), null);
    }

    /** Returns a step that has no command. Its text is written for a reader on the agent's own host. */
    public static Step manual(String work) {
        return here(work);
    }

    /** Returns the text of the steps that have no command, as one line without a final period. */
    public static String joinManual(List<Step> steps) {
        return NextStep.join(steps.stream()
                .filter(step -> step.actions.isEmpty())
                .map(step -> NextStep.manual(step.purpose))
                .toList());
    }

    public Step on(Place newPlace) {
        return new Step(newPlace, purpose, actions, condition, id);
    }

    public Step on(String host) {
        return on(Place.named(host));
    }

    /** Returns a copy for each of the given hosts, or for all other hosts if the list is empty. */
    public Step on(List<String> hosts) {
        return on(Place.named(hosts));
    }

    public Step onlyIf(@Nullable Condition precondition) {
        return new Step(place, purpose, actions, precondition, id);
    }

    /** Returns a copy with the condition {@link Condition#OTHER}. */
    public Step optional() {
        return onlyIf(Condition.OTHER);
    }

    /** Returns a copy that is optional, and continues or qualifies the previous step. */
    public Step asSequel() {
        return onlyIf(Condition.PREVIOUS_STEP);
    }

    public Step withActions(List<? extends Action> newActions) {
        return new Step(place, purpose, List.copyOf(newActions), condition, id);
    }

    /** Returns a copy with an {@link #id}, which is made of the kind of work and the hosts that it concerns. */
    public Step sharedAs(String work, List<String> hosts) {
        String key = Stream.concat(Stream.of(work), hosts.stream().sorted()).collect(Collectors.joining(" "));
        return new Step(place, purpose, actions, condition, key);
    }

    public Step withPurpose(String newPurpose) {
        return new Step(place, newPurpose, actions, condition, id);
    }

    /** Returns a copy whose purpose follows a complete sentence. */
    public Step afterSentence(String sentence) {
        return withPurpose(sentence + " " + purpose);
    }

    /** Returns a copy whose purpose continues a clause, such as "If that fails". */
    public Step afterClause(String clause) {
        return withPurpose(
                purpose.isEmpty()
                        ? clause
                        : clause + ", " + Character.toLowerCase(purpose.charAt(0)) + purpose.substring(1));
    }

    /** Returns a copy whose purpose is continued by a clause, such as "first stop etcd". */
    public Step beforeClause(String clause) {
        return withPurpose(purpose.isEmpty() ? clause : purpose + ", " + clause);
    }

    /** Returns a copy that only shows what its operations would do. Other actions are left out. */
    public Step asDryRun() {
        return withActions(operations().stream()
                .map(request -> new Action.Operate(request.withDryRun(true)))
                .toList());
    }

    /** Returns the operations among the actions. */
    public List<OperationRequest> operations() {
        return actions.stream()
                .flatMap(action ->
                        action instanceof Action.Operate operate ? Stream.of(operate.request()) : Stream.empty())
                .toList();
    }

    /** Returns whether the step consists of exactly this action. */
    public boolean is(Action action) {
        return actions.equals(List.of(action));
    }

    /** Returns whether the two steps differ at most in their wording. */
    public boolean doesSameAs(Step other) {
        return place.equals(other.place) && actions.equals(other.actions) && condition == other.condition;
    }
}
