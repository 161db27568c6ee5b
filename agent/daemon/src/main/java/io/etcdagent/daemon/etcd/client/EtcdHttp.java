package io.etcdagent.daemon.etcd.client;

import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.systemd.LineTail;
import io.netty.handler.ssl.JdkSslContext;
import io.netty.handler.ssl.SslContext;
import java.io.IOException;
import java.io.InputStream;
import java.io.InterruptedIOException;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.Socket;
import java.net.SocketException;
import java.net.URI;
import java.net.UnknownHostException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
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

    /** About ten times the number of samples that any caller selects from a real etcd. */
    private static final int MAX_SAMPLES = 2000;

    private static final Pattern STATUS_LINE = Pattern.compile("HTTP/1\\.\\d ([1-5]\\d\\d)\\b");

    private final Optional<ClientTls> tls;
    private final LongSupplier nanoClock;

    private interface ResponseReader<T> {
        T read(InputStream response) throws IOException;
    }

    /**
     * Thrown when the server closes the connection before the request is sent. With TLS 1.3, a server that rejects the
     * client certificate may close the connection before the client can read the alert.
     */
    public static final class ConnectionAbortedException extends IOException {

        private static final long serialVersionUID = 1;

        private ConnectionAbortedException(IOException cause) {
            super(cause.getMessage(), cause);
        }
    }

    /**
     * Creates a client.
     *
     * @param tls the TLS configuration for {@code https} endpoints
     */
    public EtcdHttp(Optional<ClientTls> tls, LongSupplier nanoClock) {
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
        return exchange(endpoint, "/metrics", timeout, response -> {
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

    /** Waits for the first byte of a response. On the peer port, etcd can take seconds to close the connection. */
    public void probe(URI endpoint, String path, Duration timeout) throws IOException {
        if (exchange(endpoint, path, timeout, InputStream::read) < 0) {
            throw new IOException("connection closed without a response");
        }
    }

    private <T> T exchange(URI endpoint, String path, Duration timeout, ResponseReader<T> reader) throws IOException {
        if (Thread.currentThread().isInterrupted()) {
            throw new InterruptedIOException("the agent is shutting down");
        }
        Deadline deadline = Deadline.after(timeout, nanoClock);
        // Bypass any proxy configured in the environment.
        try (Socket plainSocket = new Socket(Proxy.NO_PROXY)) {
            closeAfter(timeout, plainSocket);
            Socket socket = connect(plainSocket, endpoint);
            String request = "GET " + path + " HTTP/1.0\r\nHost: " + endpoint.getRawAuthority() + "\r\n\r\n";
            send(socket, request);
            return reader.read(socket.getInputStream());
        } catch (UnknownHostException e) {
            throw new IOException("cannot resolve host " + UrlHost.of(endpoint), e);
        } catch (IOException e) {
            throw deadline.isExpired() ? new IOException("timed out after " + timeout.toMillis() + " ms", e) : e;
        }
    }

    /** Sends the request. With TLS, the first write performs the handshake. */
    private static void send(Socket socket, String request) throws IOException {
        try {
            socket.getOutputStream().write(request.getBytes(StandardCharsets.US_ASCII));
        } catch (IOException e) {
            boolean isReset = e instanceof SocketException || e.getCause() instanceof SocketException;
            throw isReset ? new ConnectionAbortedException(e) : e;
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

    private Socket connect(Socket plainSocket, URI endpoint) throws IOException {
        int port = UrlHost.port(endpoint);
        if (port < 0) {
            throw new IOException("the URL has no host or port");
        }
        String host = UrlHost.of(endpoint).replaceFirst("^\\[(.*)\\]$", "$1");
        plainSocket.connect(new InetSocketAddress(host, port));
        return "https".equals(endpoint.getScheme()) ? wrapWithTls(plainSocket, host, port) : plainSocket;
    }

    /** Uses the same certificates, cipher suites and host name verification as the gRPC connections. */
    private Socket wrapWithTls(Socket plainSocket, String host, int port) throws IOException {
        if (tls.isEmpty()) {
            throw new IOException("no certificate authority is configured");
        }
        SslContext context;
        try {
            context = tls.get().context();
        } catch (IllegalArgumentException e) {
            throw new IOException(e.getMessage(), e);
        }
        SSLSocket socket = (SSLSocket)
                ((JdkSslContext) context).context().getSocketFactory().createSocket(plainSocket, host, port, true);
        SSLParameters parameters = socket.getSSLParameters();
        parameters.setEndpointIdentificationAlgorithm("HTTPS");
        parameters.setCipherSuites(context.cipherSuites().toArray(String[]::new));
        socket.setSSLParameters(parameters);
        return socket;
    }
}
