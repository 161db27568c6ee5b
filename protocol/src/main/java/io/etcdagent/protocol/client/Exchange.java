package io.etcdagent.protocol.client;

import io.etcdagent.protocol.Routes;
import io.etcdagent.protocol.client.AgentUnreachableException.Reason;
import java.io.EOFException;
import java.io.FilterInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.time.Duration;
import java.util.Locale;
import org.apache.hc.core5.http.ClassicHttpRequest;
import org.apache.hc.core5.http.ClassicHttpResponse;
import org.apache.hc.core5.http.ContentLengthStrategy;
import org.apache.hc.core5.http.Header;
import org.apache.hc.core5.http.HttpException;
import org.apache.hc.core5.http.MessageConstraintException;
import org.apache.hc.core5.http.config.Http1Config;
import org.apache.hc.core5.http.impl.DefaultContentLengthStrategy;
import org.apache.hc.core5.http.impl.io.ChunkedInputStream;
import org.apache.hc.core5.http.impl.io.ContentLengthInputStream;
import org.apache.hc.core5.http.impl.io.DefaultHttpRequestWriter;
import org.apache.hc.core5.http.impl.io.DefaultHttpResponseParser;
import org.apache.hc.core5.http.impl.io.IdentityInputStream;
import org.apache.hc.core5.http.impl.io.SessionInputBufferImpl;
import org.apache.hc.core5.http.impl.io.SessionOutputBufferImpl;

/** One request and its answer, on a connection of its own. The head of the answer has arrived, the body may not. */
final class Exchange implements AutoCloseable {

    private static final int BUFFER_SIZE = 8 * 1024;
    private static final Http1Config LIMITS = Http1Config.custom()
            .setMaxLineLength(BUFFER_SIZE)
            .setMaxHeaderCount(64)
            .setMaxEmptyLineCount(1)
            .build();

    private final Transport transport;
    private final Connection connection;
    private final ClassicHttpResponse response;
    private final long length;
    private final InputStream body;

    /**
     * Sends a request and receives the head of the answer.
     *
     * @param connection closed together with the exchange, or if this fails
     * @param json the body, empty for none
     */
    Exchange(Transport transport, Connection connection, ClassicHttpRequest request, byte[] json)
            throws AgentException {
        this.transport = transport;
        this.connection = connection;
        InputStream in = connection.in();
        SessionInputBufferImpl buffer = new SessionInputBufferImpl(BUFFER_SIZE, BUFFER_SIZE);
        try {
            send(request, json, connection.out());
            ClassicHttpResponse parsed = new DefaultHttpResponseParser(LIMITS).parse(buffer, in);
            if (parsed == null) {
                throw new EOFException();
            }
            this.response = parsed;
            this.length = DefaultContentLengthStrategy.INSTANCE.determineLength(parsed);
            this.body = body(length, buffer, in);
        } catch (HttpException | IOException e) {
            connection.close();
            throw failure(e, transport.earlyCloseReason());
        }
    }

    private static void send(ClassicHttpRequest request, byte[] json, OutputStream out) throws HttpException {
        request.addHeader("Host", "localhost");
        request.addHeader("Connection", "close");
        if (json.length > 0) {
            request.addHeader("Content-Type", Routes.JSON);
            request.addHeader("Content-Length", json.length);
        }
        SessionOutputBufferImpl buffer = new SessionOutputBufferImpl(BUFFER_SIZE);
        try {
            new DefaultHttpRequestWriter().write(request, buffer, out);
            buffer.write(json, out);
            buffer.flush(out);
        } catch (IOException e) {
            // An agent that refuses a request may close the connection early, but its answer says why. It is read next.
            return;
        }
    }

    private static InputStream body(long length, SessionInputBufferImpl buffer, InputStream in) {
        if (length == ContentLengthStrategy.CHUNKED) {
            return new ChunkedInputStream(buffer, in, LIMITS);
        }
        return length == ContentLengthStrategy.UNDEFINED
                ? new IdentityInputStream(buffer, in)
                : new ContentLengthInputStream(buffer, in, length);
    }

    int status() {
        return response.getCode();
    }

    /** The answer's media type without its parameters; empty if it names none. */
    String mediaType() {
        Header header = response.getFirstHeader("Content-Type");
        return header == null ? "" : header.getValue().split(";", 2)[0].strip().toLowerCase(Locale.ROOT);
    }

    /** How many bytes the body has; negative if the head does not say. */
    long length() {
        return length;
    }

    /** The body, which must arrive before the deadline of the connection. */
    InputStream body() {
        return body;
    }

    /**
     * The body, which may take any time. A read fails only if nothing arrives for the time {@code idle}. While nobody
     * reads, no time limit applies.
     */
    InputStream body(Duration idleTimeout) {
        connection.setTimeout(Connection.NO_TIMEOUT);
        return new FilterInputStream(body) {
            @Override
            public int read(byte[] target, int offset, int length) throws IOException {
                connection.setTimeout(idleTimeout);
                try {
                    return in.read(target, offset, length);
                } finally {
                    connection.setTimeout(Connection.NO_TIMEOUT);
                }
            }
        };
    }

    /** Closes the connection; a read in another thread fails. */
    @Override
    public void close() {
        connection.close();
    }

    /** Turns a failure to read the body into one that says what is wrong with the agent. */
    AgentException failure(IOException failure) {
        return failure(failure, Reason.CONNECTION_LOST);
    }

    /** @param disconnectReason the reason to report if the connection was lost */
    private AgentException failure(Exception failure, Reason disconnectReason) {
        if (connection.hasTimedOut()) {
            return new AgentUnreachableException(Reason.TIMED_OUT, transport.name(), null);
        }
        if (failure instanceof HttpException || failure instanceof MessageConstraintException) {
            return new AgentProtocolException(
                    "what answers at " + transport.name() + " is not an etcd-agent: " + failure.getMessage(), failure);
        }
        // If the connection was lost, the message of the HTTP library does not help an operator.
        return new AgentUnreachableException(
                disconnectReason, transport.name(), disconnectReason == Reason.CONNECTION_LOST ? null : failure);
    }

    /** @param problem what the agent did wrong, as the end of a sentence that begins with the agent */
    AgentProtocolException protocolError(String problem) {
        return new AgentProtocolException("the agent at " + transport.name() + ' ' + problem, null);
    }
}
