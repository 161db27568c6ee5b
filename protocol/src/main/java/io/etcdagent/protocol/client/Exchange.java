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
import java.util.Optional;
import java.util.function.LongConsumer;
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
    private static final int UPLOAD_BUFFER_SIZE = 64 * 1024;
    private static final Http1Config LIMITS = Http1Config.custom()
            .setMaxLineLength(BUFFER_SIZE)
            .setMaxHeaderCount(64)
            .setMaxEmptyLineCount(1)
            .build();

    private final Transport transport;
    private final Connection connection;
    private final SessionInputBufferImpl buffer;
    private final ClassicHttpResponse response;
    private final long length;
    private final InputStream body;

    /** Reads the headers of the next response. Closes the connection if that fails. */
    private Exchange(Transport transport, Connection connection, SessionInputBufferImpl buffer) throws AgentException {
        this.transport = transport;
        this.connection = connection;
        this.buffer = buffer;
        InputStream in = connection.in();
        try {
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

    /**
     * Sends the request and reads the response headers.
     *
     * @param connection the connection, which is closed with the exchange or if this method fails
     * @param json the request body, or an empty array
     */
    static Exchange start(Transport transport, Connection connection, ClassicHttpRequest request, byte[] json)
            throws AgentException {
        send(request, json, connection.out());
        return new Exchange(transport, connection, new SessionInputBufferImpl(BUFFER_SIZE, BUFFER_SIZE));
    }

    /**
     * Sends the body for which the agent has asked with "100 Continue", and reads the headers of the final response.
     *
     * @throws IOException if the content cannot be read. The connection is then closed
     */
    Exchange continueWith(InputStream content, long bytes, Duration idleTimeout, LongConsumer progress)
            throws AgentException, IOException {
        byte[] chunk = new byte[UPLOAD_BUFFER_SIZE];
        long sent = 0;
        try {
            while (sent < bytes) {
                int count = content.readNBytes(chunk, 0, (int) Math.min(chunk.length, bytes - sent));
                if (count == 0) {
                    throw new EOFException("it has become shorter");
                }
                connection.setTimeout(idleTimeout);
                if (!trySend(chunk, count)) {
                    break;
                }
                sent += count;
                progress.accept(sent);
            }
        } catch (IOException e) {
            connection.close();
            throw e;
        }
        return new Exchange(transport, connection, buffer);
    }

    /** Returns false if the connection has ended. If the agent has ended it, its response has the reason. */
    private boolean trySend(byte[] chunk, int count) {
        try {
            connection.out().write(chunk, 0, count);
            connection.out().flush();
            return true;
        } catch (IOException e) {
            return false;
        }
    }

    private static void send(ClassicHttpRequest request, byte[] json, OutputStream out) {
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
        } catch (HttpException e) {
            throw new IllegalArgumentException("invalid request", e);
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

    Optional<String> header(String name) {
        return Optional.ofNullable(response.getFirstHeader(name)).map(Header::getValue);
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
