package io.etcdagent.daemon.cluster.probe;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.cluster.monitor.TestObserver;
import io.etcdagent.daemon.cluster.probe.ClusterProbe.ProbeResponse;
import io.etcdagent.daemon.cluster.probe.ClusterProbe.ProbeTarget;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.testing.SharedClusterExtension;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.LocalCluster;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;

/** Tests how the probe queries a single member. */
@ExtendWith(SharedClusterExtension.class)
class MemberQueryIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    @TempDir
    Path stateDirectory;

    private final LocalCluster cluster;
    private final MemberId targetId;
    private TestObserver observer;

    MemberQueryIT(LocalCluster sharedCluster) {
        cluster = sharedCluster;
        targetId = new MemberId(cluster.member(1).id());
    }

    @BeforeEach
    void connect() {
        observer = TestObserver.forMember(cluster.member(0), stateDirectory);
    }

    @AfterEach
    void disconnect() {
        observer.close();
    }

    @Test
    void query_differentMemberResponds_ignoresResponse() {
        ProbeResponse response = awaitResponse(
                Optional.empty(),
                candidate -> candidate
                        .statusFailure()
                        .orElse("")
                        .startsWith("member " + new MemberId(cluster.member(0).id()).hex() + " responds at "),
                cluster.member(0).clientUrl());

        assertEquals(Optional.empty(), response.status());
    }

    @Test
    void query_severalUrls_triesEachUntilMemberResponds() {
        URI socketUrl = URI.create("unix:///run/etcd.sock");
        URI refusedUrl = URI.create("http://127.0.0.1:1");
        URI correctUrl = cluster.member(1).clientUrl();
        ProbeResponse response = awaitResponse(
                Optional.empty(),
                MemberQueryIT::isConfirmed,
                socketUrl,
                refusedUrl,
                cluster.member(0).clientUrl(),
                correctUrl);
        assertEquals(Optional.of(correctUrl), response.endpoint());
        assertEquals(targetId, response.status().orElseThrow().memberId());
        assertEquals(Optional.empty(), response.statusFailure());
        assertEquals(3, response.list().orElseThrow().members().size());
        awaitResponse(
                Optional.empty(),
                candidate -> candidate.statusFailure().orElse("").endsWith("(unix:///run/etcd.sock)"),
                socketUrl);
    }

    @Test
    void query_differentClusterResponds_ignoresResponse() {
        URI correctUrl = cluster.member(1).clientUrl();
        ClusterId clusterId = awaitResponse(Optional.empty(), MemberQueryIT::isConfirmed, correctUrl)
                .status()
                .orElseThrow()
                .clusterId();

        awaitResponse(Optional.of(clusterId), MemberQueryIT::isConfirmed, correctUrl);
        ProbeResponse mismatched = awaitResponse(
                Optional.of(new ClusterId(clusterId.value() + 1)),
                response -> response.statusFailure().orElse("").contains("responds at"),
                correctUrl);

        assertEquals(Optional.empty(), mismatched.status());
        assertEquals(Optional.empty(), mismatched.list());
        assertEquals(
                Optional.of("member " + targetId.hex() + " of another cluster (" + clusterId.hex() + ") responds at "
                        + correctUrl),
                mismatched.statusFailure());
    }

    private static boolean isConfirmed(ProbeResponse response) {
        return response.confirmedList().isPresent();
    }

    /** Retries the query until the response matches, to tolerate timeouts on a loaded machine. */
    private ProbeResponse awaitResponse(
            Optional<ClusterId> expectedCluster, Predicate<ProbeResponse> expected, URI... endpoints) {
        return Await.until(
                "the response matches",
                TIMEOUT,
                () -> observer.probe()
                        .query(
                                new ProbeTarget(Optional.of(targetId), List.of(endpoints)),
                                expectedCluster,
                                Deadline.after(TIMEOUT, System::nanoTime)),
                expected);
    }
}
