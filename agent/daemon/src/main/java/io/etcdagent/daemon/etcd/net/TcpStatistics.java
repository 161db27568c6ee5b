package io.etcdagent.daemon.etcd.net;

import io.etcdagent.daemon.etcd.model.UrlHost;
import io.etcdagent.daemon.host.time.Deadline;
import java.io.Closeable;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.Inet6Address;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.IntBuffer;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Measures TCP itself. The kernel completes a handshake by itself, so the results do not depend on how busy etcd is. The
 * simulation overrides all methods.
 */
public class TcpStatistics {

    /** How long to wait for the answer to a first SYN. Linux resends it after one second (RFC 6298, section 2.1). */
    public static final Duration FIRST_ANSWER = Duration.ofMillis(900);

    private static final String ESTABLISHED = "01";
    private static final String LISTEN = "0A";

    /** The segments that this host has sent since it booted, and those that it had to send again. */
    public record Segments(long sent, long retransmitted) {

        public static final Segments NONE = new Segments(0, 0);
    }

    /** Reads the counters of RFC 4022 from procfs. Returns zeros if they are unavailable. */
    public Segments segments() {
        try {
            List<List<String>> table = Files.readAllLines(Path.of("/proc/net/snmp")).stream()
                    .filter(line -> line.startsWith("Tcp:"))
                    .map(line -> List.of(line.split(" ")))
                    .toList();
            return new Segments(
                    Long.parseLong(table.get(1).get(table.get(0).indexOf("OutSegs"))),
                    Long.parseLong(table.get(1).get(table.get(0).indexOf("RetransSegs"))));
        } catch (IOException | IndexOutOfBoundsException | NumberFormatException e) {
            return Segments.NONE;
        }
    }

    /**
     * Opens connections in parallel, and returns how many were neither accepted nor refused within {@link
     * #FIRST_ANSWER}. etcd logs each one that ends without a TLS handshake, so this is not for routine checks.
     *
     * @return all of them if some were unanswered and none was accepted, because a firewall limits the rate of its refusals
     */
    public int countUnanswered(URI url, int connections) {
        List<SocketChannel> channels = new ArrayList<>();
        try (Selector selector = Selector.open()) {
            InetSocketAddress address = EtcdHttp.resolve(url);
            int unanswered = 0;
            for (int i = 0; i < connections; i++) {
                SocketChannel channel = SocketChannel.open();
                channels.add(channel);
                channel.configureBlocking(false);
                if (!channel.connect(address)) {
                    channel.register(selector, SelectionKey.OP_CONNECT);
                    unanswered++;
                }
            }
            Deadline deadline = Deadline.after(FIRST_ANSWER, System::nanoTime);
            while (unanswered > 0
                    && !deadline.isExpired()
                    && !Thread.currentThread().isInterrupted()) {
                unanswered -= selector.select(
                        SelectionKey::cancel, deadline.remaining().toMillis() + 1);
            }
            return unanswered > 0 && channels.stream().noneMatch(TcpStatistics::isAccepted) ? connections : unanswered;
        } catch (IOException e) {
            // There is no address, no route or no socket, which is not a loss of packets.
            return 0;
        } finally {
            channels.forEach(TcpStatistics::closeQuietly);
        }
    }

    private static boolean isAccepted(SocketChannel channel) {
        try {
            return channel.finishConnect();
        } catch (IOException e) {
            return false;
        }
    }

    private static void closeQuietly(Closeable channel) {
        try {
            channel.close();
        } catch (IOException ignored) {
            // Nothing was written.
        }
    }

    /** Returns how many connections any process in this network namespace has established to the URL's address. */
    public long countEstablished(URI url) {
        try {
            long count = 0;
            for (InetAddress address : InetAddress.getAllByName(UrlHost.of(url))) {
                String entry = " " + toProcFormat(address) + String.format(":%04X ", UrlHost.port(url)) + ESTABLISHED;
                try (Stream<String> lines =
                        Files.lines(Path.of(address instanceof Inet6Address ? "/proc/net/tcp6" : "/proc/net/tcp"))) {
                    count += lines.filter(line -> line.contains(entry + " ")).count();
                }
            }
            return count;
        } catch (IOException | UncheckedIOException e) {
            return 0;
        }
    }

    /** Returns whether any process in this network namespace listens on the port, at any address. Empty if that is unknown. */
    public Optional<Boolean> hasListener(int port) {
        Pattern listener = Pattern.compile(String.format(":%04X 0+:0000 %s ", port, LISTEN));
        // A kernel without IPv6 has no second table.
        for (Path table : List.of(Path.of("/proc/net/tcp"), Path.of("/proc/net/tcp6"))) {
            try (Stream<String> lines = Files.exists(table) ? Files.lines(table) : Stream.empty()) {
                if (lines.anyMatch(listener.asPredicate())) {
                    return Optional.of(true);
                }
            } catch (IOException | UncheckedIOException e) {
                return Optional.empty();
            }
        }
        return Optional.of(false);
    }

    /** Formats an address as procfs prints it: as 32-bit words in the host's byte order (proc_net(5)). */
    private static String toProcFormat(InetAddress address) {
        IntBuffer words = ByteBuffer.wrap(address.getAddress())
                .order(ByteOrder.nativeOrder())
                .asIntBuffer();
        StringBuilder text = new StringBuilder();
        while (words.hasRemaining()) {
            text.append(String.format("%08X", words.get()));
        }
        return text.toString();
    }
}
