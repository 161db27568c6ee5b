package io.etcdagent.daemon.health.diagnosis;

import io.etcdagent.daemon.cluster.assessment.Assessment.Intent;
import io.etcdagent.daemon.cluster.assessment.LocalIdentity;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Findings;
import io.etcdagent.daemon.cluster.view.HealthCheck;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.LogLine;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitOutput;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.Loop;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.systemd.Journalctl.Entry;
import io.etcdagent.systemd.LineTail;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Adds the evidence that needs no catalog to a health check: what has changed on this host, and the warning that its etcd
 * keeps repeating. Both are read on a thread of its own, because a disk may hang.
 */
public final class EvidenceMonitor implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(EvidenceMonitor.class);

    /** How long a health check waits for fresh evidence. It then goes on with the last. */
    private static final Duration TIMEOUT = Duration.ofMillis(500);

    /** How often the log is read while all is well. Each read starts a process, which is costly for an idle agent. */
    private static final Duration ROUTINE_INTERVAL = Duration.ofMinutes(3);

    private static final Duration ATTENTIVE_INTERVAL = Duration.ofSeconds(15);
    private static final Duration ON_DEMAND_INTERVAL = Duration.ofSeconds(5);

    /** How far back the log is read. The descriptions of the symptoms name this period. */
    private static final Duration PERIOD = Duration.ofMinutes(1);

    /** How long etcd's warnings are ignored after a member has come or gone, because they are about that. */
    private static final Duration SETTLE_TIME = Duration.ofSeconds(3);

    private record Check(HealthCheck health, Intent intent, boolean onDemand, Time.Signal done) {

        HealthObservation observation() {
            return health.observation();
        }

        UnitState unit() {
            return observation().unit().orElseThrow();
        }
    }

    private final ChangeTracker changes;
    private final EtcdUnit unit;
    private final LocalIdentity identity;
    private final Time time;
    private final Loop loop;
    private final AtomicReference<Optional<Check>> pending = new AtomicReference<>(Optional.empty());

    private volatile Optional<Finding> change = Optional.empty();
    private volatile Optional<Finding> warning = Optional.empty();

    // Confined to the loop thread.
    private List<Object> members = List.of();
    private long membersNanos;
    private long readNanos;

    public EvidenceMonitor(ChangeTracker changes, EtcdUnit unit, LocalIdentity identity, Time time) {
        this.changes = changes;
        this.unit = unit;
        this.identity = identity;
        this.time = time;
        this.loop = new Loop("evidence", this::poll, time);
    }

    public void start() {
        loop.start();
    }

    /**
     * Returns the findings with the evidence.
     *
     * @param health with the findings of all agents
     * @param onDemand whether a caller is waiting for this check
     */
    public Findings apply(HealthCheck health, Intent intent, boolean onDemand) throws InterruptedException {
        Findings findings = health.findings();
        // An operation checks many times a second.
        if (health.observation().unit().isEmpty() || intent == Intent.OPERATING) {
            return findings;
        }
        Check check = new Check(health, intent, onDemand, time.signal());
        pending.set(Optional.of(check));
        loop.wake();
        boolean unwell = ChangeTracker.isUnwell(findings, check.unit());
        if (onDemand || unwell) {
            check.done().await(TIMEOUT);
        }
        return findings.with(Stream.concat(change.filter(finding -> unwell).stream(), warning.stream())
                .toList());
    }

    private Duration poll() {
        pending.getAndSet(Optional.empty()).ifPresent(check -> {
            change = changes.check(check.health(), check.intent().keepsStopped(), check.onDemand());
            updateWarning(check);
            check.done().raise();
        });
        return ROUTINE_INTERVAL;
    }

    private void updateWarning(Check check) {
        ClusterView view = check.observation().cluster();
        long now = time.nanos();
        List<Member> absent = view.allMembers().stream()
                .filter(member -> view.liveness(member) != Liveness.ALIVE)
                .toList();
        List<Object> current = List.of(check.unit().invocationId(), absent, view.servingVoters());
        if (!current.equals(members)) {
            members = current;
            membersNanos = now;
            readNanos = now;
            warning = Optional.empty();
        }
        Duration interval = check.onDemand()
                ? ON_DEMAND_INTERVAL
                : warning.isPresent() || check.health().findings().isLocalMemberUnwell()
                        ? ATTENTIVE_INTERVAL
                        : ROUTINE_INTERVAL;

        // Whatever etcd says while it waits for absent members is no news.
        boolean waiting = view.quorum() != Quorum.SERVING && !absent.isEmpty();
        if (!check.observation().isEtcdRunning()
                || waiting
                || view.localId().isEmpty()
                || now - readNanos < interval.toNanos()) {
            return;
        }
        readNanos = now;
        Duration period = Collections.min(
                List.of(PERIOD, Duration.ofNanos(now - membersNanos).minus(SETTLE_TIME)));
        List<String> absentPeers = absent.stream()
                .flatMap(member -> Stream.concat(
                        Stream.of(member.id().hex()), member.peerUrls().stream().map(URI::toString)))
                .toList();
        try {
            warning = RepeatedWarning.find(
                    readLog(check.unit(), period), absentPeers, view.localId().orElseThrow(), time.now());
        } catch (UnitException | IOException e) {
            log.debug("Cannot read etcd's log: {}", e.getMessage());
            warning = Optional.empty();
        }
    }

    private List<Entry> readLog(UnitState state, Duration period) throws UnitException, IOException {
        Optional<Path> outputFile = unit.output().flatMap(UnitOutput::file);
        Path file = identity.settings()
                .flatMap(LocalMember::logFile)
                .or(() -> outputFile)
                .orElse(null);
        if (file == null) {
            return state.invocationId().isEmpty()
                    ? List.of()
                    : unit.recentLog(state.invocationId().get(), period, RepeatedWarning.MAX_ENTRIES);
        }
        Instant start = time.now().minus(period);
        List<Entry> entries = new ArrayList<>();
        if (Files.getLastModifiedTime(file).toInstant().isAfter(start)) {
            for (String line : LineTail.readFile(file, RepeatedWarning.MAX_ENTRIES)) {
                InvocationLog.parseTimestamp(new LogLine(line, "", false))
                        .filter(start::isBefore)
                        .ifPresent(logged -> entries.add(new Entry(logged, line)));
            }
        }
        Collections.reverse(entries);
        return entries;
    }

    @Override
    public void close() {
        loop.close();
    }
}
