package io.etcdagent.ctl.terminal;

import java.util.List;
import java.util.Optional;
import java.util.Timer;
import java.util.TimerTask;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * Lines at the end of a terminal that are redrawn in place, after each change and every second. The terminal cuts off
 * lines that are too long.
 */
public final class LiveScreen implements AutoCloseable {

    // DEC private modes and ECMA-48. Lines are not wrapped while a frame is drawn: a wrapped line takes two rows, and
    // the next frame would begin in the wrong place. Each frame turns wrapping on again, so Ctrl-C leaves it on.
    private static final String NO_WRAP = "\u001b[?7l";
    private static final String WRAP = "\u001b[?7h";
    private static final String CLEAR_DOWN = "\u001b[J";

    private static final long REFRESH_INTERVAL_MILLIS = 1000;

    private final Terminal terminal;
    private final Timer timer = new Timer("screen", true);

    // Guarded by this object's monitor, as is the terminal.
    private Supplier<List<String>> frame = List::of;
    private Optional<String> notice = Optional.empty();
    private int drawnLines;
    private boolean closed;

    public LiveScreen(Terminal terminal) {
        this.terminal = terminal;
        TimerTask tick = new TimerTask() {
            @Override
            public void run() {
                draw();
            }
        };
        timer.scheduleAtFixedRate(tick, REFRESH_INTERVAL_MILLIS, REFRESH_INTERVAL_MILLIS);
    }

    /** Replaces the lines. The supplier is called at once, and again every second. */
    public synchronized void show(Supplier<List<String>> lines) {
        frame = lines;
        notice = Optional.empty();
        draw();
    }

    /** Shows a line below the others until there are new ones. */
    public synchronized void showNotice(String line) {
        notice = Optional.of(line);
        draw();
    }

    private synchronized void draw() {
        if (closed) {
            return;
        }
        StringBuilder text = new StringBuilder(NO_WRAP);
        if (drawnLines > 0) {
            text.append("\u001b[").append(drawnLines).append('A');
        }
        text.append('\r').append(CLEAR_DOWN);
        // The cursor stays below the frame, on a line of its own.
        List<String> lines =
                Stream.concat(frame.get().stream(), notice.stream()).toList();
        lines.forEach(
                line -> text.append(Color.render(line, terminal.colorEnabled())).append('\n'));
        terminal.out().print(text.append(WRAP));
        terminal.out().flush();
        drawnLines = lines.size();
    }

    /** Draws a last time, and leaves the lines on the terminal. */
    @Override
    public synchronized void close() {
        draw();
        closed = true;
        timer.cancel();
    }
}
