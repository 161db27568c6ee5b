package io.etcdagent.simulation.etcd;

import io.etcdagent.daemon.etcd.client.EtcdException.Kind;

/** Thrown when etcd rejects a request without changing anything. The messages match those of a real etcd. */
public final class RejectedException extends Exception {
    private static final long serialVersionUID = 1;

    private final Kind kind;

    RejectedException(Kind kind, String message) {
        super("etcdserver: " + message, null, false, false);
        this.kind = kind;
    }

    static RejectedException refused(String message) {
        return new RejectedException(Kind.REFUSED, message);
    }

    Kind kind() {
        return kind;
    }
}
