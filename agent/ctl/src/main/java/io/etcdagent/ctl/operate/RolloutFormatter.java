package io.etcdagent.ctl.operate;

import static io.etcdagent.ctl.terminal.Text.prefixed;

import io.etcdagent.ctl.core.BriefProgress;
import io.etcdagent.ctl.core.FollowUpCommand;
import io.etcdagent.ctl.core.NoticeLayout;
import io.etcdagent.ctl.core.RemoteSteps;
import io.etcdagent.ctl.terminal.Table;
import io.etcdagent.ctl.terminal.Text;
import io.etcdagent.protocol.Action.Call;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationView.DbSizeChange;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.RolloutView.RolloutMemberState;
import io.etcdagent.protocol.RolloutView.RolloutMemberView;
import io.etcdagent.protocol.RolloutView.RolloutPause;
import io.etcdagent.protocol.UnfinishedRun;
import io.etcdagent.protocol.text.Color;
import java.math.BigDecimal;
import java.time.Instant;
import java.time.format.DateTimeParseException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** Formats the state, progress and result of a rollout. */
public final class RolloutFormatter {

    private RolloutFormatter() {}

    /** Formats a rollout or a plan in full. */
    static List<String> format(RolloutView rollout, Instant now, boolean withGateStatus, RemoteSteps remote) {
        List<String> lines = new ArrayList<>(formatSummary(rollout));
        if (rollout.state() != RolloutState.PLANNED) {
            lines.add("  " + formatRequest(rollout));
        }

        lines.addAll(formatMembers(rollout, now, /* brief= */ false));
        List<String> gates = withGateStatus
                ? NoticeLayout.formatAllGates(NoticeLayout.selectNotable(rollout.gates()))
                : NoticeLayout.formatFailedGates(rollout.gates());
        if (!gates.isEmpty()) {
            lines.add("Gates (each member checks them again before it is stopped):");
            lines.addAll(gates);
        }
        lines.addAll(formatFooter(rollout, remote));
        return lines;
    }

    /** Formats the state and progress of a rollout, without its members. */
    public static List<String> formatSummary(RolloutView rollout) {
        Notice notice = Objects.requireNonNullElse(
                rollout.notice(),
                Notice.of(rollout.kind().displayName() + ": " + rollout.state().wireName()));
        Notice summary = notice.withoutSteps();
        if (isStoppedByExplainedFailures(rollout)) {
            // The state of the member comes before that of the rollout.
            List<String> details = notice.details();
            String outcome = rollout.state() == RolloutState.FAILED ? " failed: " : " was paused automatically: ";
            summary = Notice.of(details.get(0))
                    .withDetails(details.subList(1, details.size()))
                    .withDetail(rollout.kind().displayName() + outcome + formatSucceeded(rollout) + ".");
        } else if (rollout.state() != RolloutState.PLANNED && rollout.state() != RolloutState.SUCCEEDED) {
            // The summary of a successful rollout already includes the counts.
            summary = summary.withDetail(formatProgress(rollout));
        }
        return NoticeLayout.format(summary, color(rollout.state()));
    }

    /** Returns whether the rollout was paused or ended by failed operations, whose results in its notice name the members. */
    private static boolean isStoppedByExplainedFailures(RolloutView rollout) {
        String since = findStopTime(rollout);
        List<RolloutMemberView> failed = rollout.membersInState(RolloutMemberState.FAILED);
        return since != null
                && hasFailureDetails(rollout)
                && !Objects.requireNonNull(rollout.notice()).details().isEmpty()
                && !failed.isEmpty()
                && failed.stream().allMatch(member -> hasRunBefore(member, since));
    }

    private static @Nullable String findStopTime(RolloutView rollout) {
        return rollout.pause() == null ? rollout.endedAt() : rollout.pause().since();
    }

    /** Returns whether the member's operation got past its gates, and had ended by that time. */
    private static boolean hasRunBefore(RolloutMemberView member, String time) {
        String endedAt = member.endedAt();
        if (endedAt == null || member.phase() == Phase.QUEUE || member.phase() == Phase.CHECK) {
            return false;
        }
        try {
            return !Instant.parse(endedAt).isAfter(Instant.parse(time));
        } catch (DateTimeParseException e) {
            return false;
        }
    }

    /**
     * Formats the part of the screen that is redrawn while a rollout is watched. Omits the summary once the rollout is
     * idle, because {@link #formatResult} prints it.
     */
    static List<String> formatFrame(RolloutView rollout, Instant now) {
        List<String> lines =
                new ArrayList<>(rollout.isIdle() ? List.of(rollout.kind().displayName()) : formatSummary(rollout));

        lines.addAll(formatMembers(rollout, now, /* brief= */ true));
        return lines;
    }

