package io.etcdagent.protocol.client;

import io.etcdagent.protocol.json.MalformedMessageException;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Optional;
import org.apache.hc.core5.http.MessageConstraintException;
import org.apache.hc.core5.http.impl.io.SessionInputBufferImpl;
import org.apache.hc.core5.util.CharArrayBuffer;

/** A stream of JSON lines, such as the events of an operation. Only one thread may read from it. */
public final class EventStream<T extends Record> implements AutoCloseable {

    private static final int BUFFER_SIZE = 64 * 1024;

    private final Exchange exchange;
    private final LineParser<T> parser;
    private final InputStream body;
    private final SessionInputBufferImpl lines;
    private volatile boolean closed;

    interface LineParser<T> {
        T parse(byte[] line) throws MalformedMessageException;
    }

    EventStream(Exchange exchange, LineParser<T> parser, Duration idleTimeout, int maxLineBytes) {
        this.exchange = exchange;
        this.parser = parser;
        this.body = exchange.body(idleTimeout);
        this.lines = new SessionInputBufferImpl(BUFFER_SIZE, maxLineBytes);
    }

    /**
     * Blocks until the next event arrives.
     *
     * @return the event, or empty if the stream has ended or was closed
     * @throws AgentUnreachableException if the connection is lost or the idle timeout expires
     * @throws AgentProtocolException if a line is malformed
     */
    public Optional<T> next() throws AgentException {
        // The buffer maps each byte to one char, so ISO-8859-1 restores the original bytes.
        CharArrayBuffer line = new CharArrayBuffer(256);
        try {
            while (line.isEmpty()) {
                if (lines.readLine(line, body) < 0 || closed) {
                    return Optional.empty();
                }
            }
            return Optional.of(parser.parse(line.toString().getBytes(StandardCharsets.ISO_8859_1)));
        } catch (MessageConstraintException | MalformedMessageException e) {
            throw exchange.protocolError(String.valueOf(e.getMessage()), e);
        } catch (IOException e) {
            if (closed) {
                return Optional.empty();
            }
            throw exchange.failure(e);
        }
    }

    /** Closes the stream. Idempotent, and safe to call while another thread is blocked in {@link #next}. */
    @Override
    public void close() {
        closed = true;
        exchange.close();
    }
}
