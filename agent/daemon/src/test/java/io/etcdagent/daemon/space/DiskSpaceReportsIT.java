package io.etcdagent.daemon.space;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.cluster.coordination.Keys;
import io.etcdagent.daemon.cluster.monitor.TestObserver;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.grpc.RawStubs;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.LeaseId;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.host.time.SystemTime;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.LocalCluster;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class DiskSpaceReportsIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    @ParameterizedTest
    @CsvSource({
        // reported, free, required, accurate
        "900, 500, 100, true",
        "900, 99, 100, false",
        "900, 500, 600, false",
        "60, 64, 100, true",
        "60, 50, 100, false",
        "60, 500, 100, false",
        "0, 0, 100, true"
    })
    void isAccurate_rejectsOnlyMisleadingReports(long reported, long free, long required, boolean accurate) {
        assertEquals(accurate, DiskSpaceReports.isAccurate(reported, free, required));
    }

    @Test
    void update_diskFillsDuringAlarm_withdrawsReport(@TempDir Path stateDirectory) throws Exception {
        try (LocalCluster cluster = LocalCluster.plain(1);
                TestConnections connections = TestConnections.plain();
                TestObserver observer = TestObserver.forMember(cluster.member(0), stateDirectory);
                RawStubs stubs = new RawStubs(cluster.member(0).clientUrl())) {
            EtcdConnection member = connections.to(cluster.member(0));
            ClusterView view = Await.until(
                    "the member responds",
                    TIMEOUT,
                    observer::observe,
                    candidate -> !candidate.statusByMember().isEmpty());
            MemberId id = view.localId().orElseThrow();
            LeaseId lease = member.grantLease(Duration.ofMinutes(10), TIMEOUT);
            AtomicLong free = new AtomicLong(16L << 30);
            DiskSpaceReports reports = new DiskSpaceReports(
                    new EtcdFailover(
                            () -> List.of(member),
                            TIMEOUT,
                            System::nanoTime,
                            () -> view.members().map(MemberList::clusterId)),
                    new Keys("/etcd-agent"),
                    () -> OptionalLong.of(free.get()),
                    () -> view,
                    () -> Optional.of(lease),
                    TIMEOUT,
                    new SystemTime());
            reports.update();
            stubs.raise(new Alarm(id, "NOSPACE"));

            free.set(1L << 30);
            reports.update();
            assertEquals(OptionalLong.of(15L << 30), reports.reportedFreeBytes(id));

            free.set(1L << 20);
            reports.update();
            assertEquals(OptionalLong.empty(), reports.reportedFreeBytes(id));
        }
    }
}
