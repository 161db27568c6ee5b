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

    private final Path armedFile;
    private final Path reachedFile;
    private final Path releasedFile;

    /**
     * The agent's clock offset in seconds is stored as the length of this file, because the length is cheap to poll.
     */
    private final File clockFile;

    public FaultPoints(Path directory) {
        this.armedFile = directory.resolve("armed");
        this.reachedFile = directory.resolve("reached");
        this.releasedFile = directory.resolve("released");
        this.clockFile = directory.resolve("clock").toFile();
    }

    // Called by the test.

    /** Returns the fault points of an agent that uses the default directory. */
    public static FaultPoints of(TestAgent agent) {
        return new FaultPoints(agent.socket().resolveSibling("."));
    }

    /** Blocks the agent the next time it reaches the point. */
    public void arm(String point) {
        disarm();
        write(armedFile, point);
    }

    /** Clears the armed point and releases the agent if it is blocked. */
    public void disarm() {
        delete(armedFile);
        release();
    }

    /** Waits until the agent is blocked at the armed point. */
    public void awaitReached() {
        Await.until("the agent reaches the fault point", TIMEOUT, () -> Files.exists(reachedFile));
    }

    /** Returns whether the agent is blocked at the fault point or died while blocked there. */
    public boolean isReached() {
        return Files.exists(reachedFile);
    }

    /** Releases the agent. Does nothing if it is not blocked. */
    public void release() {
        if (Files.exists(reachedFile)) {
            write(releasedFile, "");
            delete(reachedFile);
        }
    }

    /** Releases the agent and arms another point. */
    public void releaseUntil(String nextPoint) {
        write(armedFile, nextPoint);
        delete(reachedFile);
        write(releasedFile, "");
    }

    /** Advances the agent's monotonic clock, as if the agent had been paused for that long. */
    public void advanceClock(Duration duration) {
        try (FileOutputStream file = new FileOutputStream(clockFile, true)) {
            file.write(new byte[Math.toIntExact(duration.toSeconds())]);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    // Called by the agent.

    /** Returns the total time by which the test has advanced the clock. */
    public Duration clockOffset() {
        return Duration.ofSeconds(clockFile.length());
    }

    /** Blocks if the point is armed, until the test releases it. */
    public void reach(String point) {
        if (!read(armedFile).equals(point)) {
            return;
        }
        delete(releasedFile);
        if (!claimArmedPoint()) {
            return;
        }
        while (!Files.exists(releasedFile)) {
            try {
                Thread.sleep(POLL_INTERVAL_MILLIS);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                return;
            }
        }
        delete(releasedFile);
    }

    /**
     * Switches from armed to reached atomically, so that {@link #disarm} always sees one of the two states and cannot
     * leave the agent blocked.
     */
    private boolean claimArmedPoint() {
        try {
            Files.move(armedFile, reachedFile, StandardCopyOption.ATOMIC_MOVE);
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
