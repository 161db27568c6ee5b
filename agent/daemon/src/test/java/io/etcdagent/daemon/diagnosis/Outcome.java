package io.etcdagent.daemon.diagnosis;

import java.util.HashSet;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;

/**
 * The expected result of a provocation.
 *
 * @param exits the possible exit statuses of etcd, usually one; empty if it keeps running
 * @param prints what etcd prints by then
 * @param cause what the diagnosis must name
 */
record Outcome(Set<Integer> exits, Pattern prints, Optional<Cause> cause) {

    /**
     * The correct diagnosis.
     *
     * @param id the failure's id
     * @param mended whether replacing the member is the solution
     * @param byLog whether a line that matches {@link Outcome#prints} is the evidence; otherwise the failure shows
     *     elsewhere
     */
    record Cause(String id, boolean mended, boolean byLog) {}

    /** etcd exits with a status, and prints something. */
    static Outcome ends(int status, String prints) {
        return new Outcome(Set.of(status), Pattern.compile(prints), Optional.empty());
    }

    /** The exit status depends on which part of etcd ends first. */
    Outcome orEnds(int status) {
        Set<Integer> either = new HashSet<>(exits);
        either.add(status);
        return new Outcome(Set.copyOf(either), prints, cause);
    }

    /** etcd prints something and keeps running. */
    static Outcome runs(String prints) {
        return new Outcome(Set.of(), Pattern.compile(prints), Optional.empty());
    }

    /** The expected line is the evidence. */
    Outcome means(String id) {
        return of(new Cause(id, false, true));
    }

    /** The expected line is the evidence, and replacing the member is the solution. */
    Outcome isMended(String id) {
        return of(new Cause(id, true, true));
    }

    /** The log is only a hint. The evidence is elsewhere. */
    Outcome meansElsewhere(String id) {
        return of(new Cause(id, false, false));
    }

    /** The disk is the evidence, and replacing the member is the solution. */
    Outcome isMendedWithoutLine(String id) {
        return of(new Cause(id, true, false));
    }

    private Outcome of(Cause expected) {
        return new Outcome(exits, prints, Optional.of(expected));
    }
}
