package io.etcdagent.daemon.health.diagnosis;

import io.etcdagent.protocol.DiagnosisId;
import java.util.HashSet;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;

/**
 * The expected result of a {@link FailureScenario}.
 *
 * @param exitStatuses the acceptable exit statuses of etcd; empty if it keeps running
 * @param outputPattern a pattern that etcd's output must contain
 * @param cause the expected diagnosis
 */
record ExpectedOutcome(Set<Integer> exitStatuses, Pattern outputPattern, Optional<ExpectedCause> cause) {

    /**
     * An expected diagnosis.
     *
     * @param recoverable whether a recovery must be recommended
     * @param quotesLog whether the finding must quote a line that matches the output pattern
     */
    record ExpectedCause(DiagnosisId id, boolean recoverable, boolean quotesLog) {}

    static ExpectedOutcome exits(int status, String outputPattern) {
        return new ExpectedOutcome(Set.of(status), Pattern.compile(outputPattern), Optional.empty());
    }

    /** Accepts an additional exit status. The status may depend on which part of etcd shuts down first. */
    ExpectedOutcome orExits(int status) {
        Set<Integer> statuses = new HashSet<>(exitStatuses);
        statuses.add(status);
        return new ExpectedOutcome(Set.copyOf(statuses), outputPattern, cause);
    }

    static ExpectedOutcome keepsRunning(String outputPattern) {
        return new ExpectedOutcome(Set.of(), Pattern.compile(outputPattern), Optional.empty());
    }

    ExpectedOutcome diagnosedAs(DiagnosisId id) {
        return withCause(new ExpectedCause(id, false, true));
    }

    ExpectedOutcome diagnosedAsRecoverable(DiagnosisId id) {
        return withCause(new ExpectedCause(id, true, true));
    }

    ExpectedOutcome diagnosedWithoutLogAs(DiagnosisId id) {
        return withCause(new ExpectedCause(id, false, false));
    }

    ExpectedOutcome diagnosedWithoutLogAsRecoverable(DiagnosisId id) {
        return withCause(new ExpectedCause(id, true, false));
    }

    private ExpectedOutcome withCause(ExpectedCause expected) {
        return new ExpectedOutcome(exitStatuses, outputPattern, Optional.of(expected));
    }
}
