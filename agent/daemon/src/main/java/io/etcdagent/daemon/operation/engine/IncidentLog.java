package io.etcdagent.daemon.operation.engine;

import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.protocol.OperationView;

/** The history of incidents, which {@link OperationHistory} tells about operations and saves on its own thread. */
public interface IncidentLog {

    /** Notes the new state of an operation. Does not block. */
    void onOperation(OperationView operation);

    /** Blocks until the signal is raised, or until the next {@link #flush} is due. */
    void await(Time.Signal signal) throws InterruptedException;

    /** Saves what has changed, for the last time if the agent is {@code stopping}. */
    void flush(boolean stopping);
}
