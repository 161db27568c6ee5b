package io.etcdagent.daemon.checks;

import static java.util.Comparator.comparing;
import static java.util.Comparator.comparingDouble;
import static java.util.Comparator.comparingLong;

import io.etcdagent.daemon.checks.EtcdMetrics.Histogram;
import io.etcdagent.daemon.checks.NodeMeasurements.DiskSpace;
import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.TlsAdvice;
import io.etcdagent.daemon.etcd.CertificateFile;
import io.etcdagent.daemon.etcd.CertificateInfo;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.HealthReport.CheckView;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.Function;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Evaluates the checks, based on earlier measurements. Makes no requests. No check opens or closes a gate.
 *
 * @param thresholds of the checks that are turned on
 * @param latest the last measurement of this node; empty before the first one
 * @param age how long ago the last measurement was
 * @param now the time by this node's wall clock
 */
public record HealthChecks(
        Map<Check, Double> thresholds,
        ClusterView cluster,
        Optional<NodeMeasurements> latest,
        Duration age,
        Instant now) {

    /** The node is measured every minute. An older measurement says nothing about the present. */
    private static final Duration MAX_MEASUREMENT_AGE = Duration.ofMinutes(3);

    /** Two segments of etcd's log, which it creates in advance. With less space, etcd cannot go on for long. */
    private static final long MIN_FREE_BYTES = 128L << 20;

    /** In percent of the quota, and of the files that etcd may have open. */
    private static final double CRITICAL_PERCENT = 95;

    /** Free pages do no harm in a smaller backend file (etcd's own rules: etcdDatabaseHighFragmentationRatio). */
    private static final long MIN_FRAGMENTATION_DB_SIZE = 100L << 20;

    /** The same period that alerts on these metrics commonly use (rate over 5 minutes in etcd's own rules). */
    private static final Duration LATENCY_WINDOW = Duration.ofMinutes(5);

    /** With fewer observations, the 99th percentile is simply the slowest one. */
    private static final long MIN_SAMPLES = 100;

    /** The files that etcd reserves for itself. Clients beyond that wait (reservedInternalFDNum in embed/etcd.go). */
    private static final long RESERVED_FILE_DESCRIPTORS = 150;

    /** What the kernel adds to the path of a program whose file is gone (proc(5), {@code /proc/PID/exe}). */
    private static final String DELETED_SUFFIX = " (deleted)";

    private static final Duration CRITICAL_EXPIRY_WINDOW = Duration.ofDays(1);

    /** Thrown if a check has no result. The message says why, in words that follow "Not known: ". */
    private static final class NoResultException extends Exception {

        private static final long serialVersionUID = 1;

        NoResultException(String reason) {
            super(reason);
        }
    }

    /** All checks that are turned on. */
    List<CheckView> views() {
        return Stream.of(Check.values())
                .filter(thresholds::containsKey)
                .map(this::view)
                .toList();
    }

    /** What each critical check found, and what to do. */
    public static List<String> imminentFailures(List<CheckView> checks) {
        return checks.stream()
                .filter(check -> check.state() == CheckState.CRITICAL)
                .map(check -> check.message() + " " + check.remedy() + ".")
                .toList();
    }

    private CheckView view(Check check) {
        try {
            return switch (check) {
                case DISK_FREE -> diskFree();
                case QUOTA_USE -> quotaUse();
                case FRAGMENTATION -> fragmentation();
                case FSYNC_LATENCY -> latency(check, "an fsync of its log", EtcdMetrics::walFsync);
                case COMMIT_LATENCY -> latency(check, "a commit to its backend file", EtcdMetrics::backendCommit);
                case LEADER_CHANGES -> leaderChanges();
                case RAFT_LAG -> raftLag();
                case CERTIFICATE_EXPIRY -> certificateExpiry();
                case OPEN_FILES -> openFiles();
                case PROGRAM_REPLACED -> programReplaced();
            };
        } catch (NoResultException e) {
            return view(check, CheckState.UNKNOWN, "Not known: " + e.getMessage() + ".", null, "");
        }
    }

    /** A check warns beyond its threshold. What is critical does not depend on the threshold. */
    private CheckView evaluate(Check check, double value, boolean critical, String message, String remedy) {
        CheckState state = critical
                ? CheckState.CRITICAL
                : check.isViolated(value, threshold(check)) ? CheckState.WARNING : CheckState.OK;
        return view(check, state, message, value, remedy);
    }

    /** A check that is fine and has no number to show. */
    private CheckView ok(Check check, String message) {
        return view(check, CheckState.OK, message, null, "");
    }

    private CheckView view(Check check, CheckState state, String message, @Nullable Double value, String remedy) {
        return new CheckView(
                check.id(),
                state,
                message,
                value,
                check.isConfigurable() ? thresholds.get(check) : null,
                check.unit(),
                check.rationale(),
                state == CheckState.WARNING || state == CheckState.CRITICAL ? remedy : null);
    }

    private double threshold(Check check) {
        return thresholds.getOrDefault(check, 0.0);
    }

    private CheckView diskFree() throws NoResultException {
        List<DiskSpace> disks = requireMeasurement().disks();
        Optional<String> failure =
                disks.stream().flatMap(disk -> disk.failure().stream()).findFirst();
        if (failure.isPresent()) {
            throw new NoResultException(failure.get());
        }
        DiskSpace disk = disks.stream()
                .min(comparing((DiskSpace candidate) -> candidate.free() >= MIN_FREE_BYTES)
                        .thenComparingDouble(DiskSpace::freePercent))
                .orElseThrow(() -> new NoResultException("etcd's data directory is not known"));
        return evaluate(
                Check.DISK_FREE,
                disk.freePercent(),
                disk.free() < MIN_FREE_BYTES,
                FileSize.format(disk.free()) + " of " + FileSize.format(disk.total()) + " ("
                        + formatPercent(disk.freePercent()) + ") is free on the file system of " + disk.directory()
                        + ".",
                "See what uses the space: df -h " + disk.directory() + "; du -xh --max-depth=2 " + disk.directory()
                        + " | sort -h. Enlarge the file system, or delete files that are not etcd's; never delete"
                        + " anything in member/");
    }

    /** etcd counts the whole file, including free pages. */
    private CheckView quotaUse() throws NoResultException {
        // The quota does not change while etcd is running, so an old measurement still counts.
        NodeMeasurements node = latest.orElseThrow(HealthChecks::notYetMeasured);
        OptionalLong quota = node.quota();
        if (quota.isEmpty()) {
            throw new NoResultException("neither etcd's metrics nor its settings show its quota"
                    + node.etcdMetricsFailure().map(reason -> "; " + reason).orElse(""));
        }
        if (quota.getAsLong() <= 0) {
            return ok(Check.QUOTA_USE, "This member has no quota.");
        }
        long size = cluster.localId()
                .flatMap(cluster::status)
                .map(MemberStatus::dbSize)
                .orElseThrow(
                        () -> new NoResultException("the local member does not report the size of its backend file"));
        double usedPercent = 100.0 * size / quota.getAsLong();
        // The file also contains old revisions, which often take up most of the space.
        String tablesCommand = node.disks().stream()
                .findFirst()
                .map(data ->
                        "etcd-agentctl db tables --file " + data.directory().resolve("member/snap/db"))
                .orElse("etcd-agentctl tables");
        return evaluate(
                Check.QUOTA_USE,
                usedPercent,
                usedPercent >= CRITICAL_PERCENT,
                "The backend file of this member uses " + FileSize.format(size) + " of its quota of "
                        + FileSize.format(quota.getAsLong()) + " (" + formatPercent(usedPercent) + ").",
                "See which keys use the space: " + tablesCommand
                        + ". Compact old revisions (etcdctl compact REVISION), then release the free pages:"
                        + " etcd-agentctl defragment --cluster. Or set a larger --quota-backend-bytes on all members");
    }

    private CheckView fragmentation() {
        // etcd 3.3 does not report the size in use, which then reads as 0.
        Optional<Map.Entry<Member, MemberStatus>> worst = cluster.statusByMember().entrySet().stream()
                .filter(entry -> entry.getValue().dbSizeInUse() > 0)
                .filter(entry -> entry.getValue().dbSize() >= MIN_FRAGMENTATION_DB_SIZE)
                .max(comparingDouble(entry -> fragmentationPercent(entry.getValue())));
        if (worst.isEmpty()) {
            return ok(Check.FRAGMENTATION, "No member reports a backend file over 100 MiB.");
        }
        MemberStatus status = worst.get().getValue();
        return evaluate(
                Check.FRAGMENTATION,
                fragmentationPercent(status),
                false,
                "The backend file of " + worst.get().getKey().label() + " has the largest share of free pages: "
                        + FileSize.format(status.dbSize() - status.dbSizeInUse()) + " of "
                        + FileSize.format(status.dbSize())
                        + ".",
                "Rewrite the files without them, one member at a time: etcd-agentctl defragment --cluster");
    }

    private static double fragmentationPercent(MemberStatus status) {
        return 100.0 * (status.dbSize() - status.dbSizeInUse()) / status.dbSize();
    }

    private CheckView latency(Check check, String operation, Function<EtcdMetrics, Histogram> latencies)
            throws NoResultException {
        List<EtcdMetrics> samples = metrics(LATENCY_WINDOW);
        Histogram observed = latencies.apply(last(samples)).since(latencies.apply(samples.get(0)));
        if (observed.count() <= 0) {
            return ok(check, "Nothing was written in the last " + formatWindow(samples) + ".");
        }
        double p99 = observed.quantile(0.99);
        if (observed.count() < MIN_SAMPLES && check.isViolated(p99, threshold(check))) {
            throw new NoResultException("too little was written in the last " + formatWindow(samples) + " to tell");
        }
        return evaluate(
                check,
                p99,
                false,
                "In the last " + formatWindow(samples) + " " + operation + " took no longer than " + formatDuration(p99)
                        + " in 99 % of " + observed.count() + " cases.",
                "See what else uses that disk: iostat -x 5 3; pidstat -d 5 3. Give etcd's data its own disk, or its"
                        + " process a higher I/O priority: ionice -c2 -n0 -p $(pgrep -x etcd)");
    }

    private CheckView leaderChanges() throws NoResultException {
        List<EtcdMetrics> samples = metrics(NodeMonitor.METRICS_RETENTION);
        // The first leader that a member sees after its start is not a change.
        double baseline = Math.max(1, samples.get(0).leaderChanges());
        long changes = (long) Math.max(0, last(samples).leaderChanges() - baseline);
        return evaluate(
                Check.LEADER_CHANGES,
                (double) changes,
                false,
                changes + (changes == 1 ? " leader change" : " leader changes") + " in the last "
                        + formatWindow(samples) + ".",
                "See why members lost their leader: journalctl -u etcd --since -1h | grep -E 'lost leader|elected leader|slow';"
                        + " slow disks and a slow network are the usual causes: etcd-agentctl health --detail on each node");
    }

    /** Learners are left out, because they are still catching up. */
    private CheckView raftLag() throws NoResultException {
        // 0 means that the field was not sent.
        Map.Entry<Member, MemberStatus> slowest = cluster.statusByMember().entrySet().stream()
                .filter(entry -> !entry.getKey().learner() && entry.getValue().raftAppliedIndex() > 0)
                .min(comparingLong(entry -> entry.getValue().raftAppliedIndex()))
                .orElseThrow(() -> new NoResultException("no member reports its applied index"));
        long lag = Math.max(0, cluster.maxCommitIndex() - slowest.getValue().raftAppliedIndex());
        return evaluate(
                Check.RAFT_LAG,
                (double) lag,
                false,
                slowest.getKey().label() + " is furthest behind: " + lag + " entries.",
                "On its node, see whether the disk or the CPU is the cause: etcd-agentctl health --detail; journalctl"
                        + " -u etcd -n 50");
    }

    /**
     * The check is critical if the purpose of a file is about to fail: if the certificate that is presented expires, or
     * the last trusted authority. For the other certificates in a file, such as an old or an intermediate authority, it
     * only warns.
     */
    private CheckView certificateExpiry() throws NoResultException {
        List<CertificateFile> files = requireMeasurement().certificates();
        double minSecondsLeft = Double.MAX_VALUE;
        int certificateCount = 0;
        String nextExpiry = "";
        List<String> expiring = new ArrayList<>();
        for (CertificateFile file : files) {
            for (CertificateInfo certificate : file.certificates()) {
                double secondsLeft = seconds(Duration.between(now, certificate.notAfter()));
                String subject = file.certificates().size() > 1 ? ", that of " + certificate.subject() + "," : "";
                String description = file.file()
                        + subject
                        + (secondsLeft < 0 ? " expired at " : " expires at ")
                        + certificate.notAfter();
                certificateCount++;
                if (secondsLeft < minSecondsLeft) {
                    minSecondsLeft = secondsLeft;
                    nextExpiry = description;
                }
                if (Check.CERTIFICATE_EXPIRY.isViolated(secondsLeft, threshold(Check.CERTIFICATE_EXPIRY))) {
                    expiring.add(description);
                }
            }
        }
        Optional<String> readError =
                files.stream().flatMap(file -> file.readError().stream()).findFirst();
        if (expiring.isEmpty() && readError.isPresent()) {
            throw new NoResultException(readError.get());
        }
        if (certificateCount == 0) {
            return ok(Check.CERTIFICATE_EXPIRY, "No certificate is in use.");
        }
        Instant criticalCutoff = now.plus(CRITICAL_EXPIRY_WINDOW);
        return evaluate(
                Check.CERTIFICATE_EXPIRY,
                minSecondsLeft,
                files.stream()
                        .anyMatch(file ->
                                file.expiry().filter(criticalCutoff::isAfter).isPresent()),
                expiring.isEmpty()
                        ? "Next of " + certificateCount + " certificates: " + nextExpiry + "."
                        : String.join("; ", expiring) + ".",
                "Renew it in place: etcd and the agent reload certificates and keys without a restart. "
                        + TlsAdvice.CA_ROTATION_STEPS);
    }

    private CheckView openFiles() throws NoResultException {
        ProcessStats etcd = process();
        long maxFiles = Math.max(1, etcd.maxOpenFiles() - RESERVED_FILE_DESCRIPTORS);
        double used = 100.0 * etcd.openFiles() / maxFiles;
        return evaluate(
                Check.OPEN_FILES,
                used,
                used > CRITICAL_PERCENT,
                "etcd has " + etcd.openFiles() + " files and connections open, and accepts no more clients at "
                        + maxFiles + " (" + formatPercent(used) + ").",
                "Raise the limit: LimitNOFILE=65536 in the [Service] section of its unit (systemctl edit etcd), then:"
                        + " etcd-agentctl restart. See which clients are connected: ss -tnp 'sport = :2379'");
    }

    /** The program on the disk is replaced by an upgrade of etcd's package, for example. */
    private CheckView programReplaced() throws NoResultException {
        String program = process().executable();
        boolean replaced = program.endsWith(DELETED_SUFFIX);
        return evaluate(
                Check.PROGRAM_REPLACED,
                replaced ? 1 : 0,
                false,
                replaced
                        ? program.substring(0, program.length() - DELETED_SUFFIX.length())
                                + " was replaced after etcd started: the next start runs the new program."
                        : "etcd runs the program on the disk.",
                "Restart all members, so that all run the new program: etcd-agentctl rolling-restart");
    }

    /** The last measurement of this node, if it is recent enough. */
    private NodeMeasurements requireMeasurement() throws NoResultException {
        NodeMeasurements node = latest.orElseThrow(HealthChecks::notYetMeasured);
        if (age.compareTo(MAX_MEASUREMENT_AGE) > 0) {
            throw new NoResultException("the last check was " + formatDuration(seconds(age))
                    + " ago, and the next one hangs; check etcd's disk, and: journalctl -u etcd-agent -n 50");
        }
        return node;
    }

    private static NoResultException notYetMeasured() {
        return new NoResultException("this agent has just started and has not checked yet");
    }

    private ProcessStats process() throws NoResultException {
        return requireMeasurement()
                .process()
                .orElseThrow(() -> new NoResultException(
                        "etcd is not running, or runs as another user, whose processes this agent may not inspect"));
    }

    /** etcd's metrics that were read within that time, the newest last; at least two. */
    private List<EtcdMetrics> metrics(Duration window) throws NoResultException {
        NodeMeasurements node = requireMeasurement();
        if (node.etcdMetricsFailure().isPresent()) {
            throw new NoResultException(node.etcdMetricsFailure().get());
        }
        List<EtcdMetrics> samples = node.etcdMetrics().stream()
                .filter(candidate -> last(node.etcdMetrics()).atNanos() - candidate.atNanos() <= window.toNanos())
                .toList();
        if (samples.size() < 2) {
            throw new NoResultException("etcd's metrics have not been read twice since it started");
        }
        return samples;
    }

    private static EtcdMetrics last(List<EtcdMetrics> metrics) {
        return metrics.get(metrics.size() - 1);
    }

    private static String formatWindow(List<EtcdMetrics> metrics) {
        return formatDuration((last(metrics).atNanos() - metrics.get(0).atNanos()) / 1e9);
    }

    private static double seconds(Duration duration) {
        return duration.toMillis() / 1e3;
    }

    private static String formatPercent(double percent) {
        return formatNumber(percent) + " %";
    }

    /** The time in the largest unit of which there are at least two. */
    private static String formatDuration(double seconds) {
        if (seconds < 120) {
            return seconds < 1 ? formatNumber(seconds * 1000) + " ms" : formatNumber(seconds) + " s";
        }
        long minutes = (long) seconds / 60;
        if (minutes < 120) {
            return minutes + " min";
        }
        return minutes < 2880 ? minutes / 60 + " h" : minutes / 1440 + " d";
    }

    private static String formatNumber(double value) {
        return String.format(Locale.ROOT, "%.1f", value);
    }
}
