package io.etcdagent.simulation.etcd;

import org.jspecify.annotations.Nullable;

/**
 * A committed Raft entry, together with the state after applying it. Entries are immutable and linked to their
 * predecessors, so members and copies of their data share a log instead of copying it.
 */
public final class LogEntry {

    private final @Nullable LogEntry previous;
    private final long index;
    private final long term;
    private final ClusterState state;
    private final boolean write;

    private LogEntry(@Nullable LogEntry previous, long index, long term, ClusterState state, boolean write) {
        this.previous = previous;
        this.index = index;
        this.term = term;
        this.state = state;
        this.write = write;
    }

    /** Returns the log of a member that has the member list but has not received any entries. */
    static LogEntry empty(Membership membership) {
        return new LogEntry(null, 0, 0, ClusterState.initial(membership), false);
    }

    /** Returns the log of a new cluster, which has one entry for each member. */
    static LogEntry bootstrap(ClusterState state) {
        return new LogEntry(null, state.membership().members().size(), 1, state, false);
    }

    /**
     * Returns the next entry.
     *
     * @param isWrite whether its request is of a type that can change keys
     */
    LogEntry append(long newTerm, ClusterState newState, boolean isWrite) {
        return new LogEntry(this, index + 1, newTerm, newState, isWrite);
    }

    public long index() {
        return index;
    }

    long term() {
        return term;
    }

    public ClusterState state() {
        return state;
    }

    boolean isWrite() {
        return write;
    }

    /** Returns the entry at an earlier index, or the first entry if the index precedes it. */
    public LogEntry at(long pastIndex) {
        LogEntry entry = this;
        while (entry.index > pastIndex && entry.previous != null) {
            entry = entry.previous;
        }
        return entry;
    }

    /** Returns whether the other log contains this entry. The members of a new cluster create equal first entries. */
    public boolean isPrefixOf(LogEntry other) {
        LogEntry counterpart = other.at(index);
        return index == 0 || counterpart == this || (previous == null && counterpart.previous == null);
    }

    /** Returns whether a member with the other log can vote for one with this log (Raft paper, section 5.4.1). */
    boolean isAtLeastAsUpToDateAs(LogEntry other) {
        return term > other.term || (term == other.term && index >= other.index);
    }
}
