package io.etcdagent.ctl;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.Closeable;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Path;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.Consumer;
import java.util.regex.Pattern;

/**
 * Proxies a Unix socket to an agent and records the problem types in the responses, because {@code etcd-agentctl} does
 * not print them.
 */
final class RecordingRelay implements Closeable {

    private static final Pattern PROBLEM_TYPE = Pattern.compile("\"type\": ?\"/problems/([a-z-]+)\"");
    private static final int BUFFER_SIZE = 64 * 1024;

    private final Path socket;
    private final Path agentSocket;
    private final ServerSocketChannel server;
    private final Queue<String> responses = new ConcurrentLinkedQueue<>();

    RecordingRelay(Path socket, Path agentSocket) throws IOException {
        this.socket = socket;
        this.agentSocket = agentSocket;
        this.server = ServerSocketChannel.open(StandardProtocolFamily.UNIX).bind(UnixDomainSocketAddress.of(socket));
        startDaemon(this::acceptConnections);
    }

    /** Returns the type of the last problem in the text, such as {@code not-found}. */
    static Optional<String> lastProblemType(CharSequence text) {
        return PROBLEM_TYPE.matcher(text).results().map(match -> match.group(1)).reduce((first, second) -> second);
    }

    Optional<String> lastProblemType() {
        return lastProblemType(String.join("", responses));
    }

    Path socket() {
        return socket;
    }

    private void acceptConnections() {
        while (server.isOpen()) {
            try {
                SocketChannel client = server.accept();
                startDaemon(() -> relay(client));
            } catch (IOException e) {
                return; // The relay was closed.
            }
        }
    }

    private void relay(SocketChannel client) {
        try (client;
                SocketChannel agent = SocketChannel.open(UnixDomainSocketAddress.of(agentSocket))) {
            startDaemon(() -> copy(client, agent, request -> {}));
            copy(agent, client, responses::add);
        } catch (IOException ignored) {
            // The agent is down. The client sees a closed connection.
        }
    }

    private static void copy(SocketChannel source, SocketChannel target, Consumer<String> listener) {
        ByteBuffer buffer = ByteBuffer.allocate(BUFFER_SIZE);
        try (target) {
            while (source.read(buffer.clear()) >= 0) {
                listener.accept(new String(buffer.array(), 0, buffer.position(), ISO_8859_1));
                buffer.flip();
                while (buffer.hasRemaining()) {
                    target.write(buffer);
                }
            }
        } catch (IOException ignored) {
            // One side has closed the connection.
        }
    }

    private static void startDaemon(Runnable task) {
        Thread thread = new Thread(task, "relay");
        thread.setDaemon(true);
        thread.start();
    }

    @Override
    public void close() throws IOException {
        server.close();
    }
}
