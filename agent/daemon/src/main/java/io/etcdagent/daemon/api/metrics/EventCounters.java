package io.etcdagent.daemon.api.metrics;

import io.etcdagent.daemon.cluster.coordination.RestartLock;
import io.etcdagent.daemon.cluster.probe.EtcdMetrics.Histogram;
import io.etcdagent.daemon.cluster.probe.EtcdMetrics.Histogram.Bucket;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import java.time.Duration;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import java.util.stream.DoubleStream;

/**
 * Counts operations and gate refusals since the agent started, and measures the wait and hold times of the restart
 * lock. Thread-safe.
 *
 * <p>All counters are initialized to 0, so that Prometheus sees the first event as an increase.
 */
public final class EventCounters {

    private static final String OPERATIONS = "etcd_agent_operations_total";
    private static final String PHASES = "etcd_agent_operation_phase_duration_seconds";
    private static final String REFUSALS = "etcd_agent_gate_refusals_total";
    private static final String LOCK_WAITING = "etcd_agent_lock_waiting_seconds";
    private static final String LOCK_HELD = "etcd_agent_lock_held_seconds";

    /** An empty histogram, with buckets in seconds from a single write to the five-minute catch-up timeout. */
    private static final Histogram EMPTY = new Histogram(
            DoubleStream.of(0.1, 0.5, 1, 2.5, 5, 10, 30, 60, 120, 300)
                    .mapToObj(bound -> new Bucket(bound, 0))
                    .toList(),
            0,
            0);

    private final LongSupplier nanoClock;

    // All three collections are guarded by this.

    /** Counter values, keyed by metric name, then by label values. */
    private final Map<String, Map<List<String>, Long>> counts = new LinkedHashMap<>();

    /** Phase durations, keyed by label values. */
    private final Map<List<String>, Histogram> phases = new LinkedHashMap<>();

    /** The claims that are waiting for the restart lock or holding it. */
    private final Set<ClaimTimer> claims = new HashSet<>();

    /**
     * Creates the counters.
     *
     * @param nanoClock a monotonic clock, such as {@link System#nanoTime}
     */
    public EventCounters(LongSupplier nanoClock) {
        this.nanoClock = nanoClock;
        for (OperationKind kind : OperationKind.values()) {
            for (OperationState state : OperationState.values()) {
                if (state != OperationState.RUNNING) {
                    increment(0, OPERATIONS, kind.wireName(), state.wireName());
                }
            }
        }
        for (GateId gate : GateId.values()) {
            increment(0, REFUSALS, gate.wireName());
        }
    }

    private synchronized void increment(long delta, String metric, String... labels) {
        counts.computeIfAbsent(metric, name -> new LinkedHashMap<>()).merge(List.of(labels), delta, Long::sum);
    }

    private synchronized void recordPhase(OperationKind kind, Phase phase, long millis) {
        double seconds = millis / 1e3;
        phases.compute(List.of(kind.wireName(), phase.wireName()), (labels, existing) -> {
            Histogram previous = existing == null ? EMPTY : existing;
            return new Histogram(
                    previous.buckets().stream()
                            .map(bucket ->
                                    new Bucket(bucket.bound(), bucket.count() + (seconds <= bucket.bound() ? 1 : 0)))
                            .toList(),
                    previous.count() + 1,
                    previous.sum() + seconds);
        });
    }

    /** Records a refusal for each failed gate. */
    public void recordRefusals(List<GateView> failedGates) {
        failedGates.forEach(gate -> increment(1, REFUSALS, gate.name()));
    }

    /** Returns a consumer that records the metrics of one operation. It must receive all of the operation's events. */
    public Consumer<OperationEvent> trackOperation(OperationKind kind) {
        return new OperationCounter(kind);
    }

    /** Records one operation, whose events arrive sequentially. */
    private final class OperationCounter implements Consumer<OperationEvent> {

        private final OperationKind kind;
        private Phase phase = Phase.QUEUE;
        private long phaseStartMillis;
        private boolean succeeded;

        OperationCounter(OperationKind kind) {
            this.kind = kind;
        }

        @Override
        public void accept(OperationEvent event) {
            if (succeeded) {
                // The second result of a guarded job is not another operation.
                return;
            }
            OperationView operation = event.operation();
            succeeded = operation.state() == OperationState.SUCCEEDED;
            boolean finished = operation.state() != OperationState.RUNNING;
            if (finished || operation.phase() != phase) {
                recordPhase(kind, phase, event.elapsedMillis() - phaseStartMillis);
                phase = operation.phase();
                phaseStartMillis = event.elapsedMillis();
            }
            if (finished) {
                increment(1, OPERATIONS, kind.wireName(), operation.state().wireName());
            }
            if (operation.state() == OperationState.REFUSED) {
                recordRefusals(operation.gates());
            }
        }
    }

    /** Returns a factory of listeners that measure the wait and hold times of the restart lock. */
    public Supplier<RestartLock.Listener> lockListenerFactory() {
        return ClaimTimer::new;
    }

    private final class ClaimTimer implements RestartLock.Listener {

        /** The metric for the claim's current state. */
        private String metric = "";

        private long startNanos;

        @Override
        public void onWaiting() {
            startTiming(LOCK_WAITING);
        }

        @Override
        public void onAcquired() {
            startTiming(LOCK_HELD);
        }

        private void startTiming(String newMetric) {
            synchronized (EventCounters.this) {
                metric = newMetric;
                startNanos = nanoClock.getAsLong();
                claims.add(this);
            }
        }

        @Override
        public void onReleased() {
            synchronized (EventCounters.this) {
                claims.remove(this);
            }
        }
    }

    synchronized void writeTo(PrometheusText page) {
        counts.forEach((metric, series) ->
                series.forEach((labels, count) -> page.put(metric, count, labels.toArray(String[]::new))));
        phases.forEach((labels, histogram) -> page.put(PHASES, histogram, labels.toArray(String[]::new)));
        page.put(LOCK_WAITING, maxDuration(LOCK_WAITING));
        page.put(LOCK_HELD, maxDuration(LOCK_HELD));
    }

    private Duration maxDuration(String metric) {
        return claims.stream()
                .filter(claim -> claim.metric.equals(metric))
                .map(claim -> Duration.ofNanos(nanoClock.getAsLong() - claim.startNanos))
                .max(Duration::compareTo)
                .orElse(Duration.ZERO);
    }
}
