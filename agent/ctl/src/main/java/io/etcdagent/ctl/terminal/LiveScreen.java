package io.etcdagent.ctl.terminal;

import java.util.List;
import java.util.Optional;
import java.util.Timer;
import java.util.TimerTask;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * A block of lines at the bottom of the terminal that is redrawn on each change and once per second. Long lines are
 * truncated.
 */
public final class LiveScreen implements AutoCloseable {

    // DEC private modes and ECMA-48 sequences. Wrapping is disabled while a frame is drawn, because a wrapped line
    // would throw off the cursor position of the next frame. Each frame re-enables it, so Ctrl-C leaves it enabled.
    private static final String NO_WRAP = "\u001b[?7l";
    private static final String WRAP = "\u001b[?7h";
    private static final String CLEAR_DOWN = "\u001b[J";

    private static final long REFRESH_INTERVAL_MILLIS = 1000;

    private final Terminal terminal;
    private final Timer timer = new Timer("screen", true);

    // Guarded by this, as is the terminal.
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

    /** Replaces the content. The supplier is called immediately, and then once per second. */
    public synchronized void show(Supplier<List<String>> lines) {
        frame = lines;
        notice = Optional.empty();
        draw();
    }

    /** Shows a line below the content until the next call of {@link #show}. */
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
        // Leave the cursor on a new line below the frame.
        List<String> lines =
                Stream.concat(frame.get().stream(), notice.stream()).toList();
        lines.forEach(
                line -> text.append(Color.render(line, terminal.colorEnabled())).append('\n'));
        terminal.out().print(text.append(WRAP));
        terminal.out().flush();
        drawnLines = lines.size();
    }

    /** Draws the final frame and leaves it on the screen. */
    @Override
    public synchronized void close() {
        draw();
        closed = true;
        timer.cancel();
    }
}
