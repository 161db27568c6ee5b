package io.etcdagent.protocol.client;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;

/**
 * A file that an agent has received. The agent keeps its copy while this connection is open, so it is deleted even if
 * this process is killed.
 */
public final class Upload implements AutoCloseable {

    private final Exchange exchange;

    Upload(Exchange exchange) {
        this.exchange = exchange;
        InputStream heartbeats = exchange.body(Connection.NO_TIMEOUT);
        // The agent disconnects a client that does not read.
        Thread reader = new Thread(() -> discard(heartbeats), "upload-heartbeats");
        reader.setDaemon(true);
        reader.start();
    }

    private static void discard(InputStream heartbeats) {
        try {
            heartbeats.transferTo(OutputStream.nullOutputStream());
        } catch (IOException ignored) {
            // The agent refuses an operation whose copy is gone.
        }
    }

    /** Lets the agent delete the copy, as soon as no operation uses it. */
    @Override
    public void close() {
        exchange.close();
    }
}
