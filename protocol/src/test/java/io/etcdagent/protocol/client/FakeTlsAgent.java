package io.etcdagent.protocol.client;

import io.etcdagent.protocol.client.FakeAgent.Connection;
import io.etcdagent.protocol.client.FakeAgent.RecordedRequest;
import io.etcdagent.protocol.client.FakeAgent.Script;
import java.io.IOException;
import java.net.InetAddress;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLServerSocket;
import javax.net.ssl.SSLSocket;

/** Like {@link FakeAgent}, but over mutual TLS. */
public final class FakeTlsAgent implements AutoCloseable {

    private final SSLServerSocket server;
    private final Script script;
    private final List<RecordedRequest> requests = new CopyOnWriteArrayList<>();
    private final List<String> clients = new CopyOnWriteArrayList<>();
    private final Set<SSLSocket> openSockets = ConcurrentHashMap.newKeySet();

    /** Listens on 127.0.0.1 and serves every connection with the script. */
    public FakeTlsAgent(TestCa.IssuedCertificate identity, Path clientCa, Script script) throws Exception {
        this.script = script;
        SSLContext context = TlsTransport.createContext(identity.cert(), identity.key(), clientCa);
        server = (SSLServerSocket) context.getServerSocketFactory()
                .createServerSocket(0, 50, InetAddress.getByAddress(new byte[] {127, 0, 0, 1}));
        server.setNeedClientAuth(true);
        Thread acceptor = new Thread(this::accept, "fake-tls-agent");
        acceptor.setDaemon(true);
        acceptor.start();
    }

    public int port() {
        return server.getLocalPort();
    }

    public List<RecordedRequest> requests() {
        return requests;
    }

    /** Returns the TLS version and certificate subject of each client. */
    public List<String> clients() {
        return clients;
    }

    private void accept() {
        while (!server.isClosed()) {
            try {
                SSLSocket client = (SSLSocket) server.accept();
                openSockets.add(client);
                Thread thread = new Thread(() -> serve(client), "fake-tls-connection");
                thread.setDaemon(true);
                thread.start();
            } catch (IOException e) {
                return;
            }
        }
    }

    private void serve(SSLSocket client) {
        try (client) {
            client.startHandshake();
            clients.add(client.getSession().getProtocol() + " "
                    + client.getSession().getPeerPrincipal().getName());
            RecordedRequest request = FakeAgent.readRequest(client.getInputStream());
            requests.add(request);
            script.respond(request, new Connection(client.getInputStream(), client.getOutputStream()));
        } catch (IOException | InterruptedException e) {
            // Some tests disconnect the client or use a certificate that is rejected.
        } finally {
            openSockets.remove(client);
        }
    }

    @Override
    public void close() throws IOException {
        server.close();
        for (SSLSocket client : openSockets) {
            client.close();
        }
    }
}
