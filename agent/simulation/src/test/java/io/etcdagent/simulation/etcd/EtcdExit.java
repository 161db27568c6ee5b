package io.etcdagent.simulation.etcd;

/**
 * The reason that etcd exited on its own.
 *
 * @param message etcd's error message
 */
public record EtcdExit(Cause cause, String message) {

    /** The reasons for an exit, with the exit status of etcd 3.5. */
    enum Cause {
        PORT_IN_USE(1),
        START_BLOCKED(1),
        DISK_FULL(1),
        WAL_CORRUPT(1),
        /** The member's name and peer URL are not in {@code --initial-cluster}. */
        NOT_IN_INITIAL_CLUSTER(1),
        ALREADY_BOOTSTRAPPED(1),
        PEERS_UNREACHABLE(1),
        INITIAL_CLUSTER_MISMATCH(1),
        VERSION_TOO_OLD(1),
        /** The member's log ends before the leader's match index for it. */
        LOG_BEHIND(2),
        /** {@code --force-new-cluster} was used on a learner. */
        NO_VOTERS(2),
        REMOVED(0);

        private final int status;

        Cause(int status) {
            this.status = status;
        }
    }

    public int status() {
        return cause.status;
    }
}
