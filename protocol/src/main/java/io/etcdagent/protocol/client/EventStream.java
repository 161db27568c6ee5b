package io.etcdagent.protocol.client;

import io.etcdagent.protocol.json.MalformedMessageException;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.Optional;
import org.apache.hc.core5.http.MessageConstraintException;
import org.jspecify.annotations.Nullable;

/** A stream of JSON lines, such as the events of an operation. Only one thread may read from it. */
public final class EventStream<T extends Record> implements AutoCloseable {

    private static final int BUFFER_SIZE = 64 * 1024;

    private final Exchange exchange;
    private final LineParser<T> parser;
    private final InputStream body;
    private final int maxLineBytes;
    private final byte[] buffer = new byte[BUFFER_SIZE];

    /** The latest chunk with a char for each byte, because a string is searched much faster than an array. */
    private String chunk = "";

    private int position;
    private volatile boolean closed;

    interface LineParser<T> {
        T parse(byte[] line) throws MalformedMessageException;
    }

    EventStream(Exchange exchange, LineParser<T> parser, Duration idleTimeout, int maxLineBytes) {
        this.exchange = exchange;
        this.parser = parser;
        this.body = exchange.body(idleTimeout);
        this.maxLineBytes = maxLineBytes;
    }

    /**
     * Blocks until the next event arrives.
     *
     * @return the event, or empty if the stream has ended or was closed
     * @throws AgentUnreachableException if the connection is lost or the idle timeout expires
     * @throws AgentProtocolException if a line is malformed
     */
    public Optional<T> next() throws AgentException {
        try {
            byte[] line = readLine();
            while (line != null && line.length == 0) {
                line = readLine();
            }
            return line == null || closed ? Optional.empty() : Optional.of(parser.parse(line));
        } catch (MessageConstraintException | MalformedMessageException e) {
            throw exchange.protocolError(String.valueOf(e.getMessage()), e);
        } catch (IOException e) {
            if (closed) {
                return Optional.empty();
            }
            throw exchange.failure(e);
        }
    }

    /** Returns the next line without its line feed, or null at the end. */
    private byte @Nullable [] readLine() throws IOException {
        ByteArrayOutputStream start = new ByteArrayOutputStream(0);
        while (true) {
            int end = chunk.indexOf('\n', position);
            int from = position;
            int to = end < 0 ? chunk.length() : end;
            if (start.size() + to - from >= maxLineBytes) {
                throw new MessageConstraintException("Maximum line length limit exceeded");
            }
            position = to + 1;
            if (end >= 0 && start.size() == 0) {
                return Arrays.copyOfRange(buffer, from, to);
            }
            start.write(buffer, from, to - from);
            if (end >= 0) {
                return start.toByteArray();
            }
            int count = body.read(buffer, 0, buffer.length);
            chunk = new String(buffer, 0, Math.max(0, count), StandardCharsets.ISO_8859_1);
            position = 0;
            if (count < 0) {
                return start.size() == 0 ? null : start.toByteArray();
            }
        }
    }

    /** Closes the stream. Idempotent, and safe to call while another thread is blocked in {@link #next}. */
    @Override
    public void close() {
        closed = true;
        exchange.close();
    }
}
