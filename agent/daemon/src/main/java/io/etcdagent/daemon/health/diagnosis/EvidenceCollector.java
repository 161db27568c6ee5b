package io.etcdagent.daemon.health.diagnosis;

import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.LastOperation;
import io.etcdagent.daemon.cluster.view.NodeIdentity;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.settings.SourcedValue;
import io.etcdagent.daemon.health.diagnosis.Evidence.ConditionResult;
import io.etcdagent.daemon.health.resources.Leftovers;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.LogLine;
import io.etcdagent.daemon.host.systemd.OsError;
import io.etcdagent.daemon.host.systemd.StartFailure;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitOutput;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.systemd.LineTail;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * Collects evidence about the local member and diagnoses why it is down or unhealthy. Thread-safe.
 *
 * @param localMember returns etcd's current settings
 * @param lastOperation returns the latest operation of this agent
 */
public record EvidenceCollector(
        NodeIdentity node,
        EtcdUnit unit,
        Supplier<Optional<LocalMember>> localMember,
        Supplier<Optional<LastOperation>> lastOperation,
        DiskReader diskReader,
        Present.Probe probe) {

    /**
     * The number of log lines to read. A Go crash prints about 200 lines after its cause, and a rejected peer causes
     * hundreds of lines per second.
     */
    private static final int MAX_LOG_LINES = 2000;

    /** Returns the assessment of all evidence, with its plan. */
    Recommendation examine(HealthObservation observation, Context context) {
        return FailureMatcher.recommend(collect(observation, context), true);
    }

    /** Like {@link #examine}, but reads neither the disk nor the log, and therefore does not block. */
    Recommendation recommendUnexamined(HealthObservation observation, Optional<LocalMember> member, Context context) {
        EtcdLog noLog = new EtcdLog(List.of(), List.of(), StartFailure.NONE);
        return FailureMatcher.recommend(
                new Evidence(
                        node,
                        observation,
                        member,
                        Optional.empty(),
                        noLog,
                        Optional.empty(),
                        Optional.empty(),
                        Optional.empty(),
                        context,
                        Present.UNKNOWN,
                        List.of()),
                false);
    }

    /**
     * Collects all evidence. Blocks for a few calls of journalctl and systemctl. If the member is down, reading the WAL
     * adds up to 25 s. After a crash, checking the database file adds up to another 25 s.
     */
    Evidence collect(HealthObservation observation, Context context) {
        List<String> skippedChecks = new ArrayList<>();
        Optional<LocalMember> member = localMember.get();
        if (member.isEmpty()) {
            skippedChecks.add("Cannot determine etcd's settings and data directory. Run 'etcd-agent --check-config'.");
        }
        if (observation.unit().isEmpty()) {
            skippedChecks.add("Cannot read the unit state: " + observation.unitFailureMessage());
        }
        UnitState unitState = observation.unit().orElse(null);
        boolean etcdDown = unitState != null && unitState.mainPid() == 0;
        EtcdLog log = readLog(
                observation,
                member.flatMap(LocalMember::logFile).or(() -> findOutputFile(skippedChecks)),
                skippedChecks);
        InvocationLog invocation = log.relevantInvocation();
        Optional<FileChange> change = etcdDown && !invocation.lines().isEmpty()
                ? findChangeAfterExit(invocation, observation.unit().orElseThrow(), member, skippedChecks)
                : Optional.empty();
        boolean checkDatabase = mayBeDatabaseCrash(invocation);
        // That there is no data says nothing about a member that may keep it elsewhere.
        Optional<DiskEvidence> disk =
                member.flatMap(config -> Optional.of(diskReader.read(config, etcdDown, checkDatabase))
                        .filter(found -> !found.data().isAbsent()
                                || config.settings().dataDirectory().certain()));
        disk.flatMap(DiskEvidence::walError).ifPresent(skippedChecks::add);
        Optional<OsError> missedStart = unitState != null
                        && unitState.isDown()
                        && unitState.invocationId().isEmpty()
                ? findMissedStart()
                : Optional.empty();
        Present present =
                etcdDown && member.isPresent() ? readPresent(invocation, member.get(), disk) : Present.UNKNOWN;
        return new Evidence(
                node,
                observation,
                member,
                disk,
                log,
                change,
                missedStart,
                lastOperation.get(),
                context,
                present,
                skippedChecks);
    }

    /** Measures again whatever the failures in etcd's log have blamed, and always the locks on its data. */
    private Present readPresent(InvocationLog invocation, LocalMember member, Optional<DiskEvidence> disk) {
        Map<Recheck, ConditionResult> results = new EnumMap<>(Recheck.class);
        ConditionResult locked = probe.stillHolds(Recheck.LOCKS, member);
        // An etcd that has started since the observation has the lock itself.
        boolean mayBeEtcd =
                locked.isMet() && unit.findState().filter(UnitState::isDown).isEmpty();
        results.put(Recheck.LOCKS, mayBeEtcd ? Present.UNCHECKED : locked);
        FailureMatcher.findLogMatches(invocation)
                .forEach(match -> results.computeIfAbsent(
                        match.failure().recheck(), recheck -> probe.stillHolds(recheck, member)));
        return new Present(
                results,
                disk.filter(found -> found.space().isNearlyFull())
                        .map(found -> Leftovers.find(found.directory(), /* etcdPid= */ 0))
                        .orElse(Leftovers.NONE));
    }

    private Optional<OsError> findMissedStart() {
        try {
            return unit.wasStartedSinceBoot()
                    ? Optional.empty()
                    : Optional.of(unit.mayStartAtBoot() ? OsError.NOT_STARTED : OsError.NOT_ENABLED);
        } catch (UnitException e) {
            // The skipped checks already say that the log or the unit cannot be read.
            return Optional.empty();
        }
    }

    private static boolean mayBeDatabaseCrash(InvocationLog invocation) {
        return invocation.hasCrashed()
                && invocation.stage() != InvocationLog.Stage.CONFIGURING
                && invocation
                        .exitLine()
                        .flatMap(line -> FailureCatalog.findLogMatch(line, true))
                        .filter(match -> match.failure().id() != DiagnosisId.DATABASE_CORRUPT)
                        .isEmpty();
    }

    /**
     * Returns the latest change to the settings, binary or data after etcd exited. Such a change may have fixed the
     * failure.
     */
    private Optional<FileChange> findChangeAfterExit(
            InvocationLog invocation, UnitState state, Optional<LocalMember> member, List<String> skippedChecks) {
        // The time of the state is truncated to seconds.
        Optional<Instant> exitedAt = state.since().map(since -> since.plusSeconds(1));
        Optional<Instant> failedAt =
                invocation.exitLine().flatMap(InvocationLog::parseTimestamp).or(() -> exitedAt);
        List<Path> settingsFiles =
                new ArrayList<>(member.map(EvidenceCollector::tlsFiles).orElse(List.of()));
        try {
            settingsFiles.addAll(unit.settingsFiles());
        } catch (UnitException e) {
            skippedChecks.add("Cannot determine whether etcd's settings have changed: " + e.getMessage());
        }
        member.flatMap(LocalMember::logFile).ifPresent(settingsFiles::remove);
        // etcd writes to its data files until the process exits, so compare them with the exit time. In a restart loop,
        // the next attempt may have changed them since the state was read.
        return findChangeAfter(failedAt, settingsFiles)
                .or(() -> findChangeAfter(
                        exitedAt.filter(time -> !state.isAutoRestarting()),
                        member.map(DiskReader::dataFiles).orElse(List.of())));
    }

    private static Optional<FileChange> findChangeAfter(Optional<Instant> cutoff, List<Path> files) {
        return cutoff.flatMap(
                time -> FileChange.latest(files).filter(change -> change.time().isAfter(time)));
    }

    static List<Path> tlsFiles(LocalMember member) {
        Stream<Path> keys = Stream.of("key-file", "peer-key-file")
                .flatMap(name -> member.settings().path(name).stream())
                .map(SourcedValue::value);
        return Stream.concat(member.certificateFiles().stream(), keys).toList();
    }

    /** Returns the file to which the unit has sent the output of its latest start, or notes where else to look. */
    private Optional<Path> findOutputFile(List<String> skippedChecks) {
        try {
            UnitOutput output = unit.output().orElse(null);
            if (output == null) {
                return Optional.empty();
            }
            Optional<Path> readable = output.file().filter(file -> output.ordered());
            if (readable.isEmpty()) {
                skippedChecks.add(
                        "Cannot read etcd's log, because " + unit.name() + " has " + output.description() + ".");
            }
            return readable.filter(file -> FileChange.latest(List.of(file))
                    .filter(change -> change.time().isBefore(output.since()))
                    .isEmpty());
        } catch (UnitException e) {
            // The skipped checks already say that the unit cannot be read.
            return Optional.empty();
        }
    }

    /** Reads the journal and, if etcd logs to a file, that file. */
    private EtcdLog readLog(HealthObservation observation, Optional<Path> logFile, List<String> skippedChecks) {
        List<LogLine> current = new ArrayList<>();
        List<LogLine> previous = List.of();
        StartFailure startFailure = StartFailure.NONE;
        if (logFile.isPresent()) {
            try {
                current.addAll(InvocationLog.fromLatest(EtcdLog.parse(LineTail.readFile(logFile.get(), MAX_LOG_LINES)))
                        .lines());
            } catch (IOException e) {
                skippedChecks.add("Cannot read etcd's log file " + logFile.get() + ": " + e);
            }
        }
        try {
            current.addAll(EtcdLog.parse(unit.invocationLog(MAX_LOG_LINES)));
            UnitState state = observation.unit().orElse(null);
            // If the current invocation has already exited, its own log contains the error.
            if (state != null
                    && state.isRecentlyAutoRestarted(observation.observedAt())
                    && (state.mainPid() != 0 || current.isEmpty() || hasNextAttemptBegun(state))) {
                previous = EtcdLog.previousInvocationLines(unit.logTail(MAX_LOG_LINES));
            }
            if (state != null && (state.isDown() || state.isAutoRestarting())) {
                startFailure = unit.startFailure(state);
            }
        } catch (UnitException e) {
            skippedChecks.add("Cannot read etcd's log: " + e.getMessage());
        }
        return new EtcdLog(current, previous, startFailure);
    }

    /**
     * Returns whether systemd has started etcd again since the state was read. The log may then be that of the new
     * attempt, whose first lines would pass for the error of the attempt that has failed.
     */
    private boolean hasNextAttemptBegun(UnitState state) throws UnitException {
        return state.isAutoRestarting() && !unit.state().invocationId().equals(state.invocationId());
    }
}
