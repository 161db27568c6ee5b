package io.etcdagent.daemon.health.report;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.cluster.coordination.SharedState.CachedDisruption;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Findings;
import io.etcdagent.daemon.cluster.view.HealthCheck;
import io.etcdagent.daemon.cluster.view.NodeIdentity;
import io.etcdagent.daemon.cluster.view.StateFile;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.health.report.IncidentDetector.Election;
import io.etcdagent.daemon.health.report.IncidentTracker.Cause;
import io.etcdagent.daemon.health.report.IncidentTracker.Certainty;
import io.etcdagent.daemon.health.report.IncidentTracker.Condition;
import io.etcdagent.daemon.health.report.IncidentTracker.Entry;
import io.etcdagent.daemon.host.systemd.BootIdSource;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.engine.IncidentLog;
import io.etcdagent.protocol.HealthReport.ClusterHealth;
import io.etcdagent.protocol.Incident;
import io.etcdagent.protocol.IncidentKind;
import io.etcdagent.protocol.LastIncident;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.Verdict;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Records the incidents that this host sees, and the times in which its agent did not run. Health checks and requests
 * use only memory. The history thread calls {@link #flush} for all I/O, during which it holds no lock.
 */
public final class IncidentHistory implements IncidentLog {

    private static final Logger log = LoggerFactory.getLogger(IncidentHistory.class);

    /** How often the file is saved without a change, which dates a crash. */
    private static final Duration SAVE_INTERVAL = Duration.ofMinutes(1);

    /** How long an orderly restart of the agent may take, as during a package upgrade. */
    private static final Duration MAX_RESTART_TIME = Duration.ofMinutes(1);

    /** How late the history thread must wake up for the process to count as paused. */
    private static final Duration MIN_PAUSE = Duration.ofSeconds(3);

    /** How many journal lines are searched for a leadership transfer. */
    private static final int MAX_LOG_LINES = 500;

    /**
     * The content of the file.
     *
     * @param savedAt in milliseconds since the epoch
     * @param bootId null if it could not be read
     * @param stopped whether the agent was shutting down
     * @param maintenance whether the local member was under maintenance
     */
    @Json
    public record SavedIncidents(
            long savedAt,
            @Nullable String bootId,
            String member,
            boolean stopped,
            boolean maintenance,
            List<Entry> incidents) {}

    private final StateFile<SavedIncidents> file;
    private final EtcdUnit unit;
    private final @Nullable String bootId;
    private final Duration flushInterval;
    private final Time time;

    // Guarded by this.
    private final IncidentDetector detector = new IncidentDetector();
    private final IncidentTracker tracker;
    private final RestoreWindow restore;
    private final List<Election> elections = new ArrayList<>();
    private @Nullable List<String> lastLogged;
    private String localName;
    private boolean localMaintenance;
    private boolean pausedSinceCheck;
    private Deadline nextSave;

    /** When the history thread should wake up, or null while it works, so that a hung disk is no pause. */
    private @Nullable Long wakeUpNanos;

    /** Loads the file, and records the time since it was saved. */
    public IncidentHistory(
            Path path, NodeIdentity node, EtcdUnit unit, BootIdSource boot, Duration healthInterval, Time time) {
        this.file = new StateFile<>(path, StoredFormat.INCIDENTS, SavedIncidents.class);
        this.unit = unit;
        this.bootId = boot.find().orElse(null);
        this.flushInterval = healthInterval.dividedBy(2);
        this.time = time;
        Optional<SavedIncidents> saved = file.read(content -> content);
        tracker = new IncidentTracker(saved.map(SavedIncidents::incidents).orElse(List.of()), time.now(), time.nanos());
        restore = new RestoreWindow(tracker);
        localName = saved.map(SavedIncidents::member).orElse(node.host());
        localMaintenance = saved.map(SavedIncidents::maintenance).orElse(false);
        nextSave = time.after(Duration.ZERO);
        saved.ifPresent(content -> recordDowntime(content, boot.hasRebootedSince(content.bootId())));
    }

    private void recordDowntime(SavedIncidents saved, boolean rebooted) {
        Duration downtime = Duration.ofMillis(Math.max(0, time.now().toEpochMilli() - saved.savedAt()));
        if (saved.maintenance() && (rebooted || saved.stopped())) {
            return;
        }
        if (!saved.stopped()) {
            String cause = rebooted
                    ? "The host crashed or lost power"
                    : "The agent crashed, was killed, or could not write its state";
            addOwn(
                    IncidentKind.AGENT_DOWN,
                    cause + ". The start is when the agent last saved its history.",
                    Certainty.EXITED,
                    downtime);
        } else if (rebooted || downtime.compareTo(MAX_RESTART_TIME) > 0) {
            String cause = rebooted ? "The host was rebooted without the restart lock." : "The agent was stopped.";
            addOwn(IncidentKind.AGENT_DOWN, cause, Certainty.INFERRED, downtime);
        }
    }

    private void addOwn(IncidentKind kind, String message, Certainty certainty, Duration duration) {
        tracker.add(kind, new Cause(List.of(localName), message, certainty, null), duration, time.now(), time.nanos());
        saveSoon();
    }

    private void saveSoon() {
        nextSave = time.after(Duration.ZERO);
    }

    /** Notes the disruption record. Must be called after each read, because one can come and go between two checks. */
    public synchronized void onDisruption(CachedDisruption.State state) {
        boolean local = false;
        if (state instanceof CachedDisruption.State.Present present) {
            Disruption disruption = present.stored().disruption();
            String name = disruption.memberName();
            detector.onMaintenance(name, disruption.kind(), disruption.phase(), time.nanos());
            // A recovery is the answer to an outage, however soon it comes.
            if (disruption.kind() != OperationKind.RECOVER) {
                tracker.onMaintenance(name, time.nanos());
            }
            local = name.equals(localName);
        } else if (state instanceof CachedDisruption.State.NeverRead && localMaintenance) {
            detector.onMaintenance(localName, OperationKind.STOP, Phase.STOPPED, time.nanos());
            local = true;
        }
        if (local != localMaintenance) {
            localMaintenance = local;
            saveSoon();
        }
    }

    /** Notes an event of a local operation. Does not block. */
    @Override
    public synchronized void onOperation(OperationView operation) {
        restore.onOperation(operation, time.nanos());
    }

    /** Records a health check. Does not block. */
    public synchronized void onHealthCheck(HealthCheck check, Concerns concerns, CachedDisruption.State disruption) {
        ClusterView view = check.cluster();
        localName =
                view.localMember().filter(Member::isStarted).map(Member::name).orElse(localName);
        logIfChanged(check.findings(), concerns);
        onDisruption(disruption);
        detectPause();
        if (pausedSinceCheck) {
            // The requests of this check may have timed out only because of the pause.
            pausedSinceCheck = false;
            return;
        }
        Instant probedAt = time.now().minusNanos(time.nanos() - view.observedAtNanos());
        List<Condition> conditions = detector.detect(check, concerns);
        if (restore.isOpen()) {
            detector.forgetLeader();
        }
        if (tracker.update(conditions, probedAt, view.observedAtNanos())) {
            saveSoon();
        }
        restore.onHealthCheck(view, conditions.stream().allMatch(Condition::explained));
        elections.addAll(detector.takeElections(check.findings()));
    }

    /** Logs the cluster's health unless only its messages have changed, which contain timings. */
    private void logIfChanged(Findings findings, Concerns concerns) {
        List<String> subjects = concerns.cluster().stream()
                .map(concern -> concern.reason().id() + concern.reason().memberIds())
                .toList();
        if (subjects.equals(lastLogged)) {
            return;
        }
        lastLogged = subjects;
        ClusterHealth health = Verdicts.cluster(findings, concerns);
        if (health.verdict() == Verdict.HEALTHY) {
            log.info("The cluster is healthy");
        } else {
            log.warn("The cluster is {}: {}", health.verdict().wireName(), String.join(" ", health.reasons()));
        }
    }

    private void detectPause() {
        Duration delay = Duration.ofNanos(wakeUpNanos == null ? 0 : time.nanos() - wakeUpNanos);
        if (delay.compareTo(MIN_PAUSE) >= 0) {
            wakeUpNanos = null;
            pausedSinceCheck = true;
            String message = "The agent on " + localName + " stood still, as when its host is paused or swaps.";
            addOwn(IncidentKind.PAUSE, message, Certainty.INFERRED, delay);
        }
    }

    /** Waits for the signal or for the next {@link #flush}, and records a pause if the wait ends late. */
    @Override
    public void await(Time.Signal signal) throws InterruptedException {
        synchronized (this) {
            wakeUpNanos = time.nanos() + flushInterval.toNanos();
        }
        signal.await(flushInterval);
        synchronized (this) {
            detectPause();
            wakeUpNanos = null;
        }
    }

    /**
     * Looks up new elections in etcd's log, and saves the file if that is due. A failed write is repeated with the
     * next one.
     *
     * @param stopping whether the agent is shutting down
     */
    @Override
    public void flush(boolean stopping) {
        if (!stopping) {
            recordElections();
        }
        SavedIncidents content;
        synchronized (this) {
            if (!stopping && !nextSave.isExpired()) {
                return;
            }
            nextSave = time.after(SAVE_INTERVAL);
            content = new SavedIncidents(
                    time.now().toEpochMilli(), bootId, localName, stopping, localMaintenance, tracker.entries());
        }
        file.write(content, "The latest incidents would be lost when the agent restarts.");
    }

    private void recordElections() {
        List<Election> due;
        synchronized (this) {
            due = List.copyOf(elections);
            elections.clear();
        }
        List<String> lines = due.isEmpty() ? List.of() : readLog();
        for (Election election : due) {
            if (lines.stream().noneMatch(election::isTransferIn)) {
                synchronized (this) {
                    tracker.addElection(
                            election.cause(),
                            election.before().term(),
                            election.after().time(),
                            election.after().nanos());
                    saveSoon();
                }
            }
        }
    }

    private List<String> readLog() {
        try {
            return unit.logTail(MAX_LOG_LINES);
        } catch (UnitException | UncheckedIOException e) {
            log.debug("Cannot read whether the leadership was transferred: {}", e.getMessage());
            return List.of();
        }
    }

    /** Returns the incidents, latest first. */
    public synchronized List<Incident> list() {
        return tracker.list();
    }

    /** Returns the incident that the health report mentions, if any. */
    public synchronized Optional<LastIncident> last() {
        return tracker.last(time.nanos());
    }
}
