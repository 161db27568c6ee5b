package io.etcdagent.protocol.client;

import io.etcdagent.protocol.client.AgentUnreachableException.Reason;
import io.etcdagent.protocol.tls.KeyManagers;
import io.etcdagent.protocol.tls.PemFile;
import io.etcdagent.protocol.tls.TlsFilesException;
import java.io.IOException;
import java.net.ConnectException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.SocketException;
import java.net.SocketTimeoutException;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.time.Duration;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.TrustManager;
import javax.net.ssl.X509TrustManager;
import org.jspecify.annotations.Nullable;

/**
 * Connects to a remote agent over mutual TLS 1.3. The agent's certificate must be signed by a trusted CA and be valid
 * for the given host name or address.
 */
public final class TlsTransport extends Transport {

    private final AgentAddress address;
    private final SSLContext context;

    /**
     * Loads the PEM files once. Create a new transport after a certificate renewal.
     *
     * @param cert the client certificate, followed by any intermediate certificates
     * @param key the unencrypted private key in PKCS#8, PKCS#1 or SEC 1 format
     * @param cacert the trusted CAs. The system trust store is not used
     */
    public TlsTransport(AgentAddress address, Path cert, Path key, Path cacert) throws TlsFilesException {
        this.address = address;
        this.context = createContext(cert, key, cacert);
    }

    /** Creates a context that presents the given certificate and trusts only the given CAs. */
    static SSLContext createContext(Path cert, Path key, Path cacert) throws TlsFilesException {
        KeyManagerFactory keyManagers = KeyManagers.read(new PemFile(cert), new PemFile(key));
        X509TrustManager trustManager = new PemFile(cacert).trustManager();
        try {
            SSLContext context = SSLContext.getInstance("TLS");
            context.init(keyManagers.getKeyManagers(), new TrustManager[] {trustManager}, null);
            return context;
        } catch (GeneralSecurityException e) {
            throw new TlsFilesException(cert, "cannot initialize TLS: " + e.getMessage(), e);
        }
    }

    @Override
    public String name() {
        return address.toString();
    }

    @Override
    Connection connect(Duration timeout) throws AgentUnreachableException {
        InetSocketAddress socketAddress = new InetSocketAddress(address.host(), address.port());
        if (socketAddress.isUnresolved()) {
            throw unreachable(Reason.UNKNOWN_HOST, null);
        }
        Connection connection;
        try {
            connection = Connection.open(socketAddress, timeout);
        } catch (SocketTimeoutException e) {
            throw unreachable(Reason.TIMED_OUT, null);
        } catch (ConnectException e) {
            throw unreachable(Reason.NOT_LISTENING, e);
        } catch (IOException e) {
            throw unreachable(Reason.HOST_UNREACHABLE, e);
        }
        try {
            handshake(connection);
            return connection;
        } catch (IOException e) {
            connection.close();
            throw connection.hasTimedOut() ? unreachable(Reason.TIMED_OUT, null) : unreachable(classify(e), e);
        }
    }

    static Reason classify(IOException failure) {
        for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
            if (cause instanceof GeneralSecurityException) {
                return Reason.SERVER_CERTIFICATE_UNTRUSTED;
            } else if (isConnectionReset(cause)) {
                // An agent that rejects the certificate closes the connection while the client is still sending.
                return Reason.CLIENT_CERTIFICATE_REJECTED;
            }
        }
        return Reason.TLS_HANDSHAKE_FAILED;
    }

    /** Returns whether the peer reset the connection. On JDK 17, a failed channel write is a plain IOException. */
    private static boolean isConnectionReset(Throwable failure) {
        return failure instanceof SocketException || failure.getClass() == IOException.class;
    }

    private void handshake(Connection connection) throws IOException {
        Socket tcp = connection.socket();
        tcp.setTcpNoDelay(true);
        SSLSocket tls = (SSLSocket) context.getSocketFactory().createSocket(tcp, address.host(), address.port(), false);
        SSLParameters parameters = tls.getSSLParameters();
        parameters.setProtocols(new String[] {"TLSv1.3"});
        parameters.setEndpointIdentificationAlgorithm("HTTPS");
        tls.setSSLParameters(parameters);
        tls.startHandshake();
        connection.upgradeToTls(tls);
    }

    /**
     * Treats an early close as a rejected client certificate. In TLS 1.3, the client completes the handshake before the
     * server verifies its certificate, so the client may never receive the server's alert.
     */
    @Override
    Reason earlyCloseReason() {
        return Reason.CLIENT_CERTIFICATE_REJECTED;
    }

    private AgentUnreachableException unreachable(Reason reason, @Nullable Throwable cause) {
        return new AgentUnreachableException(reason, name(), cause);
    }
}
