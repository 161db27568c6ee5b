package io.etcdagent.ctl.restore;

import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.RestorePreview;
import java.util.List;

/** The agent of one listed host. Every call has a timeout, and retries what a restart of the agent would fail. */
public interface Host {

    /** Returns the name of the host on the command line. */
    String name();

    /** Runs a health check. */
    HealthReport health() throws HostException;

    /** Copies the operator's file that the request names to this host, for the operations with the request's ID. */
    Copy upload(OperationRequest request) throws HostException, InterruptedException;

    /** A file on the host. The agent also deletes it if the connection ends, or the agent restarts. */
    @FunctionalInterface
    interface Copy {
        void delete();
    }

    /** Returns what the request would do to the keys. Never throws, because a restore must not depend on it. */
    RestorePreview preview(OperationRequest request);

    /** Starts an operation at most once. After an exception, it may have been started nevertheless. */
    OperationView submit(OperationRequest request) throws HostException, InterruptedException;

    /** Waits until the operation has ended, and returns its final state. */
    OperationView await(OperationView operation) throws HostException, InterruptedException;

    /** Returns the steps of this host's agent in the form in which they work on the operator's machine. */
    List<NextStep> adapt(List<NextStep> steps);
}
