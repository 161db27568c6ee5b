package io.etcdagent.daemon.cluster;

import io.etcdagent.daemon.cluster.ClusterView.DataLoss;
import io.etcdagent.daemon.cluster.RollbackDetector.Mark;
import io.etcdagent.daemon.cluster.RollbackDetector.PersistedState;
import io.etcdagent.daemon.cluster.RollbackDetector.RaftStart;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdFailover;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.testing.FakeTime;
import io.etcdagent.daemon.testing.FakeUnit;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.daemon.unit.UnitState;
import io.etcdagent.protocol.json.MalformedMessageException;
import io.etcdagent.protocol.json.Messages;
import io.etcdagent.testkit.EtcdProcess;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;

/** Everything that an agent needs to detect rollbacks, next to a real member. It checks when the test says so. */
final class RollbackDetectorFixture implements AutoCloseable {

    static final String KEY_PREFIX = "/test/high-water/";

    private final EtcdProcess member;
    private final TestObserver observer;
    private final RollbackDetector detector;
    private final EtcdFailover etcd;
    private final Path file;
    private long logOffset;
    private Duration clockOffset = Duration.ZERO;

    RollbackDetectorFixture(EtcdProcess member, List<URI> endpoints, TestConnections connections, Path directory) {
        this(member, member, true, endpoints, connections, directory);
    }

    private RollbackDetectorFixture(
            EtcdProcess member,
            EtcdProcess endpointMember,
            boolean logAvailable,
            List<URI> endpoints,
            TestConnections connections,
            Path directory) {
        this.member = member;
        this.logOffset = logAvailable ? 0 : Long.MAX_VALUE;
        observer = TestObserver.member(endpointMember, directory);
        etcd = new EtcdFailover(
                () -> endpoints.stream().<EtcdConnection>map(connections::get).toList(),
                Duration.ofSeconds(2),
                System::nanoTime);
        file = directory.resolve("high-water.json");
        detector = new RollbackDetector(
                directory,
                new FakeUnit(this::unitState, invocationId -> log()),
                candidate -> !candidate.name().equals(member.name()),
                connections,
                KEY_PREFIX,
                "host of " + member.name(),
                new FakeTime(() -> System.nanoTime() + clockOffset.toNanos()));
    }

    /** Next to a member, but configured with the endpoint of another one. Its etcd may log nothing about its start. */
    static RollbackDetectorFixture misconfigured(
            EtcdProcess member,
            EtcdProcess endpointMember,
            boolean logAvailable,
            List<URI> endpoints,
            TestConnections connections,
            Path directory) {
        return new RollbackDetectorFixture(member, endpointMember, logAvailable, endpoints, connections, directory);
    }

    EtcdProcess member() {
        return member;
    }

    MemberId id() {
        return new MemberId(member.id());
    }

    void start() {
        beginInvocation();
        member.start();
    }

    /** Everything that the member logs from now on belongs to another run. */
    void beginInvocation() {
        try {
            logOffset = Files.size(member.logFile());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    DataLoss evaluate() throws InterruptedException {
        Optional<UnitState> unitState = Optional.of(unitState());
        detector.evaluate(new HealthObservation(observer.observe(), unitState, Optional.empty(), Instant.now()), etcd);
        // The agent publishes some things only now and then. This makes it publish them at the next check.
        clockOffset = clockOffset.plusMinutes(2);
        return detector.losses();
    }

    /** What a caller is told, without a round of the detector. */
    DataLoss recheck() throws InterruptedException {
        return detector.recheck(observer.observe()).dataLoss();
    }

    /** How far its own member has certainly got. */
    Mark localMark() throws IOException, MalformedMessageException {
        PersistedState persisted = persistedState();
        return id().hex().equals(persisted.memberId()) ? persisted.localMark() : Mark.NONE;
    }

    /** What it wrote down at its last check. */
    PersistedState persistedState() throws IOException, MalformedMessageException {
        return Messages.read(Files.readAllBytes(file), PersistedState.class);
    }

    /** What raft logged at the start of the present run, if anything. */
    Optional<RaftStart> raftStart() {
        return RaftStart.findLast(log());
    }

    /** The state of the member's process. Its runs are distinguished by their pids. */
    private UnitState unitState() {
        UnitState.ActiveState active =
                member.isRunning() ? UnitState.ActiveState.ACTIVE : UnitState.ActiveState.INACTIVE;
        return new UnitState(
                active,
                "a process",
                Optional.of("run " + member.pid()),
                Optional.empty(),
                member.pid(),
                "success",
                0,
                0);
    }

    private List<String> log() {
        try {
            byte[] bytes = Files.readAllBytes(member.logFile());
            int offset = Math.toIntExact(Math.min(logOffset, bytes.length));
            return new String(bytes, offset, bytes.length - offset, StandardCharsets.UTF_8)
                    .lines()
                    .toList();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override
    public void close() {
        observer.close();
    }
}
