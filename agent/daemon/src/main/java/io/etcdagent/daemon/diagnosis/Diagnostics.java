package io.etcdagent.daemon.diagnosis;

import io.etcdagent.daemon.cluster.HealthObservation;
import io.etcdagent.daemon.cluster.NodeIdentity;
import io.etcdagent.daemon.cluster.RollbackDetector.Mark;
import io.etcdagent.daemon.cluster.UnitHistory.LastOperation;
import io.etcdagent.daemon.discovery.LocalMember;
import io.etcdagent.daemon.discovery.SourcedValue;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.unit.EtcdUnit;
import io.etcdagent.daemon.unit.LogTail;
import io.etcdagent.daemon.unit.UnitException;
import io.etcdagent.daemon.unit.UnitState;
import io.etcdagent.daemon.unit.UnitState.ActiveState;
import io.etcdagent.protocol.DiagnosisReport;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Supplier;
import java.util.stream.Stream;

/** Gathers everything that can show why the local member is down or unhealthy, and explains it. Thread-safe. */
public final class Diagnostics implements Supplier<DiagnosisReport> {

    /** A Go program that crashes prints 200 lines after the cause; a rejected peer causes hundreds a second. */
    private static final int MAX_LOG_LINES = 2000;

    /**
     * Longer than a supervisor waits before it restarts etcd, and etcd then runs until it fails in the same way again.
     */
    private static final Duration MAX_RESTART_AGE = Duration.ofMinutes(1);

    private final NodeIdentity node;
    private final EtcdUnit unit;
    private final Supplier<HealthObservation> observer;
    private final Supplier<Optional<LocalMember>> localMember;
    private final Supplier<Optional<LastOperation>> lastOperation;
    private final DiskReader diskReader;
    private final Supplier<Map<MemberId, Mark>> highWaterMarks;

    /**
     * Makes no requests yet.
     *
     * @param observer returns a check that starts after the call, or an empty one if there can be none
     * @param localMember returns etcd's current settings
     * @param lastOperation returns this agent's newest operation
     * @param highWaterMarks returns how far each member's log certainly reached
     */
    public Diagnostics(
            NodeIdentity node,
            EtcdUnit unit,
            Supplier<HealthObservation> observer,
            Supplier<Optional<LocalMember>> localMember,
            Supplier<Optional<LastOperation>> lastOperation,
            DiskReader diskReader,
            Supplier<Map<MemberId, Mark>> highWaterMarks) {
        this.node = node;
        this.unit = unit;
        this.observer = observer;
        this.localMember = localMember;
        this.lastOperation = lastOperation;
        this.diskReader = diskReader;
        this.highWaterMarks = highWaterMarks;
    }

    /**
     * Makes a diagnosis now. This takes as long as a health check, two calls of the journal and one of systemctl. If
     * the member is down, reading its WAL takes up to a few more seconds, and after a crash so does its backend file.
     */
    @Override
    public DiagnosisReport get() {
        return diagnose(observer.get());
    }

    /** Like {@link #get}, but based on a health check that was made just now. */
    public DiagnosisReport diagnose(HealthObservation observation) {
        List<String> skippedChecks = new ArrayList<>();
        Optional<LocalMember> member = localMember.get();
        if (member.isEmpty()) {
            skippedChecks.add(
                    "etcd's configuration, and so its data directory, is not known; see: etcd-agent --check-config");
        }
        if (observation.unit().isEmpty()) {
            skippedChecks.add("The unit: " + observation.unitFailureMessage());
        }
        boolean down = observation.unit().filter(state -> state.mainPid() == 0).isPresent();
        EtcdLog log = readLog(observation, member.flatMap(LocalMember::logFile), skippedChecks);
        if (!down && member.isPresent()) {
            log = dropStaleCertificateErrors(log, member.get());
        }
        InvocationLog run = log.relevantInvocation();
        Optional<FileChange> change = down && !run.lines().isEmpty()
                ? findChangeAfterExit(run, observation.unit().flatMap(UnitState::since), member, skippedChecks)
                : Optional.empty();
        boolean checkDatabase = change.isEmpty() && isUnexplainedCrash(run);
        Optional<DiskEvidence> disk = member.map(config -> diskReader.read(config, down, checkDatabase));
        disk.flatMap(DiskEvidence::walError).ifPresent(skippedChecks::add);
        return Diagnosis.of(new Evidence(
                node,
                observation,
                member,
                disk,
                log,
                change,
                lastOperation.get(),
                highWaterMarks.get(),
                skippedChecks));
    }

