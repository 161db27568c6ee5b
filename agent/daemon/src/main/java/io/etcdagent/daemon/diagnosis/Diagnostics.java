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
    private static final int LINES = 2000;

    /**
     * Longer than a supervisor waits before it restarts etcd, and etcd then runs until it fails in the same way again.
     */
    private static final Duration JUST_STARTED = Duration.ofMinutes(1);

    private final NodeIdentity node;
    private final EtcdUnit unit;
    private final Supplier<HealthObservation> freshLook;
    private final Supplier<Optional<LocalMember>> configured;
    private final Supplier<Optional<LastOperation>> lastOperation;
    private final DiskReader diskReader;
    private final Supplier<Map<MemberId, Mark>> highWater;

    /**
     * Makes no requests yet.
     *
     * @param freshLook returns a check that starts after the call, or an empty one if there can be none
     * @param configured returns etcd's current settings
     * @param lastOperation returns this agent's newest operation
     * @param highWater returns how far each member's log certainly reached
     */
    public Diagnostics(
            NodeIdentity node,
            EtcdUnit unit,
            Supplier<HealthObservation> freshLook,
            Supplier<Optional<LocalMember>> configured,
            Supplier<Optional<LastOperation>> lastOperation,
            DiskReader diskReader,
            Supplier<Map<MemberId, Mark>> highWater) {
        this.node = node;
        this.unit = unit;
        this.freshLook = freshLook;
        this.configured = configured;
        this.lastOperation = lastOperation;
        this.diskReader = diskReader;
        this.highWater = highWater;
    }

    /**
     * Makes a diagnosis now. This takes as long as a health check, two calls of the journal and one of systemctl. If
     * the member is down, reading its WAL takes up to a few more seconds, and after a crash so does its backend file.
     */
    @Override
    public DiagnosisReport get() {
        return of(freshLook.get());
    }

    /** Like {@link #get}, but based on a health check that was made just now. */
    public DiagnosisReport of(HealthObservation check) {
        List<String> unseen = new ArrayList<>();
        Optional<LocalMember> member = configured.get();
        if (member.isEmpty()) {
            unseen.add("etcd's configuration, and so its data directory, is not known; see: etcd-agent --check-config");
        }
        if (check.unit().isEmpty()) {
            unseen.add("The unit: " + check.unitFailure().orElse("no reason was given"));
        }
        boolean down = check.unit().filter(state -> state.mainPid() == 0).isPresent();
        EtcdLog log = log(check, member.flatMap(LocalMember::logFile), unseen);
        if (!down && member.isPresent()) {
            log = withoutOldCertificateErrors(log, member.get());
        }
        EtcdRun run = log.relevantRun();
        Optional<FileChange> change = down && !run.lines().isEmpty()
                ? changeAfterExit(run, check.unit().flatMap(UnitState::since), member, unseen)
                : Optional.empty();
        boolean checkBackend = change.isEmpty() && isUnexplainedCrash(run);
        Optional<DiskEvidence> disk = member.map(found -> diskReader.read(found, down, checkBackend));
        disk.flatMap(DiskEvidence::walTrouble).ifPresent(unseen::add);
        return Diagnosis.of(
                new Evidence(node, check, member, disk, log, change, lastOperation.get(), highWater.get(), unseen));
    }

    private static boolean isUnexplainedCrash(EtcdRun run) {
        return run.hasCrashed()
                && run.stage() != EtcdRun.Stage.CONFIGURING
                && run.exitLine().flatMap(FailureCatalogue::mentionedIn).isEmpty();
    }

    /**
     * The settings, program or data that changed after etcd exited, so that its next start may end differently.
     *
     * @param downSince when the unit reached its state, in whole seconds
     */
    private Optional<FileChange> changeAfterExit(
            EtcdRun run, Optional<Instant> downSince, Optional<LocalMember> member, List<String> unseen) {
        Optional<Instant> processEnded = downSince.map(since -> since.plusSeconds(1));
        Optional<Instant> failed = run.exitLine().flatMap(EtcdRun::timeOf).or(() -> processEnded);
        List<Path> settings = new ArrayList<>(member.map(Diagnostics::tlsFiles).orElse(List.of()));
        try {
            settings.addAll(unit.settingsFiles());
        } catch (UnitException e) {
            unseen.add("Whether etcd's settings have changed: " + e.getMessage());
        }
        member.flatMap(LocalMember::logFile).ifPresent(settings::remove);
        // etcd itself writes to its data until its process ends.
        return changeAfter(failed, settings)
                .or(() -> changeAfter(
                        processEnded, member.map(DiskReader::dataFiles).orElse(List.of())));
    }

    private static Optional<FileChange> changeAfter(Optional<Instant> time, List<Path> files) {
        return time.flatMap(
                limit -> FileChange.latest(files).filter(change -> change.time().isAfter(limit)));
    }

    /** Certificates are the only files that a running etcd reloads. Errors that still apply are logged again. */
    private static EtcdLog withoutOldCertificateErrors(EtcdLog log, LocalMember member) {
        return FileChange.latest(tlsFiles(member))
                .filter(change -> log.relevantRun().stage() != EtcdRun.Stage.LOADING_DATA)
                .map(change -> new EtcdLog(
                        log.run().stream()
                                .filter(line -> EtcdRun.timeOf(line)
                                        .filter(time -> time.isBefore(change.time()))
                                        .isEmpty())
                                .toList(),
                        log.before()))
                .orElse(log);
    }

    private static List<Path> tlsFiles(LocalMember member) {
        Stream<Path> keys = Stream.of("key-file", "peer-key-file")
                .flatMap(name -> member.settings().path(name).stream())
                .map(SourcedValue::value);
        return Stream.concat(member.certificateFiles().stream(), keys).toList();
    }

    /** etcd may write its log to a file ({@code --log-outputs}), and then its supervisor has hardly any of it. */
    private EtcdLog log(HealthObservation check, Optional<Path> ownFile, List<String> unseen) {
        List<String> run = new ArrayList<>();
        List<String> before = List.of();
        if (ownFile.isPresent()) {
            try {
                run.addAll(EtcdRun.latestIn(LogTail.read(ownFile.get(), LINES)).lines());
            } catch (IOException e) {
                unseen.add("etcd's log is in " + ownFile.get() + ", which this agent cannot read: " + e);
            }
        }
        try {
            run.addAll(unit.invocationLog(LINES));
            // A run that has ended speaks for itself.
            if (check.unit()
                    .filter(state -> startedAgain(state, check.observedAt()))
                    .filter(state -> state.mainPid() != 0 || run.isEmpty())
                    .isPresent()) {
                before = EtcdLog.runBefore(unit.logTail(LINES));
            }
        } catch (UnitException e) {
            unseen.add("etcd's log: " + e.getMessage());
        }
        return new EtcdLog(run, before);
    }

    /**
     * Whether the supervisor restarted etcd so recently that etcd may not have failed again yet, and nobody has stopped
     * it since.
     */
    private static boolean startedAgain(UnitState state, Instant now) {
        boolean young = state.since()
                .filter(since -> Duration.between(since, now).compareTo(JUST_STARTED) < 0)
                .isPresent();
        return state.restarts() > 0 && young && state.activeState() != ActiveState.INACTIVE;
    }
}
