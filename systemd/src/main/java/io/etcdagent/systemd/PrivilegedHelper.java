package io.etcdagent.systemd;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;

/** Changes the state of units as root. The script {@code etcd-agent-helper} defines the protocol and the requests. */
@FunctionalInterface
public interface PrivilegedHelper {

    /** The helper that the packages install. The timeout exceeds the RuntimeMaxSec= of an earlier request. */
    PrivilegedHelper INSTALLED = new Client(Path.of("/run/etcd-agent-helper.sock"), Duration.ofSeconds(15));

    /**
     * Sends a request once all earlier ones have ended, including those of dead processes.
     *
     * @return the output of the helper, whose last line is {@code ok} on success
     * @throws IOException if the helper is unavailable or times out. The request may still take effect, but only before
     *     the next one
     */
    String send(String verb, UnitName unit) throws IOException;

    /** Connects to the helper's socket for each request. The timeout applies to the whole request. */
    record Client(Path socket, Duration timeout) implements PrivilegedHelper {

        private static final String GREETING = "ready\n";

        /** Enough for a list of some 4,000 connections. */
        private static final int MAX_OUTPUT_BYTES = 256 << 10;

        private static final long POLL_INTERVAL_MILLIS = 2;

        @Override
        public String send(String verb, UnitName unit) throws IOException {
            long startNanos = System.nanoTime();
            try (SocketChannel channel = SocketChannel.open(StandardProtocolFamily.UNIX)) {
                // Such a connection to a Unix socket succeeds or fails at once (unix(7)).
                channel.configureBlocking(false);
                channel.connect(UnixDomainSocketAddress.of(socket));
                if (!read(channel, GREETING.length(), startNanos).equals(GREETING)) {
                    throw new IOException("the helper did not start");
                }
                channel.write(StandardCharsets.UTF_8.encode(verb + " " + unit + "\n"));
                channel.shutdownOutput();
                return read(channel, MAX_OUTPUT_BYTES, startNanos);
            } catch (IOException e) {
                throw new IOException(socket + ": " + e.getMessage(), e);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                throw new InterruptedIOException("the request was interrupted");
            }
        }

        private String read(SocketChannel channel, int maxBytes, long startNanos)
                throws IOException, InterruptedException {
            ByteBuffer buffer = ByteBuffer.allocate(maxBytes);
            while (channel.read(buffer) >= 0 && buffer.hasRemaining()) {
                if (System.nanoTime() - startNanos > timeout.toNanos()) {
                    throw new IOException("timed out after " + timeout.toMillis() + " ms");
                }
                Thread.sleep(POLL_INTERVAL_MILLIS);
            }
            return StandardCharsets.UTF_8.decode(buffer.flip()).toString();
        }
    }
}
