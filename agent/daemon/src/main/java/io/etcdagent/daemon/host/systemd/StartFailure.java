package io.etcdagent.daemon.host.systemd;

import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * systemd's reason for not having run etcd.
 *
 * @param command which ExecStartPre= has failed, and how. It omits the arguments, which may be secret
 * @param logLine systemd's message in the journal, which is as untrusted as etcd's log
 */
public record StartFailure(Optional<String> command, Optional<String> logLine) {

    public static final StartFailure NONE = new StartFailure(Optional.empty(), Optional.empty());

    private static final Pattern FAILED_COMMAND = Pattern.compile(
            "\\{ path=(\\S+) .* ; ignore_errors=no ; .* ; code=(exited|killed|dumped) ; status=([1-9]\\d{0,2})\\S* }");

    private static final Pattern FAILED_STEP = Pattern.compile("\\S+: Failed (?:at step |to (?:run|spawn) ').*(: .+)");

    private static final Pattern SKIPPED =
            Pattern.compile("Dependency failed for |Assertion failed for |\\S+: Job \\S+/start failed with result "
                    + "|Condition check resulted in |[^{\"]* skipped(?: because|, unmet condition)");

    /**
     * Returns the reason. The journal is quoted only as far as it fits the state, because it also has earlier starts.
     *
     * @param commands the values of ExecStartPre, as printed by {@code systemctl show}
     * @param journal the last lines of the unit's log, oldest first
     */
    public static StartFailure of(UnitState state, List<String> commands, List<String> journal) {
        if (state.result() == ServiceResult.SUCCESS) {
            Optional<String> last = journal.stream().reduce((first, second) -> second);
            return new StartFailure(
                    Optional.empty(), last.filter(line -> SKIPPED.matcher(line).lookingAt()));
        }
        Optional<Matcher> failed = commands.stream()
                .map(FAILED_COMMAND::matcher)
                .filter(Matcher::matches)
                .findFirst();
        int status = failed.map(match -> Integer.parseInt(match.group(3))).orElse(state.exitStatus());
        return new StartFailure(
                failed.map(match -> "ExecStartPre=" + match.group(1) + describeEnd(state, match.group(2), status)),
                isSetupStatus(status) || state.result() == ServiceResult.RESOURCES
                        ? findFailedStep(journal)
                        : Optional.empty());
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
