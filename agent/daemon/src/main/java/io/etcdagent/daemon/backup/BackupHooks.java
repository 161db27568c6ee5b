package io.etcdagent.daemon.backup;

import io.etcdagent.daemon.host.systemd.Hooks;
import io.etcdagent.daemon.host.systemd.Hooks.HookResult;
import io.etcdagent.daemon.host.systemd.Hooks.RunningHook;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Time;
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
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the hooks that copy backups to other storage. All executables in the directory run sequentially after each
 * backup and after each agent start, and a failed hook is retried until it succeeds. Hooks are not passed a file name.
 * Each hook copies all backups that it has not copied yet, so a late or repeated run is harmless.
 *
 * <p>Not thread-safe, except for {@link #lastError}.
 */
public final class BackupHooks {

    private static final Logger log = LoggerFactory.getLogger(BackupHooks.class);
    private static final Duration POLL_INTERVAL = Duration.ofSeconds(2);
    private static final Duration IDLE_INTERVAL = Duration.ofHours(1);
    private static final Duration RETRY_DELAY = Duration.ofMinutes(5);

    /** Matches the leftover files of editors and package managers, such as {@code foo~} and {@code foo.dpkg-old}. */
    private static final Pattern IGNORED_NAMES = Pattern.compile("~$|\\.(dpkg|ucf)-[a-z]+$|\\.rpm[a-z]+$");

    /** Longer than the 20 seconds that the hook's systemd unit allows between SIGTERM and SIGKILL. */
    private static final Duration STOP_TIMEOUT = Duration.ofSeconds(30);

    private final Path directory;
    private final Hooks hooks;
    private final Time time;

    /** Whether a backup was created since the hooks were last listed. */
    private boolean hasNewBackup = true;

    /** The hooks that have not succeeded since they were last listed. */
    private List<String> pending = new ArrayList<>();

    private @Nullable RunningHook running;
    private Deadline nextAttempt;
    private volatile @Nullable String lastError;

    public BackupHooks(Path directory, Hooks hooks, Time time) {
        this.directory = directory;
        this.hooks = hooks;
        this.time = time;
        this.nextAttempt = time.after(Duration.ZERO);
    }

    /** Schedules all hooks to run again after a new backup. */
    void scheduleAll() {
        hasNewBackup = true;
    }

    /** Checks the running hook or starts the next one, and returns the delay until the next call. */
    Duration poll() {
        // If no hook is running, the name is empty and the error message below names the directory instead.
        String name = running == null ? "" : running.name();
        try {
            if (running != null) {
                RunningHook hook = running;
                Optional<HookResult> result = hook.result();
                if (result.isEmpty()) {
                    return POLL_INTERVAL;
                }
                running = null;
                hook.stop(STOP_TIMEOUT);
                if (!result.get().succeeded()) {
                    throw new UnitException(result.get().message());
                }
                pending.remove(name);
                log.info("Backup hook {} succeeded", directory.resolve(name));
            }
            if (!nextAttempt.isExpired()) {
                return nextAttempt.remaining();
            }
            if (hasNewBackup) {
                pending = listHooks();
                hasNewBackup = false;
            }
            if (pending.isEmpty()) {
                lastError = null;
                return IDLE_INTERVAL;
            }
            name = pending.get(0);
            running = hooks.start(name);
            return POLL_INTERVAL;
        } catch (UnitException e) {
            String message = "Backup hook " + directory.resolve(name) + " failed (retrying every "
                    + RETRY_DELAY.toMinutes() + " min): " + e.getMessage();
            log.warn("{}", message);
            lastError = message;
            // Move the hook to the end of the queue, so that it does not starve the others.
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
            throw new UnitException("cannot list the directory: " + e, e);
        }
    }

    /**
     * Returns whether the file is a hook. Checks the file mode rather than the agent's own access, because hooks run as
     * root and may be accessible only to root if they contain a password.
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

    /** Returns the last failure, or empty once all hooks have succeeded. */
    Optional<String> lastError() {
        return Optional.ofNullable(lastError);
    }
}
