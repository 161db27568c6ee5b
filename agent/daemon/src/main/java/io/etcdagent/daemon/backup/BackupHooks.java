package io.etcdagent.daemon.backup;

import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.daemon.unit.Hooks;
import io.etcdagent.daemon.unit.Hooks.HookResult;
import io.etcdagent.daemon.unit.Hooks.RunningHook;
import io.etcdagent.daemon.unit.UnitException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the operator's executables that copy backups to another place: all executables in the directory, one after the
 * other, after each backup and after a start of the agent. An executable that fails runs again until it succeeds. They
 * get no file name: each copies what it has not copied yet, so a late or repeated run does no harm. Not thread-safe,
 * except {@link #lastError}.
 */
public final class BackupHooks {

    private static final Logger log = LoggerFactory.getLogger(BackupHooks.class);
    private static final Duration POLL_INTERVAL = Duration.ofSeconds(2);
    private static final Duration IDLE_INTERVAL = Duration.ofHours(1);
    private static final Duration RETRY_DELAY = Duration.ofMinutes(5);

    /** What editors and package managers leave next to a changed file. */
    private static final Pattern IGNORED_NAMES = Pattern.compile("~$|\\.(dpkg|ucf)-[a-z]+$|\\.rpm[a-z]+$");

    /** More than the 20 seconds that systemd's unit gives a step between SIGTERM and SIGKILL. */
    private static final Duration STOP_TIMEOUT = Duration.ofSeconds(30);

    private final Path directory;
    private final Hooks hooks;
    private final Time time;

    /** Whether there is a new backup since the steps were last listed. */
    private boolean hasNewBackup = true;

    /** The steps that have not succeeded since then. */
    private List<String> pending = new ArrayList<>();

    private Optional<RunningHook> running = Optional.empty();
    private Deadline nextAttempt;
    private volatile Optional<String> lastError = Optional.empty();

    /** @param directory the directory with the executables */
    public BackupHooks(Path directory, Hooks hooks, Time time) {
        this.directory = directory;
        this.hooks = hooks;
        this.time = time;
        this.nextAttempt = time.after(Duration.ZERO);
    }

    /** Notes that there is a new backup, so that all steps run again. */
    void scheduleAll() {
        hasNewBackup = true;
    }

    /** Does what is due, and returns the time until the next call. */
    Duration poll() {
        String name = running.map(RunningHook::name).orElse("");
        try {
            if (running.isPresent()) {
                RunningHook hook = running.get();
                Optional<HookResult> result = hook.result();
                if (result.isEmpty()) {
                    return POLL_INTERVAL;
                }
                running = Optional.empty();
                hook.stop(STOP_TIMEOUT);
                if (!result.get().succeeded()) {
                    throw new UnitException(result.get().message());
                }
                pending.remove(name);
                log.info("{} has succeeded", directory.resolve(name));
            }
            if (!nextAttempt.isExpired()) {
                return nextAttempt.remaining();
            }
            if (hasNewBackup) {
                pending = listHooks();
                hasNewBackup = false;
            }
            if (pending.isEmpty()) {
                lastError = Optional.empty();
                return IDLE_INTERVAL;
            }
            name = pending.get(0);
            running = Optional.of(hooks.start(name));
            return POLL_INTERVAL;
        } catch (UnitException e) {
            String message = directory.resolve(name) + " failed, and is tried again every " + RETRY_DELAY.toMinutes()
                    + " minutes: " + e.getMessage();
            log.warn("{}", message);
            lastError = Optional.of(message);
            // It goes to the end of the list, so that the others do not wait for it forever.
            if (pending.remove(name)) {
                pending.add(name);
            }
            nextAttempt = time.after(RETRY_DELAY);
            return RETRY_DELAY;
        }
    }

    private List<String> listHooks() throws UnitException {
        try (Stream<Path> files = Files.list(directory)) {
            return new ArrayList<>(files.filter(BackupHooks::isHook)
                    .map(file -> String.valueOf(file.getFileName()))
                    .sorted()
                    .toList());
        } catch (NoSuchFileException e) {
            return new ArrayList<>();
        } catch (IOException e) {
            throw new UnitException("the directory cannot be read: " + e, e);
        }
    }

    /**
     * Judges a file by its mode, not by whether this agent may execute it: root runs the steps, and an executable that
     * contains a password may be closed to everybody else.
     */
    private static boolean isHook(Path file) {
        try {
            return Files.isRegularFile(file)
                    && Files.getPosixFilePermissions(file).contains(PosixFilePermission.OWNER_EXECUTE)
                    && !IGNORED_NAMES.matcher(file.toString()).find();
        } catch (IOException e) {
            return false;
        }
    }

    /** The last failure, in words for an operator; empty once all steps have succeeded. */
    Optional<String> lastError() {
        return lastError;
    }
}
