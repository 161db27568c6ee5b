package io.etcdagent.daemon.etcd.net;

import io.etcdagent.daemon.etcd.model.UrlHost;
import io.etcdagent.daemon.etcd.tls.ClientTls;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.protocol.Durations;
import io.etcdagent.systemd.LineTail;
import io.netty.handler.ssl.JdkSslContext;
import io.netty.handler.ssl.SslContext;
import io.netty.handler.ssl.SslContextBuilder;
import io.netty.handler.ssl.SslProvider;
import io.netty.handler.ssl.util.InsecureTrustManagerFactory;
import java.io.IOException;
import java.io.InputStream;
import java.io.InterruptedIOException;
import java.net.ConnectException;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.Socket;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A minimal blocking HTTP client for occasional requests to etcd's HTTP endpoints.
 *
 * <p>It uses HTTP/1.0, so Go's server sends an unchunked body and closes the connection. It does not use ALPN, because
 * etcd advertises only HTTP/2 and falls back to HTTP/1 for clients without ALPN.
 */
public class EtcdHttp {

    private static final Logger log = LoggerFactory.getLogger(EtcdHttp.class);

    /** The most samples kept from a metrics page: about ten times what any caller selects from a real etcd. */
    private static final int MAX_SAMPLES = 2000;

    private static final Pattern STATUS_LINE = Pattern.compile("HTTP/1\\.\\d ([1-5]\\d\\d)\\b");

    private final ClientTls tls;
    private final LongSupplier nanoClock;

    private interface ResponseReader<T> {
        T read(InputStream response, Duration roundTrip) throws IOException;
    }

    /** The point at which a connection failed. */
    public enum Stage {
        RESOLVE,
        /** There was no answer or no route. */
        CONNECT,
        REFUSED,
        /**
         * The TLS handshake failed. With TLS 1.3, a server that rejects the client certificate may close before its
         * alert can be read.
         */
        HANDSHAKE,
        /** The server has closed the connection, or sent an alert, instead of a response. */
        RESPONSE,
        /** The connection was accepted, but the handshake or the response did not arrive in time. */
        TIMEOUT
    }

    /** Thrown when a request fails. */
    public static final class ProbeException extends IOException {
        private static final long serialVersionUID = 1;

        private final Stage stage;

        public ProbeException(Stage stage, @Nullable String message, @Nullable IOException cause) {
            super(message, cause);
            this.stage = stage;
        }

        public Stage stage() {
            return stage;
        }
    }

    /**
     * Creates a client.
     *
     * @param tls the TLS configuration for {@code https} endpoints
     */
    public EtcdHttp(ClientTls tls, LongSupplier nanoClock) {
        this.tls = tls;
        this.nanoClock = nanoClock;
    }

    /**
     * Returns the complete lines of /metrics that match the pattern. Any client of etcd can add labels to that page,
     * so only the timeout limits its size.
     *
     * @param timeout the limit for the entire request, excluding DNS resolution
     */
    public List<String> readMetrics(URI endpoint, Pattern sample, Duration timeout) throws IOException {
        return exchange(endpoint, "/metrics", "", timeout, true, (response, roundTrip) -> {
            byte[] start = response.readNBytes("HTTP/1.0 200 ".length());
            Matcher status = STATUS_LINE.matcher(new String(start, StandardCharsets.ISO_8859_1));
            if (!status.lookingAt()) {
                throw new IOException("not an HTTP/1 response");
            }
            if (!status.group(1).equals("200")) {
                throw new IOException("HTTP status " + status.group(1));
            }
            // The headers are skipped like any other line that is not a sample.
            LineTail samples = new LineTail(MAX_SAMPLES, sample.asMatchPredicate());
            samples.read(response, Long.MAX_VALUE);
            return samples.lines();
        });
    }

    /**
     * The beginning of a response.
     *
     * @param roundTrip how long the TCP handshake took
     * @param text the status line, the headers and the body, as far as they arrived together
     */
    public record ProbeResponse(Duration roundTrip, String text) {

        /** Returns the HTTP status, or 0 if this is no HTTP response. */
        public int status() {
            Matcher status = STATUS_LINE.matcher(text);
            return status.lookingAt() ? Integer.parseInt(status.group(1)) : 0;
        }
    }

    /**
     * Makes a new connection, and waits for the beginning of a response. On the peer port, etcd can take seconds to
     * close the connection. Without a TLS configuration, the server is not verified, so the response must not be
     * trusted.
     *
     * @param padding the number of bytes by which to enlarge the request
     */
    public ProbeResponse probe(URI endpoint, String path, int padding, Duration timeout) throws ProbeException {
        String target = padding == 0 ? path : path + "?" + "x".repeat(padding);
        return exchange(endpoint, target, "", timeout, false, (response, roundTrip) -> {
            byte[] start = new byte[512];
            int length = response.read(start);
            if (length < 0) {
                throw new IOException("connection closed without a response");
            }
            return new ProbeResponse(roundTrip, new String(start, 0, length, StandardCharsets.ISO_8859_1));
        });
    }

