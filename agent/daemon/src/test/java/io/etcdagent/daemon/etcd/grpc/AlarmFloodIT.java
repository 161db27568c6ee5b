package io.etcdagent.daemon.etcd.grpc;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.testkit.LocalCluster;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Tests a flood of alarms. etcd lets any client raise alarms for members that do not exist. */
class AlarmFloodIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);
    private static final int FLOOD_SIZE = 40;

    @Test
    void flood_isBoundedAndKeepsEveryAlarmType() throws Exception {
        Alarm corrupt = new Alarm(new MemberId(-1), "CORRUPT");
        try (LocalCluster cluster = LocalCluster.plain(1);
                TestConnections connections = TestConnections.plain();
                RawStubs raw = new RawStubs(cluster.member(0).clientUrl())) {
            for (int i = 1; i <= FLOOD_SIZE; i++) {
                raw.raise(new Alarm(new MemberId(i), "NOSPACE"));
            }
            raw.raise(corrupt);
            EtcdConnection connection = connections.get(cluster.member(0).clientUrl());

            List<Alarm> alarms = connection.alarms(TIMEOUT);
            MemberStatus status = connection.status(TIMEOUT);

            assertTrue(alarms.size() < FLOOD_SIZE, alarms::toString);
            assertTrue(alarms.containsAll(List.of(corrupt, new Alarm(new MemberId(1), "NOSPACE"))), alarms::toString);
            assertTrue(status.errors().size() < FLOOD_SIZE, status::toString);
            assertFalse(status.confirmsNoAlarms());
        }
    }
}
