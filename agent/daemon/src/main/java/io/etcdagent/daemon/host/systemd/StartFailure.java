package io.etcdagent.daemon.host.systemd;

import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * systemd's reason for not having run etcd.
 *
 * @param error the reason, unless the exit status of the main process tells it
 * @param detail which required unit or which command has failed, and how. It omits the arguments, which may be secret
 * @param logLine systemd's message in the journal, which is as untrusted as etcd's log
 * @param requirement the required unit, if that is the reason
 */
public record StartFailure(
        Optional<OsError> error,
        Optional<String> detail,
        Optional<String> logLine,
        Optional<UnmetRequirement> requirement) {

    public static final StartFailure NONE = new StartFailure(Optional.empty(), Optional.empty(), Optional.empty());

    private static final int SIGTERM = 15;

    private static final Pattern FAILED_COMMAND = Pattern.compile(
            "\\{ path=(\\S+) .* ; ignore_errors=no ; .* ; code=(exited|killed|dumped) ; status=([1-9]\\d{0,2})\\S* }");
    private static final Pattern COMMAND_WITHOUT_STATUS =
            Pattern.compile(" ; ignore_errors=no ; .* ; code=\\(null\\) ; ");
    private static final Pattern FAILED_CONTROL_PROCESS = Pattern.compile("\\S+: Control process exited, code=exited");
    private static final Pattern FAILED_STEP = Pattern.compile("\\S+: Failed (?:at step |to (?:run|spawn) ').*(: .+)");
    private static final Pattern SKIPPED =
            Pattern.compile("(?<dependency>Dependency failed for |\\S+: Job \\S+/start failed with result 'dependency')"
                    + "|(?<assertion>Assertion failed for |\\S+: Job \\S+/start failed with result 'assert')"
                    + "|Condition check resulted in |[^{\"]* skipped(?: because|, unmet condition)");

    private StartFailure(Optional<OsError> error, Optional<String> detail, Optional<String> logLine) {
        this(error, detail, logLine, Optional.empty());
    }

    static StartFailure of(UnmetRequirement unmet) {
        return new StartFailure(
                Optional.of(unmet.error()),
                Optional.of("its unit requires " + unmet.description()),
                Optional.empty(),
                Optional.of(unmet));
    }

    /**
     * Returns the reason. The journal is quoted only as far as it fits the state, because it also has earlier starts.
     *
     * @param before the values of ExecStartPre, as printed by {@code systemctl show}
     * @param after those of ExecStartPost
     * @param journal the last lines of the unit's log, oldest first
     */
    public static StartFailure of(UnitState state, List<String> before, List<String> after, List<String> journal) {
        String last = journal.isEmpty() ? "" : journal.get(journal.size() - 1);
        Matcher skipped = SKIPPED.matcher(last);
        if (skipped.lookingAt()) {
            OsError check = skipped.group("assertion") != null ? OsError.ASSERTION : OsError.CONDITION;
            OsError reason = skipped.group("dependency") != null ? OsError.DEPENDENCY : check;
            return new StartFailure(Optional.of(reason), Optional.empty(), Optional.of(last));
        }
        if (state.result() == ServiceResult.SUCCESS) {
            return NONE;
        }
        // If etcd has exited by itself, a failure of the commands after it is only a consequence.
        boolean stoppedBySystemd =
                state.result() == ServiceResult.EXIT_CODE && (state.exitStatus() == 0 || state.exitStatus() == SIGTERM);
        Optional<StartFailure> failed = findFailedCommand(OsError.START_PRE, before, state, journal);
        if (failed.isEmpty() && stoppedBySystemd) {
            failed = findFailedCommand(OsError.START_POST, after, state, journal)
                    .or(() -> findFailedControlProcess(before, after, journal));
        }
        if (failed.isPresent() || (state.result() != ServiceResult.RESOURCES && !isSetupStatus(state.exitStatus()))) {
            return failed.orElse(NONE);
        }
        Optional<String> step = findFailedStep(journal);
        return new StartFailure(
                step.filter(line -> line.contains(": Failed to load environment files"))
                        .map(line -> OsError.ENVIRONMENT_FILE),
                Optional.empty(),
                step);
    }

    private static Optional<StartFailure> findFailedCommand(
            OsError error, List<String> commands, UnitState state, List<String> journal) {
        for (String command : commands) {
            Matcher failed = FAILED_COMMAND.matcher(command);
            if (failed.matches()) {
                int status = Integer.parseInt(failed.group(3));
                String directive = error == OsError.START_PRE ? "ExecStartPre=" : "ExecStartPost=";
                return Optional.of(new StartFailure(
                        Optional.of(error),
                        Optional.of(directive + failed.group(1) + describeEnd(state, failed.group(2), status)),
                        isSetupStatus(status) ? findFailedStep(journal) : Optional.empty()));
            }
        }
        return Optional.empty();
    }

    /**
     * Finds a failed command in the journal, because a daemon-reload erases its status. The journal does not name the
     * directive, so the unit must have only one of the two.
     */
    private static Optional<StartFailure> findFailedControlProcess(
            List<String> before, List<String> after, List<String> journal) {
        boolean mayBeBefore = before.stream().anyMatch(COMMAND_WITHOUT_STATUS.asPredicate());
        boolean mayBeAfter = after.stream().anyMatch(COMMAND_WITHOUT_STATUS.asPredicate());
        boolean startFailed = false;
        for (int i = journal.size() - 1; i >= 0 && !journal.get(i).startsWith("Starting "); i--) {
            String line = journal.get(i);
            startFailed |= line.startsWith("Failed to start ");
            if (startFailed
                    && mayBeBefore != mayBeAfter
                    && FAILED_CONTROL_PROCESS.matcher(line).lookingAt()) {
                OsError error = mayBeBefore ? OsError.START_PRE : OsError.START_POST;
                return Optional.of(new StartFailure(Optional.of(error), Optional.empty(), Optional.of(line)));
            }
        }
        return Optional.empty();
    }

    /** Returns whether an exit status is systemd's own (systemd.exec(5), "Process Exit Codes"). */
    public static boolean isSetupStatus(int status) {
        return status >= 200 && status < 250;
    }

    private static String describeEnd(UnitState state, String code, int status) {
        if (state.result() == ServiceResult.TIMEOUT) {
            return " timed out";
        }
        return (code.equals("exited") ? " exited with status " : " was killed by signal ") + status;
    }

    /** Returns the last failed step, or the line before it if that has the same error, because it names the object. */
    private static Optional<String> findFailedStep(List<String> journal) {
        for (int i = journal.size() - 1; i >= 0; i--) {
            Matcher step = FAILED_STEP.matcher(journal.get(i));
            if (step.matches()) {
                return Optional.of(journal.get(i > 0 && journal.get(i - 1).endsWith(step.group(1)) ? i - 1 : i));
            }
        }
        return Optional.empty();
    }
}
