package io.etcdagent.daemon.etcd.client;

import io.etcdagent.daemon.host.certificates.AgentPem;
import io.etcdagent.protocol.tls.KeyManagers;
import io.etcdagent.protocol.tls.TlsFilesException;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.time.Duration;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Listens on the peer port in place of etcd, to determine which members can reach the port and accept the peer
 * certificate. The listener never sends a response.
 *
 * <p>As soon as a learner is added, every member dials it ten times per second and sends its member ID in a request
 * header (streamReader.dial in server/etcdserver/api/rafthttp/stream.go). A learner can catch up even if its peer port
 * is unreachable, because it receives entries over outbound connections.
 *
 * <p>Not thread-safe.
 */
public final class PeerListener implements Network.PeerPort {

    private static final Logger log = LoggerFactory.getLogger(PeerListener.class);

    private static final Pattern SENDER_HEADER = Pattern.compile("(?im)^X-Server-From: *([0-9a-f]{1,16})\r\n");
    private static final int ACCEPT_TIMEOUT_MILLIS = 100;
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(2);
    private static final int MAX_REQUEST_BYTES = 4096;

    /** The certificate that etcd presents to its peers, and its private key. */
    public record Identity(Path certificate, Path key) {}

    private final Map<ServerSocket, URI> sockets = new LinkedHashMap<>();
    private final Set<MemberId> senders = new HashSet<>();
    private @Nullable SSLContext tls;
    private @Nullable String lastError;

    private PeerListener() {}

    static PeerListener open(List<URI> listenUrls, Optional<Identity> identity) throws IOException {
        PeerListener listener = new PeerListener();
        try {
            if (identity.isPresent()) {
                listener.tls = createContext(identity.get());
            }
            for (URI url : listenUrls) {
                listener.sockets.put(bind(url, UrlHost.port(url)), url);
            }
            return listener;
        } catch (IOException e) {
            listener.close();
            throw e;
        }
    }

    static ServerSocket bind(URI url, int port) throws IOException {
        ServerSocket socket = new ServerSocket();
        try {
            socket.setReuseAddress(true);
            socket.setSoTimeout(ACCEPT_TIMEOUT_MILLIS);
            socket.bind(new InetSocketAddress(InetAddress.getByName(UrlHost.of(url)), port));
            return socket;
        } catch (IOException e) {
            socket.close();
            throw new IOException("Cannot listen on " + url + ": " + e.getMessage(), e);
        }
    }

    private static SSLContext createContext(Identity identity) throws IOException {
        try {
            SSLContext context = SSLContext.getInstance("TLS");
            context.init(
                    KeyManagers.read(AgentPem.of(identity.certificate()), AgentPem.of(identity.key()))
                            .getKeyManagers(),
                    new TrustManager[0],
                    null);
            return context;
        } catch (TlsFilesException | GeneralSecurityException e) {
            throw new IOException("Cannot load the peer certificate: " + e.getMessage(), e);
        }
    }

    @Override
    public Set<MemberId> poll() {
        sockets.forEach((serverSocket, url) -> {
            try (Socket socket = serverSocket.accept()) {
                handle(socket, url);
            } catch (SocketTimeoutException ignored) {
                // No member has connected since the last poll.
            } catch (IOException e) {
                lastError = "Cannot accept a connection on " + url + ": " + e.getMessage();
            }
        });
        return Set.copyOf(senders);
    }

    @Override
    public Optional<String> lastError() {
        return Optional.ofNullable(lastError);
    }

    private void handle(Socket socket, URI url) {
        EtcdHttp.closeAfter(REQUEST_TIMEOUT, socket);
        try {
            InputStream request =
                    url.getScheme().equals("https") ? wrapWithTls(socket).getInputStream() : socket.getInputStream();
            // The request has no body, and Go sends all headers in a single write.
            byte[] buffer = new byte[MAX_REQUEST_BYTES];
            int length = Math.max(0, request.read(buffer));
            Matcher sender = SENDER_HEADER.matcher(new String(buffer, 0, length, StandardCharsets.ISO_8859_1));
            if (sender.find()) {
                senders.add(MemberId.parse(sender.group(1)));
            }
        } catch (IOException e) {
            lastError = "A connection from " + socket.getInetAddress().getHostAddress() + " failed: " + e.getMessage();
        }
    }

    private Socket wrapWithTls(Socket socket) throws IOException {
        if (tls == null) {
            throw new IOException("no peer certificate is configured");
        }
        return tls.getSocketFactory().createSocket(socket, InputStream.nullInputStream(), true);
    }

    @Override
    public void close() {
        for (ServerSocket socket : sockets.keySet()) {
            try {
                socket.close();
            } catch (IOException e) {
                log.warn("Cannot close the listener on the peer port: {}", e.getMessage());
            }
        }
    }
}
