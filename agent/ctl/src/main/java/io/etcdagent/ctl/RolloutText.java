package io.etcdagent.ctl;

import static io.etcdagent.ctl.terminal.Text.member;
import static io.etcdagent.ctl.terminal.Text.prefixed;

import io.etcdagent.ctl.terminal.Color;
import io.etcdagent.ctl.terminal.Table;
import io.etcdagent.ctl.terminal.Text;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationView.DbSizeChange;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import io.etcdagent.protocol.RolloutView.RolloutPause;
import io.etcdagent.protocol.RolloutsView;
import java.math.BigDecimal;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Describes a rollout: its state, its changes, its result, and the commands that can follow. */
final class RolloutText {

    private RolloutText() {}

    /** Describes a rollout or a plan completely, with the next commands. */
    static List<String> lines(RolloutView rollout, Instant now) {
        List<String> lines = new ArrayList<>();
        lines.add(headline(rollout));
        lines.addAll(pause(rollout));
        lines.add("  " + request(rollout));
        lines.addAll(members(rollout, now));
        if (!rollout.gates().isEmpty()) {
            lines.add("gates on this node (each member checks its own before its turn):");
            lines.addAll(GatesCommand.all(rollout.gates()));
        }
        lines.addAll(footer(rollout));
        return lines;
    }

    /** A short description for other commands, of a rollout that is running or paused. */
    static List<String> summary(RolloutView rollout) {
        List<String> lines = new ArrayList<>();
        lines.add(state(rollout) + ": " + progress(rollout));
        lines.addAll(pause(rollout));
        lines.add("  details: etcd-agentctl rollout");
        return lines;
    }

    /**
     * The part that is redrawn while a rollout is watched. Once the rollout is at rest, {@link #result} follows, which
     * also describes a pause.
     */
    static List<String> frame(RolloutView rollout, Instant now) {
        List<String> lines = new ArrayList<>();
        lines.add(headline(rollout));
        if (!rollout.isIdle()) {
            lines.addAll(pause(rollout));
        }
        lines.addAll(members(rollout, now));
        return lines;
    }

    /**
     * What has changed since the previous state, for a log, which should be short. The first call describes the
     * rollout. After that, there is a line for each member that starts, that must wait before it can be stopped, or
     * that is done.
     */
    static List<String> changes(Optional<RolloutView> previous, RolloutView rollout, Instant now) {
        List<String> lines = new ArrayList<>();
        if (previous.isEmpty()) {
            lines.add(headline(rollout) + "; " + request(rollout));
        } else if (!rollout.isIdle() && !headline(previous.get()).equals(headline(rollout))) {
            lines.add(headline(rollout));
            lines.addAll(pause(rollout));
        }
        for (RolloutMemberView member : rollout.members()) {
            MemberProgress previousProgress = previous.stream()
                    .flatMap(candidate -> candidate.members().stream())
                    .filter(candidate -> candidate.id().equals(member.id()))
                    .findFirst()
                    .map(MemberProgress::of)
                    .orElse(new MemberProgress(RolloutMemberState.PENDING, List.of()));
            if (!previousProgress.equals(MemberProgress.of(member))) {
                lines.add(change(rollout.kind(), member, now));
            }
        }
        return lines;
    }

    /**
     * The part of a member's state whose changes are worth a line.
     *
     * @param blockers the gates that keep it from being stopped. The gates after its start are not included, because
     *     they are always closed for a moment
     */
    private record MemberProgress(RolloutMemberState state, List<String> blockers) {

        static MemberProgress of(RolloutMemberView member) {
            boolean checking = member.state() == RolloutMemberState.RUNNING && member.phase() == Phase.CHECK;
            return new MemberProgress(
                    member.state(),
                    member.gates().stream()
                            .filter(gate -> checking && !gate.passed())
                            .map(GateView::name)
                            .toList());
        }
    }

    private static String change(RolloutKind kind, RolloutMemberView member, Instant now) {
        boolean running = member.state() == RolloutMemberState.RUNNING;
        String action = switch (member.state()) {
            case RUNNING -> kind.wireName() + "ing";
            case SUCCEEDED -> kind.wireName() + "ed";
            case PENDING, FAILED, SKIPPED -> member.state().wireName();
        };
        String elapsed = running ? "" : elapsed(member, now);
        return symbol(member.state()) + ' ' + label(member) + ": " + action
                + (elapsed.isEmpty() ? "" : " (" + elapsed + ')')
                + (running && MemberProgress.of(member).blockers().isEmpty() ? "" : prefixed(": ", detail(member)));
    }

