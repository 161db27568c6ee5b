package io.etcdagent.daemon.api.metrics;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.api.Samples;
import io.etcdagent.daemon.cluster.coordination.RestartLock;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.testkit.Exposition;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;

class EventCountersTest {

    private static final String OPERATIONS = "etcd_agent_operations_total";
    private static final String PHASES = "etcd_agent_operation_phase_duration_seconds";
    private static final String REFUSALS = "etcd_agent_gate_refusals_total";

    private final AtomicLong clock = new AtomicLong(Long.MAX_VALUE - 5);
    private final EventCounters counters = new EventCounters(clock::get);

    @Test
    void writeTo_noEvents_reportsZeroForAllSeries() {
        Exposition page = page();

        assertEquals(
                OperationKind.values().length * (OperationState.values().length - 1),
                page.findAll(OPERATIONS).size());
        page.findAll(OPERATIONS).forEach(sample -> assertEquals(0, sample.value()));
        for (String gate : List.of("caught-up", "loss-accepted", "lock-available", "all-agents-running")) {
            assertEquals(0, page.value(REFUSALS, "gate", gate));
        }
    }

    @Test
    void trackOperation_timesPhaseUntilNextPhaseOrEnd() {
        Consumer<OperationEvent> operation = counters.trackOperation(OperationKind.RESTART);
        operation.accept(event(0, Phase.QUEUE, OperationState.RUNNING));
        operation.accept(event(1_000, Phase.QUEUE, OperationState.RUNNING));
        operation.accept(event(2_000, Phase.STOP, OperationState.RUNNING));
        operation.accept(event(2_500, Phase.STOP, OperationState.RUNNING));
        operation.accept(event(5_000, Phase.VERIFY, OperationState.RUNNING));
        operation.accept(event(5_200, Phase.VERIFY, OperationState.SUCCEEDED));

        Exposition page = page();

        assertEquals(2, page.value(PHASES + "_sum", "kind", "restart", "phase", "queue"));
        assertEquals(3, page.value(PHASES + "_sum", "kind", "restart", "phase", "stop"));
        assertEquals(0.2, page.value(PHASES + "_sum", "kind", "restart", "phase", "verify"));
        page.findAll(PHASES + "_count").forEach(sample -> assertEquals(1, sample.value(), sample::toString));
        assertEquals(3, page.findAll(PHASES + "_count").size());
        assertEquals(1, page.value(OPERATIONS, "kind", "restart", "outcome", "succeeded"));
        assertEquals(
                1,
                page.findAll(OPERATIONS).stream()
                        .mapToDouble(Exposition.Sample::value)
                        .sum());
    }

    @Test
    void trackOperation_sameKindTwice_accumulates() {
        for (int i = 0; i < 2; i++) {
            Consumer<OperationEvent> operation = counters.trackOperation(OperationKind.STOP);
            operation.accept(event(0, Phase.QUEUE, OperationState.RUNNING));
            operation.accept(event(700, Phase.CHECK, OperationState.FAILED));
        }

        Exposition page = page();

        assertEquals(2, page.value(OPERATIONS, "kind", "stop", "outcome", "failed"));
        assertEquals(2, page.value(PHASES + "_count", "kind", "stop", "phase", "queue"));
        assertEquals(1.4, page.value(PHASES + "_sum", "kind", "stop", "phase", "queue"), 1e-9);
        assertEquals(0, page.value(REFUSALS, "gate", "no-alarm"));
    }

    @Test
    void refusals_countRejectedRequestsAndRefusedOperations() {
        counters.recordRefusals(List.of(gate("no-alarm"), gate("caught-up")));
        counters.trackOperation(OperationKind.RESTART)
                .accept(event(10, Phase.CHECK, OperationState.REFUSED, gate("no-alarm"), gate("unknown-gate")));

        Exposition page = page();

        assertEquals(2, page.value(REFUSALS, "gate", "no-alarm"));
        assertEquals(1, page.value(REFUSALS, "gate", "caught-up"));
        assertEquals(1, page.value(REFUSALS, "gate", "unknown-gate"));
        assertEquals(1, page.value(OPERATIONS, "kind", "restart", "outcome", "refused"));
    }

    @Test
    void lockListener_timesWaitingAndHoldingSeparately() {
        RestartLock.Listener claim = counters.lockListenerFactory().get();
        advanceClock(100);
        assertEquals(0, lockSeconds("waiting"));
        claim.onWaiting();
        advanceClock(3);
        assertEquals(3, lockSeconds("waiting"));
        assertEquals(0, lockSeconds("held"));

        claim.onAcquired();
        advanceClock(7);
        assertEquals(0, lockSeconds("waiting"));
        assertEquals(7, lockSeconds("held"));

        claim.onReleased();
        advanceClock(1);
        assertEquals(0, lockSeconds("waiting"));
        assertEquals(0, lockSeconds("held"));
    }

    @Test
    void lockListener_severalClaims_reportsLongest() {
        RestartLock.Listener first = counters.lockListenerFactory().get();
        first.onWaiting();
        first.onAcquired();
        advanceClock(10);
        RestartLock.Listener second = counters.lockListenerFactory().get();
        second.onWaiting();
        advanceClock(5);

        assertEquals(15, lockSeconds("held"));
        assertEquals(5, lockSeconds("waiting"));
        first.onReleased();
        assertEquals(0, lockSeconds("held"));
        assertEquals(5, lockSeconds("waiting"));
    }

    @Test
    void trackOperation_histogramBucketsAreCumulative() {
        for (int millis : new int[] {50, 100, 101, 2_500, 400_000}) {
            counters.trackOperation(OperationKind.RESTART).accept(event(millis, Phase.QUEUE, OperationState.CANCELED));
        }

        Exposition page = page();

        String bucket = PHASES + "_bucket";
        assertEquals(2, page.value(bucket, "le", "0.1"));
        assertEquals(3, page.value(bucket, "le", "0.5"));
        assertEquals(3, page.value(bucket, "le", "1"));
        assertEquals(4, page.value(bucket, "le", "2.5"));
        assertEquals(4, page.value(bucket, "le", "300"));
        assertEquals(5, page.value(bucket, "le", "+Inf"));
        assertEquals(5, page.value(PHASES + "_count"));
        assertEquals(402.751, page.value(PHASES + "_sum"), 1e-9);
    }

    private void advanceClock(long seconds) {
        clock.addAndGet(Duration.ofSeconds(seconds).toNanos());
    }

    private double lockSeconds(String state) {
        return page().value("etcd_agent_lock_" + state + "_seconds");
    }

    private Exposition page() {
        PrometheusText page = new PrometheusText();
        counters.writeTo(page);
        return Exposition.parse(page.text());
    }

    private static GateView gate(String name) {
        return new GateView(name, true, false, "evidence", "remedy", List.of(), false, null, null, null, null);
    }

    private static OperationEvent event(long millis, Phase phase, OperationState state, GateView... gates) {
        OperationView operation = Samples.operation(OperationKind.RESTART, state, phase, "message", gates);
        return new OperationEvent(1, "now", millis, operation, null, true);
    }
}
