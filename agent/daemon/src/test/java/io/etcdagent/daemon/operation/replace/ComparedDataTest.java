package io.etcdagent.daemon.operation.replace;

import static io.etcdagent.daemon.operation.EngineFixture.NODE;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.HealthObservation;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdConnections;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.EtcdFailover;
import io.etcdagent.daemon.etcd.KvHash;
import io.etcdagent.daemon.gates.ConfiguredMember;
import io.etcdagent.daemon.operation.Dependencies;
import io.etcdagent.daemon.operation.EngineFixture;
import io.etcdagent.daemon.operation.EngineFixture.InMemoryOperationStore;
import io.etcdagent.daemon.operation.OperationCheckpoint;
import io.etcdagent.daemon.operation.OperationResult;
import io.etcdagent.daemon.operation.RecordingUnit;
import io.etcdagent.daemon.operation.ReplacementPlan;
import io.etcdagent.daemon.testing.QuickTime;
import io.etcdagent.daemon.testing.SampleCluster;
import io.etcdagent.daemon.testing.Seen;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.lang.reflect.Proxy;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Tests how the recovery of m1 compares its data at the end. All members have 8 GiB, and m2 is the leader. */
@Timeout(600)
final class ComparedDataTest {

    private static final long BYTES = 8L << 30;

    /** Advances when somebody waits, and while a member hashes its keys. */
    private final AtomicLong now = new AtomicLong();

    private final Time time = new QuickTime(now::get, this::pass);

    /** The members that were asked for their hashes, in order. */
    private final List<URI> asked = new CopyOnWriteArrayList<>();

    private final RecordingUnit unit = new RecordingUnit(time::nanos);

    /** Whether m1 dies while it hashes its keys, and cannot be started. */
    private boolean dies;

    private Duration hashing = Duration.ofMinutes(20);
    private long hashOfM3 = 1;

    /** Somebody accepts any difference as soon as that is possible. */
    private Runnable accept = () -> {};

    private void pass(Duration pause) {
        now.addAndGet(pause.toNanos());
        accept.run();
    }

    @Test
    void twoMembersGetTheTimeThatTheyNeedAndTheLeaderIsLeftAlone() throws Exception {
        OperationResult result = replacement().goOn();

        assertEquals(OperationState.SUCCEEDED, result.state(), result.message());
        assertTrue(result.message().contains("the same hash as those of m3"), result.message());
        assertEquals(List.of(Seen.endpoint(1), Seen.endpoint(3)), asked);
    }

    @Test
    void aMemberThatNeedsTooLongIsNotAskedAgainAndTheRecoveryEnds() throws Exception {
        hashing = Duration.ofHours(1);

        OperationResult result = replacement().goOn();

        assertEquals(OperationState.SUCCEEDED, result.state(), result.message());
        assertFalse(result.unfinished());
        assertTrue(result.message().contains("could not be compared"), result.message());
        assertTrue(result.message().contains("etcdctl --command-timeout=10m endpoint hashkv"), result.message());
        assertEquals(List.of(Seen.endpoint(1)), asked);
    }

    @Test
    void aMemberThatDiesMeanwhileIsStartedAndTheRecoveryGoesOn() throws Exception {
        dies = true;
        hashing = Duration.ofHours(1);

        OperationResult result = replacement().goOn();

        assertTrue(result.unfinished(), result.message());
        assertTrue(result.message().contains("unit-active"), result.message());
        assertTrue(unit.startCount() > 0);
    }

    @Test
    void aDifferenceIsFoundOnceAndWaitsForAPerson() throws Exception {
        hashOfM3 = 7;

        OperationResult result = replacement().goOn();

        assertEquals(OperationState.FAILED, result.state(), result.message());
        assertFalse(result.unfinished());
        assertTrue(result.message().contains("which was accepted"), result.message());
        assertEquals(List.of(Seen.endpoint(1), Seen.endpoint(3)), asked);
    }

    /** The last phases of a recovery whose new member has joined. */
    private MemberReplacement replacement() {
        OperationCheckpoint checkpoint = EngineFixture.checkpoint(OperationKind.RECOVER, Phase.COMPARE, null, null)
                .withReplacement(new ReplacementPlan(null, NODE.member().hex(), false));
        Dependencies dependencies = dependencies();
        MemberReplacement replacement = new MemberReplacement(
                EngineFixture.resume(checkpoint, dependencies),
                new EtcdFailover(() -> List.of(dependencies.localMember()), Duration.ofSeconds(1), System::nanoTime),
                new MemberData(Optional.empty(), Path.of("/nowhere"), time));
        accept = replacement::acknowledge;
        return replacement;
    }

    private Dependencies dependencies() {
        ConfiguredMember m1 = SampleCluster.configured("m1", Optional.of(NODE.member()), SampleCluster.peerUrl(1));
        Dependencies beside = new EngineFixture(new Members(), Seen.endpoint(2), Duration.ofSeconds(1))
                .with(unit, this::look, new InMemoryOperationStore(), time);
        return new Dependencies(
                beside.unit(),
                beside.preflight(),
                beside.steps(),
                beside.boot(),
                beside.freshLook(),
                beside.lock(),
                beside.record(),
                beside.journal(),
                beside.connections(),
                beside.localEndpoint(),
                () -> Optional.of(m1),
                beside.node(),
                beside.diagnosis(),
                beside.verifyTimeout(),
                beside.stepTimeout(),
                beside.time());
    }

    private HealthObservation look() {
        return SampleCluster.led(3, 2)
                .backend(1, BYTES, BYTES)
                .backend(2, BYTES, BYTES)
                .backend(3, BYTES, BYTES)
                .observedAt(now.get())
                .unit(Optional.of(unit.state()))
                .seen();
    }

    private KvHash hash(URI endpoint, long revision, Duration deadline) throws EtcdException {
        asked.add(endpoint);
        if (dies) {
            unit.stopAndRefuseStarts();
        }
        if (hashing.compareTo(deadline) > 0) {
            now.addAndGet(deadline.toNanos());
            throw new EtcdException(EtcdException.Kind.TIMEOUT, "no answer within " + deadline.toSeconds() + " s");
        }
        now.addAndGet(hashing.toNanos());
        return new KvHash(endpoint.equals(Seen.endpoint(3)) ? hashOfM3 : 1, 50, revision);
    }

    /**
     * Members that know their hashes, and no disruption record. They are not real, because nobody can wait in a test
     * until 8 GiB are hashed. {@code AgentsRecoverMembersIT} compares the data of real ones. Any other call fails.
     */
    private final class Members implements EtcdConnections {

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
