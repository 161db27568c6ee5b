package io.etcdagent.daemon.etcd.grpc;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.testing.TestConnections;
import java.io.DataInputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.time.Duration;
import java.util.HexFormat;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

/**
 * Tests against a fake member that sends GOAWAY (RFC 9113, section 6.8), as a stopping etcd does. etcd then waits one
 * second for clients to disconnect; the fake waits indefinitely.
 */
final class GoAwayTest {

    private static final Duration TIMEOUT = Duration.ofSeconds(20);
    private static final int HEADERS = 1;

    private static final String SETTINGS = "000000 04 00 00000000";

    /**
     * The response on stream 3, the first that gRPC uses: {@code :status: 200}, {@code content-type: application/grpc},
     * {@code grpc-status: 12} (UNIMPLEMENTED).
     */
    private static final String RESPONSE = "000024 01 05 00000003 88 0f10 10 6170706c69636174696f6e2f67727063"
            + "00 0b 677270632d737461747573 02 3132";

    private static final String GO_AWAY = "000008 07 00 00000000 7fffffff 00000000";

    @Test
    void goAway_closesConnection() throws Exception {
        try (ServerSocket member = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
                TestConnections connections = TestConnections.plain()) {
            CompletableFuture<Void> closed = CompletableFuture.runAsync(() -> respondOnceAndGoAway(member));
            EtcdConnection connection = connections.get(URI.create("http://127.0.0.1:" + member.getLocalPort()));

            EtcdException e = assertThrows(EtcdException.class, () -> connection.status(TIMEOUT));
            assertEquals(EtcdException.Kind.REFUSED, e.kind(), () -> String.valueOf(e.getCause()));

            closed.get(2 * TIMEOUT.toSeconds(), TimeUnit.SECONDS);
        }
    }

    /** Blocks until the client closes the connection. */
    private static void respondOnceAndGoAway(ServerSocket member) {
        try (Socket client = member.accept()) {
            client.setSoTimeout((int) TIMEOUT.toMillis());
            OutputStream out = client.getOutputStream();
            out.write(frame(SETTINGS));
            DataInputStream in = new DataInputStream(client.getInputStream());
            in.skipNBytes("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".length());
            int frame;
            do {
                frame = nextFrame(in);
            } while (frame != HEADERS);
            out.write(frame(RESPONSE + GO_AWAY));
            in.transferTo(OutputStream.nullOutputStream());
        } catch (IOException e) {
            throw new IllegalStateException("the connection was not closed", e);
        }
    }

    /** Reads a frame and returns its type. */
    private static int nextFrame(DataInputStream in) throws IOException {
        int length = in.readUnsignedByte() << 16 | in.readUnsignedShort();
        int type = in.readUnsignedByte();
        in.skipNBytes(5L + length);
        return type;
    }

    private static byte[] frame(String hex) {
        return HexFormat.of().parseHex(hex.replace(" ", ""));
    }
}
