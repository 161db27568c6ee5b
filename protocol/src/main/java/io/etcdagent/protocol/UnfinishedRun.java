package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import io.etcdagent.protocol.Action.Call;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * What a client's rollout has left undone. Each later rollout carries this on until a run with the same task has done it, or
 * an operator has aborted it. The lists name members as {@code --members} does.
 *
 * @param id that of the rollout
 * @param subject see {@link RolloutRequest#subject}
 * @param failed whether the client has ended the run at a failure, instead of being interrupted
 * @param left the members that still need their turn
 * @param busy the members whose hosts are completing their turn without the client
 * @param pendingAfterHooks the members for which the caller's {@code --after} has not completed
 */
@Json
public record UnfinishedRun(
        String id,
        RolloutKind kind,
        @Nullable String subject,
        String reason,
        String requestedBy,
        boolean failed,
        List<String> left,
        List<String> busy,
        List<String> pendingAfterHooks) {

    /** The most runs that a rollout carries on. */
    public static final int MAX_COUNT = 5;

    /** Returns the runs that are unfinished as of this rollout, latest first. It may be one of them. Performs no I/O. */
    public static List<UnfinishedRun> findAll(RolloutView latest) {
        Optional<UnfinishedRun> own = of(latest);
        // A rollout that shows or has given up its members speaks for all of them.
        boolean takesOver = own.isPresent() || latest.isActive() || latest.state() == RolloutState.ABORTED;
        Stream<UnfinishedRun> earlier = Stream.ofNullable(latest.earlier())
                .flatMap(List::stream)
                .map(run -> run.hasTaskOf(latest) ? run.withoutWorkOf(latest, takesOver) : run);
        return Stream.concat(own.stream(), earlier)
                .filter(run -> run.needsOperator() || !run.busy.isEmpty())
                .limit(MAX_COUNT)
                .toList();
    }

    /** A run that has failed before it changed any member has left nothing halfway, and its operator has seen it fail. */
    private static Optional<UnfinishedRun> of(RolloutView rollout) {
        List<String> pendingAfterHooks = select(rollout, rollout::awaitsAfter);
        boolean failed = rollout.state() == RolloutState.FAILED;
        boolean halfway = !pendingAfterHooks.isEmpty()
                || !rollout.membersInState(RolloutMemberState.SUCCEEDED).isEmpty()
                || !rollout.membersInState(RolloutMemberState.RUNNING).isEmpty();
        if (!rollout.kind().needsClient() || !(rollout.state() == RolloutState.INTERRUPTED || (failed && halfway))) {
            return Optional.empty();
        }
        return Optional.of(new UnfinishedRun(
                rollout.id(),
                rollout.kind(),
                rollout.subject(),
                rollout.reason(),
                rollout.requestedBy(),
                failed,
                select(rollout, member -> !member.state().isDone() && member.state() != RolloutMemberState.RUNNING),
                select(rollout, member -> member.state() == RolloutMemberState.RUNNING),
                pendingAfterHooks));
    }

    private static List<String> select(RolloutView rollout, Predicate<RolloutMemberView> condition) {
        return rollout.members().stream()
                .filter(condition)
                .map(rollout::selectorOf)
                .toList();
    }

    /** Many tasks have the same program, such as sh, so the reason counts too. Any upgrade does, since it may be the way back. */
    private boolean hasTaskOf(RolloutView rollout) {
        return kind == rollout.kind()
                && (kind == RolloutKind.UPGRADE
                        || (Objects.equals(subject, rollout.subject()) && reason.equals(rollout.reason())));
    }

    private UnfinishedRun withoutWorkOf(RolloutView later, boolean takesOver) {
        List<String> done = select(later, member -> takesOver || member.state().isDone());
        List<String> afterDone = select(
                later,
                member -> later.awaitsAfter(member)
                        || (later.pendingAfterHooks() != null && member.state() == RolloutMemberState.SUCCEEDED));
        return withMembers(without(left, done), without(busy, done), without(pendingAfterHooks, afterDone));
    }

    /** Returns a copy in which a busy member has ended its turn. */
    public UnfinishedRun withTurnEnded(String member, boolean succeeded) {
        return withMembers(
                succeeded
                        ? left
                        : Stream.concat(Stream.of(member), left.stream()).toList(),
                without(busy, List.of(member)),
                pendingAfterHooks);
    }

    private UnfinishedRun withMembers(List<String> newLeft, List<String> newBusy, List<String> newPendingAfterHooks) {
        return new UnfinishedRun(
                id, kind, subject, reason, requestedBy, failed, newLeft, newBusy, newPendingAfterHooks);
    }

    private static List<String> without(List<String> members, List<String> removed) {
        return members.stream().filter(member -> !removed.contains(member)).toList();
    }

    /** Returns whether anything is left that no host is going to do by itself. */
    public boolean needsOperator() {
        return !left.isEmpty() || !pendingAfterHooks.isEmpty();
    }

    /** Says which run this is, and what it has left. */
    public String describe() {
        return "The " + describeTask() + (failed ? " has failed. " : " was interrupted. ") + describeMembers()
                + " Requested by " + requestedBy + (reason.isEmpty() ? "." : " (" + reason + ").");
    }

    /** Returns words such as {@code rolling reboot after 'apt-get'}. */
    public String describeTask() {
        String quote = kind == RolloutKind.UPGRADE ? "" : "'";
        return kind.request().describe(subject == null ? null : quote + NextStep.sanitizeName(subject) + quote);
    }

    /** Returns sentences such as "e1 and e3 are left." */
    public String describeMembers() {
        List<String> sentences = new ArrayList<>();
        if (!left.isEmpty()) {
            sentences.add(Place.joinNames(left) + (left.size() == 1 ? " is" : " are") + " left.");
        }
        if (!busy.isEmpty()) {
            sentences.add(Place.joinNames(busy) + " is still at its turn.");
        }
        if (!pendingAfterHooks.isEmpty()) {
            sentences.add("--after has not completed for " + Place.joinNames(pendingAfterHooks) + ".");
        }
        return String.join(" ", sentences);
    }

    /** Returns what the operator can do. No step has the command, which is never stored. */
    public List<NextStep> steps() {
        Call abort = Call.of(Call.Kind.ABORT_ROLLOUT);
        // A repetition runs both hooks for the members that are left.
        List<String> onlyAfter = without(pendingAfterHooks, left);
        String after = "the line of --after for " + (onlyAfter.isEmpty() ? "" : Place.joinNames(onlyAfter));
        if (left.isEmpty()) {
            return List.of(NextStep.here("Once you have run " + after, abort).optional());
        }
        // One word, so that no screen wraps the option away from its value.
        String repeat = "repeat the command with --members="
                + left.stream().map(NextStep::sanitizeName).collect(Collectors.joining(","));
        return List.of(
                NextStep.manual(onlyAfter.isEmpty() ? "To finish it, " + repeat : "Run " + after + ", then " + repeat),
                NextStep.here("To leave it unfinished", abort).optional());
    }
}
