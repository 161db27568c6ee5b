package io.etcdagent.daemon.checks;

import io.etcdagent.daemon.checks.NodeMeasurements.DiskSpace;
import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.discovery.LocalMember;
import io.etcdagent.daemon.etcd.CertificateFile;
import io.etcdagent.daemon.etcd.EtcdHttp;
import io.etcdagent.daemon.etcd.TlsFiles;
import io.etcdagent.daemon.time.Loop;
import io.etcdagent.daemon.time.Time;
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

/**
 * Measures this node repeatedly, and evaluates the last measurement on request. It measures on its own thread, so that
 * a disk or a host that hangs blocks nobody else.
 */
public final class NodeMonitor implements AutoCloseable {

    /** Each measurement costs etcd a few milliseconds for its metrics. */
    public static final Duration INTERVAL = Duration.ofMinutes(1);

    /** How long etcd's metrics are remembered, to show what has changed. */
    static final Duration METRICS_RETENTION = Duration.ofHours(1);

    private final Sources sources;
    private final EtcdHttp http;
    private final Supplier<ClusterView> cluster;
    private final LongSupplier etcdPid;
    private final Map<Check, Double> thresholds;
    private final Duration interval;
    private final Time time;
    private final Loop loop;

    /** The metrics of one run of etcd, the newest last. Used only by the measuring thread. */
    private final List<EtcdMetrics> metrics = new ArrayList<>();

    private final long startNanos;
    private volatile Optional<NodeMeasurements> latest = Optional.empty();

    /**
     * Where the measurements come from.
     *
     * @param metrics where etcd serves its metrics
     * @param quota the quota of the backend file according to etcd's settings, for when the metrics do not report it
     * @param directories the directories with etcd's data and, if that is elsewhere, its log
     * @param certificates the files with the certificates that etcd and this agent present and trust
     */
    public record Sources(List<URI> metrics, OptionalLong quota, List<Path> directories, List<Path> certificates) {

        /**
         * Derives the sources from what is known about the member, and from what the agent itself uses.
         *
         * @param endpoint where the member serves clients
         * @param client the files that the agent uses for TLS connections to the member
         * @param listener the files with the certificates of the agent's own listener
         */
        public static Sources of(
                URI endpoint, Optional<LocalMember> member, Optional<TlsFiles> client, List<Path> listener) {
            return new Sources(
                    Stream.concat(
                                    member.stream().flatMap(localMember -> localMember.metricsUrls().stream()),
                                    Stream.of(endpoint))
                            .distinct()
                            // A URL without TLS comes first, because it needs no handshake.
                            .sorted(Comparator.comparing(url -> !"http".equals(url.getScheme())))
                            .toList(),
                    member.map(LocalMember::quotaBytes).orElse(OptionalLong.empty()),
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
                                    client.stream().map(TlsFiles::ca),
                                    client.flatMap(TlsFiles::cert).stream(),
                                    listener.stream())
                            .flatMap(files -> files)
                            .distinct()
                            .toList());
        }
    }

    /**
     * Measures nothing before {@link #start}.
     *
     * @param cluster returns the last view of the cluster
     * @param etcdPid returns the process id of the local etcd; 0 while there is none
     * @param thresholds of the checks that are turned on
     */
    public NodeMonitor(
            Sources sources,
            EtcdHttp http,
            Supplier<ClusterView> cluster,
            LongSupplier etcdPid,
            Map<Check, Double> thresholds,
            Duration interval,
            Time time) {
        this.sources = sources;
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

    /** The last measurement; empty before the first one. */
    public Optional<NodeMeasurements> latest() {
        return latest;
    }

    /** How long ago the last measurement was; before the first one, how long this agent has been running. */
    public Duration age() {
        return Duration.ofNanos(
                time.nanos() - latest.map(NodeMeasurements::atNanos).orElse(startNanos));
    }

    /** The quota of the etcd that is running now, which an operator may just have raised. Asks etcd. */
    public OptionalLong currentQuota() {
        try {
            OptionalDouble quota =
                    EtcdMetrics.read(http, sources.metrics(), time.nanos()).quota();
            return quota.isPresent() ? OptionalLong.of((long) quota.getAsDouble()) : OptionalLong.empty();
        } catch (IOException e) {
            return OptionalLong.empty();
        }
    }

    /** All checks that are turned on, as of now. */
    public List<CheckView> checks() {
        return new HealthChecks(thresholds, cluster.get(), latest, age(), time.now()).views();
    }

    /** The second measurement follows soon after the first, which does not know the unit's process yet. So does the next one after a critical result, which degrades the node until it is refuted. */
    private Duration poll() {
        boolean first = latest.isEmpty();
        measure();
        boolean critical = checks().stream().anyMatch(check -> check.state() == CheckState.CRITICAL);
        return first || critical ? interval.dividedBy(10) : interval;
    }

    /** Measures once. Not thread-safe. */
    void measure() {
        Optional<String> failure = Optional.empty();
        OptionalDouble quota = OptionalDouble.empty();
        try {
            EtcdMetrics sample = EtcdMetrics.read(http, sources.metrics(), time.nanos());
            metrics.removeIf(previous -> !sample.isSameProcess(previous)
                    || sample.atNanos() - previous.atNanos() > METRICS_RETENTION.toNanos());
            metrics.add(sample);
            quota = sample.quota();
        } catch (IOException e) {
            failure = Optional.of("etcd's metrics cannot be read: " + e.getMessage());
        }
        latest = Optional.of(new NodeMeasurements(
                failure.isPresent() ? List.of() : List.copyOf(metrics),
                failure,
                quota.isPresent() ? OptionalLong.of((long) quota.getAsDouble()) : sources.quota(),
                sources.directories().stream().map(DiskSpace::of).toList(),
                sources.certificates().stream().map(CertificateFile::read).toList(),
                ProcessStats.read(etcdPid.getAsLong()),
                time.nanos()));
    }

    @Override
    public void close() {
        loop.close();
    }
}
