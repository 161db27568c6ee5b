package io.etcdagent.daemon.recover;

import static io.etcdagent.daemon.operation.engine.EngineFixture.NODE;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.view.ConfiguredMember;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.model.KvHash;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.engine.EngineFixture;
import io.etcdagent.daemon.operation.engine.EngineFixture.InMemoryOperationStore;
import io.etcdagent.daemon.operation.engine.RecordingUnit;
import io.etcdagent.daemon.operation.engine.TestEngine;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.daemon.operation.state.ReplacementPlan;
import io.etcdagent.daemon.testing.AcceleratedTime;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.Observations;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.lang.reflect.Proxy;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Tests the final data comparison in the recovery of m1. All databases are 8 GiB, and m2 is the leader. */
@Timeout(600)
final class MemberReplacementTest {

    private static final long DB_SIZE = 8L << 30;

    /** The fake clock, which advances on every sleep and while a member is hashing. */
    private final AtomicLong now = new AtomicLong();

    private final Time time = new AcceleratedTime(now::get, this::advanceClock);

    private final List<URI> hashedEndpoints = new CopyOnWriteArrayList<>();

    private final RecordingUnit unit = new RecordingUnit(time::nanos);

    /** Whether m1 crashes while hashing and then cannot be started. */
    private boolean crashWhileHashing;

    private Duration hashDuration = Duration.ofMinutes(20);
    private long m3Hash = 1;

    /** Acknowledges a mismatch as soon as one is reported. */
    private Runnable onSleep = () -> {};

    private void advanceClock(Duration duration) {
        now.addAndGet(duration.toNanos());
        onSleep.run();
    }

    @Test
    void compare_slowHashing_succeedsWithoutUsingLeader() throws Exception {
        OperationResult result = replacement().replace();

        assertEquals(OperationState.SUCCEEDED, result.state(), result.message());
        assertTrue(result.message().contains("matches that of m3"), result.message());
        assertEquals(List.of(Observations.endpoint(1), Observations.endpoint(3)), hashedEndpoints);
    }

    @Test
    void compare_hashTimesOut_succeedsWithoutRetry() throws Exception {
        hashDuration = Duration.ofHours(1);

        OperationResult result = replacement().replace();

        assertEquals(OperationState.SUCCEEDED, result.state(), result.message());
        assertFalse(result.unfinished());
        assertTrue(result.message().contains("Cannot compare its data"), result.message());
        assertTrue(result.message().contains("etcdctl --command-timeout=10m endpoint hashkv"), result.message());
        assertEquals(List.of(Observations.endpoint(1)), hashedEndpoints);
    }

    @Test
    void compare_memberCrashes_startsItAndStaysUnfinished() throws Exception {
        crashWhileHashing = true;
        hashDuration = Duration.ofHours(1);

        OperationResult result = replacement().replace();

        assertTrue(result.unfinished(), result.message());
        assertTrue(result.gates().stream().anyMatch(gate -> gate.is(GateId.UNIT_ACTIVE)), result::toString);
        assertTrue(unit.startCount() > 0);
    }

    @Test
    void compare_mismatch_waitsForAcknowledgementAndFails() throws Exception {
        m3Hash = 7;

        OperationResult result = replacement().replace();

        assertEquals(OperationState.FAILED, result.state(), result.message());
        assertFalse(result.unfinished());
        assertTrue(result.message().contains("acknowledged the mismatch"), result.message());
        assertEquals(List.of(Observations.endpoint(1), Observations.endpoint(3)), hashedEndpoints);
    }

    /** Returns a replacement that resumes after the new member has joined. */
    private MemberReplacement replacement() {
        OperationCheckpoint checkpoint = EngineFixture.checkpoint(OperationKind.RECOVER, Phase.COMPARE, null)
                .withReplacement(new ReplacementPlan(null, NODE.member().hex(), false));
        MemberReplacement replacement = (MemberReplacement) engine().newOperation(checkpoint);
        onSleep = replacement::acknowledge;
        return replacement;
    }

    private TestEngine engine() {
        ConfiguredMember m1 = ClusterFixture.configured("m1", Optional.of(NODE.member()), ClusterFixture.peerUrl(1));
        return new EngineFixture(new FakeConnections(), Observations.endpoint(2), Duration.ofSeconds(1))
                .newEngine(unit, this::observe, new InMemoryOperationStore(), time)
                .withConfiguredMember(m1);
    }

    private HealthObservation observe() {
        return ClusterFixture.withLeader(3, 2)
                .dbSize(1, DB_SIZE, DB_SIZE)
                .dbSize(2, DB_SIZE, DB_SIZE)
                .dbSize(3, DB_SIZE, DB_SIZE)
                .observedAt(now.get())
                .unit(Optional.of(unit.state()))
                .observation();
    }

    private KvHash hash(URI endpoint, long revision, Duration timeout) throws EtcdException {
        hashedEndpoints.add(endpoint);
        if (crashWhileHashing) {
            unit.stopAndRefuseStarts();
        }
        if (hashDuration.compareTo(timeout) > 0) {
            now.addAndGet(timeout.toNanos());
            throw new EtcdException(EtcdException.Kind.TIMEOUT, "timed out after " + timeout.toSeconds() + " s");
        }
        now.addAndGet(hashDuration.toNanos());
        return new KvHash(endpoint.equals(Observations.endpoint(3)) ? m3Hash : 1, 50, revision);
    }

    /**
     * Fake connections that return hashes and no disruption record, because hashing 8 GiB of real data would take too
     * long. {@code RecoverIT} covers the comparison with real members.
     */
    private final class FakeConnections implements EtcdConnections {

        @Override
        public EtcdConnection get(URI endpoint) {
            return (EtcdConnection) Proxy.newProxyInstance(
                    EtcdConnection.class.getClassLoader(),
                    new Class<?>[] {EtcdConnection.class},
                    (proxy, method, arguments) -> switch (method.getName()) {
                        case "get" -> Optional.empty();
                        case "revision" -> 100L;
                        case "hashKv" -> hash(endpoint, (Long) arguments[0], (Duration) arguments[1]);
                        default -> throw new UnsupportedOperationException(method.getName());
                    });
        }

        @Override
        public void close() {}
    }
}
