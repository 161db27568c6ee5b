package io.etcdagent.daemon.operation.member;

import io.etcdagent.protocol.GateView;

/** Thrown when etcd is not started because the start would endanger the cluster or its data. Retrying does not help. */
public final class UnsafeStartException extends Exception {

    private static final long serialVersionUID = 1;

    private final transient GateView gate;

    UnsafeStartException(GateView gate) {
        this.gate = gate;
    }

    /** Returns the failed {@code preflight} gate. */
    public GateView gate() {
        return gate;
    }

    /** Returns the cause, followed by the manual remedy. The gate has the commands. */
    @Override
    public String getMessage() {
        return gate.evidence() + (gate.remedy() == null ? "" : " " + gate.remedy());
    }
}
