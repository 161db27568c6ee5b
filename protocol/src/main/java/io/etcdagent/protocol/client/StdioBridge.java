package io.etcdagent.protocol.client;

import io.etcdagent.protocol.Routes;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Optional;

/**
 * The remote end of an {@link SshTransport}: copies bytes between a pair of streams and the agent's socket. Its first
 * line says whether it has connected, and the client sends nothing before that.
 */
public final class StdioBridge {

    /** The argument of etcd-agentctl that runs the bridge. Clients of other versions and sudo rules depend on it. */
    public static final String COMMAND = "dial-stdio";

    static final String GREETING = "etcd-agent socket: ";
    static final String CONNECTED = "connected";

    private static final int BUFFER_SIZE = 64 * 1024;

    private StdioBridge() {}

    /** Returns when either side has closed the connection. A failure to connect is reported to the client. */
    public static void run(Path socket, Optional<String> sudoUser, InputStream in, OutputStream out) {
        UnixSocketTransport transport = new UnixSocketTransport(socket, sudoUser);
        try (SocketChannel agent = SocketChannel.open(StandardProtocolFamily.UNIX)) {
            try {
                agent.connect(UnixDomainSocketAddress.of(socket));
            } catch (IOException e) {
                greet(out, transport.classify(e).name());
                return;
            }
            greet(out, CONNECTED);
            Thread requests = new Thread(() -> forwardRequest(in, transport.sudoUser(), agent), "requests");
            requests.setDaemon(true);
            requests.start();
            // The stream adapters of a channel share a lock, so a blocked read would keep out the request.
            ByteBuffer buffer = ByteBuffer.allocate(BUFFER_SIZE);
            while (agent.read(buffer.clear()) >= 0) {
                out.write(buffer.array(), 0, buffer.position());
                out.flush();
            }
        } catch (IOException ignored) {
            // The client sees a closed connection, or has closed it.
        }
    }

    /** Returns whether the output of a session is that of the bridge. */
    public static boolean hasGreeted(String output) {
        return output.contains(GREETING);
    }

    private static void greet(OutputStream out, String status) throws IOException {
        out.write((GREETING + status + "\n").getBytes(StandardCharsets.US_ASCII));
        out.flush();
    }

    private static void forwardRequest(InputStream in, Optional<String> sudoUser, SocketChannel agent) {
        byte[] buffer = new byte[BUFFER_SIZE];
        try {
            if (sudoUser.isPresent()) {
                // Only this end knows the user, whom the client's ssh may have taken from its configuration.
                agent.write(ByteBuffer.wrap(readRequestLine(in)));
                agent.write(StandardCharsets.US_ASCII.encode(Routes.SUDO_USER + ": " + sudoUser.get() + "\r\n"));
            }
            for (int count = in.read(buffer); count >= 0; count = in.read(buffer)) {
                agent.write(ByteBuffer.wrap(buffer, 0, count));
            }
            agent.close();
        } catch (IOException ignored) {
            // The agent may reject a request before it has read all of it. Its response is still forwarded.
        }
    }

    private static byte[] readRequestLine(InputStream in) throws IOException {
        ByteArrayOutputStream line = new ByteArrayOutputStream();
        for (int next = in.read(); next >= 0; next = in.read()) {
            line.write(next);
            if (next == '\n' || line.size() == BUFFER_SIZE) {
                break;
            }
        }
        return line.toByteArray();
    }
}
