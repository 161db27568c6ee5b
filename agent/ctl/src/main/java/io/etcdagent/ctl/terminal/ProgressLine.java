package io.etcdagent.ctl.terminal;

import io.etcdagent.protocol.text.Color;
import io.etcdagent.protocol.text.Paragraph;
import io.etcdagent.protocol.transfer.TransferProgress;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.function.LongConsumer;
import java.util.function.Supplier;

/** A line on standard error that is updated in place, and erased when it is closed. Shown only on a terminal. */
public final class ProgressLine implements AutoCloseable {

    private static final String CLEAR_LINE = "\r\u001b[K";
    private static final long UPDATE_INTERVAL_NANOS = TimeUnit.MILLISECONDS.toNanos(200);

    private final Terminal terminal;
    private long lastUpdateNanos = System.nanoTime();
    private boolean shown;

    public ProgressLine(Terminal terminal) {
        this.terminal = terminal;
    }

    /** Replaces the text. Updates are rate-limited. */
    public void update(Supplier<String> text) {
        if (terminal.tty() && System.nanoTime() - lastUpdateNanos > UPDATE_INTERVAL_NANOS) {
            show(text.get());
        }
    }

    /** Returns a listener for the number of bytes that a transfer, which begins now, has moved so far. */
    public LongConsumer trackTransfer(long totalBytes) {
        long startNanos = System.nanoTime();
        return bytes -> update(() ->
                new TransferProgress(bytes, totalBytes, Duration.ofNanos(System.nanoTime() - startNanos)).describe());
    }

    /** Like {@link #update}, for a rare text that must not be skipped. */
    public void show(String text) {
        if (terminal.tty()) {
            lastUpdateNanos = System.nanoTime();
            shown = true;
            // Only one row can be erased.
            String row = Paragraph.wrap(text, terminal.errColumns() - 1).get(0);
            terminal.err().print(CLEAR_LINE + Color.render(row, false));
            terminal.err().flush();
        }
    }

    @Override
    public void close() {
        clear();
    }

    /** Removes the line, so that other output can follow. */
    public void clear() {
        if (shown) {
            terminal.err().print(CLEAR_LINE);
            terminal.err().flush();
        }
    }
}