    private static boolean isUnexplainedCrash(InvocationLog run) {
        return run.hasCrashed()
                && run.stage() != InvocationLog.Stage.CONFIGURING
                && run.exitLine().flatMap(FailureCatalog::findMention).isEmpty();
    }

    /**
     * The settings, program or data that changed after etcd exited, so that its next start may end differently.
     *
     * @param downSince when the unit reached its state, in whole seconds
     */
    private Optional<FileChange> findChangeAfterExit(
            InvocationLog run, Optional<Instant> downSince, Optional<LocalMember> member, List<String> skippedChecks) {
        Optional<Instant> exitedAt = downSince.map(since -> since.plusSeconds(1));
        Optional<Instant> failedAt =
                run.exitLine().flatMap(InvocationLog::parseTimestamp).or(() -> exitedAt);
        List<Path> settings = new ArrayList<>(member.map(Diagnostics::tlsFiles).orElse(List.of()));
        try {
            settings.addAll(unit.settingsFiles());
        } catch (UnitException e) {
            skippedChecks.add("Whether etcd's settings have changed: " + e.getMessage());
        }
        member.flatMap(LocalMember::logFile).ifPresent(settings::remove);
        // etcd itself writes to its data until its process ends.
        return findChangeAfter(failedAt, settings)
                .or(() -> findChangeAfter(
                        exitedAt, member.map(DiskReader::dataFiles).orElse(List.of())));
    }

    private static Optional<FileChange> findChangeAfter(Optional<Instant> time, List<Path> files) {
        return time.flatMap(
                limit -> FileChange.latest(files).filter(change -> change.time().isAfter(limit)));
    }

    /** Certificates are the only files that a running etcd reloads. Errors that still apply are logged again. */
    private static EtcdLog dropStaleCertificateErrors(EtcdLog log, LocalMember member) {
        return FileChange.latest(tlsFiles(member))
                .filter(change -> log.relevantInvocation().stage() != InvocationLog.Stage.LOADING_DATA)
                .map(change -> new EtcdLog(
                        log.current().stream()
                                .filter(line -> InvocationLog.parseTimestamp(line)
                                        .filter(time -> time.isBefore(change.time()))
                                        .isEmpty())
                                .toList(),
                        log.previous()))
                .orElse(log);
    }

    private static List<Path> tlsFiles(LocalMember member) {
        Stream<Path> keys = Stream.of("key-file", "peer-key-file")
                .flatMap(name -> member.settings().path(name).stream())
                .map(SourcedValue::value);
        return Stream.concat(member.certificateFiles().stream(), keys).toList();
    }

    /** etcd may write its log to a file ({@code --log-outputs}), and then its supervisor has hardly any of it. */
    private EtcdLog readLog(HealthObservation observation, Optional<Path> logFile, List<String> skippedChecks) {
        List<String> run = new ArrayList<>();
        List<String> previousRun = List.of();
        if (logFile.isPresent()) {
            try {
                run.addAll(InvocationLog.fromLatest(LogTail.read(logFile.get(), MAX_LOG_LINES))
                        .lines());
            } catch (IOException e) {
                skippedChecks.add("etcd's log is in " + logFile.get() + ", which this agent cannot read: " + e);
            }
        }
        try {
            run.addAll(unit.invocationLog(MAX_LOG_LINES));
            // A run that has ended speaks for itself.
            if (observation
                    .unit()
                    .filter(state -> isRecentlyAutoRestarted(state, observation.observedAt()))
                    .filter(state -> state.mainPid() != 0 || run.isEmpty())
                    .isPresent()) {
                previousRun = EtcdLog.previousInvocationLines(unit.logTail(MAX_LOG_LINES));
            }
        } catch (UnitException e) {
            skippedChecks.add("etcd's log: " + e.getMessage());
        }
        return new EtcdLog(run, previousRun);
    }

    /**
     * Whether the supervisor restarted etcd so recently that etcd may not have failed again yet, and nobody has stopped
     * it since.
     */
    private static boolean isRecentlyAutoRestarted(UnitState state, Instant now) {
        boolean recent = state.since()
                .filter(since -> Duration.between(since, now).compareTo(MAX_RESTART_AGE) < 0)
                .isPresent();
        return state.restarts() > 0 && recent && state.activeState() != ActiveState.INACTIVE;
    }
}
