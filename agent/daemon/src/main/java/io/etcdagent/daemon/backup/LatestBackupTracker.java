package io.etcdagent.daemon.backup;

import static io.etcdagent.daemon.cluster.coordination.FieldRules.require;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.backup.BackupFiles.Backup;
import io.etcdagent.daemon.cluster.coordination.FieldRules;
import io.etcdagent.daemon.cluster.coordination.Keys;
import io.etcdagent.daemon.cluster.coordination.SharedState;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.coordination.ValueFormat;
import io.etcdagent.daemon.cluster.coordination.VersionedJson;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.datadir.snapshot.Members;
import io.etcdagent.protocol.BackupName;
import io.etcdagent.protocol.BackupsView.LatestBackup;
import java.time.DateTimeException;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Knows the cluster's latest verified backup. The agents share one etcd key, which describes it, and each measures its age
 * with its own monotonic clock. One thread may update it, and any may read it.
 */
public final class LatestBackupTracker {

    /**
     * The latest verified backup of the cluster, as stored in etcd.
     *
     * @param memberId the hexadecimal ID of the member that was backed up
     * @param startedAt the start time in ISO 8601, according to the clock of that member's host
     * @param durationMillis the time taken to create and verify the backup
     */
    @Json
    public record LatestBackupRecord(
            String memberId, String memberName, String host, String file, String startedAt, long durationMillis) {}

    public static final ValueFormat<LatestBackupRecord> LATEST_FORMAT =
            ValueFormat.lenient(StoredFormat.LATEST_BACKUP, LatestBackupRecord.class, (latest, name) -> {
                require("memberId", FieldRules.isHexId(latest.memberId()));
                require("memberName", FieldRules.isLine(latest.memberName()));
                require("host", FieldRules.isLine(latest.host()));
                require("file", FieldRules.isLine(latest.file()));
                require("startedAt", isTimestamp(latest.startedAt()));
                require("durationMillis", latest.durationMillis() >= 0);
            });

    private static final Logger log = LoggerFactory.getLogger(LatestBackupTracker.class);

    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(5);

    /** An upper bound on the time between two reads of the latest backup while the cluster has a quorum. */
    private static final Duration MAX_READ_INTERVAL = Backups.SCAN_INTERVAL.plusSeconds(15);

    /** Caps the backup age derived from etcd, so that it does not overflow when converted to nanoseconds. */
    private static final Duration MAX_AGE = Duration.ofDays(10 * 365);

    /**
     * The latest backup as last read from etcd.
     *
     * @param modRevision the mod revision of the key, 0 if it does not exist, or -1 before the first read
     * @param startNanos the start of the backup on this agent's monotonic clock
     */
    private record CachedBackup(Optional<LatestBackupRecord> latest, long modRevision, long startNanos) {}

    /** A backup with its start on this agent's monotonic clock. */
    private record TimedBackup(LatestBackupRecord description, long startNanos) {}

    private final EtcdFailover etcd;
    private final SharedState cache;
    private final String host;
    private final Keys keys;
    private final Time time;

    private volatile CachedBackup cachedBackup;

    /** The newest verified backup on this host. It is newer than the recorded one if etcd has refused the record. */
    private volatile @Nullable TimedBackup ownBackup;

    private long lastReadNanos;

    public LatestBackupTracker(EtcdFailover etcd, SharedState cache, String host, Keys keys, Time time) {
        this.etcd = etcd;
        this.cache = cache;
        this.host = host;
        this.keys = keys;
        this.time = time;
        this.cachedBackup = new CachedBackup(Optional.empty(), -1, time.nanos());
    }

    void addListener(Runnable listener) {
        cache.addListener(keys.latestBackup(), listener);
    }

    /** Reads the key, and returns whether it names another backup than before. */
    boolean refresh() {
        CachedBackup before = cachedBackup;
        try {
            updateCache(cache.get(keys.latestBackup(), CALL_TIMEOUT));
        } catch (EtcdException e) {
            // The last known record still applies. Without a quorum, no member is a candidate.
            log.debug("Cannot read the latest backup: {}", e.getMessage());
        }
        return !cachedBackup.equals(before) && cachedBackup.latest().isPresent();
    }

