package io.etcdagent.daemon.operation.engine;

import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.protocol.OperationView;
import java.time.Duration;

/** An incident log that records nothing. */
final class NoIncidents implements IncidentLog {

    @Override
    public void onOperation(OperationView operation) {}

    @Override
    public void await(Time.Signal signal) throws InterruptedException {
        signal.await(Duration.ofHours(1));
    }

    @Override
    public void flush(boolean stopping) {}
}
