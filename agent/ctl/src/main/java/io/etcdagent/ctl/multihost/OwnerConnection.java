package io.etcdagent.ctl.multihost;

import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.client.AgentClient;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.EventStream;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/** Keeps the stream open by which the agent knows that the owner of a maintenance lives. */
final class OwnerConnection implements AutoCloseable {

    private static final Duration RETRY_DELAY = Duration.ofMillis(500);

    /** Far longer than the interval of the agent's heartbeats. */
    private static final Duration IDLE_TIMEOUT = Duration.ofMinutes(2);

    private final AgentClient client;
    private final String requestId;
    private final CountDownLatch closed = new CountDownLatch(1);
    private volatile Optional<EventStream<OperationEvent>> stream = Optional.empty();

    private OwnerConnection(AgentClient client, String requestId) {
        this.client = client;
        this.requestId = requestId;
    }

    /** Returns after the first attempt, so that the agent knows the owner before the member is stopped. */
    static OwnerConnection open(AgentClient client, String requestId) {
        OwnerConnection connection = new OwnerConnection(client, requestId);
        connection.connect();
        Thread thread = new Thread(connection::keepOpen, "owner");
        thread.setDaemon(true);
        thread.start();
        return connection;
    }

    private void connect() {
        try {
            stream = Optional.of(client.connectOwner(requestId, IDLE_TIMEOUT));
        } catch (AgentException e) {
            // The command may be restarting the agent. The requests that matter report a lasting failure.
            stream = Optional.empty();
        }
    }

    private void keepOpen() {
        try {
            while (closed.getCount() > 0) {
                stream.ifPresent(OwnerConnection::awaitEnd);
                if (!closed.await(RETRY_DELAY.toMillis(), TimeUnit.MILLISECONDS)) {
                    connect();
                }
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } finally {
            close();
        }
    }

    private static void awaitEnd(EventStream<OperationEvent> open) {
        try (open) {
            open.next();
        } catch (AgentException ignored) {
            // The caller connects again.
        }
    }

    @Override
    public void close() {
        closed.countDown();
        stream.ifPresent(EventStream::close);
    }
}
