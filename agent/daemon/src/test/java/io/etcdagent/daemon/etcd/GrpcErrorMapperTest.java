package io.etcdagent.daemon.etcd;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.etcd.EtcdException.Kind;
import io.grpc.Status;
import io.netty.handler.ssl.NotSslRecordException;
import java.net.ConnectException;
import java.net.URI;
import java.time.Duration;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Uses the texts of etcd's errors (api/v3rpc/rpctypes/error.go). Most of these errors cannot be provoked in a test. */
class GrpcErrorMapperTest {

    private static final Duration TIMEOUT = Duration.ofMillis(1500);
    private final GrpcErrorMapper mapper = new GrpcErrorMapper(
            URI.create("http://127.0.0.1:2379"), new Credentials(Optional.empty(), Optional.empty(), "/etcd-agent"));

    private EtcdException map(Status status) {
        return mapper.map(
                "get a", Credentials.RequiredPermission.AGENT_KEYS, Optional.of(TIMEOUT), status.asRuntimeException());
    }

    @ParameterizedTest
    @CsvSource({
        "UNAVAILABLE, etcdserver: request timed out, TIMEOUT",
        "UNAVAILABLE, 'etcdserver: request timed out, possibly due to previous leader failure', TIMEOUT",
        "UNAVAILABLE, etcdserver: server stopped, UNREACHABLE",
        "UNAVAILABLE, etcdserver: leader changed, UNREACHABLE",
        "UNAVAILABLE, etcdserver: no leader, REFUSED",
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
                map(Status.fromCode(code).withDescription("transport says no")).kind());
    }

    @Test
    void map_timeout_reportsActionAndDuration() {
        assertEquals(
                "http://127.0.0.1:2379: no answer to \"get a\" within 1500 ms",
                map(Status.DEADLINE_EXCEEDED.withDescription("context timed out"))
                        .getMessage());
    }

    @Test
    void map_connectionRefused_reportsCauseAndEndpoint() {
        Status status = Status.UNAVAILABLE
                .withDescription("io exception")
                .withCause(new ConnectException("finishConnect(..) failed: Connection refused: /127.0.0.1:2379"));
        assertEquals(
                "http://127.0.0.1:2379: \"get a\" failed: connection refused; nothing listens there",
                map(status).getMessage());
    }

    /** An etcd without TLS just closes the connection after a TLS handshake; other servers send an answer. */
    @Test
    void map_nonTlsResponse_suggestsHttp() {
        Status status = Status.UNAVAILABLE.withCause(new NotSslRecordException("not an SSL/TLS record: 48545450"));
        assertEquals(
                "http://127.0.0.1:2379: \"get a\" failed: it does not speak TLS; should the URL begin with http://?",
                map(status).getMessage());
    }

    /**
     * A watch from the current revision is compacted only if it lags behind by the whole history, which cannot be
     * provoked in a test.
     */
    @Test
    void mapWatchCanceled_reportsReason() {
        EtcdException compacted = mapper.mapWatchCanceled("watch a", Credentials.RequiredPermission.AGENT_KEYS, 7, "");
        assertEquals(Kind.COMPACTED, compacted.kind());
        assertEquals(
                "http://127.0.0.1:2379: \"watch a\" was given up by etcd: compacted up to revision 7",
                compacted.getMessage());
        assertEquals(
                Kind.PERMISSION_DENIED,
                mapper.mapWatchCanceled(
                                "watch a",
                                Credentials.RequiredPermission.AGENT_KEYS,
                                0,
                                "etcdserver: permission denied")
                        .kind());
        assertEquals(
                "http://127.0.0.1:2379: \"watch a\" was given up by etcd: no reason given",
                mapper.mapWatchCanceled("watch a", Credentials.RequiredPermission.AGENT_KEYS, 0, "")
                        .getMessage());
    }
}
