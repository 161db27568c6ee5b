package io.etcdagent.daemon.etcd.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.client.EtcdException.Kind;
import io.etcdagent.daemon.testing.TestConnections;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class EtcdFailoverTest {

    private static final Duration TIMEOUT = Duration.ofSeconds(10);
    private static final List<URI> MEMBERS =
            List.of(URI.create("http://127.0.0.1:1"), URI.create("http://127.0.0.1:2"));

    private static TestConnections connections;

    @BeforeAll
    static void open() {
        connections = TestConnections.plain();
    }

    @AfterAll
    static void close() {
        connections.close();
    }

    private static List<URI> endpointsTried(EtcdException failure) {
        EtcdFailover failover =
                new EtcdFailover(() -> MEMBERS.stream().map(connections::get).toList(), TIMEOUT, System::nanoTime);
        List<URI> attemptedEndpoints = new ArrayList<>();
        EtcdException thrown = assertThrows(
                EtcdException.class,
                () -> failover.call(TIMEOUT, (member, timeout) -> {
                    attemptedEndpoints.add(member.endpoint());
                    throw failure;
                }));
        assertSame(failure, thrown);
        return attemptedEndpoints;
    }

    private static EtcdException failure(Kind kind, String errorText) {
        return new EtcdException(kind, errorText);
    }

    @ParameterizedTest
    @CsvSource({
        "UNREACHABLE, 2",
        "TIMEOUT, 2",
        "REFUSED, 2",
        "PERMISSION_DENIED, 1",
        "NOT_FOUND, 1",
        "COMPACTED, 1",
        "NO_SPACE, 1",
    })
    void call_clusterWideErrorKind_doesNotFailOver(Kind kind, int expectedAttempts) {
        assertEquals(MEMBERS.subList(0, expectedAttempts), endpointsTried(failure(kind, "injected error")));
    }

    @ParameterizedTest
    @CsvSource({
        "Peer URLs already exists, 1",
        "member ID already exist, 1",
        "too many learner members in cluster, 1",
        "can only promote a learner member which is in sync with leader, 1",
        "can only promote a learner member, 1",
        "unhealthy cluster, 2",
        "re-configuration failed due to not enough started members, 2",
        "mvcc: required revision is a future revision, 2",
    })
    void call_refused_failsOverOnlyForMemberSpecificErrors(String errorText, int expectedAttempts) {
        EtcdException error = failure(Kind.REFUSED, "adding a member was refused: etcdserver: " + errorText);
        assertEquals(MEMBERS.subList(0, expectedAttempts), endpointsTried(error));
    }

    @Test
    void call_noMembersOrUnknownCluster_fails() {
        EtcdFailover noMembers = new EtcdFailover(List::of, TIMEOUT, System::nanoTime);
        EtcdException noMembersError = assertThrows(EtcdException.class, () -> noMembers.get("/a", TIMEOUT));
        assertEquals(Kind.UNREACHABLE, noMembersError.kind());
        EtcdFailover unknownCluster = new EtcdFailover(
                () -> MEMBERS.stream().map(connections::get).toList(),
                TIMEOUT,
                System::nanoTime,
                () -> Optional.empty());
        EtcdException error = assertThrows(EtcdException.class, () -> unknownCluster.get("/a", TIMEOUT));
        assertTrue(error.getMessage().contains("cluster ID has not been determined"), error.getMessage());
    }
}
