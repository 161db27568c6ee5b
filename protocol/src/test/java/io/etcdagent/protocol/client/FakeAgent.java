package io.etcdagent.protocol.client;

import io.etcdagent.protocol.Routes;
import io.etcdagent.protocol.json.Messages;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.Channels;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CopyOnWriteArrayList;

/**
 * A scripted server on a real Unix socket. Unlike a real agent, it can send garbage, stall, or drop the connection at a
 * chosen byte.
 */
public final class FakeAgent implements AutoCloseable {

    public record RecordedRequest(String method, String target, String head, String body) {}

    /** Handles one request. The connection is closed afterward. */
    public interface Script {
        void respond(RecordedRequest request, Connection connection) throws IOException, InterruptedException;
    }

    /** The connection to the client. */
    public static final class Connection {

        private final InputStream in;
        private final OutputStream out;

        Connection(InputStream in, OutputStream out) {
            this.in = in;
            this.out = out;
        }

        public void send(String text) throws IOException {
            send(text.getBytes(StandardCharsets.UTF_8));
        }

        public void send(byte[] bytes) throws IOException {
            out.write(bytes);
            out.flush();
        }

        public void sendChunk(String text) throws IOException {
            send(Integer.toHexString(text.getBytes(StandardCharsets.UTF_8).length) + "\r\n" + text + "\r\n");
        }

        /** Blocks until the client closes the connection. */
        public void awaitClose() throws IOException {
            in.transferTo(OutputStream.nullOutputStream());
        }
    }

    private final Path socket;
    private final ServerSocketChannel server;
    private final Queue<Script> scripts = new ConcurrentLinkedQueue<>();
    private final List<RecordedRequest> requests = new CopyOnWriteArrayList<>();
    private final Set<SocketChannel> openChannels = ConcurrentHashMap.newKeySet();
    private final Map<String, Script> fixedResponses = new ConcurrentHashMap<>();
    private final Thread acceptor;

    /** Listens on {@code socket}. Each script serves one connection, and the last script is reused. */
    public FakeAgent(Path socket, Script... scripts) throws IOException {
        this.socket = socket;
        this.scripts.addAll(List.of(scripts));
        this.server = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
        server.bind(UnixDomainSocketAddress.of(socket));
        this.acceptor = new Thread(this::accept, "fake-agent");
        acceptor.setDaemon(true);
        acceptor.start();
    }

    /** Answers all requests for a path in this way, without recording them. */
    public FakeAgent always(String path, Script script) {
        fixedResponses.put(path, script);
        return this;
    }

    public List<RecordedRequest> requests() {
        return requests;
    }

    @Override
    public void close() throws IOException {
        server.close();
        for (SocketChannel channel : openChannels) {
            channel.close();
        }
        Files.deleteIfExists(socket);
    }

    public static Script json(Record message) {
        return json(200, message);
    }

    public static Script json(int status, Record message) {
        return text(status, Routes.JSON, Messages.toJson(message));
    }

    public static Script problem(int status, Record problem) {
        return text(status, Routes.PROBLEM_JSON, Messages.toJson(problem));
    }

    public static Script text(int status, String mediaType, String body) {
        return (request, connection) -> connection.send("HTTP/1.1 " + status + " Scripted\r\nContent-Type: " + mediaType
                + "\r\nContent-Length: " + body.getBytes(StandardCharsets.UTF_8).length + "\r\n\r\n" + body);
    }

    public static Script raw(String bytes) {
        return (request, connection) -> connection.send(bytes);
    }

    /** Returns a script that streams the messages and ends the stream normally. */
    public static Script lines(Record... messages) {
        return (request, connection) -> {
            sendStreamHeaders(connection);
            for (Record message : messages) {
                connection.sendChunk(Messages.toJson(message) + "\n");
            }
            connection.send("0\r\n\r\n");
        };
    }

    /** Returns a script that streams the messages and then drops the connection. */
    public static Script truncatedLines(Record... messages) {
        return (request, connection) -> {
            sendStreamHeaders(connection);
            for (Record message : messages) {
                connection.sendChunk(Messages.toJson(message) + "\n");
            }
        };
    }

    public static void sendStreamHeaders(Connection connection) throws IOException {
        connection.send("HTTP/1.1 200 OK\r\nContent-Type: application/x-ndjson\r\nTransfer-Encoding: chunked\r\n\r\n");
    }

    private void accept() {
        while (server.isOpen()) {
            try {
                SocketChannel channel = server.accept();
                openChannels.add(channel);
                Thread thread = new Thread(() -> serve(channel), "fake-connection");
                thread.setDaemon(true);
                thread.start();
            } catch (IOException e) {
                return;
            }
        }
    }

    private void serve(SocketChannel channel) {
        try (channel) {
            InputStream in = Channels.newInputStream(channel);
            RecordedRequest request = readRequest(in);
            Script script = fixedResponses.get(request.target().replaceFirst("[?].*", ""));
            if (script == null) {
                requests.add(request);
                script = scripts.size() > 1 ? scripts.remove() : scripts.element();
            }
            script.respond(request, new Connection(in, Channels.newOutputStream(channel)));
        } catch (IOException | InterruptedException e) {
            // Some tests disconnect the client mid-response.
        } finally {
            openChannels.remove(channel);
        }
    }

    static RecordedRequest readRequest(InputStream in) throws IOException {
        StringBuilder text = new StringBuilder();
        while (text.indexOf("\r\n\r\n") < 0) {
            readSome(in, text);
        }
        int bodyStart = text.indexOf("\r\n\r\n") + 4;
        String head = text.substring(0, bodyStart);
        int length = contentLength(head);
        while (text.length() - bodyStart < length) {
            readSome(in, text);
        }
        String[] requestLine = head.split(" ", 3);
        return new RecordedRequest(requestLine[0], requestLine[1], head, text.substring(bodyStart));
    }

    private static void readSome(InputStream in, StringBuilder text) throws IOException {
        byte[] bytes = new byte[4096];
        int count = in.read(bytes);
        if (count < 0) {
            throw new IOException("connection closed before the request was complete");
        }
        text.append(new String(bytes, 0, count, StandardCharsets.ISO_8859_1));
    }

    private static int contentLength(String head) {
        for (String line : head.split("\r\n", -1)) {
            if (line.regionMatches(true, 0, "content-length:", 0, 15)) {
                return Integer.parseInt(line.substring(15).strip());
            }
        }
        return 0;
    }
}