    /**
     * Formats the changes since the previous state, for output that is not a terminal. A line is printed when a
     * member's operation starts, when its blocking gates change, and when it finishes.
     *
     * @param previous the previous state, or null to print the title first
     */
    static List<String> formatChanges(@Nullable RolloutView previous, RolloutView rollout, Instant now) {
        List<String> lines = new ArrayList<>();
        if (previous == null) {
            lines.add(rollout.kind().displayName());
        } else if (!rollout.isIdle() && !previous.message().equals(rollout.message())) {
            lines.addAll(formatSummary(rollout));
        }
        for (RolloutMemberView member : rollout.members()) {
            MemberProgress previousProgress = Stream.ofNullable(previous)
                    .flatMap(candidate -> candidate.members().stream())
                    .filter(candidate -> candidate.id().equals(member.id()))
                    .findFirst()
                    .map(MemberProgress::of)
                    .orElse(new MemberProgress(RolloutMemberState.PENDING, List.of()));
            if (!previousProgress.equals(MemberProgress.of(member))) {
                lines.add(formatChange(rollout, member, now));
            }
        }
        return lines;
    }

    /**
     * The part of a member's state whose changes are printed.
     *
     * @param blockers the gates that block the stop. Start gates are excluded, because they always fail briefly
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

    private static String formatChange(RolloutView rollout, RolloutMemberView member, Instant now) {
        RolloutKind kind = rollout.kind();
        boolean running = member.state() == RolloutMemberState.RUNNING;
        String action = switch (member.state()) {
            case RUNNING -> kind.presentParticiple() + (rollout.ifRequired() ? " if required" : "");
            case SUCCEEDED -> kind.pastParticiple();
            case PENDING, FAILED, SKIPPED -> member.state().wireName();
        };
        String elapsed = running ? "" : formatElapsed(member, now);
        // A failure pauses the rollout. The cause is then printed with the result.
        boolean aboutToPause = member.state() == RolloutMemberState.FAILED && rollout.state() == RolloutState.RUNNING;
        boolean showDetail = running ? !MemberProgress.of(member).blockers().isEmpty() : !aboutToPause;
        return "  " + formatSymbol(member.state()) + ' ' + formatMemberName(member) + ' ' + action
                + (elapsed.isEmpty() ? "" : " (" + elapsed + ')')
                + (showDetail ? prefixed(": ", formatDetail(rollout, member)) : "");
    }

    /** Returns the question that confirms a plan. */
    static String formatQuestion(RolloutView plan) {
        List<String> names = plan.membersInState(RolloutMemberState.PENDING).stream()
                .map(RolloutFormatter::formatMemberName)
                .toList();
        return Text.question(
                plan.kind() == RolloutKind.DEFRAGMENT ? "Defragment" : "Restart",
                names,
                plan.ifRequired() && plan.kind() == RolloutKind.RESTART);
    }

    /** Formats the result of a watched rollout. */
    static List<String> formatResult(RolloutView rollout, RemoteSteps remote) {
        List<String> lines = new ArrayList<>(formatSummary(rollout));
        lines.addAll(formatFooter(rollout, remote));
        return lines;
    }

    /** Returns a string such as {@code 1 of 3 members restarted, 1 failed}. The total excludes skipped members. */
    private static String formatProgress(RolloutView rollout) {
        int failed = rollout.membersInState(RolloutMemberState.FAILED).size();
        int skipped = rollout.membersInState(RolloutMemberState.SKIPPED).size();
        int remaining = rollout.isActive()
                ? 0
                : rollout.membersInState(RolloutMemberState.PENDING).size();
        return formatSucceeded(rollout)
                + (failed == 0 ? "" : ", " + failed + " failed")
                + (skipped == 0 ? "" : ", " + skipped + " skipped")
                + (remaining == 0 ? "" : ", " + remaining + " not attempted");
    }

    private static String formatSucceeded(RolloutView rollout) {
        int total = rollout.members().size()
                - rollout.membersInState(RolloutMemberState.SKIPPED).size();
        return rollout.membersInState(RolloutMemberState.SUCCEEDED).size() + " of " + total
                + (total == 1 ? " member " : " members ") + rollout.kind().pastParticiple();
    }

    /** Returns whether the rollout's notice already explains why its members failed. */
    private static boolean hasFailureDetails(RolloutView rollout) {
        RolloutPause pause = rollout.pause();
        boolean pausedAutomatically = pause != null && pause.pausedBy() == null;
        return rollout.notice() != null
                && !rollout.kind().needsClient()
                && (pausedAutomatically || rollout.state() == RolloutState.FAILED);
    }

    private static String formatRequest(RolloutView rollout) {
        String options = (rollout.ifRequired() ? " --if-required" : "")
                + (rollout.overrides() == null ? "" : " --override " + String.join(",", rollout.overrides()));
        return "Requested at " + rollout.createdAt() + " by " + rollout.requestedBy() + prefixed(" with", options)
                + prefixed(", reason: ", rollout.reason());
    }

