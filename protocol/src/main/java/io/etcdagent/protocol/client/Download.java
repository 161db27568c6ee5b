package io.etcdagent.protocol.client;

import io.etcdagent.protocol.Routes;
import java.io.IOException;
import java.io.InputStream;
import java.time.Duration;
import java.util.OptionalLong;

/** A streamed binary response. Only one thread may read from it. */
public final class Download implements AutoCloseable {

    private final Exchange exchange;
    private final InputStream body;

    Download(Exchange exchange, Duration idleTimeout) {
        this.exchange = exchange;
        this.body = exchange.body(idleTimeout);
    }

    /** Returns the Content-Length, or a negative value if it is unknown. */
    public long contentLength() {
        return exchange.length();
    }

    /** See {@link Routes#CONFIRMED_REVISION}. */
    public OptionalLong confirmedRevision() {
        return exchange.header(Routes.CONFIRMED_REVISION).stream()
                .filter(value -> value.matches("\\d{1,18}"))
                .mapToLong(Long::parseLong)
                .findFirst();
    }

    /**
     * Blocks until data is available and reads it into the buffer.
     *
     * @return the number of bytes read, or -1 at the end of the stream
     * @throws AgentUnreachableException if the connection is lost or the idle timeout expires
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
