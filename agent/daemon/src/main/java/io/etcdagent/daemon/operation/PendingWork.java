package io.etcdagent.daemon.operation;

/** What is still to be finished on this node while no operation runs. */
public sealed interface PendingWork {

    /** One line for an operator; empty if nothing is pending. */
    String words();

    /** Nothing is pending: every request is accepted. */
    record None() implements PendingWork {
        @Override
        public String words() {
            return "";
        }
    }

    /**
     * The member has not answered since the agent started, which usually lasts a second; only a recovery or a rebuild
     * is accepted.
     */
    record MemberUnknown() implements PendingWork {
        @Override
        public String words() {
            return "this agent does not know its own member yet";
        }
    }

    /** Something is being finished, or cannot be finished yet; until then no request is accepted. */
    record Cleanup(String words) implements PendingWork {}

    /**
     * The member is not healthy after an operation, or its recovery waits for a quorum. The agent keeps trying, and
     * accepts only a recovery or a rebuild.
     */
    record MemberUnhealthy(String words) implements PendingWork {}

    /** An explicit stop or a harmful start keeps the member down, or a reboot may; only a start, a recovery or a rebuild is
     * accepted. */
    record Maintenance(String words) implements PendingWork {}
}
