package io.etcdagent.ctl.terminal;

import io.etcdagent.protocol.text.Color;
import io.etcdagent.protocol.text.Paragraph;
import java.util.List;
import java.util.Timer;
import java.util.TimerTask;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A block of lines at the bottom of the terminal that is redrawn on each change and once per second.
 */
public final class LiveScreen implements AutoCloseable {

    // DEC private modes and ECMA-48 sequences. The terminal's own wrapping is disabled while a frame is drawn,
    // because it would shift the cursor position of the next frame. It is re-enabled after each frame in case of
    // Ctrl-C.
    private static final String NO_WRAP = "\u001b[?7l";
    private static final String WRAP = "\u001b[?7h";
    private static final String CLEAR_DOWN = "\u001b[J";

    private static final long REFRESH_INTERVAL_MILLIS = 1000;

    private final Terminal terminal;
    private final Timer timer = new Timer("screen", true);

    // The following fields and all terminal output are guarded by this object's monitor.
    private Supplier<List<String>> frame = List::of;
    private @Nullable String notice;
    private int drawnLines;
    private boolean closed;

    public LiveScreen(Terminal terminal) {
        this.terminal = terminal;
        TimerTask refreshTask = new TimerTask() {
            @Override
            public void run() {
                draw();
            }
        };
        timer.scheduleAtFixedRate(refreshTask, REFRESH_INTERVAL_MILLIS, REFRESH_INTERVAL_MILLIS);
    }

    /** Replaces the content. The supplier is called immediately, and then once per second. */
    public synchronized void show(Supplier<List<String>> lines) {
        frame = lines;
        notice = null;
        draw();
    }

    /** Shows a line below the content until the next call to {@link #show}. */
    public synchronized void showNotice(String line) {
        notice = line;
        draw();
    }

    private synchronized void draw() {
        if (!closed) {
            draw(NO_WRAP);
        }
    }

    private void draw(String wrapMode) {
        StringBuilder text = new StringBuilder(wrapMode);
        if (drawnLines > 0) {
            text.append("\u001b[").append(drawnLines).append('A');
        }
        text.append('\r').append(CLEAR_DOWN);
        // Leave the cursor on a new line below the frame.
        List<String> lines = Paragraph.wrap(
                Stream.concat(frame.get().stream(), Stream.ofNullable(notice)).toList(), terminal.outColumns());
        lines.forEach(
                line -> text.append(Color.render(line, terminal.colorEnabled())).append('\n'));
        terminal.out().print(text.append(WRAP));
        terminal.out().flush();
        drawnLines = lines.size();
    }

    /** Draws the final frame and leaves it on the screen, with even the longest word in full. */
    @Override
    public synchronized void close() {
        draw(WRAP);
        closed = true;
        timer.cancel();
    }
}
