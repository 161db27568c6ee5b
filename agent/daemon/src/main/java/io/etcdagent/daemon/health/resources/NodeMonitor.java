package io.etcdagent.daemon.health.resources;

import io.etcdagent.daemon.cluster.HostContext;
import io.etcdagent.daemon.cluster.monitor.ClusterAccess;
import io.etcdagent.daemon.cluster.probe.EtcdMetrics;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.daemon.etcd.net.EtcdHttp;
import io.etcdagent.daemon.etcd.settings.AutoCompaction;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.tls.CertificateFile;
import io.etcdagent.daemon.etcd.tls.TlsFiles;
import io.etcdagent.daemon.health.resources.NodeMeasurements.DiskSpace;
import io.etcdagent.daemon.host.files.Fingerprint;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Loop;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.HealthReport.CheckView;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Measures this node periodically and evaluates the latest measurement on request. Runs on a dedicated thread, so that
 * a hung disk or connection does not block other components.
 */
public final class NodeMonitor implements AutoCloseable {

    /** The default interval between measurements. etcd needs a few milliseconds to serve a scrape. */
    public static final Duration INTERVAL = Duration.ofMinutes(1);

    /** How long scrapes are retained: longer than any period over which {@link Vitals} computes a rate. */
    private static final Duration METRICS_RETENTION = Duration.ofMinutes(5);

    /** How many times more often to measure while etcd has work to do, or something is wrong. */
    private static final int ATTENTIVE_DIVISOR = 4;

    private static final int MAX_THREAD_SAMPLES = 3;

    private final Supplier<Sources> sourcesSupplier;
    private final EtcdHttp http;
    private final Supplier<ClusterView> cluster;
    private final LongSupplier etcdPid;
    private final EtcdUnit unit;
    private final Map<Check, Double> thresholds;
    private final Duration interval;
    private final Time time;
    private final Loop loop;

    /** The scrapes of the current etcd process, oldest first. Confined to the loop thread. */
    private final List<EtcdMetrics> metrics = new ArrayList<>();

    /** The database's recent sizes and compactions. Confined to the loop thread. */
    private DatabaseHistory history = DatabaseHistory.EMPTY;

    /** etcd's process ID at the last measurement, or negative before the first. Only the loop thread writes it. */
    private volatile long measuredPid = -1;

    private final long startNanos;
    // Confined to the loop thread.
    private final List<ThreadStats> threads = new ArrayList<>();
    private final Map<Fingerprint, CertificateFile> certificates = new HashMap<>();
    private Deadline nextSample;
    private long processSeenNanos;
    private long measuredIndex;
    private long memoryLimit;
    private double memoryAtLimitQuery;
    private List<CheckView> criticalChecks = List.of();

    private volatile @Nullable NodeMeasurements latest;
    private volatile List<Finding> findings = List.of();
    private volatile boolean refreshRequested;

    /** The deadline for reading the volumes of etcd's directories, or null if they are not being read. */
    private volatile @Nullable Deadline volumeDeadline;

    /**
     * The resources to measure.
     *
     * @param metricsUrls the URLs that may serve etcd's metrics
     * @param quota the configured quota, used if the metrics do not report one
     * @param autoCompaction whether etcd is configured to compact its history
     * @param directories etcd's data directory, and its WAL directory if separate
     * @param certificates the certificate and CA files of etcd and the agent
     */
    public record Sources(
            List<URI> metricsUrls,
            Quota quota,
            AutoCompaction autoCompaction,
            List<Path> directories,
            List<Path> certificates) {

        /**
         * Derives the sources from the configuration of the member and the agent.
         *
         * @param endpoint the member's client URL
         * @param clientTls the agent's client TLS files
         * @param listenerCertificates the certificate files of the agent's listener
         */
        public static Sources of(
                URI endpoint,
                Optional<LocalMember> member,
                Optional<TlsFiles> clientTls,
                List<Path> listenerCertificates) {
            return new Sources(
                    Stream.concat(
                                    member.stream().flatMap(localMember -> localMember.metricsUrls().stream()),
                                    Stream.of(endpoint))
                            .distinct()
                            // Prefer plain HTTP, which needs no handshake.
                            .sorted(Comparator.comparing(url -> !"http".equals(url.getScheme())))
                            .toList(),
                    member.map(LocalMember::quota).orElse(Quota.UNKNOWN),
                    member.map(LocalMember::autoCompaction).orElse(AutoCompaction.UNKNOWN),
                    member.stream()
                            .flatMap(localMember -> Stream.concat(
                                    Stream.of(localMember
                                            .settings()
                                            .dataDirectory()
                                            .value()),
                                    localMember.walDirectory().stream()))
                            .toList(),
                    Stream.of(
                                    member.stream().flatMap(localMember -> localMember.certificateFiles().stream()),
                                    clientTls.stream().map(TlsFiles::ca),
                                    clientTls.flatMap(TlsFiles::cert).stream(),
                                    listenerCertificates.stream())
                            .flatMap(files -> files)
                            .distinct()
                            .toList());
        }
    }

