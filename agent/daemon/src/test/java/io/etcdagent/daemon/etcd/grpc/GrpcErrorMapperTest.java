package io.etcdagent.daemon.etcd.grpc;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdException.Kind;
import io.grpc.Status;
import io.netty.handler.ssl.NotSslRecordException;
import java.net.ConnectException;
import java.net.NoRouteToHostException;
import java.net.URI;
import java.time.Duration;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Tests the mapping with etcd's literal error messages, because most of these errors are hard to trigger in a real
 * cluster.
 */
class GrpcErrorMapperTest {

    private static final Duration TIMEOUT = Duration.ofMillis(1500);
    private final GrpcErrorMapper mapper = new GrpcErrorMapper(
            URI.create("http://127.0.0.1:2379"), new Credentials(Optional.empty(), Optional::empty, "/etcd-agent"));

    private EtcdException map(Status status) {
        return mapper.map(
                "read of a",
                Credentials.RequiredPermission.AGENT_KEYS,
                Optional.of(TIMEOUT),
                status.asRuntimeException());
    }

    @ParameterizedTest
    @CsvSource({
        "UNAVAILABLE, etcdserver: request timed out, TIMEOUT",
        "UNAVAILABLE, 'etcdserver: request timed out, possibly due to previous leader failure', TIMEOUT",
        "UNAVAILABLE, etcdserver: server stopped, UNREACHABLE",
        "UNAVAILABLE, etcdserver: leader changed, UNREACHABLE",
        "UNAVAILABLE, etcdserver: no leader, NO_LEADER",
        "UNAVAILABLE, etcdserver: unhealthy cluster, REFUSED",
        "UNAVAILABLE, etcdserver: rpc not supported for learner, REFUSED",
        "FAILED_PRECONDITION, etcdserver: re-configuration failed due to not enough started members, REFUSED",
        "DATA_LOSS, etcdserver: corrupt cluster, REFUSED",
        "RESOURCE_EXHAUSTED, etcdserver: mvcc: database space exceeded, NO_SPACE",
        "RESOURCE_EXHAUSTED, etcdserver: too many requests, REFUSED",
        "OUT_OF_RANGE, etcdserver: mvcc: required revision has been compacted, COMPACTED",
        "OUT_OF_RANGE, etcdserver: mvcc: required revision is a future revision, REFUSED",
        "NOT_FOUND, etcdserver: requested lease not found, NOT_FOUND",
        "NOT_FOUND, etcdserver: member not found, NOT_FOUND",
        "PERMISSION_DENIED, etcdserver: permission denied, PERMISSION_DENIED",
        "INVALID_ARGUMENT, etcdserver: user name is empty, PERMISSION_DENIED",
        "UNAUTHENTICATED, etcdserver: invalid auth token, PERMISSION_DENIED",
        "INVALID_ARGUMENT, etcdserver: revision of auth store is old, PERMISSION_DENIED",
        "INVALID_ARGUMENT, 'etcdserver: authentication failed, invalid user ID or password', PERMISSION_DENIED",
        "RESOURCE_EXHAUSTED, grpc: received message larger than max (3000020 vs. 2097152), REFUSED",
        "UNKNOWN, context deadline exceeded, TIMEOUT",
        "UNIMPLEMENTED, unknown service etcdserverpb.KV, REFUSED",
    })
    void map_etcdError_determinesKind(Status.Code code, String errorText, Kind kind) {
        assertEquals(kind, map(Status.fromCode(code).withDescription(errorText)).kind());
    }

    @ParameterizedTest
    @CsvSource({
        "DEADLINE_EXCEEDED, TIMEOUT",
        "UNAVAILABLE, UNREACHABLE",
        "UNKNOWN, UNREACHABLE",
        "INTERNAL, UNREACHABLE",
        "CANCELLED, UNREACHABLE",
        "RESOURCE_EXHAUSTED, UNREACHABLE",
        "INVALID_ARGUMENT, UNREACHABLE",
    })
    void map_transportError_isNeverRefused(Status.Code code, Kind kind) {
        assertEquals(
                kind,
                map(Status.fromCode(code).withDescription("transport error")).kind());
    }

    @Test
    void map_timeout_reportsDurationAndEndpoint() {
        assertEquals(
                "request timed out after 1.5 s (http://127.0.0.1:2379)",
                map(Status.DEADLINE_EXCEEDED.withDescription("context timed out"))
                        .getMessage());
    }

    @Test
    void map_connectionRefused_reportsCauseAndEndpoint() {
        Status status = Status.UNAVAILABLE
                .withDescription("io exception")
                .withCause(new ConnectException("finishConnect(..) failed: Connection refused: /127.0.0.1:2379"));
        assertEquals("connection refused (http://127.0.0.1:2379)", map(status).getMessage());
    }

    @ParameterizedTest
    @CsvSource({
        "'finishConnect(..) failed: Connection timed out: /127.0.0.1:2379', connection timed out",
        "'connect(..) failed: Host is down: /127.0.0.1:2379', no route to host",
        "'connect(..) failed: Network is unreachable: /127.0.0.1:2379', no route to host",
    })
    void map_nativeConnectError_reportsCause(String errorText, String cause) {
        Status status = Status.UNAVAILABLE.withDescription("io exception").withCause(new ConnectException(errorText));

        assertEquals(cause + " (http://127.0.0.1:2379)", map(status).getMessage());
    }

    @Test
    void map_noRouteWithoutMessage_reportsCause() {
        Status status = Status.UNAVAILABLE
                .withDescription("io exception")
                .withCause(new NoRouteToHostException("null: /127.0.0.1:2379"));

        assertEquals("no route to host (http://127.0.0.1:2379)", map(status).getMessage());
    }

    /** A plaintext etcd closes the connection on a TLS handshake, but other servers may send a plaintext response. */
    @Test
    void map_nonTlsResponse_suggestsHttp() {
        Status status = Status.UNAVAILABLE.withCause(new NotSslRecordException("not an SSL/TLS record: 48545450"));
        assertEquals(
                "server does not use TLS; try an http:// URL (http://127.0.0.1:2379)",
                map(status).getMessage());
    }

    /**
     * A watch that starts at the current revision fails with a compaction error only if it lags behind a later
     * compaction, which an integration test cannot trigger.
     */
    @Test
    void mapWatchCanceled_reportsReason() {
        EtcdException compacted =
                mapper.mapWatchCanceled("watch on a", Credentials.RequiredPermission.AGENT_KEYS, 7, "");
        assertEquals(Kind.COMPACTED, compacted.kind());
        assertEquals(
                "watch on a was canceled by etcd: compacted up to revision 7 (http://127.0.0.1:2379)",
                compacted.getMessage());
        assertEquals(
                Kind.PERMISSION_DENIED,
                mapper.mapWatchCanceled(
                                "watch on a",
                                Credentials.RequiredPermission.AGENT_KEYS,
                                0,
                                "etcdserver: permission denied")
                        .kind());
        assertEquals(
                "watch on a was canceled by etcd (http://127.0.0.1:2379)",
                mapper.mapWatchCanceled("watch on a", Credentials.RequiredPermission.AGENT_KEYS, 0, "")
                        .getMessage());
    }
}
