package io.etcdagent.ctl.multihost;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;

/**
 * Gives the same input to several processes, one after the other. The input is read in the background, because its
 * writer may be slow, or may never close it, as in many CI jobs. It may be secret, so it is kept only in memory.
 *
 * <p>Invariant: a process that is fed while {@link #isRepeatable} gets all the input that can be read, however long that
 * turns out to be.
 */
final class RepeatedInput {

    static final int MAX_BYTES = 4 << 20;

    private final InputStream source;

    /** The beginning of the input. The extra byte shows whether the limit is exceeded. */
    private final byte[] buffer = new byte[MAX_BYTES + 1];

    // Guarded by "this".
    private int length;
    private boolean reading = true;
    private boolean repeatable = true;

    private RepeatedInput(InputStream source) {
        this.source = source;
    }

    static RepeatedInput startReading(InputStream source) {
        RepeatedInput input = new RepeatedInput(source);
        startDaemon("input-reader", input::read);
        return input;
    }

    /** Returns false once the input is known to be too long or unreadable. */
    synchronized boolean isRepeatable() {
        return repeatable;
    }

    synchronized boolean isEmpty() {
        return length == 0;
    }

    /** Writes the input to the process for as long as that runs, and returns its exit status. */
    int feed(Process process) throws InterruptedException {
        Thread writer = startDaemon("input-writer", () -> writeTo(process.getOutputStream()));
        try {
            return process.waitFor();
        } finally {
            writer.interrupt();
        }
    }

    private void read() {
        int total = 0;
        try {
            while (total < buffer.length) {
                int count = source.read(buffer, total, buffer.length - total);
                if (count < 0) {
                    break;
                }
                total += count;
                setLength(total);
            }
            endReading(total <= MAX_BYTES);
        } catch (IOException e) {
            // An input that was never readable, such as a closed one, is the same for all.
            endReading(total == 0);
        }
    }

    private synchronized void setLength(int newLength) {
        length = newLength;
        notifyAll();
    }

    private synchronized void endReading(boolean complete) {
        reading = false;
        repeatable = complete;
        notifyAll();
    }

    /** Waits for bytes beyond the position, and returns their number, or 0 if the buffer gets no more. */
    private synchronized int awaitBytes(int position) throws InterruptedException {
        while (reading && length == position) {
            wait();
        }
        return length - position;
    }

    private void writeTo(OutputStream target) {
        try (target) {
            int position = 0;
            for (int count = awaitBytes(position); count > 0; count = awaitBytes(position)) {
                target.write(buffer, position, count);
                target.flush();
                position += count;
            }
            if (!isRepeatable()) {
                source.transferTo(target);
            }
        } catch (IOException | InterruptedException ignored) {
            // The process has ended without reading everything.
        }
    }

    private static Thread startDaemon(String name, Runnable task) {
        Thread thread = new Thread(task, name);
        thread.setDaemon(true);
        thread.start();
        return thread;
    }
}