    Optional<LatestBackupRecord> recorded() {
        return cachedBackup.latest();
    }

    Optional<Duration> recordedAge() {
        return recordedBackup().map(this::ageOf);
    }

    Optional<Duration> ownAge() {
        return Optional.ofNullable(ownBackup).map(this::ageOf);
    }

    /** Falls back on the newest file if this agent has taken no backup yet, or if that backup is gone or corrupt. */
    void updateOwnBackup(List<Backup> backups) {
        List<Backup> intact = backups.stream()
                .filter(backup -> backup.mark() == BackupName.Mark.NONE)
                .toList();
        TimedBackup own = ownBackup;
        if (intact.isEmpty()) {
            ownBackup = null;
        } else if (own == null
                || intact.stream().map(Backup::name).noneMatch(own.description().file()::equals)) {
            // A file's name does not say which member it came from.
            LatestBackupRecord newest = describe(intact.get(0), "", "", Duration.ZERO);
            ownBackup = new TimedBackup(newest, startNanos(ageByWallClock(newest)));
        }
    }

    /** Updates the cached backup. An invalid record is treated as absent, so that a new backup replaces it. */
    private void updateCache(Optional<KeyValue> stored) {
        Duration sinceLastRead = Duration.ofNanos(time.nanos() - lastReadNanos);
        lastReadNanos = time.nanos();
        long revision = stored.map(KeyValue::modRevision).orElse(0L);
        if (revision == cachedBackup.modRevision()) {
            return;
        }
        // A lower revision means that the cluster was restored from a backup.
        boolean firstRead =
                cachedBackup.modRevision() < 0 || (stored.isPresent() && revision < cachedBackup.modRevision());
        Optional<LatestBackupRecord> latest = stored.flatMap(LATEST_FORMAT::tryRead);
        if (latest.isEmpty()) {
            boolean keepAge = firstRead || stored.isPresent();
            cachedBackup = new CachedBackup(latest, revision, keepAge ? cachedBackup.startNanos() : time.nanos());
            return;
        }
        Duration age = firstRead ? ageByWallClock(latest.get()) : ageOfNewRecord(latest.get(), sinceLastRead);
        cachedBackup = new CachedBackup(latest, revision, startNanos(age));
    }

    /**
     * Returns the age of a backup that was recorded since the previous read. The watch normally reports a new record
     * immediately. After an outage, the age is taken from the wall clock and clamped to the range that the monotonic
     * clock allows.
     */
    private Duration ageOfNewRecord(LatestBackupRecord latest, Duration sinceLastRead) {
        Duration minAge = Duration.ofMillis(latest.durationMillis());
        if (sinceLastRead.compareTo(MAX_READ_INTERVAL) <= 0) {
            return minAge;
        }
        return Collections.max(
                List.of(minAge, Collections.min(List.of(ageByWallClock(latest), minAge.plus(sinceLastRead)))));
    }

    /**
     * Returns the age of a backup that predates this agent process. An incorrect clock causes at most one extra or one
     * late backup.
     */
    private Duration ageByWallClock(LatestBackupRecord latest) {
        Duration age = Duration.between(Instant.parse(latest.startedAt()), time.now());
        return age.isNegative() ? Duration.ZERO : age;
    }

    private static boolean isTimestamp(String text) {
        try {
            Instant.parse(text);
            return true;
        } catch (DateTimeException e) {
            return false;
        }
    }

    private long startNanos(Duration age) {
        return time.nanos() - Collections.min(List.of(age, MAX_AGE)).toNanos();
    }

    private Duration ageOf(TimedBackup backup) {
        return Duration.ofNanos(time.nanos() - backup.startNanos());
    }

    private Optional<TimedBackup> recordedBackup() {
        CachedBackup cached = cachedBackup;
        return cached.latest().map(latest -> new TimedBackup(latest, cached.startNanos()));
    }

