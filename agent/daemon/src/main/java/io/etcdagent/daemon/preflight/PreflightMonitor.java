package io.etcdagent.daemon.preflight;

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
    private static final Duration INTERVAL = Duration.ofMinutes(5);

    /** At boot, etcd's disk may be mounted after this agent has started. */
    private static final Duration INITIAL_DELAY = Duration.ofSeconds(30);

    private final Supplier<PreflightReport> preflight;
    private final Loop loop;
    private final AtomicReference<Optional<CompletableFuture<Void>>> requested =
            new AtomicReference<>(Optional.empty());
    private volatile Optional<PreflightReport> latest = Optional.empty();
    private boolean isFirstRound = true;

    public PreflightMonitor(Supplier<PreflightReport> preflight, Time time) {
        this.preflight = preflight;
        this.loop = new Loop("preflight", this::poll, time);
    }

    public void start() {
        loop.start();
    }

    private Duration poll() {
        Optional<CompletableFuture<Void>> request = requested.getAndSet(Optional.empty());
        boolean skip = isFirstRound && request.isEmpty();
        isFirstRound = false;
        if (skip) {
            return INITIAL_DELAY;
        }
        latest = Optional.of(preflight.get());
        request.ifPresent(done -> done.complete(null));
        // A warning must not outlast its repair by minutes.
        return latest.orElseThrow().restartBlockers().isEmpty() ? INTERVAL : INITIAL_DELAY;
    }

    /** Requests a check that begins after this call. Concurrent callers share it. */
    public CompletableFuture<Void> refresh() {
        CompletableFuture<Void> done = requested
                .updateAndGet(pending -> pending.or(() -> Optional.of(new CompletableFuture<>())))
                .orElseThrow();
        loop.wake();
        return done.copy();
    }

    /** The health check {@code next-start}; empty until the first preflight has ended. */
    public Optional<CheckView> check() {
        return latest.map(PreflightMonitor::view);
    }

    private static CheckView view(PreflightReport report) {
        List<PreflightFinding> blockers = report.restartBlockers();
        return new CheckView(
                PreflightReport.ID,
                blockers.isEmpty() ? CheckState.OK : CheckState.WARNING,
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
