package io.etcdagent.testkit;

import java.io.File;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;

/**
 * Holds an agent's operation at a chosen point until the test lets it continue. Test and agent are two processes, and
 * communicate through files in a directory. Only the operation is held. The agent's other threads continue, as they do
 * when a machine is slow at the worst moment. Meanwhile the test can do harm from outside.
 */
public final class FaultPoints {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final long POLL_INTERVAL_MILLIS = 5;

    private final Path armed;
    private final Path reached;
    private final Path released;

    /** A file with as many bytes as the agent's clock is seconds ahead. Its length is cheap to read again and again. */
    private final File clock;

    public FaultPoints(Path directory) {
        this.armed = directory.resolve("armed");
        this.reached = directory.resolve("reached");
        this.released = directory.resolve("released");
        this.clock = directory.resolve("clock").toFile();
    }

    // ---- the test's side ----

    /** The fault points of an agent that uses the default directory. */
    public static FaultPoints of(TestAgent agent) {
        return new FaultPoints(agent.socket().resolveSibling("."));
    }

    /** Holds the agent the next time that it reaches this point. */
    public void arm(String point) {
        disarm();
        write(armed, point);
    }

    /** Holds the agent at no point any more, and releases it if it is held. */
    public void disarm() {
        delete(armed);
        release();
    }

    /** Waits until the agent is held at the armed point. */
    public void awaitReached() {
        Await.until("the agent comes to the fault point", TIMEOUT, () -> Files.exists(reached));
    }

    /** Whether an agent is held, or was when it died. */
    public boolean isReached() {
        return Files.exists(reached);
    }

    /** Lets the agent continue; has no effect if it is not held. */
    public void release() {
        if (Files.exists(reached)) {
            write(released, "");
            delete(reached);
        }
    }

    /** Lets the agent continue, and holds it again at another point. */
    public void releaseUntil(String nextPoint) {
        write(armed, nextPoint);
        delete(reached);
        write(released, "");
    }

    /** Puts the agent's monotonic clock forward, as if the agent had been frozen or cut off for that time. */
    public void advanceClock(Duration time) {
        try (FileOutputStream file = new FileOutputStream(clock, true)) {
            file.write(new byte[Math.toIntExact(time.toSeconds())]);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    // ---- the agent's side ----

    /** How far the test has put the clock forward in all. */
    public Duration clockOffset() {
        return Duration.ofSeconds(clock.length());
    }

    /** Called by the agent at each point. Returns at once unless the point is armed. */
    public void reach(String point) {
        if (!read(armed).equals(point)) {
            return;
        }
        delete(released);
        if (!claimArmedPoint()) {
            return;
        }
        while (!Files.exists(released)) {
            try {
                Thread.sleep(POLL_INTERVAL_MILLIS);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                return;
            }
        }
        delete(released);
    }

    /**
     * Changes from armed to reached in a single step. So whenever the test disarms, it finds one of the two, and no
     * agent is held forever.
     */
    private boolean claimArmedPoint() {
        try {
            Files.move(armed, reached, StandardCopyOption.ATOMIC_MOVE);
            return true;
        } catch (NoSuchFileException e) {
            return false;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static String read(Path file) {
        try {
            return Files.readString(file, StandardCharsets.UTF_8);
        } catch (NoSuchFileException e) {
            return "";
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Writes by renaming, so that no reader sees half of the text. */
    private static void write(Path file, String text) {
        try {
            Path temporary = file.resolveSibling(file.getFileName() + ".new");
            Files.writeString(temporary, text, StandardCharsets.UTF_8);
            Files.move(temporary, file, StandardCopyOption.ATOMIC_MOVE);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static void delete(Path file) {
        try {
            Files.deleteIfExists(file);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
