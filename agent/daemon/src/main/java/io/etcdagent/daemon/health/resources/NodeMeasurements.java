package io.etcdagent.daemon.health.resources;

import io.etcdagent.daemon.cluster.probe.EtcdMetrics;
import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.daemon.etcd.settings.AutoCompaction;
import io.etcdagent.daemon.etcd.tls.CertificateFile;
import java.io.IOException;
import java.nio.file.FileStore;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/**
 * Measurements of this node that are not part of a member's status.
 *
 * @param etcdMetrics the scrapes of the last minutes, oldest first, or empty if the latest scrape failed
 * @param etcdMetricsFailure the error from the latest scrape
 * @param autoCompaction whether etcd is configured to compact its history
 * @param disks the file systems of etcd's data and WAL, or empty if their paths are unknown
 * @param leftovers looked for only while the data's file system is short of space
 * @param certificates the certificate and CA files of etcd and the agent
 * @param process the local etcd process, or empty if it is not running or cannot be inspected
 * @param timestampNanos the time of the measurement, on a monotonic clock
 */
public record NodeMeasurements(
        List<EtcdMetrics> etcdMetrics,
        Optional<String> etcdMetricsFailure,
        Quota quota,
        AutoCompaction autoCompaction,
        DatabaseHistory history,
        List<DiskSpace> disks,
        Leftovers leftovers,
        List<CertificateFile> certificates,
        Optional<ProcessStats> process,
        long timestampNanos) {

    /**
     * The space on a directory's file system.
     *
     * @param total the size in bytes
     * @param free the bytes available to etcd's user
     * @param failure the error from querying the file system, in which case the sizes are undefined
     */
    public record DiskSpace(Path directory, long total, long free, Optional<String> failure) {

        /** The least free space with which etcd will not soon fail: two WAL segments, which it preallocates. */
        private static final long MIN_FREE_BYTES = 128L << 20;

        public static DiskSpace of(Path directory) {
            try {
                FileStore store = Files.getFileStore(directory);
                return new DiskSpace(directory, store.getTotalSpace(), store.getUsableSpace(), Optional.empty());
            } catch (IOException e) {
                return new DiskSpace(
                        directory, 0, 0, Optional.of("cannot query the file system of " + directory + ": " + e));
            }
        }

        /** Returns whether the free space is below a percentage, or so little that etcd will soon fail. */
        boolean isShort(double minPercent) {
            return failure.isEmpty() && (isNearlyFull() || freePercent() < minPercent);
        }

        public boolean isNearlyFull() {
            return free < MIN_FREE_BYTES;
        }

        double freePercent() {
            return total <= 0 ? 0 : 100.0 * free / total;
        }
    }
}
