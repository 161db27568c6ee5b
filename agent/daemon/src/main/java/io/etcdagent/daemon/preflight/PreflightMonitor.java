package io.etcdagent.daemon.preflight;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.time.Loop;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.HealthReport.CheckView;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;

/**
 * Keeps a recent preflight for {@code health} and the metrics, so that a bad next start is found before a crash or a
 * reboot makes it. It checks on its own thread, because health must be reported even if etcd's disk hangs.
 */
public final class PreflightMonitor implements AutoCloseable {

    /** Each check runs systemctl, and settings rarely change. */
    private static final Duration CHECK_INTERVAL = Duration.ofMinutes(5);

    /** At boot, etcd's disk may be mounted after this agent has started. */
    private static final Duration INITIAL_DELAY = Duration.ofSeconds(30);

    /** A critical finding degrades the node, which must end soon after the repair. */
    private static final Duration CRITICAL_CHECK_INTERVAL = Duration.ofSeconds(2);

    private final Supplier<PreflightReport> preflight;
    private final Supplier<ClusterView> cluster;
    private final Loop loop;
    private final AtomicReference<Optional<CompletableFuture<Void>>> pendingRefresh =
            new AtomicReference<>(Optional.empty());
    private volatile Optional<CheckView> latest = Optional.empty();
    private boolean firstPoll = true;

    public PreflightMonitor(Supplier<PreflightReport> preflight, Supplier<ClusterView> cluster, Time time) {
        this.preflight = preflight;
        this.cluster = cluster;
        this.loop = new Loop("preflight", this::poll, time);
    }

    public void start() {
        loop.start();
    }

    private Duration poll() {
        Optional<CompletableFuture<Void>> request = pendingRefresh.getAndSet(Optional.empty());
        boolean skip = firstPoll && request.isEmpty();
        firstPoll = false;
        if (skip) {
            return INITIAL_DELAY;
        }
        CheckView view = toView(preflight.get(), cluster.get());
        latest = Optional.of(view);
        request.ifPresent(future -> future.complete(null));
        // A warning must not outlast its repair by minutes.
        return switch (view.state()) {
            case OK -> CHECK_INTERVAL;
            case CRITICAL -> CRITICAL_CHECK_INTERVAL;
            case WARNING, UNKNOWN -> INITIAL_DELAY;
        };
    }

    /** Requests a check that begins after this call. Concurrent callers share it. */
    public CompletableFuture<Void> refresh() {
        CompletableFuture<Void> future = pendingRefresh
                .updateAndGet(pending -> pending.or(() -> Optional.of(new CompletableFuture<>())))
                .orElseThrow();
        loop.wake();
        return future.copy();
    }

    /** The health check {@code next-start}; empty until the first preflight has ended. */
    public Optional<CheckView> latestCheck() {
        return latest;
    }

    static CheckView toView(PreflightReport report, ClusterView cluster) {
        List<PreflightFinding> blockers = report.restartBlockers();
        // A member that serves from deleted files looks healthy, but what it acknowledges is on no disk.
        boolean servesWithoutData = cluster.localId().flatMap(cluster::status).isPresent()
                && blockers.stream().anyMatch(finding -> finding.kind() == PreflightFinding.Kind.NO_DATA);
        CheckState state = servesWithoutData ? CheckState.CRITICAL : CheckState.WARNING;
        return new CheckView(
                PreflightReport.CHECK_ID,
                blockers.isEmpty() ? CheckState.OK : state,
                report.summary(blockers),
                (double) blockers.size(),
                0.0,
                "count",
                "etcd reads its settings, program and data anew at its next start, even after a crash or a reboot.",
                blockers.isEmpty() ? null : PreflightReport.remedies(blockers));
    }

    @Override
    public void close() {
        loop.close();
    }
}
