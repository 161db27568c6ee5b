package io.etcdagent.daemon.operation.preflight;

import io.etcdagent.daemon.cluster.assessment.LocalData;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.host.files.FileErrors;
import io.etcdagent.daemon.host.files.Fingerprint;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.datadir.wal.LockTable;
import io.etcdagent.datadir.wal.WalCorruption;
import io.etcdagent.datadir.wal.WalCorruption.EtcdAction;
import io.etcdagent.datadir.wal.WalSummary;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Checks that a running etcd could replay its WAL. etcd reads its WAL only at its start, so it goes on serving after a
 * segment or a snapshot file has been deleted or damaged, and then fails to come back from the next stop.
 *
 * <p>The check reads the whole WAL, so it runs only before a stop. A rollout checks each member several times, and reads the
 * completed segments only once. The damage that it has found then belongs to every
 * preflight, until the files have been repaired or replaced. Thread-safe.
 */
public final class WalCheck {
    /** The time for all reads of one check. A rollout waits 20 seconds for the whole preflight of a host. */
    private static final Duration TIMEOUT = Duration.ofSeconds(15);

    /** How often the WAL is read at most, if etcd keeps cutting or purging segments meanwhile. */
    private static final int MAX_READS = 5;

    /** How long a segment that has not changed counts as read. A failing disk changes nothing but its content. */
    private static final Duration MAX_PROGRESS_AGE = Duration.ofMinutes(5);

    /** What earlier reads have found in the segments that had these fingerprints before them. */
    private record Reading(WalSummary.Progress progress, List<Fingerprint> segments, Deadline expiry) {

        boolean holdsFor(List<Fingerprint> current) {
            int count = progress.segmentCount();
            return !expiry.isExpired()
                    && count <= Math.min(segments.size(), current.size())
                    && segments.subList(0, count).equals(current.subList(0, count));
        }
    }

    /** Damage, with the state of the member and of the directories in which it was found. */
    private record Damage(MemberStatus status, List<Fingerprint> directories, PreflightFinding finding) {}

    private final Supplier<Optional<LocalMember>> settings;
    private final Time time;
    private volatile @Nullable Damage damage;

    // Guarded by this.
    private @Nullable Reading reading;

    /**
     * Creates the check without performing any I/O.
     *
     * @param settings returns those of the running etcd
     */
    public WalCheck(Supplier<Optional<LocalMember>> settings, Time time) {
        this.settings = settings;
        this.time = time;
    }

    /** Returns the damage that the last check has found, if that member still runs. Does not block. */
    public Optional<PreflightFinding> findKnown(ClusterView cluster) {
        return Optional.ofNullable(damage)
                .filter(known -> cluster.localStatus()
                        .map(MemberStatus::memberId)
                        .equals(Optional.of(known.status().memberId())))
                .map(Damage::finding);
    }

    /**
     * Checks again if there was damage, and a file has been added or removed since, or etcd reports a lower index. In that
     * case, the WAL may have been compared with the status of an earlier process that had other data.
     */
    void checkIfChanged(ClusterView cluster) {
        Damage known = damage;
        if (known == null) {
            return;
        }
        boolean wentBack = cluster.localStatus()
                .filter(status -> status.raftAppliedIndex() < known.status().raftAppliedIndex())
                .isPresent();
        if (wentBack || known.directories().stream().anyMatch(old -> !old.equals(Fingerprint.of(old.file())))) {
            check(cluster);
        }
    }

    /** Reads the WAL if the member responds. Returns the damage, or a note if that has not given a result. */
    synchronized Optional<PreflightFinding> check(ClusterView cluster) {
        MemberStatus status = cluster.localStatus().orElse(null);
        EtcdSettings running = settings.get()
                .map(LocalMember::settings)
                .filter(found -> found.dataDirectory().certain())
                .orElse(null);
        if (status == null || running == null) {
            return Optional.empty();
        }
        MemberFiles files = new MemberFiles(
                running.walDirectory().value(),
                MemberFiles.snapDirectory(running.dataDirectory().value()));
        List<Fingerprint> directories = List.of(Fingerprint.of(files.wal()), Fingerprint.of(files.snap()));
        Optional<PreflightFinding> finding = confirmProblem(files, status);
        damage = finding.filter(PreflightFinding::blocksRestart)
                .map(found -> new Damage(status, directories, found))
                .orElse(null);
        return finding;
    }

    /**
     * Reports only a problem that two reads in a row have met. A read that overlaps with a cut, a snapshot or a purge can
     * find a file missing or incomplete, but the next one begins with other files.
     */
    private Optional<PreflightFinding> confirmProblem(MemberFiles files, MemberStatus status) {
        Deadline deadline = time.after(TIMEOUT);
        String previous = "";
        for (int count = 0; count < MAX_READS; count++) {
            Optional<String> problem = findProblem(files, status, deadline);
            if (problem.isEmpty()) {
                return Optional.empty();
            }
            reading = null;
            if (deadline.isExpired()) {
                break;
            }
            if (problem.get().equals(previous)) {
                return Optional.of(new PreflightFinding(
                        Kind.WAL_UNUSABLE, "etcd could not start again from its WAL. " + previous + ".", List.of()));
            }
            previous = problem.get();
        }
        return Optional.of(new PreflightFinding(
                Kind.WAL_NOT_CHECKED,
                "etcd's WAL was not checked, because it is too large or changes too fast.",
                List.of()));
    }

    private Optional<String> findProblem(MemberFiles files, MemberStatus status, Deadline deadline) {
        // The check of the data reports a WAL that is missing or hidden, or is another member's.
        LocalData data = LocalData.read(files.wal());
        if (data.isAbsent()
                || data.member()
                        .filter(owner -> !owner.equals(status.memberId()))
                        .isPresent()) {
            return Optional.empty();
        }
        try {
            WalSummary wal = read(files, deadline);
            return wal.corruptions().stream()
                    .filter(corruption -> corruption.etcdAction() == EtcdAction.REFUSE)
                    .map(WalCorruption::toString)
                    .findFirst()
                    // etcd takes a zeroed block for the end of the WAL, and would start without the later writes.
                    .or(() -> wal.lastReplayedIndex() < status.raftAppliedIndex()
                            ? Optional.of("It ends at index " + wal.lastReplayedIndex()
                                    + ", before writes that etcd has applied")
                            : Optional.empty());
        } catch (AccessDeniedException e) {
            // A container may run etcd as another user.
            return Optional.empty();
        } catch (IOException e) {
            return Optional.of(FileErrors.describe(e));
        }
    }

    private WalSummary read(MemberFiles files, Deadline deadline) throws IOException {
        List<Fingerprint> segments = MemberFiles.segments(files.wal()).stream()
                .map(name -> Fingerprint.of(files.wal().resolve(name)))
                .toList();
        Reading current = reading != null && reading.holdsFor(segments)
                ? new Reading(reading.progress(), segments, reading.expiry())
                : new Reading(new WalSummary.Progress(), segments, time.after(MAX_PROGRESS_AGE));
        reading = current;
        WalSummary.TimeLimit limit = () -> {
            if (deadline.isExpired()) {
                throw new IOException("timed out");
            }
        };
        return WalSummary.resume(files, LockTable.system(), limit, current.progress());
    }
}
