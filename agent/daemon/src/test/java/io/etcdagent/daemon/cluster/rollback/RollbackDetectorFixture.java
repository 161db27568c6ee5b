package io.etcdagent.daemon.cluster.rollback;

import io.etcdagent.daemon.cluster.monitor.TestObserver;
import io.etcdagent.daemon.cluster.view.ClusterView.DataLoss;
import io.etcdagent.daemon.cluster.view.ConfiguredMember;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Mark;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.PersistedState;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.testing.FakeTime;
import io.etcdagent.daemon.testing.FakeUnit;
import io.etcdagent.daemon.testing.TestConnections;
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

/** A {@link RollbackDetector} for a real member, driven manually by the test. */
final class RollbackDetectorFixture implements AutoCloseable {

    static final String KEY_PREFIX = "/test/high-water/";

    /** Truncates the log, because the detector ignores long logs and a shared cluster's log may be long. */
    private static final int STARTUP_LINES = 1000;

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
        observer = TestObserver.forMember(endpointMember, directory);
        etcd = new EtcdFailover(
                () -> endpoints.stream().<EtcdConnection>map(connections::get).toList(),
                Duration.ofSeconds(2),
                System::nanoTime);
        file = directory.resolve("high-water.json");
        detector = new RollbackDetector(
                directory,
                new FakeUnit(this::unitState, invocationId -> log()),
                () -> Optional.of(new ConfiguredMember(member.name(), List.of(member.peerUrl()), Optional.empty())),
                connections,
                KEY_PREFIX,
                "host of " + member.name(),
                new FakeTime(() -> System.nanoTime() + clockOffset.toNanos()));
    }

    /** Creates a fixture that is configured with another member's endpoint, optionally without etcd's startup log. */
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

    /** Attributes all further log output to a new invocation. */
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
        // Skip past the publish interval, so that the next check publishes its mark.
        clockOffset = clockOffset.plusMinutes(2);
        return detector.losses();
    }

    /** Returns the losses that an on-demand check finds without a run of the detector's loop. */
    DataLoss recheck() throws InterruptedException {
        return detector.recheck(observer.observe()).dataLoss();
    }

    /** Like {@link #recheck}, for the startup of the current invocation. */
    DataLoss recheckStartup() throws InterruptedException {
        return detector.recheckStartup(observer.observe(), unitState()).dataLoss();
    }

    Mark localMark() throws IOException, MalformedMessageException {
        PersistedState persisted = persistedState();
        return id().hex().equals(persisted.memberId()) ? persisted.localMark() : Mark.NONE;
    }

    PersistedState persistedState() throws IOException, MalformedMessageException {
        return Messages.read(Files.readAllBytes(file), PersistedState.class);
    }

    /** Returns the state that raft logged at the start of the current invocation, if any. */
    Optional<RaftStart> raftStart() {
        return RaftStart.find(log());
    }

    /** Returns a unit state that uses the PID as the invocation ID. */
    private UnitState unitState() {
        UnitState.ActiveState active =
                member.isRunning() ? UnitState.ActiveState.ACTIVE : UnitState.ActiveState.INACTIVE;
        return new UnitState(
                active,
                "running",
                Optional.of("pid" + member.pid()),
                Optional.empty(),
                member.pid(),
                ServiceResult.SUCCESS,
                0,
                0);
    }

    private List<String> log() {
        try {
            byte[] bytes = Files.readAllBytes(member.logFile());
            int offset = Math.toIntExact(Math.min(logOffset, bytes.length));
            return new String(bytes, offset, bytes.length - offset, StandardCharsets.UTF_8)
                    .lines()
                    .limit(STARTUP_LINES)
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
