package io.etcdagent.daemon.etcd.net;

import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.UrlHost;
import io.etcdagent.daemon.host.certificates.AgentPem;
import io.etcdagent.protocol.tls.KeyManagers;
import io.etcdagent.protocol.tls.TlsFilesException;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.net.URI;
import java.net.UnknownHostException;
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
 * <p>A member whose peer has changed its address may not dial it again for minutes: in etcd 3.6 and 3.7, the stream
 * from the old address has no read timeout (client/pkg/transport/timeout_transport.go). But it probes the new address
 * every four seconds (rafthttp/probing_status.go). A probe has no member ID, so it is attributed by its source address.
 *
 * <p>Not thread-safe.
 */
public final class PeerListener implements Network.PeerPort {

    private static final Logger log = LoggerFactory.getLogger(PeerListener.class);

    private static final Pattern SENDER_HEADER = Pattern.compile("(?im)^X-Server-From: *([0-9a-f]{1,16})\r\n");
    private static final String PROBE_REQUEST = "GET /raft/probing ";
    private static final int ACCEPT_TIMEOUT_MILLIS = 100;
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(2);
    private static final int MAX_REQUEST_BYTES = 4096;

    /** The certificate that etcd presents to its peers, and its private key. */
    public record Identity(Path certificate, Path key) {}

    private final Map<ServerSocket, URI> sockets = new LinkedHashMap<>();
    private final Set<MemberId> senders = new HashSet<>();
    private final List<Member> peers;
    private @Nullable SSLContext tls;
    private @Nullable String lastError;

    private PeerListener(List<Member> peers) {
        this.peers = peers;
    }

    static PeerListener open(List<URI> listenUrls, Optional<Identity> identity, List<Member> peers) throws IOException {
        PeerListener listener = new PeerListener(peers);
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
            InputStream request = url.getScheme().equals("https") ? openTlsStream(socket) : socket.getInputStream();
            // The request has no body, and Go sends all headers in a single write.
            byte[] buffer = new byte[MAX_REQUEST_BYTES];
            int length = Math.max(0, request.read(buffer));
            String headers = new String(buffer, 0, length, StandardCharsets.ISO_8859_1);
            Matcher sender = SENDER_HEADER.matcher(headers);
            if (sender.find()) {
                senders.add(MemberId.parse(sender.group(1)));
            } else if (headers.startsWith(PROBE_REQUEST)) {
                List<Member> candidates = peers.stream()
                        .filter(peer -> peer.peerUrls().stream()
                                .anyMatch(peerUrl -> resolvesTo(peerUrl, socket.getInetAddress())))
                        .toList();
                // Peers that share an address may still differ in the certificates that they accept.
                if (candidates.size() == 1) {
                    senders.add(candidates.get(0).id());
                }
            }
        } catch (IOException e) {
            lastError = "A connection from " + socket.getInetAddress().getHostAddress() + " failed: " + e.getMessage();
        }
    }

    private static boolean resolvesTo(URI url, InetAddress address) {
        try {
            return List.of(InetAddress.getAllByName(UrlHost.of(url))).contains(address);
        } catch (UnknownHostException e) {
            return false;
        }
    }

    private InputStream openTlsStream(Socket socket) throws IOException {
        // Agents test whether the port is open without sending anything, which is not a failed handshake.
        byte[] firstByte = socket.getInputStream().readNBytes(1);
        if (firstByte.length == 0) {
            return InputStream.nullInputStream();
        }
        if (tls == null) {
            throw new IOException("no peer certificate is configured");
        }
        return tls.getSocketFactory()
                .createSocket(socket, new ByteArrayInputStream(firstByte), true)
                .getInputStream();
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
