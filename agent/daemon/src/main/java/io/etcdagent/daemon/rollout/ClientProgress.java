package io.etcdagent.daemon.rollout;

import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.RolloutReport;
import io.etcdagent.protocol.RolloutReport.MemberReport;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** The state transitions of a rollout that a client runs. Performs no I/O. */
final class ClientProgress {

    private ClientProgress() {}

    /** Returns the rollout after a report of its client. One that arrives after the client's last changes nothing. */
    static Rollout apply(Rollout stored, RolloutReport report, String now) {
        if (stored.clientLease() == null) {
            return stored;
        }
        Rollout rollout = stored.view().state() == RolloutState.INTERRUPTED ? revive(stored) : stored;
        List<MemberReport> members = report.members();
        if (members != null) {
            rollout = withPendingAfterHooks(withMembers(rollout, members, now), report.pendingAfterHooks());
        }
        RolloutState end = report.end();
        if (end == null) {
            return rollout;
        }
        return (rollout.isActive() ? end(rollout, end, now) : rollout).withClientLease(null);
    }

    /** The client was only cut off, or its machine was asleep. */
    private static Rollout revive(Rollout rollout) {
        RolloutState state = rollout.view().pause() == null ? RolloutState.RUNNING : RolloutState.PAUSED;
        return rollout.withView(rollout.view().toBuilder()
                .state(state)
                .endedAt(null)
                .notice(Notice.of(rollout.title() + " is " + state.wireName() + ".")));
    }

    private static Rollout withMembers(Rollout stored, List<MemberReport> reports, String now) {
        Rollout rollout = stored;
        for (RolloutMemberView member : stored.view().members()) {
            for (MemberReport report : reports) {
                // This is what makes a pause and an abort take effect between members.
                boolean allowed = report.state() != RolloutMemberState.RUNNING || stored.isRunning();
                if (allowed && report.id().equals(member.id())) {
                    rollout = rollout.withMember(withState(member, report.state(), "", now));
                }
            }
        }
        return rollout;
    }

    private static Rollout withPendingAfterHooks(Rollout rollout, @Nullable List<String> reported) {
        List<String> begun = reported == null
                ? null
                : rollout.view().members().stream()
                        .filter(member ->
                                member.state() != RolloutMemberState.PENDING && reported.contains(member.id()))
                        .map(RolloutMemberView::id)
                        .toList();
        return rollout.withView(rollout.view().toBuilder().pendingAfterHooks(begun));
    }

    /** Returns the rollout without its client. It keeps any pause, for a client that reports again. */
    static Rollout interrupt(Rollout rollout, String now) {
        Rollout ended = end(rollout, RolloutState.INTERRUPTED, now);
        return ended.view().state() == RolloutState.INTERRUPTED
                ? ended.withView(ended.view().toBuilder().pause(rollout.view().pause()))
                : ended;
    }

    private static Rollout end(Rollout rollout, RolloutState state, String now) {
        if (state == RolloutState.SUCCEEDED || (state == RolloutState.INTERRUPTED && isComplete(rollout.view()))) {
            return rollout.end(RolloutState.SUCCEEDED, Notice.of(rollout.successSummary()), now);
        }
        return rollout.end(
                state,
                Notice.of(rollout.title()
                        + (state == RolloutState.FAILED
                                ? " failed. Its client has shown the cause."
                                : " was interrupted.")),
                now);
    }

    private static boolean isComplete(RolloutView view) {
        return view.members().stream().allMatch(member -> member.state().isDone() && !view.awaitsAfter(member));
    }

    /** Returns the rollout with what a member's own agent knows of a turn that the client has not seen to its end. */
    static Rollout withTurn(Rollout rollout, RolloutMemberView member, TurnResult turn, String now) {
        Rollout updated = rollout.withMember(withState(member, turn.state(), turn.message(), now));
        return updated.view().state() == RolloutState.INTERRUPTED && isComplete(updated.view())
                ? end(updated, RolloutState.SUCCEEDED, now)
                : updated;
    }

    private static RolloutMemberView withState(
            RolloutMemberView member, RolloutMemberState state, String message, String now) {
        return state == member.state() ? member : member.withState(state, message, now);
    }
}