    private static List<String> formatMembers(RolloutView rollout, Instant now, boolean brief) {
        Table table = new Table();
        for (RolloutMemberView member : rollout.members()) {
            Phase phase = member.phase();
            String status = member.state().wireName();
            String detail = formatDetail(rollout, member);
            if (phase != null && member.state() == RolloutMemberState.RUNNING) {
                if (brief && BriefProgress.isBookkeeping(phase)) {
                    detail = "";
                } else {
                    status = phase.wireName();
                    detail = brief ? BriefProgress.describe(phase, detail, member.gates()) : detail;
                }
            }
            table.addRow(
                    formatSymbol(member.state()),
                    formatMemberName(member),
                    color(member.state()).apply(status),
                    formatElapsed(member, now),
                    detail.strip());
        }
        return NoticeLayout.indent(table.wrappableLines());
    }

    /** Returns how long the member's operation took, or has taken so far. */
    private static String formatElapsed(RolloutMemberView member, Instant now) {
        if (member.state() == RolloutMemberState.SKIPPED) {
            return "";
        }
        return Text.elapsed(member.startedAt(), member.endedAt(), now)
                .map(Durations::formatCompact)
                .orElse("");
    }

    /**
     * Returns the member's message. For a member that succeeded, returns the space freed by defragmentation, if any.
     */
    private static String formatDetail(RolloutView rollout, RolloutMemberView member) {
        if (member.state() == RolloutMemberState.FAILED && hasFailureDetails(rollout)) {
            return "";
        }
        if (member.state() != RolloutMemberState.SUCCEEDED) {
            return member.message();
        }
        DbSizeChange dbSize = member.dbSize();
        return dbSize == null ? "" : describeFreedSpace(dbSize);
    }

    /** Returns a string such as {@code freed 12.3 MiB (40.1 MiB -> 27.8 MiB)}. */
    private static String describeFreedSpace(DbSizeChange dbSize) {
        long bytes = dbSize.bytesBefore() - dbSize.bytesAfter();
        // Defragmentation can slightly enlarge a file that has no free pages.
        return "freed " + (bytes > 0 ? FileSize.format(bytes) : "nothing") + " ("
                + FileSize.format(dbSize.bytesBefore()) + " -> " + FileSize.format(dbSize.bytesAfter()) + ')';
    }

    /** Formats the notes, the failed gates and suggested steps of failed members, and the next commands. */
    private static List<String> formatFooter(RolloutView rollout, RemoteSteps remote) {
        List<String> lines = new ArrayList<>();
        List<NextStep> steps = new ArrayList<>(NoticeLayout.remedySteps(rollout.gates()));
        Notice notice = rollout.notice();
        if (notice != null) {
            steps.addAll(notice.next());
        }
        rollout.notes().forEach(note -> lines.add("Note: " + note));
        // The details of a success say how a member was defragmented, or what is left over, such as a service that has
        // stopped.
        Map<String, List<String>> namesByDetail = new LinkedHashMap<>();
        for (RolloutMemberView member : rollout.membersInState(RolloutMemberState.SUCCEEDED)) {
            Stream.ofNullable(member.notice())
                    .flatMap(result -> result.details().stream())
                    .forEach(detail -> namesByDetail
                            .computeIfAbsent(detail, ignored -> new ArrayList<>())
                            .add(formatMemberName(member)));
        }
        namesByDetail.forEach((detail, names) ->
                lines.add("On " + Place.joinWords(names.stream().sorted().toList()) + ": " + detail));
        for (RolloutMemberView member : rollout.membersInState(RolloutMemberState.FAILED)) {
            List<String> gates = NoticeLayout.formatFailedGates(member.gates());
            if (!gates.isEmpty() && !hasFailureDetails(rollout)) {
                lines.add(Color.RED.apply("Failed gates on " + formatMemberName(member) + ':'));
                lines.addAll(gates);
            }
        }
        for (UnfinishedRun run : UnfinishedRun.findAll(rollout)) {
            if (run.needsOperator()) {
                lines.add(Color.YELLOW.apply(run.id().equals(rollout.id()) ? run.describeMembers() : run.describe()));
                // An abort would be that of the active rollout.
                steps.addAll(rollout.isActive() ? List.of() : run.steps());
            }
        }
        steps.addAll(findCauseSteps(rollout));
        steps.addAll(nextSteps(rollout, remote));
        lines.addAll(NoticeLayout.formatNextSteps(remote.apply(steps)));
        return lines;
    }

