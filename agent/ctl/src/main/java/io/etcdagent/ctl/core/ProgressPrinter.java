package io.etcdagent.ctl.core;

import io.etcdagent.ctl.terminal.ProgressLine;
import io.etcdagent.ctl.terminal.Text;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.text.Color;
import java.time.Duration;
import java.util.HashSet;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** Prints the events of one operation, without those that the agent replays after a reconnect, and without its result. */
final class ProgressPrinter implements Consumer<OperationEvent>, AutoCloseable {

    /** How long output that is not a terminal goes without a line, while the agent has something to report. */
    private static final Duration MAX_SILENCE = Duration.ofSeconds(20);

    /** What stays on the screen, beside the output of programs. A terminal shows the rest until the next event. */
    enum Level {
        /** Nothing, because the operation is a step of a procedure that has its own lines. */
        NOTHING,
        /** The main steps, warnings and the causes of delays. */
        MAIN_STEPS,
        /** What a dry run would do. */
        PLAN,
        /** Every event, with its time and phase. */
        EVERYTHING
    }

    private final EtcdAgentCtl ctl;
    private final Level level;
    private final ProgressLine current;
    private final Set<String> awaitedGates = new HashSet<>();
    private volatile @Nullable OperationEvent previous;
    private long lastLineMillis;

    ProgressPrinter(EtcdAgentCtl ctl, Level level) {
        this.ctl = ctl;
        this.level = level;
        this.current = new ProgressLine(ctl.terminal());
    }

    @Override
    public void accept(OperationEvent event) {
        if (previous != null && previous.sequence() >= event.sequence()) {
            return;
        }
        boolean entersPhase = previous == null
                || previous.operation().phase() != event.operation().phase();
        previous = event;
        if (event.operation().state() == OperationState.RUNNING) {
            show(event, entersPhase);
        }
    }

    /** Returns the latest state of the operation. Any thread may call this. */
    Optional<OperationView> latest() {
        return Optional.ofNullable(previous).map(OperationEvent::operation);
    }

    private void show(OperationEvent event, boolean entersPhase) {
        OperationView operation = event.operation();
        String output = event.output();
        String text = BriefProgress.describe(operation.phase(), operation.message(), operation.gates());

        if (level == Level.EVERYTHING) {
            String elapsed = "%7s".formatted(Durations.formatCompact(Duration.ofMillis(event.elapsedMillis())));
            String phase = "%-12s".formatted(operation.phase().wireName());
            print(
                    event,
                    Color.FAINT.apply(elapsed) + "  " + Color.BOLD.apply(phase) + "  "
                            + Objects.requireNonNullElse(output, operation.message()));
        } else if (output != null) {
            print(event, "  " + output);
        } else if (entersPhase && isWorthLine(operation)) {
            print(event, Text.toSentence(text));
        } else if (level != Level.NOTHING && (!event.minor() || explainsDelay(event))) {
            print(event, "  " + text);
        } else {
            current.show("  " + text);
        }
    }

    private boolean isWorthLine(OperationView operation) {
        return level == Level.PLAN
                ? operation.phase() != Phase.QUEUE && operation.phase() != Phase.CHECK
                : level == Level.MAIN_STEPS && BriefProgress.isMainStep(operation);
    }

    /** Returns whether output that is not a terminal needs a line: once for each awaited gate, and after a long silence. */
    private boolean explainsDelay(OperationEvent event) {
        Optional<String> gate = event.operation().gates().stream()
                .filter(awaited -> !awaited.is(GateId.SETTLED))
                .map(GateView::name)
                .findFirst();
        boolean newGate = gate.isPresent() && awaitedGates.add(gate.get());
        return !ctl.terminal().tty() && (newGate || event.elapsedMillis() - lastLineMillis >= MAX_SILENCE.toMillis());
    }

    private void print(OperationEvent event, String line) {
        current.clear();
        ctl.terminal().print(line);
        lastLineMillis = event.elapsedMillis();
    }

    /** Prints a message about the connection. */
    void printStatus(String message) {
        current.clear();
        ctl.terminal().printError(message);
    }

    @Override
    public void close() {
        current.close();
    }
}
