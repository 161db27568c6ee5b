package io.etcdagent.daemon.cluster;

import io.etcdagent.daemon.cluster.ClusterView.DataLoss;
import io.etcdagent.daemon.cluster.RollbackDetector.Mark;
import io.etcdagent.daemon.cluster.RollbackDetector.RaftStart;
import io.etcdagent.daemon.cluster.RollbackDetector.Remembered;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdFailover;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.daemon.testing.TestTime;
import io.etcdagent.daemon.testing.TestUnit;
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
final class WatchingNode implements AutoCloseable {

    static final String KEYS = "/test/high-water/";

    private final EtcdProcess member;
    private final TestObserver observer;
    private final RollbackDetector detector;
    private final EtcdFailover etcd;
    private final Path file;
    private long logBegin;
    private Duration skipped = Duration.ZERO;

    WatchingNode(EtcdProcess member, List<URI> endpoints, TestConnections connections, Path directory) {
        this(member, member, true, endpoints, connections, directory);
    }

    private WatchingNode(
            EtcdProcess member,
            EtcdProcess local,
            boolean logs,
            List<URI> endpoints,
            TestConnections connections,
            Path directory) {
        this.member = member;
        this.logBegin = logs ? 0 : Long.MAX_VALUE;
        observer = TestObserver.beside(local, directory);
        etcd = new EtcdFailover(
                () -> endpoints.stream().<EtcdConnection>map(connections::to).toList(),
                Duration.ofSeconds(2),
                System::nanoTime);
        file = directory.resolve("high-water.json");
        detector = new RollbackDetector(
                directory,
                new TestUnit(this::state, run -> log()),
                answering -> !answering.name().equals(member.name()),
                connections,
                KEYS,
                "host of " + member.name(),
                new TestTime(() -> System.nanoTime() + skipped.toNanos()));
    }

    /** Next to a member, but configured with the endpoint of another one. Its etcd may log nothing about its start. */
    static WatchingNode misled(
            EtcdProcess member,
            EtcdProcess told,
            boolean logs,
            List<URI> endpoints,
            TestConnections connections,
            Path directory) {
        return new WatchingNode(member, told, logs, endpoints, connections, directory);
    }

    EtcdProcess member() {
        return member;
    }

    MemberId id() {
        return new MemberId(member.id());
    }

    void start() {
        beginRun();
        member.start();
    }

    /** Everything that the member logs from now on belongs to another run. */
    void beginRun() {
        try {
            logBegin = Files.size(member.logFile());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    DataLoss look() throws InterruptedException {
        Optional<UnitState> state = Optional.of(state());
        detector.look(new HealthObservation(observer.observe(), state, Optional.empty(), Instant.now()), etcd);
        // The agent publishes some things only now and then. This makes it publish them at the next check.
        skipped = skipped.plusMinutes(2);
        return detector.losses();
    }

    /** What a caller is told, without a round of the detector. */
    DataLoss recheck() throws InterruptedException {
        return detector.recheck(observer.observe()).loss();
    }

    /** How far its own member has certainly got. */
    Mark own() throws IOException, MalformedMessageException {
        Remembered now = remembered();
        return id().hex().equals(now.memberId()) ? now.own() : Mark.NONE;
    }

    /** What it wrote down at its last check. */
    Remembered remembered() throws IOException, MalformedMessageException {
        return Messages.read(Files.readAllBytes(file), Remembered.class);
    }

    /** What raft logged at the start of the present run, if anything. */
    Optional<RaftStart> saidAtStart() {
        return RaftStart.in(log());
    }

    /** The state of the member's process. Its runs are distinguished by their pids. */
    private UnitState state() {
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
            byte[] all = Files.readAllBytes(member.logFile());
            int from = Math.toIntExact(Math.min(logBegin, all.length));
            return new String(all, from, all.length - from, StandardCharsets.UTF_8)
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