    /** The result of a rollout that was watched, its reason, and the next commands. */
    static List<String> result(RolloutView rollout) {
        List<String> lines = new ArrayList<>();
        lines.add(color(rollout.state())
                .apply(name(rollout.kind()) + ' ' + describe(rollout.state()) + ": " + progress(rollout)));
        lines.addAll(pause(rollout));
        lines.addAll(footer(rollout));
        return lines;
    }

    static List<String> history(RolloutsView history, Instant now) {
        if (history.rollouts().isEmpty()) {
            return List.of("no rollouts yet");
        }
        Table table = new Table("ID", "KIND", "STATE", "PROGRESS", "REQUESTED BY", "STARTED", "TOOK", "REASON");
        for (RolloutView rollout : history.rollouts()) {
            table.row(
                    rollout.id(),
                    rollout.kind().wireName(),
                    color(rollout.state()).apply(rollout.state().wireName()),
                    progress(rollout),
                    rollout.requestedBy(),
                    rollout.createdAt(),
                    Text.elapsed(rollout.createdAt(), rollout.endedAt(), now)
                            .map(Text::duration)
                            .orElse("-"),
                    rollout.reason());
        }
        return table.lines();
    }

    static String name(RolloutKind kind) {
        return switch (kind) {
            case RESTART -> "rolling restart";
            case DEFRAGMENT -> "rolling defragmentation";
        };
    }

    /** For example {@code 1 of 3 members restarted, 1 failed}. Skipped members are not included in the total. */
    private static String progress(RolloutView rollout) {
        int failed = rollout.membersInState(RolloutMemberState.FAILED).size();
        int skipped = rollout.membersInState(RolloutMemberState.SKIPPED).size();
        int total = rollout.members().size() - skipped;
        boolean ended = rollout.state() == RolloutState.FAILED || rollout.state() == RolloutState.ABORTED;
        int remaining =
                ended ? rollout.membersInState(RolloutMemberState.PENDING).size() : 0;
        return rollout.membersInState(RolloutMemberState.SUCCEEDED).size() + " of " + total
                + (total == 1 ? " member " : " members ") + rollout.kind().wireName() + "ed"
                + (failed == 0 ? "" : ", " + failed + " failed")
                + (skipped == 0 ? "" : ", " + skipped + " skipped")
                + (remaining == 0 ? "" : ", " + remaining + " not attempted");
    }

    /** The kind, the id and the state of a rollout. A plan has no id that anybody could use. */
    private static String state(RolloutView rollout) {
        if (rollout.state() == RolloutState.PLANNED) {
            return "dry run of a " + name(rollout.kind());
        }
        return name(rollout.kind())
                + ' '
                + rollout.id()
                + ' '
                + color(rollout.state()).apply(describe(rollout.state()));
    }

    private static String describe(RolloutState state) {
        return switch (state) {
            case PLANNED, RUNNING, PAUSED -> "is " + state.wireName();
            case SUCCEEDED, FAILED -> state.wireName();
            case ABORTED -> "was " + state.wireName();
        };
    }

    /** The same with its message, unless {@link #pause} says more. */
    private static String headline(RolloutView rollout) {
        return state(rollout) + (rollout.pause() == null ? prefixed(": ", rollout.message()) : "");
    }

    /** Who paused it, when and why; empty if it is not paused. */
    private static List<String> pause(RolloutView rollout) {
        RolloutPause pause = rollout.pause();
        return pause == null
                ? List.of()
                : List.of(
                        "  " + Color.YELLOW.apply("paused") + " at " + pause.since() + " by " + pause.pausedBy(),
                        "  reason: " + (pause.reason().isEmpty() ? "not given" : pause.reason()));
    }

    /** Who requested it, when, and with which options. */
    private static String request(RolloutView rollout) {
        String options = prefixed(" --hook ", rollout.hook())
                + prefixed(" --if-version-older-than ", rollout.ifVersionOlderThan())
                + (rollout.failureBudget() == 0 ? "" : " --failure-budget " + rollout.failureBudget());
        return "requested by " + rollout.requestedBy() + " at " + rollout.createdAt()
                + prefixed(", reason: ", rollout.reason())
                + (options.isEmpty() ? "" : "; options:" + options);
    }

    private static List<String> members(RolloutView rollout, Instant now) {
        Table table = new Table();
        for (RolloutMemberView member : rollout.members()) {
            Phase phase = member.phase();
            String status = phase != null && member.state() == RolloutMemberState.RUNNING
                    ? phase.wireName()
                    : member.state().wireName();
            table.row(
                    symbol(member.state()),
                    member.name(),
                    member.id(),
                    color(member.state()).apply(status),
                    elapsed(member, now),
                    detail(member));
        }
        List<String> lines = new ArrayList<>();
        table.lines().forEach(line -> lines.add("  " + line));
        return lines;
    }