    /** Says where to learn why the rollout has stopped by itself. It has no steps of its own, because etcd's clients can forge it. */
    private static List<NextStep> findCauseSteps(RolloutView rollout) {
        String since = findStopTime(rollout);
        OperationRequest dryRun =
                OperationRequest.of(rollout.kind().operation()).withDryRun(true);
        List<NextStep> steps = new ArrayList<>();
        for (RolloutMemberView member : rollout.members()) {
            boolean refused = member.phase() == null || member.phase() == Phase.CHECK;
            if (refused && member.endedAt() != null && !member.gates().stream().allMatch(GateView::passed)) {
                steps.add(NextStep.forUnit(Place.named(member.name()), "To see what to do", new Operate(dryRun)));
            } else if (member.state() == RolloutMemberState.FAILED
                    && rollout.kind().needsClient()) {
                steps.add(NextStep.here("To see what went wrong", Show.LAST_FAILURE)
                        .on(member.name()));
            } else if (member.state() == RolloutMemberState.FAILED) {
                steps.add(NextStep.findCause().withPurpose("To see what to do").on(member.name()));
            } else if (steps.isEmpty()
                    && hasFailureDetails(rollout)
                    && member.state() == RolloutMemberState.SUCCEEDED
                    && Objects.equals(member.endedAt(), since)) {
                // A member that is done suspends the rollout only if a service beside it has stopped.
                steps.add(NextStep.here("To see how to start it", Show.LAST_FAILURE)
                        .on(member.name()));
            }
        }
        if (steps.isEmpty() && hasFailureDetails(rollout)) {
            rollout.members().stream()
                    .filter(member -> !member.state().isDone())
                    .findFirst()
                    .ifPresent(stalled -> steps.add(NextStep.findCause().on(stalled.name())));
        }
        return steps;
    }

    /** Returns the commands to watch a rollout and, if it is running, to pause it. */
    static List<NextStep> controlSteps(RolloutView rollout) {
        NextStep watch = NextStep.here("To watch it", Show.ROLLOUT_PROGRESS);
        return rollout.state() == RolloutState.RUNNING
                ? List.of(watch, NextStep.here("To pause it", Call.of(Call.Kind.PAUSE_ROLLOUT)))
                : List.of(watch);
    }

    private static List<NextStep> nextSteps(RolloutView rollout, RemoteSteps remote) {
        List<RolloutMemberView> failed = rollout.membersInState(RolloutMemberState.FAILED);
        return switch (rollout.state()) {
            case RUNNING -> controlSteps(rollout);
            case PAUSED ->
                List.of(
                        NextStep.here(
                                failed.isEmpty()
                                        ? "To continue"
                                        : "To retry " + formatMemberNames(failed) + " and continue",
                                Call.of(Call.Kind.RESUME_ROLLOUT)),
                        NextStep.here("To abort", Call.of(Call.Kind.ABORT_ROLLOUT)));
            case FAILED, ABORTED -> {
                // Use IDs, because a name may contain any character, including a comma.
                String remaining = Stream.concat(
                                failed.stream(), rollout.membersInState(RolloutMemberState.PENDING).stream())
                        .map(RolloutMemberView::id)
                        .collect(Collectors.joining(","));
                yield remaining.isEmpty() || rollout.kind() != RolloutKind.RESTART
                        ? List.of()
                        : List.of(NextStep.forCaller(
                                "To plan a rollout for the remaining members",
                                buildRetryCommand(rollout, remaining, remote)
                                        .addFlag("--dry-run")
                                        .toString()));
            }
            case SUCCEEDED, PLANNED, INTERRUPTED -> List.of();
        };
    }

    /** Returns the command that repeats a rolling restart for the given members. */
    private static FollowUpCommand buildRetryCommand(RolloutView rollout, String members, RemoteSteps remote) {
        FollowUpCommand command = new FollowUpCommand(remote.command(List.of(remote.origin()), "rolling-restart"))
                .addOption("--members", members);
        if (rollout.ifRequired()) {
            command.addFlag("--if-required");
        }
        if (rollout.settleMillis() != OperationRequest.settleTime(null).toMillis()) {
            command.addOption(
                    "--settle",
                    BigDecimal.valueOf(rollout.settleMillis(), 3)
                                    .stripTrailingZeros()
                                    .toPlainString() + "s");
        }
        Stream.ofNullable(rollout.overrides())
                .flatMap(List::stream)
                .forEach(gate -> command.addOption("--override", gate));
        return command.addOption("--reason", rollout.reason());
    }

    private static String formatMemberName(RolloutMemberView member) {
        return member.name().isEmpty() ? member.id() : NextStep.sanitizeName(member.name());
    }

    private static String formatMemberNames(List<RolloutMemberView> members) {
        return members.stream().map(RolloutFormatter::formatMemberName).sorted().collect(Collectors.joining(", "));
    }

    private static String formatSymbol(RolloutMemberState state) {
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
            case PAUSED, FAILED, ABORTED, INTERRUPTED -> Color.RED;
            case SUCCEEDED -> Color.GREEN;
        };
    }
}
