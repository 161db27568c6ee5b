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
 * Blocks an agent's operation at a named point until the test releases it, so that the test can inject a fault at that
 * exact moment. The agent's other threads keep running. The test and the agent are separate processes and communicate
 * through files.
 */
public final class FaultPoints {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final long POLL_INTERVAL_MILLIS = 5;

    private final Path armed;
    private final Path reached;
    private final Path released;

    /** The length of this file is the agent's clock offset in seconds, which is cheap to poll. */
    private final File clock;

    public FaultPoints(Path directory) {
        this.armed = directory.resolve("armed");
        this.reached = directory.resolve("reached");
        this.released = directory.resolve("released");
        this.clock = directory.resolve("clock").toFile();
    }

    // Called by the test.

    /** Returns the fault points of an agent that uses the default directory. */
    public static FaultPoints of(TestAgent agent) {
        return new FaultPoints(agent.socket().resolveSibling("."));
    }

    /** Blocks the agent the next time it reaches the point. */
    public void arm(String point) {
        disarm();
        write(armed, point);
    }

    /** Clears the armed point and releases the agent if it is blocked. */
    public void disarm() {
        delete(armed);
        release();
    }

    /** Waits until the agent is blocked at the armed point. */
    public void awaitReached() {
        Await.until("the agent reaches the fault point", TIMEOUT, () -> Files.exists(reached));
    }

    /** Returns whether the agent is blocked, or was when it died. */
    public boolean isReached() {
        return Files.exists(reached);
    }

    /** Releases the agent. Does nothing if it is not blocked. */
    public void release() {
        if (Files.exists(reached)) {
            write(released, "");
            delete(reached);
        }
    }

    /** Releases the agent and arms another point. */
    public void releaseUntil(String nextPoint) {
        write(armed, nextPoint);
        delete(reached);
        write(released, "");
    }

    /** Advances the agent's monotonic clock, as if the agent had been paused for that long. */
    public void advanceClock(Duration time) {
        try (FileOutputStream file = new FileOutputStream(clock, true)) {
            file.write(new byte[Math.toIntExact(time.toSeconds())]);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    // Called by the agent.

    /** Returns the total time by which the test has advanced the clock. */
    public Duration clockOffset() {
        return Duration.ofSeconds(clock.length());
    }

    /** Blocks if the point is armed, until the test releases it. */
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
     * Switches from armed to reached atomically, so that {@link #disarm} always sees one of the two states and cannot
     * leave the agent blocked.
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

    /** Writes the file atomically. */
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
