package io.etcdagent.daemon.host.certificates;

import io.etcdagent.daemon.host.files.Fingerprint;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.protocol.tls.TlsFilesException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.LongSupplier;
import org.slf4j.Logger;

/**
 * Holds an object loaded from files, and reloads it when the files change. There is no background watcher: callers
 * invoke {@link #reloadIfChanged} before each use, which checks at most every few seconds. A renewal may replace the
 * files one at a time, so the previous object stays in use until the new files are consistent. A failed initial load is
 * retried in the same way.
 *
 * @param <T> the type of the loaded object
 */
public final class FileReloader<T> {

    /** The least time between checks of the files. It is short enough for every health check to see a renewal. */
    private static final Duration CHECK_INTERVAL = Duration.ofSeconds(2);

    private final String name;
    private final List<Path> files;
    private final Loader<T> loader;
    private final Logger log;
    private final LongSupplier nanoClock;

    private final ReentrantLock checkLock = new ReentrantLock();
    // Guarded by checkLock.
    private List<Fingerprint> loadedVersions = List.of();
    private volatile Deadline nextCheck;
    private volatile State<T> state = new State<>(0, Optional.empty(), Optional.empty());

    /** Loads the object from the files. */
    @FunctionalInterface
    public interface Loader<T> {
        /**
         * Reads the current contents of the files.
         *
         * @throws TlsFilesException if a file is unusable or the files do not match
         */
        T load() throws TlsFilesException;
    }

    private record State<T>(long generation, Optional<T> latest, Optional<String> error) {}

    /**
     * Performs the initial load. A failure is reported through {@link #error}.
     *
     * @param name describes the files in log messages, such as "etcd client TLS files"
     * @param files the files to monitor; the first one is named in log messages
     * @param log receives a message for each reload and each new error, but not for the initial load
     */
    public FileReloader(String name, List<Path> files, Loader<T> loader, Logger log, LongSupplier nanoClock) {
        this.name = name;
        this.files = files;
        this.loader = loader;
        this.log = log;
        this.nanoClock = nanoClock;
        this.nextCheck = Deadline.after(CHECK_INTERVAL, nanoClock);
        load();
    }

    /** Returns the current object, or empty if no load has succeeded. Never blocks. */
    public Optional<T> latest() {
        return state.latest();
    }

    /** Returns a counter that increases with each successful load. */
    public long generation() {
        return state.generation();
    }

    /** Returns the reason why the files on disk could not be loaded, or empty if they are in use. */
    public Optional<String> error() {
        return state.error();
    }

    /** Reloads the files if the check interval has elapsed and they have changed. */
    public void reloadIfChanged() {
        if (!nextCheck.isExpired() || !checkLock.tryLock()) {
            return;
        }
        try {
            nextCheck = Deadline.after(CHECK_INTERVAL, nanoClock);
            State<T> previous = state;
            load();
            State<T> current = state;
            if (current.generation() != previous.generation()) {
                log.info("Reloaded {} ({})", name, files.get(0));
            } else if (current.error().isPresent() && !current.error().equals(previous.error())) {
                log.warn(
                        "Cannot reload {}: {}. {}",
                        name,
                        current.error().get(),
                        current.latest().isPresent() ? "Keeping the previous certificates." : "Will retry.");
            }
        } finally {
            checkLock.unlock();
        }
    }

    private void load() {
        List<Fingerprint> versions = currentVersions();
        // After an error, retry even if the files look unchanged: their permissions may have been fixed.
        if (versions.equals(loadedVersions) && state.error().isEmpty()) {
            return;
        }
        try {
            T loaded = loader.load();
            // If the files changed during the load, the result may mix old and new ones. Retry on the next check.
            if (currentVersions().equals(versions)) {
                loadedVersions = versions;
                state = new State<>(state.generation() + 1, Optional.of(loaded), Optional.empty());
            }
        } catch (TlsFilesException e) {
            loadedVersions = versions;
            state = new State<>(state.generation(), state.latest(), Optional.of(String.valueOf(e.getMessage())));
        }
    }

    private List<Fingerprint> currentVersions() {
        return files.stream().map(Fingerprint::of).toList();
    }
}
