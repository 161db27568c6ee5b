package io.etcdagent.daemon.cluster.assessment;

import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.datadir.files.SafeFiles;
import io.etcdagent.datadir.wal.LockTable;
import io.etcdagent.datadir.wal.WalReader;
import io.etcdagent.datadir.wal.WalSummary;
import io.etcdagent.protocol.Durations;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Reads the whole WAL of a stopped member. That takes seconds and may be requested every few seconds, so the result is
 * cached until the files change. Thread-safe.
 */
public final class CachedWalReader {

    private final LockTable locks;
    private final LongSupplier nanoClock;

    private Map<Path, Map<String, Object>> cachedFingerprints = Map.of();
    private @Nullable WalSummary cachedSummary;

    public CachedWalReader(LockTable locks, LongSupplier nanoClock) {
        this.locks = locks;
        this.nanoClock = nanoClock;
    }

    /** Returns whether an etcd is known to have the WAL open, even one whose process the unit does not show. */
    public boolean isInUse(Path walDirectory) throws IOException {
        try (WalReader reader = WalReader.open(walDirectory, locks)) {
            return reader.isLive();
        }
    }

    /**
     * Summarizes the WAL.
     *
     * @param timeout includes the wait for a concurrent read
     * @throws IOException also if the files are in use or change during the read, because a partial write by etcd would
     *     look like corruption
     */
    public WalSummary read(MemberFiles files, Duration timeout) throws IOException {
        Deadline deadline = Deadline.after(timeout, nanoClock);
        return read(files, () -> {
            if (deadline.isExpired()) {
                throw new IOException("timed out after " + Durations.format(timeout) + " in " + files.wal());
            }
        });
    }

    private synchronized WalSummary read(MemberFiles files, WalSummary.TimeLimit limit) throws IOException {
        Map<Path, Map<String, Object>> fingerprints = fingerprints(files);
        if (cachedSummary != null && fingerprints.equals(cachedFingerprints)) {
            return cachedSummary;
        }
        List<String> segments = MemberFiles.segments(files.wal());
        WalSummary summary = WalSummary.of(files, locks, limit);
        if (!fingerprints(files).equals(fingerprints)) {
            throw new IOException("the files changed during the read");
        }
        Path latestSegment = files.wal().resolve(segments.get(segments.size() - 1));
        if (!locks.isUnlocked(latestSegment)) {
            throw new IOException("another process may be using it. To find the process: lslocks --notruncate");
        }
        // Failures are not cached, because their cause may disappear without any change to the files.
        cachedFingerprints = fingerprints;
        cachedSummary = summary;
        return summary;
    }

    /** Returns attributes that change when a file is written or replaced, or its owner changes. */
    private static Map<Path, Map<String, Object>> fingerprints(MemberFiles files) throws IOException {
        Map<Path, Map<String, Object>> fingerprints = new HashMap<>();
        for (Path directory :
                Files.notExists(files.snap()) ? List.of(files.wal()) : List.of(files.wal(), files.snap())) {
            for (Path file : SafeFiles.list(directory)) {
                fingerprints.put(file, fingerprint(file));
            }
        }
        return fingerprints;
    }

    private static Map<String, Object> fingerprint(Path file) throws IOException {
        try {
            return SafeFiles.readAttributes(file, "unix:ino,size,lastModifiedTime,ctime");
        } catch (NoSuchFileException e) {
            // A link that is broken in the agent's sandbox may resolve for etcd, so the file is not missing.
            throw new IOException(file + " is a broken link or was just removed", e);
        }
    }
}
