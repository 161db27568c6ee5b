package io.etcdagent.daemon.diagnosis;

import java.util.HashSet;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;

/**
 * The expected result of a provocation.
 *
 * @param exitStatuses the possible exit statuses of etcd, usually one; empty if it keeps running
 * @param outputPattern what etcd prints by then
 * @param cause what the diagnosis must name
 */
record ExpectedOutcome(Set<Integer> exitStatuses, Pattern outputPattern, Optional<ExpectedCause> cause) {

    /**
     * The correct diagnosis.
     *
     * @param id the failure's id
     * @param recoverable whether replacing the member is the solution
     * @param quotesLog whether a line that matches {@link ExpectedOutcome#outputPattern} is the evidence; otherwise the failure shows
     *     elsewhere
     */
    record ExpectedCause(String id, boolean recoverable, boolean quotesLog) {}

    /** etcd exits with a status, and prints something. */
    static ExpectedOutcome exits(int status, String outputPattern) {
        return new ExpectedOutcome(Set.of(status), Pattern.compile(outputPattern), Optional.empty());
    }

    /** The exit status depends on which part of etcd ends first. */
    ExpectedOutcome orExits(int status) {
        Set<Integer> statuses = new HashSet<>(exitStatuses);
        statuses.add(status);
        return new ExpectedOutcome(Set.copyOf(statuses), outputPattern, cause);
    }

    /** etcd prints something and keeps running. */
    static ExpectedOutcome keepsRunning(String outputPattern) {
        return new ExpectedOutcome(Set.of(), Pattern.compile(outputPattern), Optional.empty());
    }

    /** The expected line is the evidence. */
    ExpectedOutcome diagnosedAs(String id) {
        return withCause(new ExpectedCause(id, false, true));
    }

    /** The expected line is the evidence, and replacing the member is the solution. */
    ExpectedOutcome diagnosedAsRecoverable(String id) {
        return withCause(new ExpectedCause(id, true, true));
    }

    /** The log is only a hint. The evidence is elsewhere. */
    ExpectedOutcome diagnosedWithoutLogAs(String id) {
        return withCause(new ExpectedCause(id, false, false));
    }

    /** The disk is the evidence, and replacing the member is the solution. */
    ExpectedOutcome diagnosedWithoutLogAsRecoverable(String id) {
        return withCause(new ExpectedCause(id, true, false));
    }

    private ExpectedOutcome withCause(ExpectedCause expected) {
        return new ExpectedOutcome(exitStatuses, outputPattern, Optional.of(expected));
    }
}