    /** Creates the monitor of this host, which also watches the expiry of the agent's own certificates. */
    public static NodeMonitor create(
            HostContext host,
            ClusterAccess cluster,
            List<Path> listenerCertificates,
            Map<Check, Double> thresholds,
            Duration interval) {
        return new NodeMonitor(
                () -> Sources.of(
                        host.settings().endpoint(),
                        host.settings().current(),
                        host.tls().files(),
                        listenerCertificates),
                host.newHttpClient(),
                cluster::latestView,
                () -> cluster.health().latest().unit().map(UnitState::mainPid).orElse(0L),
                host.unit(),
                thresholds,
                interval,
                host.time());
    }

    /**
     * Creates a monitor.
     *
     * @param sourcesSupplier supplies the current sources
     * @param cluster supplies the latest cluster view
     * @param etcdPid supplies the PID of the local etcd, or 0 if it is not running
     * @param thresholds the thresholds of the enabled checks
     */
    public NodeMonitor(
            Supplier<Sources> sourcesSupplier,
            EtcdHttp http,
            Supplier<ClusterView> cluster,
            LongSupplier etcdPid,
            EtcdUnit unit,
            Map<Check, Double> thresholds,
            Duration interval,
            Time time) {
        this.sourcesSupplier = sourcesSupplier;
        this.http = http;
        this.cluster = cluster;
        this.etcdPid = etcdPid;
        this.unit = unit;
        this.thresholds = thresholds;
        this.interval = interval;
        this.time = time;
        this.loop = new Loop("measure", this::poll, time);
        this.startNanos = time.nanos();
        this.nextSample = time.after(Duration.ZERO);
    }

    public void start() {
        loop.start();
    }

    /** Reads the disks, the certificates and etcd's open files again, which an operator may just have attended to. */
    public void refresh(Duration timeout) throws InterruptedException {
        refreshRequested = true;
        loop.runAndWait(timeout);
    }

    /** Returns the latest measurement, or empty before the first one. */
    public Optional<NodeMeasurements> latest() {
        return Optional.ofNullable(latest);
    }

    /** Returns the time since the latest measurement, or since startup if there is none. */
    public Duration age() {
        return Duration.ofNanos(
                time.nanos() - latest().map(NodeMeasurements::timestampNanos).orElse(startNanos));
    }

    /** Returns the quota as it was last measured. */
    public Quota quota() {
        return latest().map(NodeMeasurements::quota).orElse(Quota.UNKNOWN);
    }

    /** Queries etcd for its current quota, which may have been raised since the last measurement. */
    public Quota currentQuota() {
        try {
            return scrape(sourcesSupplier.get().metricsUrls()).quota();
        } catch (IOException e) {
            return Quota.UNKNOWN;
        }
    }

