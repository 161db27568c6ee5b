package io.etcdagent.daemon.etcd.net;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.testkit.LoopbackAddresses;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Uses real sockets. The host scenario change_address runs the listener against etcd's own requests. */
final class PeerListenerTest {

    private static final String PROBE = "GET /raft/probing HTTP/1.1\r\n\r\n";
    private static final MemberId FIRST = MemberId.parse("a1");
    private static final MemberId SECOND = MemberId.parse("b2");

    private final LoopbackAddresses addresses = LoopbackAddresses.reserve();

    @AfterEach
    void releaseAddresses() {
        addresses.close();
    }

    @Test
    void poll_probeFromPeerAddress_countsOnlyThatPeer() throws IOException {
        try (PeerListener listener = listen("http")) {
            sendFrom(addresses.address(2), PROBE);

            assertEquals(Set.of(FIRST), listener.poll());
        }
    }

    @Test
    void poll_probeFromPeerWithHostName_countsPeer() throws IOException {
        try (PeerListener listener = listen("http")) {
            sendFrom("127.0.0.1", PROBE);

            assertEquals(Set.of(SECOND), listener.poll());
        }
    }

    @Test
    void poll_probeFromAddressOfTwoPeers_countsNeither() throws IOException {
        try (PeerListener listener = listen("http", addresses.address(2))) {
            sendFrom(addresses.address(2), PROBE);

            assertEquals(Set.of(), listener.poll());
        }
    }

    @Test
    void poll_unknownAddressOrOtherProgram_countsNoPeer() throws IOException {
        try (PeerListener listener = listen("http")) {
            sendFrom(addresses.address(3), PROBE);
            assertEquals(Set.of(), listener.poll());

            sendFrom(addresses.address(2), "GET /version HTTP/1.1\r\n\r\n");
            assertEquals(Set.of(), listener.poll());
        }
    }

    @Test
    void poll_memberIdFromBehindNat_countsPeer() throws IOException {
        try (PeerListener listener = listen("http")) {
            sendFrom(addresses.address(3), "POST /raft HTTP/1.1\r\nX-Server-From: b2\r\n\r\n");

            assertEquals(Set.of(SECOND), listener.poll());
        }
    }

    @Test
    void lastError_tlsPort_ignoresConnectionsWithoutData() throws IOException {
        try (PeerListener listener = listen("https")) {
            sendFrom(addresses.address(2), "");
            listener.poll();
            assertEquals(Optional.empty(), listener.lastError());

            sendFrom(addresses.address(2), PROBE);
            listener.poll();
            assertTrue(listener.lastError().isPresent());
        }
    }

    private PeerListener listen(String scheme) throws IOException {
        return listen(scheme, "localhost");
    }

    private PeerListener listen(String scheme, String secondHost) throws IOException {
        return PeerListener.open(
                List.of(peerUrl(scheme, addresses.address(1))),
                Optional.empty(),
                List.of(
                        new Member(FIRST, "first", List.of(peerUrl(scheme, addresses.address(2))), List.of(), false),
                        new Member(SECOND, "second", List.of(peerUrl(scheme, secondHost)), List.of(), false)));
    }

    private static URI peerUrl(String scheme, String host) {
        return URI.create(scheme + "://" + host + ":" + LoopbackAddresses.PEER_PORT);
    }

    private void sendFrom(String source, String request) throws IOException {
        try (Socket socket =
                new Socket(addresses.address(1), LoopbackAddresses.PEER_PORT, InetAddress.getByName(source), 0)) {
            socket.getOutputStream().write(request.getBytes(StandardCharsets.ISO_8859_1));
        }
    }
}
