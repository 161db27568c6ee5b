package io.etcdagent.daemon.backup;

import io.etcdagent.daemon.host.systemd.Hooks;
import io.etcdagent.daemon.host.systemd.Hooks.HookResult;
import io.etcdagent.daemon.host.systemd.Hooks.RunningHook;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.protocol.Durations;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the hooks in the directory after each backup and after each agent start. Those that copy backups to other storage
 * run in sequence, and the rehearsal, which can take long, beside them. A failed hook is retried until it succeeds, and
 * delays no other. Hooks are not passed a file name. Each copies all backups that it has not copied yet, so a late or
 * repeated run is harmless.
 *
 * <p>Not thread-safe, except for {@link #lastError}.
 */
public final class BackupHooks {

    private static final Logger log = LoggerFactory.getLogger(BackupHooks.class);
    private static final Duration POLL_INTERVAL = Duration.ofSeconds(2);
    private static final Duration FOREIGN_RUN_INTERVAL = Duration.ofSeconds(10);
    private static final Duration IDLE_INTERVAL = Duration.ofHours(1);
    private static final Duration RETRY_DELAY = Duration.ofMinutes(5);

    /** Matches the leftover files of editors and package managers, such as {@code foo~} and {@code foo.dpkg-old}. */
    private static final Pattern IGNORED_NAMES = Pattern.compile("~$|\\.(dpkg|ucf)-[a-z]+$|\\.rpm[a-z]+$");

    /** How long to wait for a hook to stop. Exceeds the 20 seconds that its unit allows between SIGTERM and SIGKILL. */
    private static final Duration STOP_TIMEOUT = Duration.ofSeconds(30);

    private static final String REHEARSAL = "rehearsal";

    private final Path directory;
    private final Hooks hooks;
    private final Time time;

    /** Whether a backup was created since the hooks were last listed. */
    private boolean hasNewBackup = true;

    /** Whether the last list had a hook besides the rehearsal. */
    private boolean hasCopyHooks;

    /** The hooks that have to run, with the earliest time for that. */
    private final SortedMap<String, Deadline> pending = new TreeMap<>();

    private final Map<String, RunningHook> running = new TreeMap<>();

    /** The last failure of each hook that has not succeeded since. The empty name stands for the directory. */
    private final Map<String, String> errors = new ConcurrentSkipListMap<>();

    public BackupHooks(Path directory, Hooks hooks, Time time) {
        this.directory = directory;
        this.hooks = hooks;
        this.time = time;
    }

    /** Schedules all hooks to run again after a new backup. */
    void scheduleAll() {
        hasNewBackup = true;
    }

    /** Checks the running hooks and starts those that are due. Returns the delay until the next call. */
    Duration poll() {
        List.copyOf(running.keySet()).forEach(this::collect);
        if (hasNewBackup) {
            schedule();
        }
        for (String name : List.copyOf(pending.keySet())) {
            boolean queued =
                    running.keySet().stream().anyMatch(other -> other.equals(REHEARSAL) == name.equals(REHEARSAL));
            if (!queued && Objects.requireNonNull(pending.get(name)).isExpired()) {
                start(name);
            }
        }
        return running.isEmpty()
                ? pending.values().stream()
                        .map(Deadline::remaining)
                        .min(Comparator.naturalOrder())
                        .orElse(hasNewBackup ? RETRY_DELAY : IDLE_INTERVAL)
                : POLL_INTERVAL;
    }

    private void schedule() {
        try {
            List<String> names = listHooks();
            hasCopyHooks = names.stream().anyMatch(name -> !name.equals(REHEARSAL));
            pending.keySet().retainAll(names);
            errors.keySet().retainAll(names);
            names.forEach(name -> pending.putIfAbsent(name, time.after(Duration.ZERO)));
            hasNewBackup = false;
        } catch (UnitException e) {
            report("", e);
        }
    }

    private void start(String name) {
        pending.remove(name);
        try {
            // An operator may have removed or disabled a hook that keeps failing.
            if (!isHook(directory.resolve(name))) {
                errors.remove(name);
                hasCopyHooks &= name.equals(REHEARSAL);
            } else if (hooks.isRunning(name)) {
                // That run is an earlier agent's, and may have missed the latest backup.
                pending.put(name, time.after(FOREIGN_RUN_INTERVAL));
            } else {
                running.put(name, hooks.start(name));
            }
        } catch (UnitException e) {
            retryLater(name, e);
        }
    }

    private void collect(String name) {
        RunningHook hook = Objects.requireNonNull(running.get(name));
        try {
            Optional<HookResult> result = hook.result();
            if (result.isEmpty()) {
                return;
            }
            hook.stop(STOP_TIMEOUT);
            if (!result.get().succeeded()) {
                Optional<String> cause =
                        name.equals(REHEARSAL) ? hooks.readRehearsalResult("failed") : Optional.empty();
                throw new UnitException(
                        cause.map(text -> text + ": ").orElse("") + result.get().message());
            }
            errors.remove(name);
            log.info("Backup hook {} succeeded", directory.resolve(name));
        } catch (UnitException e) {
            retryLater(name, e);
        }
        running.remove(name);
    }

    private void retryLater(String name, UnitException cause) {
        report(name, cause);
        pending.put(name, time.after(RETRY_DELAY));
    }

    private void report(String name, UnitException cause) {
        String message = "Backup hook " + directory.resolve(name) + " failed (retrying every "
                + Durations.format(RETRY_DELAY) + "): " + cause.getMessage();
        if (!message.equals(errors.put(name, message))) {
            log.warn("{}", message);
        }
    }

    private List<String> listHooks() throws UnitException {
        try (Stream<Path> files = Files.list(directory)) {
            return files.filter(BackupHooks::isHook)
                    .map(file -> String.valueOf(file.getFileName()))
                    .sorted()
                    .toList();
        } catch (NoSuchFileException e) {
            return List.of();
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

    /** Returns whether there are hooks that copy, and all have succeeded in a run that began after the latest backup. */
    boolean haveCopiedAll() {
        return hasCopyHooks
                && !hasNewBackup
                && Stream.concat(pending.keySet().stream(), running.keySet().stream())
                        .allMatch(REHEARSAL::equals);
    }

    /** Returns the name of the backup of the last successful rehearsal. */
    Optional<String> findRehearsed() {
        return hooks.readRehearsalResult("done").map(line -> line.split(" ", 2)[0]);
    }

    /** Returns the last failure of a hook, or empty once all hooks have succeeded. */
    Optional<String> lastError() {
        return errors.values().stream().findFirst();
    }
}
