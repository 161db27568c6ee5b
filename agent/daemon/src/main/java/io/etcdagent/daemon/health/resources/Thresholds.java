package io.etcdagent.daemon.health.resources;

import static java.util.Comparator.comparing;
import static java.util.Comparator.comparingDouble;

import io.etcdagent.daemon.cluster.steps.Steps;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.daemon.etcd.model.UrlHost;
import io.etcdagent.daemon.etcd.tls.CertificateFile;
import io.etcdagent.daemon.etcd.tls.CertificateInfo;
import io.etcdagent.daemon.health.resources.DatabaseHistory.UncompactedPeriod;
import io.etcdagent.daemon.health.resources.NodeMeasurements.DiskSpace;
import io.etcdagent.daemon.host.spelling.Guides;
import io.etcdagent.daemon.host.spelling.KubeadmSpelling;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.host.spelling.Spelling.Supervisor;
import io.etcdagent.protocol.Action.Operate;
import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.Action.StartRollout;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.ShellWords;
import io.etcdagent.protocol.Step;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Evaluates the detailed checks from cached measurements. Makes no requests and does not affect gates.
 *
 * @param thresholds the thresholds of the enabled checks
 * @param latest the latest measurement, or empty before the first one
 * @param age the age of that measurement
 * @param now the wall-clock time
 */
