package io.etcdagent.daemon.checks;

import io.etcdagent.daemon.etcd.CertificateFile;
import java.io.IOException;
import java.nio.file.FileStore;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * The facts about this node at one moment that no answer of a member contains.
 *
 * @param etcdMetrics etcd's own metrics as they were read within the last hour, the newest last; empty if they could not be
 *     read now
 * @param etcdMetricsFailure why the metrics could not be read, in words for operators
 * @param quota the maximum size of etcd's backend file in bytes; negative if it is unlimited, empty if it is unknown
 * @param disks the file systems with etcd's data and log; empty if it is not known where these are
 * @param certificates the files with the certificates that etcd and this agent present and trust
 * @param process the local etcd; empty if it is not running, or if this agent may not inspect it
 * @param atNanos when the node was measured, by a monotonic clock
 */
public record NodeMeasurements(
        List<EtcdMetrics> etcdMetrics,
        Optional<String> etcdMetricsFailure,
        OptionalLong quota,
        List<DiskSpace> disks,
        List<CertificateFile> certificates,
        Optional<ProcessStats> process,
        long atNanos) {

    /** The newest of etcd's metrics; empty if they could not be read. */
    public Optional<EtcdMetrics> latestEtcdMetrics() {
        return etcdMetrics.isEmpty() ? Optional.empty() : Optional.of(etcdMetrics.get(etcdMetrics.size() - 1));
    }

    /**
     * The file system that a directory is on.
     *
     * @param total its size in bytes
     * @param free the bytes that are still available to etcd's user
     * @param failure why the file system could not be checked, for operators; the numbers are then meaningless
     */
    public record DiskSpace(Path directory, long total, long free, Optional<String> failure) {

        static DiskSpace of(Path directory) {
            try {
                FileStore store = Files.getFileStore(directory);
                return new DiskSpace(directory, store.getTotalSpace(), store.getUsableSpace(), Optional.empty());
            } catch (IOException e) {
                return new DiskSpace(
                        directory, 0, 0, Optional.of("the file system of " + directory + " cannot be checked: " + e));
            }
        }

        double freePercent() {
            return total <= 0 ? 0 : 100.0 * free / total;
        }
    }
}
