package io.etcdagent.daemon.health.resources;

import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.daemon.etcd.settings.AutoCompaction;
import io.etcdagent.daemon.etcd.tls.CertificateFile;
import io.etcdagent.daemon.etcd.tls.CertificateInfo;
import io.etcdagent.daemon.health.resources.DatabaseHistory.Sample;
import io.etcdagent.daemon.health.resources.NodeMeasurements.DiskSpace;
import io.etcdagent.daemon.host.spelling.UnitSpelling;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.protocol.HealthReport.CheckView;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.LongUnaryOperator;

/** Builds the measurements of a node in a healthy three-member cluster. */
final class NodeFixture {

    static final long MIB = 1L << 20;

    private static final Instant NOW = Instant.parse("2026-11-23T06:00:00Z");

    private final ClusterFixture cluster = ClusterFixture.of(3);
    private final List<DiskSpace> disks = new ArrayList<>();
    private final List<CertificateFile> certificates = new ArrayList<>();
    private Quota quota = new Quota(2048 * MIB);
    private ProcessStats process = new ProcessStats(100, 1024);
    private Optional<String> failure = Optional.empty();
    private Duration age = Duration.ofSeconds(10);
    private boolean measured = true;
    private AutoCompaction autoCompaction = AutoCompaction.OFF;
    private DatabaseHistory history = DatabaseHistory.EMPTY.with(new Sample(0, 15 * MIB, 15 * MIB, 0, 1, 0));

    NodeFixture() {
        for (int memberNumber = 1; memberNumber <= 3; memberNumber++) {
            dbSize(memberNumber, 20 * MIB, 15 * MIB);
        }
        disk(1000 * MIB, 500 * MIB);
    }

    /** Sets a member's database size and size in use. */
    NodeFixture dbSize(int memberNumber, long size, long inUse) {
        cluster.dbSize(memberNumber, size, inUse);
        return this;
    }

    NodeFixture disk(long total, long free) {
        disks.add(new DiskSpace(Path.of("/var/lib/etcd"), total, free, Optional.empty()));
        return this;
    }

    NodeFixture unreadableDisk() {
        disks.add(new DiskSpace(Path.of("/var/lib/wal"), 0, 0, Optional.of("stale handle")));
        return this;
    }

    /** Adds a certificate chain, given the remaining validity of each certificate. */
    NodeFixture certificate(String name, Duration... validities) {
        return addCertificateFile(name, false, validities);
    }

    NodeFixture caBundle(String name, Duration... validities) {
        return addCertificateFile(name, true, validities);
    }

    private NodeFixture addCertificateFile(String name, boolean isCa, Duration... validities) {
        List<CertificateInfo> infos = new ArrayList<>();
        for (Duration validity : validities) {
            infos.add(new CertificateInfo(
                    "CN=" + infos.size(), isCa, Instant.EPOCH, NOW.plus(validity), List.of(), true, true));
        }
        certificates.add(new CertificateFile(Path.of("/pki", name), infos, Optional.empty()));
        return this;
    }

    NodeFixture unreadableCertificate(String name) {
        Path file = Path.of("/pki", name);
        certificates.add(new CertificateFile(file, List.of(), Optional.of(file + " does not exist")));
        return this;
    }

    /** Measures the database once a minute. The functions map the minute to the size in use and the compacted revision. */
    NodeFixture history(int hours, LongUnaryOperator usedBytes, LongUnaryOperator compactRevision) {
        history = DatabaseHistory.EMPTY;
        long fileBytes = 0;
        for (long minute = 0; minute <= hours * 60L; minute++) {
            fileBytes = Math.max(fileBytes, usedBytes.applyAsLong(minute));
            history = history.with(new Sample(
                    Duration.ofMinutes(minute).toNanos(),
                    fileBytes,
                    usedBytes.applyAsLong(minute),
                    0,
                    minute,
                    compactRevision.applyAsLong(minute)));
        }
        return this;
    }

    NodeFixture withAutoCompaction() {
        autoCompaction = AutoCompaction.ON;
        return this;
    }

    NodeFixture withRetentionButNoMode(String version) {
        autoCompaction = AutoCompaction.ON_SINCE_3_6;
        for (int memberNumber = 1; memberNumber <= 3; memberNumber++) {
            cluster.version(memberNumber, version);
        }
        return this;
    }

    NodeFixture withoutMetrics() {
        failure = Optional.of("timed out");
        quota = Quota.UNKNOWN;
        return this;
    }

    NodeFixture quota(long bytes) {
        quota = new Quota(bytes);
        return this;
    }

    /** Sets the number of open files, out of a limit of 1024. */
    NodeFixture openFiles(int count) {
        process = new ProcessStats(count, process.maxOpenFiles());
        return this;
    }

    NodeFixture measuredAgo(Duration measurementAge) {
        age = measurementAge;
        return this;
    }

    NodeFixture neverMeasured() {
        measured = false;
        return this;
    }

    CheckView view(Check check) {
        return checks().stream()
                .filter(view -> view.id().equals(check.wireName()))
                .findFirst()
                .orElseThrow();
    }

    List<CheckView> checks() {
        return checks(Check.thresholds(check -> check.parseThreshold(check.defaultThreshold())));
    }

    List<CheckView> checks(Map<Check, Double> thresholds) {
        return new Thresholds(
                        thresholds,
                        cluster.cluster(),
                        measured ? Optional.of(measurements()) : Optional.empty(),
                        age,
                        NOW,
                        new UnitSpelling("etcd"))
                .views();
    }

    private NodeMeasurements measurements() {
        return new NodeMeasurements(
                List.of(),
                failure,
                quota,
                autoCompaction,
                history,
                disks,
                Leftovers.NONE,
                certificates,
                Optional.of(process),
                0);
    }
}
