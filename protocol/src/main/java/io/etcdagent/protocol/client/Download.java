package io.etcdagent.protocol.client;

import java.io.IOException;
import java.io.InputStream;
import java.time.Duration;

/** Bytes from an agent, as they arrive. Only one thread may read them. */
public final class Download implements AutoCloseable {

    private final Exchange exchange;
    private final InputStream body;

    Download(Exchange exchange, Duration idleTimeout) {
        this.exchange = exchange;
        this.body = exchange.body(idleTimeout);
    }

    /** The total number of bytes, as the agent announced it; negative if it did not. */
    public long contentLength() {
        return exchange.length();
    }

    /**
     * Waits for the next bytes.
     *
     * @return how many bytes were written to the beginning of the array; -1 after the last one
     * @throws AgentUnreachableException if the connection is lost before the end, or if nothing arrives within the idle limit
     */
    public int read(byte[] buffer) throws AgentException {
        try {
            return body.read(buffer);
        } catch (IOException e) {
            throw exchange.failure(e);
        }
    }

    @Override
    public void close() {
        exchange.close();
    }
}
