package io.etcdagent.simulation.etcd;

/** Thrown when a member cannot execute a request yet, for example without a quorum. The request stays pending. */
public final class StalledException extends Exception {
    private static final long serialVersionUID = 1;

    StalledException() {
        super(null, null, false, false);
    }
}
