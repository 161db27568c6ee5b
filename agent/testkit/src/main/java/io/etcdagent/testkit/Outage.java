package io.etcdagent.testkit;

import java.time.Duration;
import java.util.Optional;

/**
 * A time during which a member did not serve clients. It begins when the member's etcd receives a signal, or when it
 * ends without one. It lasts until an etcd of this member serves clients again. Times are relative to the beginning of
 * the observation.
 *
 * @param end empty while the outage lasts
 */
public record Outage(String member, Cause cause, Duration start, Optional<Duration> end) {

    /** Who ended etcd, according to its log and to what the test announced. */
    public enum Cause {
        /** Its log shows a SIGTERM, which the test never sends. */
        AGENT,
        /** The test announced that it would kill it. */
        TEST,
        /** It ended by itself, or by a SIGKILL that nobody announced. */
        UNEXPLAINED
    }

    /** Whether an agent caused it. An outage that nothing explains counts as caused by an agent. */
    public boolean isPlanned() {
        return cause != Cause.TEST;
    }

    /**
     * Whether this outage began while another member was down. A member that returns at the same moment is not down any
     * more.
     */
    public boolean startedDuring(Outage other) {
        return !member.equals(other.member)
                && other.start.compareTo(start) <= 0
                && (other.end.isEmpty() || start.compareTo(other.end.get()) < 0);
    }
}