    /**
     * Returns the first 64 KiB of the response to a request.
     *
     * @param body the ASCII body of a POST, or empty for a GET
     */
    public ProbeResponse request(URI endpoint, String path, String body, Duration timeout) throws ProbeException {
        return exchange(
                endpoint,
                path,
                body,
                timeout,
                true,
                (response, roundTrip) -> new ProbeResponse(
                        roundTrip, new String(response.readNBytes(64 << 10), StandardCharsets.ISO_8859_1)));
    }

    private <T> T exchange(
            URI endpoint, String path, String body, Duration timeout, boolean requireCa, ResponseReader<T> reader)
            throws ProbeException {
        Deadline deadline = Deadline.after(timeout, nanoClock);
        Stage stage = Stage.RESOLVE;
        // Bypass any proxy configured in the environment.
        try (Socket plainSocket = new Socket(Proxy.NO_PROXY)) {
            if (Thread.currentThread().isInterrupted()) {
                throw new InterruptedIOException("the agent is shutting down");
            }
            InetSocketAddress address = resolve(endpoint);
            stage = Stage.CONNECT;
            deadline = Deadline.after(timeout, nanoClock);
            closeAfter(timeout, plainSocket);
            long startNanos = nanoClock.getAsLong();
            plainSocket.connect(address);
            Duration roundTrip = Duration.ofNanos(nanoClock.getAsLong() - startNanos);
            stage = Stage.HANDSHAKE;
            Socket socket = "https".equals(endpoint.getScheme())
                    ? wrapWithTls(plainSocket, host(endpoint), address.getPort(), requireCa)
                    : plainSocket;
            // With TLS, the first write performs the handshake.
            String request = (body.isEmpty() ? "GET " : "POST ") + path + " HTTP/1.0\r\nHost: "
                    + endpoint.getRawAuthority() + (body.isEmpty() ? "" : "\r\nContent-Length: " + body.length())
                    + "\r\n\r\n" + body;
            socket.getOutputStream().write(request.getBytes(StandardCharsets.US_ASCII));
            stage = Stage.RESPONSE;
            return reader.read(socket.getInputStream(), roundTrip);
        } catch (IOException e) {
            if (deadline.isExpired() && stage != Stage.RESOLVE) {
                throw new ProbeException(
                        stage == Stage.CONNECT ? stage : Stage.TIMEOUT,
                        "timed out after " + Durations.format(timeout),
                        e);
            }
            throw new ProbeException(e instanceof ConnectException ? Stage.REFUSED : stage, e.getMessage(), e);
        }
    }

    /**
     * Closes the socket after the timeout. SO_TIMEOUT is not enough because it applies to each read, so a server that
     * sends data slowly could block the caller indefinitely.
     */
    static void closeAfter(Duration timeout, Socket socket) {
        CompletableFuture.delayedExecutor(timeout.toNanos(), TimeUnit.NANOSECONDS, Runnable::run)
                .execute(() -> {
                    try {
                        socket.close();
                    } catch (IOException e) {
                        log.debug("Cannot close the connection to etcd: {}", e.getMessage());
                    }
                });
    }

    static InetSocketAddress resolve(URI endpoint) throws IOException {
        if (UrlHost.port(endpoint) < 0) {
            throw new IOException("the URL has no host or port");
        }
        InetSocketAddress address = new InetSocketAddress(host(endpoint), UrlHost.port(endpoint));
        if (address.isUnresolved()) {
            throw new IOException("cannot resolve host " + UrlHost.of(endpoint));
        }
        return address;
    }

    private static String host(URI endpoint) {
        return UrlHost.of(endpoint).replaceFirst("^\\[(.*)\\]$", "$1");
    }

    /** Wraps the socket in TLS, with the same certificates, cipher suites and host name verification as for gRPC. */
    private Socket wrapWithTls(Socket plainSocket, String host, int port, boolean requireCa) throws IOException {
        if (tls.files().isEmpty() && !requireCa) {
            // etcd would log a connection that ends without a handshake.
            SslContext unverified = SslContextBuilder.forClient()
                    .sslProvider(SslProvider.JDK)
                    .trustManager(InsecureTrustManagerFactory.INSTANCE)
                    .build();
            return ((JdkSslContext) unverified)
                    .context()
                    .getSocketFactory()
                    .createSocket(plainSocket, host, port, true);
        }
        SslContext context;
        try {
            context = tls.context();
        } catch (IllegalArgumentException e) {
            throw new IOException(e.getMessage(), e);
        }
        SSLSocket socket = (SSLSocket)
                ((JdkSslContext) context).context().getSocketFactory().createSocket(plainSocket, host, port, true);
        SSLParameters parameters = socket.getSSLParameters();
        parameters.setCipherSuites(context.cipherSuites().toArray(String[]::new));
        socket.setSSLParameters(parameters);
        return socket;
    }
}
