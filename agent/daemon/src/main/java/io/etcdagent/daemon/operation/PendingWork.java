package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.cluster.assessment.Assessment.Intent;
import io.etcdagent.daemon.cluster.coordination.MemberState;
import io.etcdagent.daemon.cluster.view.ConfiguredMember;
import io.etcdagent.daemon.operation.member.LocalEtcd;
import io.etcdagent.protocol.Notice;
import java.util.Optional;

/** The work that is pending on this node while no operation is running. It determines which requests are accepted. */
public sealed interface PendingWork {

    Notice notice();

    /** Returns the notice as one line, or empty if nothing is pending. */
    default Optional<String> message() {
        return this instanceof None ? Optional.empty() : Optional.of(notice().text());
    }

    default Intent intent() {
        if (this instanceof Cleanup) {
            return Intent.OPERATING;
        }
        if (this instanceof Owned) {
            return Intent.AWAIT_OWNER;
        }
        return this instanceof Unfinished unfinished ? Intent.of(unfinished.state()) : Intent.NONE;
    }

    /** Returns whether the last pass of crash recovery has left the member in this state. */
    default boolean is(MemberState expected) {
        return this instanceof Unfinished unfinished && unfinished.state() == expected;
    }

    /** Nothing is pending. All requests are accepted. */
    record None() implements PendingWork {
        @Override
        public Notice notice() {
            return Notice.of("No work is pending.");
        }
    }

    /**
     * The local member has not responded since the agent started, or it was removed from the cluster. The first
     * response usually arrives within a second. Only membership changes for this member are accepted.
     */
    record MemberUnknown(Notice notice) implements PendingWork {
        public MemberUnknown() {
            this(Notice.of("The local etcd has not responded yet, so its member ID is unknown."));
        }

        /** Returns the pending work with the best explanation that this host has. */
        public static MemberUnknown of(LocalEtcd localEtcd) {
            Optional<String> reason = localEtcd
                    .identity()
                    .describeCopy()
                    .or(() -> localEtcd
                            .configuredMember()
                            .flatMap(ConfiguredMember::lastKnownId)
                            .map(id -> "This host is not a member of the cluster."));
            return reason.map(Notice::of).map(MemberUnknown::new).orElseGet(MemberUnknown::new);
        }
    }

    /**
     * An operation is being cleaned up, or its cleanup is blocked. No request is accepted.
     *
     * @param done whether the cleanup has succeeded, so that requests only need to wait for the next pass of crash
     *     recovery
     */
    record Cleanup(Notice notice, boolean done) implements PendingWork {

        public Cleanup(Notice notice) {
            this(notice, false);
        }

        public Cleanup(String summary) {
            this(Notice.of(summary));
        }
    }

    /** The member is stopped for a command whose client lives. */
    record Owned(Notice notice) implements PendingWork {}

    /** The member is in a state that the agent or an operator has yet to end. */
    record Unfinished(MemberState state, Notice notice) implements PendingWork {}
}
