package io.etcdagent.daemon.host.kubelet;

import io.etcdagent.daemon.host.files.FileErrors;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.RescueTimer;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.systemd.Journalctl.Entry;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;

/**
 * Stands in for the unit of an etcd that the kubelet runs. It observes the process and the log, and refuses to stop or
 * start etcd. It needs neither the container runtime nor the API server, which may be down with etcd.
 */
public final class StaticPod implements EtcdUnit, RescueTimer {

    /** What messages call the pod, in place of the name of a unit. */
    public static final String NAME = "etcd";

    /** The sub-state of an inactive pod whose manifest is not in its directory. */
    public static final String NO_MANIFEST = "no-manifest";

    /** The sub-state of an inactive pod that no kubelet would start. */
    public static final String NO_KUBELET = "no-kubelet";

    private static final String REFUSAL =
            "etcd has no systemd unit on this host, so the agent does not stop or start it";

    private final Path manifest;
    private final Path logs;
    private final EtcdProcesses processes;
    private final Spelling spelling;
    private final Time time;

    /**
     * Creates an instance without performing any I/O.
     *
     * @param logs the logs of all pods, normally {@code /var/log/pods}
     */
    public StaticPod(Path manifest, Path logs, EtcdProcesses processes, Spelling spelling, Time time) {
        this.spelling = spelling;
        this.manifest = manifest;
        this.logs = logs;
        this.processes = processes;
        this.time = time;
    }

    @Override
    public String name() {
        return NAME;
    }

    @Override
    public Spelling spelling() {
        return spelling;
    }

    /** {@inheritDoc} Only the container runtime knows how etcd has exited, so a failed pod has no result. */
    @Override
    public UnitState state() throws UnitException {
        long pid = processes.find();
        Optional<PodLog> log = findLog();
        if (pid != 0) {
            return new UnitState(
                    ActiveState.ACTIVE,
                    "running",
                    Optional.of("pid-" + pid),
                    ProcessHandle.of(pid).flatMap(process -> process.info().startInstant()),
                    pid,
                    ServiceResult.SUCCESS,
                    0,
                    log.map(PodLog::restarts).orElse(0));
        }
        Optional<Instant> since = log.map(last -> last.modified().truncatedTo(ChronoUnit.SECONDS));
        boolean hasManifest = Files.exists(manifest);
        return hasManifest && processes.hasKubelet()
                ? new UnitState(ActiveState.FAILED, "no-process", Optional.empty(), since, 0, ServiceResult.NONE, 0, 0)
                : new UnitState(
                        ActiveState.INACTIVE,
                        hasManifest ? NO_KUBELET : NO_MANIFEST,
                        Optional.empty(),
                        since,
                        0,
                        ServiceResult.SUCCESS,
                        0,
                        0);
    }

    /** Returns the latest log, or empty on an error, because a failing log disk must not hide whether etcd runs. */
    private Optional<PodLog> findLog() {
        try {
            return PodLog.findLatest(logs);
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    @Override
    public List<String> logTail(int maxLines) throws UnitException {
        return invocationLog(maxLines);
    }

    @Override
    public List<String> invocationLog(int maxLines) throws UnitException {
        return readLog(Instant.MIN, maxLines).stream().map(Entry::text).toList();
    }

    @Override
    public List<String> invocationLog(String invocationId, int maxLines) throws UnitException {
        return state().invocationId().equals(Optional.of(invocationId)) ? invocationLog(maxLines) : List.of();
    }

    @Override
    public List<Entry> recentLog(String invocationId, Duration period, int maxEntries) throws UnitException {
        List<Entry> entries = new ArrayList<>(readLog(time.now().minus(period), maxEntries));
        Collections.reverse(entries);
        return entries;
    }

    private List<Entry> readLog(Instant start, int maxLines) throws UnitException {
        try {
            PodLog log = PodLog.findLatest(logs)
                    .orElseThrow(() -> new UnitException(logs + " has no log of a static pod named etcd"));
            return log.modified().isBefore(start)
                    ? List.of()
                    : log.read(maxLines).stream()
                            .filter(entry -> entry.time().isAfter(start))
                            .toList();
        } catch (IOException e) {
            throw new UnitException(FileErrors.describe(e), e);
        }
    }

    @Override
    public List<Path> settingsFiles() {
        return List.of(manifest);
    }

    private static UnitException refusal() {
        return new UnitException(UnitException.Kind.UNMANAGED, REFUSAL);
    }

    @Override
    public void checkControl() throws UnitException {
        throw refusal();
    }

    @Override
    public void stop(Duration timeout) throws UnitException {
        throw refusal();
    }

    @Override
    public void start() throws UnitException {
        throw refusal();
    }

    @Override
    public RescueTimer rescueTimer() {
        return this;
    }

    @Override
    public void arm() throws UnitException {
        throw refusal();
    }

    @Override
    public void requireArmed() throws UnitException {
        throw refusal();
    }

    @Override
    public void disarm() {}

    @Override
    public String description() {
        return REFUSAL;
    }
}
