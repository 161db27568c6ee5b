package io.etcdagent.daemon.operation;

import io.etcdagent.protocol.GateView;
import java.util.Objects;

/** etcd was not started, because its start would harm the cluster or its data (S6). Retrying does not help. */
public final class HarmfulStartException extends Exception {

    private static final long serialVersionUID = 1;

    private final transient GateView gate;

    HarmfulStartException(GateView gate) {
        super(gate.evidence() + " " + gate.remedy());
        this.gate = gate;
    }

    /** The failed gate {@code next-start}. */
    GateView gate() {
        return gate;
    }

    /** The cause and the remedy, without a final period; never null. */
    @Override
    public String getMessage() {
        return Objects.requireNonNull(super.getMessage());
    }
}