public record Thresholds(
        Map<Check, Double> thresholds,
        ClusterView cluster,
        Optional<NodeMeasurements> latest,
        Duration age,
        Instant now,
        Spelling spelling) {

    /**
     * The pointer to the guide for replacing a CA. etcd reloads certificates and keys on every handshake, but CA
     * files only at startup (etcd issue 11555).
     */
    public static final String CA_ROTATION_GUIDE = "To replace a CA, see " + Guides.CERTIFICATES;

    /** The age beyond which a measurement is stale: three times the measurement interval. */
    private static final Duration MAX_MEASUREMENT_AGE = Duration.ofMinutes(3);

    /** The usage of the open file limit at which the check becomes critical. */
    private static final double CRITICAL_PERCENT = 95;

    /** The database size below which fragmentation is harmless (upstream alert etcdDatabaseHighFragmentationRatio). */
    private static final long MIN_FRAGMENTATION_DB_SIZE = 100L << 20;

    /** The estimated time until the quota is reached below which the check warns, regardless of current usage. */
    private static final Duration MIN_TIME_UNTIL_QUOTA = Duration.ofDays(1);

    /** The longest meaningful estimate of the time until the quota is reached. */
    private static final Duration MAX_TIME_UNTIL_QUOTA = Duration.ofDays(3 * 365);

    /** The growth below which a database is considered idle, and needs no compaction. */
    private static final long MIN_GROWTH_BYTES = 1L << 20;

    /**
     * How long until a first compaction is overdue. It is shorter than a day, because a database that was never
     * compacted is assumed to have no daily compaction job.
     */
    private static final Duration FIRST_COMPACTION_TIMEOUT = Duration.ofHours(3);

    /** The number of file descriptors that etcd reserves for internal use. */
    private static final long RESERVED_FILE_DESCRIPTORS = 150;

    private static final int DEFAULT_CLIENT_PORT = 2379;

    private static final Duration CA_LEAD_TIME = Duration.ofDays(90);
    private static final Duration CRITICAL_EXPIRY_WINDOW = Duration.ofDays(1);

    /** Thrown when a check cannot be evaluated. The message states the reason. */
    private static final class NoResultException extends Exception {

        private static final long serialVersionUID = 1;

        NoResultException(String reason) {
            super(reason);
        }
    }

    /** Returns the results of all enabled checks. */
    List<CheckView> views() {
        return Stream.of(Check.values())
                .filter(thresholds::containsKey)
                .map(this::view)
                .toList();
    }

    private CheckView view(Check check) {
        try {
            return switch (check) {
                case DISK_FREE -> diskFree();
                case QUOTA_USAGE -> quotaUsage();
                case COMPACTION -> compaction();
                case FRAGMENTATION -> fragmentation();
                case CERTIFICATE_EXPIRY -> certificateExpiry();
                case OPEN_FILES -> openFiles();
            };
        } catch (NoResultException e) {
            return view(check, CheckState.UNKNOWN, "No result: " + e.getMessage() + ".", null);
        }
    }

    /** Builds a result that is critical if {@code critical} is set, or else a warning if the threshold is violated. */
    private CheckView evaluate(Check check, double value, boolean critical, String message, Step... remedy) {
        return view(check, state(check.isViolated(value, threshold(check)), critical), message, value, remedy);
    }

    private static CheckState state(boolean warning, boolean critical) {
        return critical ? CheckState.CRITICAL : warning ? CheckState.WARNING : CheckState.OK;
    }

    /** Returns a passing result without a value. */
    private CheckView ok(Check check, String message) {
        return view(check, CheckState.OK, message, null);
    }

    private CheckView view(Check check, CheckState state, String message, @Nullable Double value, Step... remedy) {
        return new CheckView(
                check.wireName(),
                state,
                message,
                value,
                thresholds.get(check),
                check.unit(),
                check.rationale(),
                state == CheckState.WARNING || state == CheckState.CRITICAL
                        ? spelling.spell(List.of(remedy))
                        : List.of());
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
                .min(comparing((DiskSpace candidate) -> !candidate.isNearlyFull())
                        .thenComparingDouble(DiskSpace::freePercent))
                .orElseThrow(() -> new NoResultException("etcd's data directory is unknown"));
        Leftovers leftovers = disk.equals(disks.get(0)) ? requireMeasurement().leftovers() : Leftovers.NONE;
        return evaluate(
                Check.DISK_FREE,
                disk.freePercent(),
                disk.isNearlyFull(),
                FileSize.format(disk.free()) + " of " + FileSize.format(disk.total()) + " is free on "
                        + disk.directory() + " (" + formatPercent(disk.freePercent()) + ", threshold "
                        + formatPercent(threshold(Check.DISK_FREE)) + ")."
                        + (disk.isNearlyFull() && disk.freePercent() >= threshold(Check.DISK_FREE)
                                ? " That is too little for etcd's next WAL files."
                                : "")
                        + leftovers.describe(),
                (leftovers.steps().isEmpty() ? findOtherFiles(disk) : leftovers.steps()).toArray(Step[]::new));
    }

    private static List<Step> findOtherFiles(DiskSpace disk) {
        return List.of(
                Step.manual("Enlarge the file system or delete unrelated files. Never delete anything in member/"),
                Step.here(
                        "To check the disk usage",
                        new Shell("du -xh --max-depth=2 " + ShellWords.quote(disk.directory()) + " | sort -h")));
    }

    /** Checks the database size against the quota. etcd counts the whole file, including free pages. */
    private CheckView quotaUsage() throws NoResultException {
        // The quota is fixed while etcd runs, so an old measurement is still valid.
        NodeMeasurements node = latest.orElseThrow(Thresholds::noMeasurementException);
        Quota quota = node.quota();
        if (!quota.isKnown()) {
            throw new NoResultException("the quota is not in etcd's metrics or configuration"
                    + node.etcdMetricsFailure()
                            .map(reason -> " (" + reason + ")")
                            .orElse(""));
        }
        if (quota.limit().isEmpty()) {
            return ok(Check.QUOTA_USAGE, "This member has no quota.");
        }
        long size = cluster.localStatus()
                .map(MemberStatus::dbSize)
                .orElseThrow(() -> new NoResultException("the local member did not report its database size"));
        double usedPercent = quota.percentOf(size);
        Optional<Duration> timeLeft = quota.isCriticalAt(size) ? Optional.empty() : timeUntilQuota(node);
        boolean warning = Check.QUOTA_USAGE.isViolated(usedPercent, threshold(Check.QUOTA_USAGE))
                || timeLeft.filter(time -> time.compareTo(MIN_TIME_UNTIL_QUOTA) < 0)
                        .isPresent();
        return view(
                Check.QUOTA_USAGE,
                state(warning, quota.isCriticalAt(size)),
                "Database size is " + FileSize.format(size) + " of a " + quota.describe() + " quota ("
                        + formatPercent(usedPercent) + ", threshold " + formatPercent(threshold(Check.QUOTA_USAGE))
                        + ")." + describeEstimate(timeLeft)
                        + (quota.isNearlyFilledBy(size) && keepsAllRevisions(node)
                                ? " It has never been compacted, so it keeps every old revision."
                                : ""),
                usedPercent,
                Steps.SHOW_SPACE);
    }

    private static boolean keepsAllRevisions(NodeMeasurements node) {
        return node.history()
                .uncompactedPeriod()
                .filter(period -> period.compactRevision() == 0)
                .isPresent();
    }

    private static Optional<Duration> timeUntilQuota(NodeMeasurements node) {
        long quota = node.quota().limit().orElse(0);
        return new PresentPace(node.history())
                .timeUntil(quota)
                .or(() -> node.history().timeUntil(quota))
                .filter(time -> quota > 0 && time.compareTo(MAX_TIME_UNTIL_QUOTA) < 0);
    }

    private static String describeEstimate(Optional<Duration> timeUntilQuota) {
        return timeUntilQuota
                .map(time ->
                        " At the current growth rate, the quota will be reached in " + Durations.format(time) + ".")
                .orElse("");
    }

    /** Checks that a growing database is compacted, either by etcd or by a client such as the Kubernetes API server. */
    private CheckView compaction() throws NoResultException {
        NodeMeasurements node = requireMeasurement();
        Optional<EtcdVersion> version = cluster.localStatus().flatMap(status -> EtcdVersion.parse(status.version()));
        if (node.autoCompaction().isEnabledIn(version)) {
            // After a leader change, etcd waits a full retention period, possibly days, before it compacts.
            return ok(Check.COMPACTION, "Automatic compaction is enabled.");
        }
        UncompactedPeriod period = node.history()
                .uncompactedPeriod()
                .orElseThrow(() -> new NoResultException(
                        node.etcdMetricsFailure().orElse("etcd has not reported its compacted revision")));
        boolean neverCompacted = period.compactRevision() == 0;
        double seconds = seconds(period.duration());
        boolean overdue = Check.COMPACTION.isViolated(seconds, threshold(Check.COMPACTION))
                || (neverCompacted && period.duration().compareTo(FIRST_COMPACTION_TIMEOUT) > 0);
        boolean warning = overdue && period.growthBytes() >= MIN_GROWTH_BYTES;
        String compacted = neverCompacted
                ? "The database has never been compacted"
                : "The database was last compacted at revision " + period.compactRevision();
        return view(
                Check.COMPACTION,
                state(warning, false),
                warning
                        ? compacted + ", and has grown by " + FileSize.format(period.growthBytes()) + " in the last "
                                + Durations.format(Durations.ofSeconds(seconds)) + " without a compaction."
                                + describeEstimate(timeUntilQuota(node))
                        : compacted + ".",
                seconds,
                Step.manual("Unless clients need older revisions, set auto-compaction-mode to periodic and"
                        + " auto-compaction-retention to 1h on all members (in etcd's config file if it has one, otherwise as"
                        + " flags or ETCD_* variables)"),
                Step.here("To apply that to one member at a time", StartRollout.RESTART));
    }

    private CheckView fragmentation() {
        // etcd 3.3 does not report the size in use, which then reads as 0.
        Optional<Map.Entry<Member, MemberStatus>> worst = cluster.statusByMember().entrySet().stream()
                .filter(entry -> entry.getValue().dbSizeInUse() > 0)
                .filter(entry -> entry.getValue().dbSize() >= MIN_FRAGMENTATION_DB_SIZE)
                .max(comparingDouble(entry -> fragmentationPercent(entry.getValue())));
        if (worst.isEmpty()) {
            return ok(Check.FRAGMENTATION, "No member reports a database larger than 100 MiB.");
        }
        MemberStatus status = worst.get().getValue();
        return evaluate(
                Check.FRAGMENTATION,
                fragmentationPercent(status),
                false,
                "Fragmentation is " + formatPercent(fragmentationPercent(status)) + " on "
                        + worst.get().getKey().label() + ": "
                        + FileSize.format(status.dbSize() - status.dbSizeInUse()) + " of "
                        + FileSize.format(status.dbSize())
                        + " is unused (threshold " + formatPercent(threshold(Check.FRAGMENTATION)) + ").",
                Steps.SHOW_SPACE);
    }

    private static double fragmentationPercent(MemberStatus status) {
        return 100.0 * (status.dbSize() - status.dbSizeInUse()) / status.dbSize();
    }

    /**
     * Checks certificate expiry. The result is critical if a file is about to become unusable because the leaf
     * certificate or the last trusted CA expires. Other certificates in a file, such as an old or intermediate CA, only
     * cause a warning.
     */
    private CheckView certificateExpiry() throws NoResultException {
        List<CertificateFile> files = requireMeasurement().certificates();
        double minSecondsLeft = Double.MAX_VALUE;
        int certificateCount = 0;
        String nextExpiry = "";
        List<String> expiring = new ArrayList<>();
        boolean authorityExpires = false;
        boolean leafExpires = false;
        for (CertificateFile file : files) {
            for (CertificateInfo certificate : file.certificates()) {
                double secondsLeft = seconds(Duration.between(now, certificate.notAfter()));
                String subject = file.certificates().size() > 1 ? " (" + certificate.subject() + ")" : "";
                String description = file.file()
                        + subject
                        + (secondsLeft < 0 ? " expired at " : " expires at ")
                        + certificate.notAfter();
                certificateCount++;
                if (secondsLeft < minSecondsLeft) {
                    minSecondsLeft = secondsLeft;
                    nextExpiry = description;
                }
                boolean lastAuthority = file.isCaBundle() && file.expiry().equals(Optional.of(certificate.notAfter()));
                double lead = Math.max(
                        threshold(Check.CERTIFICATE_EXPIRY), lastAuthority ? seconds(leadTime(certificate)) : 0);
                if (Check.CERTIFICATE_EXPIRY.isViolated(secondsLeft, lead)) {
                    expiring.add((lastAuthority ? "The CA in " : "") + description);
                    authorityExpires |= lastAuthority;
                    leafExpires |= !lastAuthority;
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
        return view(
                Check.CERTIFICATE_EXPIRY,
                state(
                        !expiring.isEmpty(),
                        files.stream().flatMap(file -> file.expiry().stream()).anyMatch(criticalCutoff::isAfter)),
                expiring.isEmpty()
                        ? "Next certificate to expire (" + certificateCount + " checked): " + nextExpiry + "."
                        : String.join(". ", expiring) + ".",
                minSecondsLeft,
                renewalSteps(authorityExpires, leafExpires).toArray(Step[]::new));
    }

    /** A new CA takes restarts of all members and a change in every client. A short-lived one is renewed by a program. */
    private static Duration leadTime(CertificateInfo authority) {
        Duration lifetime = Duration.between(authority.notBefore(), authority.notAfter());
        return Collections.min(List.of(CA_LEAD_TIME, lifetime.dividedBy(4)));
    }

    private List<Step> renewalSteps(boolean authority, boolean leaf) {
        Step renew = new Step(
                Place.HERE,
                "Renew the certificate in place. etcd and the agent reload certificates and keys without a restart",
                spelling.supervisor() == Supervisor.KUBELET ? List.of(KubeadmSpelling.RENEW_CERTIFICATES) : List.of(),
                null);
        if (!authority) {
            return List.of(renew, Step.manual(CA_ROTATION_GUIDE).optional());
        }
        Step replace = Step.manual(
                "Renew the CA on all members and clients. etcd loads it only when it starts, so every member needs a restart. Follow "
                        + Guides.CERTIFICATES);
        return leaf ? List.of(replace, renew) : List.of(replace);
    }

    private CheckView openFiles() throws NoResultException {
        ProcessStats etcd = requireMeasurement()
                .process()
                .orElseThrow(
                        () -> new NoResultException("the last measurement found no etcd process of the agent's user"));
        long maxFiles = Math.max(1, etcd.maxOpenFiles() - RESERVED_FILE_DESCRIPTORS);
        double usedPercent = 100.0 * etcd.openFiles() / maxFiles;
        return evaluate(
                Check.OPEN_FILES,
                usedPercent,
                usedPercent > CRITICAL_PERCENT,
                "etcd has " + etcd.openFiles() + " of " + maxFiles + " usable file descriptors open ("
                        + formatPercent(usedPercent) + ", threshold " + formatPercent(threshold(Check.OPEN_FILES))
                        + ").",
                freeFileDescriptors(cluster.localMember(), spelling.supervisor())
                        .toArray(Step[]::new));
    }

    /** Returns the steps for a member that runs out of file descriptors. A leak would exhaust a higher limit too. */
    public static List<Step> freeFileDescriptors(Optional<Member> member, Supervisor supervisor) {
        int port = member.stream()
                .flatMap(known -> known.clientUrls().stream())
                .map(UrlHost::port)
                .filter(number -> number > 0)
                .findFirst()
                .orElse(DEFAULT_CLIENT_PORT);
        Step raiseLimit = supervisor == Supervisor.KUBELET
                ? Step.manual("If none leaks them, raise LimitNOFILE= of the container runtime")
                : Step.here(
                        "If none leaks them, set LimitNOFILE=65536 in the unit, and reload it. Then", Operate.RESTART);
        return List.of(
                Step.here(
                        "To see which client's connections use up the limit",
                        new Shell("ss -Htn sport " + port
                                + " | awk '{sub(/:[0-9]+$/,\"\",$5); print $5}' | sort | uniq -c")),
                raiseLimit.optional());
    }

    /** Returns the latest measurement, or throws if it is missing or stale. */
    private NodeMeasurements requireMeasurement() throws NoResultException {
        NodeMeasurements node = latest.orElseThrow(Thresholds::noMeasurementException);
        if (age.compareTo(MAX_MEASUREMENT_AGE) > 0) {
            throw new NoResultException("no measurement has completed for " + Durations.format(age)
                    + ". Check etcd's disk and the agent's log");
        }
        return node;
    }

    private static NoResultException noMeasurementException() {
        return new NoResultException("the first measurement has not completed yet");
    }

    private static double seconds(Duration duration) {
        return duration.toMillis() / 1e3;
    }

    /** Formats a percentage with at most one decimal. */
    private static String formatPercent(double percent) {
        return String.format(Locale.ROOT, "%.1f", percent).replaceFirst("\\.0$", "") + "%";
    }
}
