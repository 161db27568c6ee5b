package io.etcdagent.daemon.api.http;

import io.etcdagent.daemon.host.certificates.AgentPem;
import io.etcdagent.protocol.tls.KeyManagers;
import io.etcdagent.protocol.tls.TlsFilesException;
import io.etcdagent.testkit.TestCertificates.IssuedCertificate;
import java.io.Closeable;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.util.Optional;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.TrustManager;

/** A TLS client that sends raw bytes. All blocking calls have a timeout. */
public final class TlsClient implements Closeable {

    static final int TIMEOUT_MILLIS = 60_000;

    private final SSLSocket socket;
    private final StringBuilder received = new StringBuilder();

    private TlsClient(SSLSocket socket) {
        this.socket = socket;
    }

    /**
     * Creates a client context.
     *
     * @param identity the client certificate, if any
     * @param ca the trusted CA
     */
    public static SSLContext context(Optional<IssuedCertificate> identity, Path ca)
            throws GeneralSecurityException, IOException {
        try {
            KeyManager[] keyManagers = {};
            if (identity.isPresent()) {
                keyManagers = KeyManagers.read(
                                AgentPem.of(identity.get().certificate()),
                                AgentPem.of(identity.get().key()))
                        .getKeyManagers();
            }
            SSLContext context = SSLContext.getInstance("TLS");
            context.init(keyManagers, new TrustManager[] {AgentPem.of(ca).trustManager()}, null);
            return context;
        } catch (TlsFilesException e) {
            throw new IOException(e);
        }
    }

    /** Connects and performs the handshake. The server may still reject the client certificate afterward. */
    public static TlsClient connect(InetSocketAddress server, SSLContext context, String... protocols)
            throws IOException {
        Socket plain = new Socket();
        try {
            plain.connect(server, TIMEOUT_MILLIS);
            plain.setSoTimeout(TIMEOUT_MILLIS);
            SSLSocket socket = (SSLSocket)
                    context.getSocketFactory().createSocket(plain, server.getHostString(), server.getPort(), true);
            if (protocols.length > 0) {
                socket.setEnabledProtocols(protocols);
            }
            socket.startHandshake();
            return new TlsClient(socket);
        } catch (IOException e) {
            plain.close();
            throw e;
        }
    }

    public static String get(String path) {
        return "GET " + path + " HTTP/1.1\r\nHost: localhost\r\n\r\n";
    }

    public TlsClient send(String bytes) throws IOException {
        socket.getOutputStream().write(bytes.getBytes(StandardCharsets.ISO_8859_1));
        socket.getOutputStream().flush();
        return this;
    }

    /** Reads until the text arrives, and returns everything received since the previous call. */
    public String readUntil(String text) throws IOException {
        while (received.indexOf(text) < 0) {
            if (!readSome()) {
                throw new IOException("connection closed while waiting for \"" + text + "\", received: " + received);
            }
        }
        String result = received.toString();
        received.setLength(0);
        return result;
    }

    /** Reads until the connection is closed or reset, and returns everything received since the previous call. */
    String readToEnd() throws IOException {
        try {
            boolean open = true;
            while (open) {
                open = readSome();
            }
        } catch (SocketTimeoutException e) {
            throw new IOException("read timed out, received: " + received, e);
        } catch (IOException ignored) {
            // A reset also ends the stream.
        }
        return received.toString();
    }

    private boolean readSome() throws IOException {
        byte[] buffer = new byte[16 * 1024];
        int count = socket.getInputStream().read(buffer);
        if (count > 0) {
            received.append(new String(buffer, 0, count, StandardCharsets.ISO_8859_1));
        }
        return count >= 0;
    }

    SSLSocket socket() {
        return socket;
    }

    @Override
    public void close() throws IOException {
        socket.close();
    }
}
