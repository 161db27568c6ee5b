package io.etcdagent.daemon.operation;

import io.etcdagent.daemon.cluster.assessment.Assessment.Intent;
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
        if (this instanceof Maintenance) {
            return Intent.KEEP_STOPPED;
        }
        return this instanceof MemberUnhealthy ? Intent.KEEP_RUNNING : Intent.NONE;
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

    /**
     * The member is unhealthy after an operation, or its recovery is waiting for a quorum. The agent keeps retrying.
     * Only membership changes for this member are accepted.
     */
    record MemberUnhealthy(Notice notice) implements PendingWork {
        public MemberUnhealthy(String summary) {
            this(Notice.of(summary));
        }
    }

    /**
     * The member is stopped for maintenance, holds the reboot lock, or is kept stopped because starting it is unsafe.
     * Only starts, guarded stops and membership changes for this member are accepted.
     *
     * @param guarded whether systemd stops and starts etcd, in which case the maintenance ends automatically
     */
    record Maintenance(Notice notice, boolean guarded) implements PendingWork {

        public Maintenance(Notice notice) {
            this(notice, false);
        }
    }
}
