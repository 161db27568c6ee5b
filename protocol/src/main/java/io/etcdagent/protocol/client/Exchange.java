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
import org.jspecify.annotations.Nullable;

/** One HTTP request and its response on a dedicated connection. The response body is read lazily. */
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
     * Sends the request and reads the response headers.
     *
     * @param connection the connection, which is closed with the exchange or if this constructor fails
     * @param json the request body, or an empty array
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
        } catch (IOException ignored) {
            // The agent may reject a request and close the connection early. The response contains the reason.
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

    /** Returns the response media type without parameters, or an empty string if there is none. */
    String mediaType() {
        Header header = response.getFirstHeader("Content-Type");
        return header == null ? "" : header.getValue().split(";", 2)[0].strip().toLowerCase(Locale.ROOT);
    }

    /** Returns the Content-Length, or a negative value if it is unknown. */
    long length() {
        return length;
    }

    /** Returns the body, subject to the connection's deadline. */
    InputStream body() {
        return body;
    }

    /** Returns the body without an overall deadline. The idle timeout applies only while a read is blocked. */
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

    /** Closes the connection, which aborts any blocked read. */
    @Override
    public void close() {
        connection.close();
    }

    /** Translates an I/O error that occurred while reading the body. */
    AgentException failure(IOException failure) {
        return failure(failure, Reason.CONNECTION_LOST);
    }

    private AgentException failure(Exception failure, Reason disconnectReason) {
        if (connection.hasTimedOut()) {
            return new AgentUnreachableException(Reason.TIMED_OUT, transport.name(), null);
        }
        if (failure instanceof HttpException || failure instanceof MessageConstraintException) {
            return new AgentProtocolException(
                    "The server at " + transport.name() + " is not an etcd-agent: invalid HTTP response.", failure);
        }
        // For a lost connection, HttpCore's message adds no useful information.
        return new AgentUnreachableException(
                disconnectReason, transport.name(), disconnectReason == Reason.CONNECTION_LOST ? null : failure);
    }

    AgentProtocolException protocolError(String problem, @Nullable Throwable cause) {
        return new AgentProtocolException(
                "invalid response from the agent at " + transport.name() + ": " + problem, cause);
    }
}