    /** Asks the local or remote member at a client URL whether it is sending a snapshot. Returns empty if unknown. */
    public Optional<Boolean> isSendingSnapshot(URI endpoint) {
        List<URI> localUrls = sourcesSupplier.get().metricsUrls();
        List<URI> urls = localUrls.contains(endpoint) ? localUrls : List.of(endpoint);
        try {
            return Optional.of(scrape(urls).sendingSnapshot());
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    /** Asks the local etcd for the serving members that it does not consider connected. Empty if it does not say. */
    public List<MemberId> readInactivePeers() {
        try {
            return scrape(sourcesSupplier.get().metricsUrls()).load().inactivePeers().keySet().stream()
                    .sorted()
                    .toList();
        } catch (IOException e) {
            return List.of();
        }
    }

    /** Returns the results of all enabled checks. */
    public List<CheckView> checks() {
        return new Thresholds(thresholds, cluster.get(), latest(), age(), time.now(), unit.spelling()).views();
    }

    /** Returns what is wrong with the running local member. Does not block. */
    public List<Finding> findings() {
        Deadline deadline = volumeDeadline;
        // A thread that waits for a FUSE or network file system looks idle, but this monitor then waits too.
        return deadline != null && deadline.isExpired()
                ? cluster.get().localId().stream()
                        .map(id -> Finding.of(Symptom.DISK_HUNG, id))
                        .toList()
                : currentFindings();
    }

    /** Returns none after a restart of etcd, until the new process has been measured. */
    private List<Finding> currentFindings() {
        return etcdPid.getAsLong() == measuredPid ? findings : List.of();
    }

    private Duration poll() {
        NodeMeasurements last = latest;
        if (refreshRequested && last != null) {
            // No scrape and no sample, because the rates need some time between two.
            refreshRequested = false;
            latest = measureHost(sourcesSupplier.get(), last.etcdMetricsFailure(), last.quota(), last.timestampNanos());
        }
        if (nextSample.isExpired()) {
            nextSample = time.after(sample());
        }
        return nextSample.remaining();
    }

    /**
     * Samples etcd's threads, and takes a measurement if one is due. It is due at once for a new etcd process, whose
     * quota and certificates may have changed, and while a result is critical, so that a recovery is detected quickly.
     */
    private Duration sample() {
        long pid = etcdPid.getAsLong();
        if (pid != measuredPid) {
            threads.clear();
            processSeenNanos = time.nanos();
            memoryAtLimitQuery = 0;
            findings = List.of();
        }
        sampleThreads(pid);
        ClusterView view = cluster.get();
        // Before the measurement, which waits for an etcd that hangs.
        boolean sick = pid == measuredPid && !evaluate(view).isEmpty();
        boolean attentive = sick
                || view.maxCommitIndex() != measuredIndex
                || vitals().isBusy()
                || vitals().hasFailedRequests()
                || (pid != 0 && view.localId().filter(id -> !isServing(id)).isPresent())
                || (pid != 0 && time.nanos() - processSeenNanos < interval.toNanos());
        if (pid != measuredPid
                || !criticalChecks.isEmpty()
                || age().compareTo(attentive ? interval.dividedBy(ATTENTIVE_DIVISOR) : interval) >= 0) {
            measuredPid = pid;
            measuredIndex = view.maxCommitIndex();
            measure();
            updateMemoryLimit();
            criticalChecks = checks().stream()
                    .filter(check -> check.state() == CheckState.CRITICAL)
                    .toList();
            evaluate(view);
        }
        boolean blocked = !threads.isEmpty()
                && !threads.get(threads.size() - 1).blockedSince().isEmpty();
        return interval.dividedBy(attentive || blocked ? 12 : 6);
    }

    private void sampleThreads(long pid) {
        Map<String, Long> blocked =
                threads.isEmpty() ? Map.of() : threads.get(threads.size() - 1).blockedSince();
        ThreadStats.read(pid, time.nanos(), blocked).ifPresentOrElse(threads::add, threads::clear);
        if (threads.size() > MAX_THREAD_SAMPLES) {
            threads.remove(0);
        }
    }

    /** Rereads the memory limit, but only if etcd has grown or is close to it: asking systemd starts a process. */
    private void updateMemoryLimit() {
        double memory =
                metrics.isEmpty() ? 0 : metrics.get(metrics.size() - 1).load().memoryBytes();
        if (memory > memoryAtLimitQuery * 1.1
                || findings.stream().anyMatch(finding -> finding.symptom() == Symptom.MEMORY)) {
            memoryAtLimitQuery = memory;
            memoryLimit = unit.memoryLimit();
        }
    }

    private Vitals vitals() {
        return new Vitals(latest().map(NodeMeasurements::etcdMetrics).orElse(List.of()), threads, memoryLimit);
    }

    private List<Finding> evaluate(ClusterView view) {
        findings = view.localId()
                .filter(id -> measuredPid != 0)
                .map(id -> Stream.concat(
                                vitals().findings(id).stream(),
                                criticalChecks.stream()
                                        .filter(check -> check.id().equals(Check.OPEN_FILES.wireName()))
                                        .map(check -> Finding.of(Symptom.OPEN_FILES, id)))
                        .toList())
                .orElse(List.of());
        return findings;
    }

    private EtcdMetrics scrape(List<URI> urls) throws IOException {
        return EtcdMetrics.read(http, urls, time.nanos(), this::isServing);
    }

    private boolean isServing(MemberId id) {
        ClusterView view = cluster.get();
        return view.find(id).filter(view::isServing).isPresent();
    }

    /** Takes one measurement. Not thread-safe. */
    void measure() {
        Sources sources = sourcesSupplier.get();
        Optional<String> failure = Optional.empty();
        Quota quota = Quota.UNKNOWN;
        try {
            EtcdMetrics sample = scrape(sources.metricsUrls());
            metrics.removeIf(previous -> !sample.isSameProcess(previous)
                    || sample.timestampNanos() - previous.timestampNanos() > METRICS_RETENTION.toNanos());
            metrics.add(sample);
            quota = sample.quota();
            recordDatabaseSize(sample);
        } catch (IOException e) {
            failure = Optional.of("cannot read etcd's metrics: " + e.getMessage());
        }
        latest = measureHost(sources, failure, quota.orElse(sources.quota()), time.nanos());
    }

    /** Adds the disks, the certificates and the process to the last scrape. */
    private NodeMeasurements measureHost(Sources sources, Optional<String> failure, Quota quota, long scrapeNanos) {
        List<DiskSpace> disks = readVolumes(sources.directories());
        Leftovers leftovers = disks.stream()
                .limit(1)
                .filter(data -> data.isShort(thresholds.getOrDefault(Check.DISK_FREE, 0.0)))
                .map(data -> Leftovers.find(data.directory(), etcdPid.getAsLong()))
                .findFirst()
                .orElse(Leftovers.NONE);
        return new NodeMeasurements(
                failure.isPresent() ? List.of() : List.copyOf(metrics),
                failure,
                quota,
                sources.autoCompaction(),
                history,
                disks,
                leftovers,
                readCertificates(sources.certificates()),
                ProcessStats.read(etcdPid.getAsLong()),
                scrapeNanos);
    }

    private List<DiskSpace> readVolumes(List<Path> directories) {
        volumeDeadline = time.after(Vitals.MIN_HANG);
        try {
            return directories.stream().map(DiskSpace::of).toList();
        } finally {
            volumeDeadline = null;
        }
    }

    /** Parses only the files that have changed or were unusable. */
    private List<CertificateFile> readCertificates(List<Path> files) {
        List<Fingerprint> current = files.stream().map(Fingerprint::of).toList();
        certificates
                .entrySet()
                .removeIf(entry -> !current.contains(entry.getKey())
                        || entry.getValue().first().isEmpty());
        return current.stream()
                .map(key -> certificates.computeIfAbsent(key, changed -> CertificateFile.read(changed.file())))
                .toList();
    }

    private void recordDatabaseSize(EtcdMetrics sample) {
        ClusterView view = cluster.get();
        MemberStatus status = view.localStatus().orElse(null);
        if (status != null && sample.compactRevision().isPresent()) {
            history = history.with(new DatabaseHistory.Sample(
                    sample.timestampNanos(),
                    status.dbSize(),
                    status.maxBytesInUse(),
                    sample.keys(),
                    status.revision(),
                    Math.max(0, (long) sample.compactRevision().getAsDouble())));
        }
    }

    @Override
    public void close() {
        loop.close();
    }
}
