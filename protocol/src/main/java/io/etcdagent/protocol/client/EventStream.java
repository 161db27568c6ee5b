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

/**
 * The lines of an answer, such as the events of an operation, one by one as they arrive. Only one thread may read them.
 */
public final class EventStream<T extends Record> implements AutoCloseable {

    private static final int BUFFER_SIZE = 64 * 1024;

    private final Exchange exchange;
    private final LineParser<T> parser;
    private final InputStream body;
    private final SessionInputBufferImpl lines;
    private volatile boolean closed;

    /** Turns a line into a message. */
    interface LineParser<T> {
        T read(byte[] line) throws MalformedMessageException;
    }

    /** @param maxLineBytes bytes that a line may have */
    EventStream(Exchange exchange, LineParser<T> parser, Duration idleTimeout, int maxLineBytes) {
        this.exchange = exchange;
        this.parser = parser;
        this.body = exchange.body(idleTimeout);
        this.lines = new SessionInputBufferImpl(BUFFER_SIZE, maxLineBytes);
    }

    /**
     * Waits for the next event.
     *
     * @return empty if the agent has ended the stream, or if it was closed here
     * @throws AgentUnreachableException if the connection is lost, or if nothing arrives within the idle limit
     * @throws AgentProtocolException if a line is no event
     */
    public Optional<T> next() throws AgentException {
        // Each character is one byte, whatever the encoding of the line.
        CharArrayBuffer line = new CharArrayBuffer(256);
        try {
            while (line.isEmpty()) {
                if (lines.readLine(line, body) < 0 || closed) {
                    return Optional.empty();
                }
            }
            return Optional.of(parser.read(line.toString().getBytes(StandardCharsets.ISO_8859_1)));
        } catch (MessageConstraintException | MalformedMessageException e) {
            throw exchange.protocolError("sent a line that cannot be read: " + e.getMessage());
        } catch (IOException e) {
            if (closed) {
                return Optional.empty();
            }
            throw exchange.failure(e);
        }
    }

    /** Ends the stream. Any thread may call this, more than once, and while another waits for the next event. */
    @Override
    public void close() {
        closed = true;
        exchange.close();
    }
}