    /** How long its operation has taken until now, or took in all. */
    private static String elapsed(RolloutMemberView member, Instant now) {
        return Text.elapsed(member.startedAt(), member.endedAt(), now)
                .filter(elapsed -> member.state() != RolloutMemberState.SKIPPED)
                .map(Text::duration)
                .orElse("");
    }

    /** The message of its agent; for a member that succeeded, only the space that was freed. */
    private static String detail(RolloutMemberView member) {
        if (member.state() != RolloutMemberState.SUCCEEDED) {
            return member.message();
        }
        DbSizeChange space = member.dbSize();
        return space == null ? "" : OperationCommands.describeFreedSpace(space);
    }

    /** The notes about the cluster, details of the members that failed, and the next commands. */
    private static List<String> footer(RolloutView rollout) {
        List<String> lines = new ArrayList<>();
        rollout.notes().forEach(note -> lines.add("note: " + note));
        for (RolloutMemberView member : rollout.membersInState(RolloutMemberState.FAILED)) {
            lines.add(Color.RED.apply(label(member) + " failed"));
            GatesCommand.notOpen(member.gates()).forEach(line -> lines.add("  " + line));
            if (!member.log().isEmpty()) {
                lines.add("  last lines of the etcd log of " + label(member) + ':');
                member.log().forEach(line -> lines.add("    " + line));
            }
        }
        lines.addAll(next(rollout));
        return lines;
    }

    private static List<String> next(RolloutView rollout) {
        List<RolloutMemberView> failed = rollout.membersInState(RolloutMemberState.FAILED);
        return switch (rollout.state()) {
            case RUNNING ->
                List.of("to watch: etcd-agentctl rollout watch", "to pause: etcd-agentctl rollout pause --reason TEXT");
            case PAUSED ->
                List.of(
                        "to " + (failed.isEmpty() ? "" : "retry " + labels(failed) + " and ")
                                + "continue: etcd-agentctl rollout resume",
                        "to abort: etcd-agentctl rollout abort");
            case FAILED, ABORTED -> {
                // Ids are safe in a shell, but a name may contain anything.
                String remaining = Stream.concat(
                                failed.stream(), rollout.membersInState(RolloutMemberState.PENDING).stream())
                        .map(RolloutMemberView::id)
                        .collect(Collectors.joining(","));
                yield remaining.isEmpty() || rollout.kind() != RolloutKind.RESTART
                        ? List.of()
                        : List.of("to plan the rest: "
                                + repeatCommand(rollout, remaining).flag("--dry-run"));
            }
            case SUCCEEDED, PLANNED -> List.of();
        };
    }

    /** The same rolling restart for other members. */
    private static FollowUpCommand repeatCommand(RolloutView rollout, String members) {
        FollowUpCommand command = new FollowUpCommand("etcd-agentctl rolling-restart").option("--members", members);
        if (!OperationRequest.isRebootHook(rollout.hook())) {
            command.option("--hook", rollout.hook());
        } else if (OperationRequest.REBOOT.equals(rollout.hook())) {
            command.flag("--reboot");
        } else {
            command.flag("--reboot").flag("--if-required");
        }
        if (rollout.settleMillis() != OperationRequest.settleTime(null).toMillis()) {
            command.option(
                    "--settle",
                    BigDecimal.valueOf(rollout.settleMillis(), 3)
                                    .stripTrailingZeros()
                                    .toPlainString() + "s");
        }
        if (rollout.failureBudget() != 0) {
            command.option("--failure-budget", String.valueOf(rollout.failureBudget()));
        }
        return command.option("--if-version-older-than", rollout.ifVersionOlderThan())
                .option("--window", rollout.window())
                .option("--reason", rollout.reason());
    }

    private static String label(RolloutMemberView member) {
        return member(member.name(), member.id());
    }

    private static String labels(List<RolloutMemberView> members) {
        return members.stream().map(RolloutText::label).collect(Collectors.joining(", "));
    }

    private static String symbol(RolloutMemberState state) {
        String symbol = switch (state) {
            case PENDING -> ".";
            case RUNNING -> ">";
            case SUCCEEDED -> "+";
            case FAILED -> "x";
            case SKIPPED -> "-";
        };
        return color(state).apply(symbol);
    }

    private static Color color(RolloutMemberState state) {
        return switch (state) {
            case PENDING, SKIPPED -> Color.FAINT;
            case RUNNING -> Color.YELLOW;
            case SUCCEEDED -> Color.GREEN;
            case FAILED -> Color.RED;
        };
    }

    private static Color color(RolloutState state) {
        return switch (state) {
            case PLANNED, RUNNING -> Color.PLAIN;
            case PAUSED, FAILED, ABORTED -> Color.RED;
            case SUCCEEDED -> Color.GREEN;
        };
    }
}
