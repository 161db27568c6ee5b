package io.etcdagent.testkit;

import java.time.Duration;
import java.util.Optional;

/**
 * A period in which a member did not serve clients. It starts when etcd receives a signal or exits without one, and
 * ends when the member serves clients again. Times are relative to the start of the observer.
 *
 * @param end empty while the outage is ongoing
 */
public record Outage(String member, Cause cause, Duration start, Optional<Duration> end) {

    /** The cause of an outage, derived from etcd's log and the kills that the test declared. */
    public enum Cause {
        /** etcd logged a SIGTERM. Tests never send that signal, so it came from an agent. */
        AGENT,
        /** The test killed etcd, and declared the kill to the observer beforehand. */
        TEST,
        /** etcd exited on its own or was killed by a SIGKILL that the test did not declare. */
        UNEXPLAINED
    }

    /**
     * Returns whether the outage is attributed to an agent. Unexplained outages are conservatively treated as planned.
     */
    public boolean isPlanned() {
        return cause != Cause.TEST;
    }

    /**
     * Returns whether this outage started during another member's outage, whose end time is exclusive.
     */
    public boolean startedDuring(Outage other) {
        return !member.equals(other.member)
                && other.start.compareTo(start) <= 0
                && (other.end.isEmpty() || start.compareTo(other.end.get()) < 0);
    }
}