    /** Returns the newer of the recorded backup and this host's own. */
    private Optional<TimedBackup> latestBackup() {
        return Stream.concat(recordedBackup().stream(), Stream.ofNullable(ownBackup))
                .min(Comparator.comparing(this::ageOf));
    }

    /** Returns the age of the latest backup. While none is recorded, it is at most the time since that was detected. */
    Duration age() {
        Duration recordAge = Duration.ofNanos(time.nanos() - cachedBackup.startNanos());
        return Collections.min(
                List.of(recordAge, latestBackup().map(this::ageOf).orElse(recordAge)));
    }

    /** Notes a new verified backup of this host, and tells the other agents. */
    void add(Backup backup, Members.Member source, long startNanos) {
        Duration duration = Duration.ofNanos(time.nanos() - startNanos);
        TimedBackup own = new TimedBackup(describe(backup, source.id(), source.name(), duration), startNanos);
        ownBackup = own;
        publish(own);
    }

    private LatestBackupRecord describe(Backup backup, String memberId, String memberName, Duration duration) {
        return new LatestBackupRecord(
                memberId, memberName, host, backup.name(), backup.startedAt().toString(), duration.toMillis());
    }

    /**
     * Records this host's backup as the latest one, unless another agent has recorded a newer one in the meantime. An
     * older one is replaced, or the others would expect this host's next backup before it is due here.
     */
    private void publish(TimedBackup own) {
        try {
            if (!tryReplaceRecord(own)) {
                updateCache(cache.get(keys.latestBackup(), CALL_TIMEOUT));
                if (latestBackup().equals(Optional.of(own))) {
                    tryReplaceRecord(own);
                }
            }
        } catch (EtcdException e) {
            log.warn("Cannot publish the new backup, so another agent may repeat it: {}", e.getMessage());
        }
    }

    /** Writes the record, and returns whether it was still as last read. */
    private boolean tryReplaceRecord(TimedBackup own) throws EtcdException {
        return etcd.commit(
                        Transaction.begin()
                                .ifModifiedAt(keys.latestBackup(), cachedBackup.modRevision())
                                .put(
                                        keys.latestBackup(),
                                        VersionedJson.write(StoredFormat.LATEST_BACKUP, own.description())),
                        CALL_TIMEOUT)
                .succeeded();
    }

    /**
     * Deletes the record of the latest backup if it refers to the corrupt backup, so that a new backup is due
     * immediately.
     */
    void unpublish(Backup corruptBackup) {
        String latestFile = cachedBackup.latest().map(LatestBackupRecord::file).orElse(null);
        if (!corruptBackup.name().equals(latestFile)) {
            return;
        }
        try {
            etcd.commit(
                    Transaction.begin()
                            .ifModifiedAt(keys.latestBackup(), cachedBackup.modRevision())
                            .delete(keys.latestBackup()),
                    CALL_TIMEOUT);
        } catch (EtcdException e) {
            log.warn("Cannot notify the other agents that {} is unusable: {}", corruptBackup.name(), e.getMessage());
        }
    }

    /** Returns the latest backup that this host knows of. Never blocks. */
    Optional<LatestBackup> latest() {
        return latestBackup().map(backup -> {
            LatestBackupRecord latest = backup.description();
            return new LatestBackup(
                    latest.memberId(),
                    latest.memberName(),
                    latest.host(),
                    latest.file(),
                    ageOf(backup).toSeconds());
        });
    }

    String describeLatest() {
        return latestBackup()
                .map(TimedBackup::description)
                .map(backup -> "The latest backup of the cluster started at "
                        + Instant.parse(backup.startedAt()).truncatedTo(ChronoUnit.SECONDS) + " on " + backup.host()
                        + ".")
                .orElse(
                        cachedBackup.modRevision() < 0
                                ? "The record of the latest backup has not been read yet."
                                : "The cluster has no recorded backup.");
    }
}
