package io.etcdagent.daemon.observation.resources;

import io.etcdagent.daemon.etcd.client.CertificateFile;
import io.etcdagent.daemon.etcd.client.EtcdHttp;
import io.etcdagent.daemon.etcd.client.MemberStatus;
import io.etcdagent.daemon.etcd.client.TlsFiles;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.host.time.Loop;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.observation.cluster.ClusterView;
import io.etcdagent.daemon.observation.resources.NodeMeasurements.DiskSpace;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.HealthReport.CheckView;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalDouble;
import java.util.OptionalLong;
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

    /** How long scrapes are retained for computing rates. */
    static final Duration METRICS_RETENTION = Duration.ofHours(1);

    private final Supplier<Sources> sourcesSupplier;
    private final EtcdHttp http;
    private final Supplier<ClusterView> cluster;
    private final LongSupplier etcdPid;
    private final Map<Check, Double> thresholds;
    private final Duration interval;
    private final Time time;
    private final Loop loop;

    /** The scrapes of the current etcd process, oldest first. Confined to the loop thread. */
    private final List<EtcdMetrics> metrics = new ArrayList<>();

    /** Confined to the loop thread. */
    private DatabaseHistory history = DatabaseHistory.EMPTY;

    /** Confined to the loop thread. Negative before the first measurement. */
    private long measuredPid = -1;

    private final long startNanos;
    private volatile @Nullable NodeMeasurements latest;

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
            OptionalLong quota,
            boolean autoCompaction,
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
                    member.map(LocalMember::quotaBytes).orElse(OptionalLong.empty()),
                    member.map(LocalMember::hasAutoCompaction).orElse(false),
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
            Map<Check, Double> thresholds,
            Duration interval,
            Time time) {
        this.sourcesSupplier = sourcesSupplier;
        this.http = http;
        this.cluster = cluster;
        this.etcdPid = etcdPid;
        this.thresholds = thresholds;
        this.interval = interval;
        this.time = time;
        this.loop = new Loop("measure", this::poll, time);
        this.startNanos = time.nanos();
    }

    public void start() {
        loop.start();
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

    /** Queries etcd for its current quota, which may have been raised since the last measurement. */
    public OptionalLong currentQuota() {
        try {
            OptionalDouble quota = EtcdMetrics.read(http, sourcesSupplier.get().metricsUrls(), time.nanos())
                    .quota();
            return quota.isPresent() ? OptionalLong.of((long) quota.getAsDouble()) : OptionalLong.empty();
        } catch (IOException e) {
            return OptionalLong.empty();
        }
    }

    /** Asks the local or remote member at a client URL whether it is sending a snapshot. Returns empty if unknown. */
    public Optional<Boolean> isSendingSnapshot(URI endpoint) {
        List<URI> localUrls = sourcesSupplier.get().metricsUrls();
        List<URI> urls = localUrls.contains(endpoint) ? localUrls : List.of(endpoint);
        try {
            return Optional.of(EtcdMetrics.read(http, urls, time.nanos()).sendingSnapshot());
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    /** Returns the results of all enabled checks. */
    public List<CheckView> checks() {
        return new HealthChecks(thresholds, cluster.get(), latest(), age(), time.now()).views();
    }

    /**
     * Takes a measurement if one is due. It is due early for a new etcd process, whose quota and certificates may have
     * changed, and while a result is critical, so that a recovery is detected quickly.
     */
    private Duration poll() {
        long pid = etcdPid.getAsLong();
        boolean critical = checks().stream().anyMatch(check -> check.state() == CheckState.CRITICAL);
        if (pid != measuredPid || critical || age().compareTo(interval) >= 0) {
            measuredPid = pid;
            measure();
        }
        return interval.dividedBy(10);
    }

    /** Takes one measurement. Not thread-safe. */
    void measure() {
        Sources sources = sourcesSupplier.get();
        Optional<String> failure = Optional.empty();
        OptionalDouble quota = OptionalDouble.empty();
        try {
            EtcdMetrics sample = EtcdMetrics.read(http, sources.metricsUrls(), time.nanos());
            metrics.removeIf(previous -> !sample.isSameProcess(previous)
                    || sample.timestampNanos() - previous.timestampNanos() > METRICS_RETENTION.toNanos());
            metrics.add(sample);
            quota = sample.quota();
            recordDatabaseSize(sample);
        } catch (IOException e) {
            failure = Optional.of("cannot read etcd's metrics: " + e.getMessage());
        }
        latest = new NodeMeasurements(
                failure.isPresent() ? List.of() : List.copyOf(metrics),
                failure,
                quota.isPresent() ? OptionalLong.of((long) quota.getAsDouble()) : sources.quota(),
                sources.autoCompaction(),
                history,
                sources.directories().stream().map(DiskSpace::of).toList(),
                sources.certificates().stream().map(CertificateFile::read).toList(),
                ProcessStats.read(etcdPid.getAsLong()),
                time.nanos());
    }

    private void recordDatabaseSize(EtcdMetrics sample) {
        ClusterView view = cluster.get();
        MemberStatus status = view.localId().flatMap(view::status).orElse(null);
        if (status != null && sample.compactRevision().isPresent()) {
            history = history.with(new DatabaseHistory.Sample(
                    sample.timestampNanos(),
                    // etcd 3.3 does not report the size in use.
                    status.dbSizeInUse() > 0 ? status.dbSizeInUse() : status.dbSize(),
                    Math.max(0, (long) sample.compactRevision().getAsDouble())));
        }
    }

    @Override
    public void close() {
        loop.close();
    }
}
