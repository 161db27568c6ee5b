package io.etcdagent.daemon.tls;

import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.protocol.tls.TlsFilesException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.LongSupplier;
import org.slf4j.Logger;

/**
 * An object that is made from files, and made again when the files are renewed while the agent runs. Nothing watches
 * the files. Callers run {@link #reloadIfChanged} before they use the object, which checks the files every few seconds at most.
 * New files are used as soon as all of them fit together. Until then the old ones stay in use, because a renewal may
 * write one file after the other.
 *
 * <p>If the files cannot be used at the start, they are tried again in the same way.
 *
 * @param <T> what is made from the files
 */
public final class FileReloader<T> {

    /** Much shorter than the time between two health checks, which notice a renewal in any case. */
    private static final Duration CHECK_INTERVAL = Duration.ofSeconds(2);

    private final String name;
    private final List<Path> files;
    private final Loader<T> loader;
    private final Logger log;
    private final LongSupplier nanoClock;

    private final ReentrantLock checkLock = new ReentrantLock();
    // Guarded by checking: the state of the files when they were last read.
    private List<String> loadedVersions = List.of();
    private volatile Deadline nextCheck;
    private volatile State<T> state = new State<>(0, Optional.empty(), Optional.empty());

    /** Reads the files. */
    @FunctionalInterface
    public interface Loader<T> {
        /**
         * Makes the object from the files as they are now.
         *
         * @throws TlsFilesException if a file cannot be used, or if the files do not fit together
         */
        T load() throws TlsFilesException;
    }

    private record State<T>(long generation, Optional<T> latest, Optional<String> error) {}

    /**
     * Reads the files. If they cannot be used, {@link #error} says why.
     *
     * @param name names all the files, at the beginning of a log message
     * @param files the best known one first
     * @param log gets a message about each change and each new fault, but not about the first reading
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

    /** The object in use; empty if there have never been usable files. Never reads files, and never blocks. */
    public Optional<T> latest() {
        return state.latest();
    }

    /** A number that changes with the object in use. */
    public long generation() {
        return state.generation();
    }

    /** Why the current files are not used, with the remedy; empty if they are used. */
    public Optional<String> error() {
        return state.error();
    }

    /** Checks the files if a check is due, and reads them if they have changed. */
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
                log.info("{} have changed ({}); the new ones are in use now.", name, files.get(0));
            } else if (current.error().isPresent() && !current.error().equals(previous.error())) {
                log.warn(
                        "{} have changed and cannot be used: {}. {}",
                        name,
                        current.error().get(),
                        current.latest().isPresent()
                                ? "The old ones stay in use until they can."
                                : "They are tried again.");
            }
        } finally {
            checkLock.unlock();
        }
    }

    private void load() {
        List<String> versions = currentVersions();
        // Faulty files are tried again even if they look unchanged: they may have been made readable.
        if (versions.equals(loadedVersions) && state.error().isEmpty()) {
            return;
        }
        try {
            T loaded = loader.load();
            // If the files have changed meanwhile, this may be a mix of old and new ones. The next check reads them
            // again.
            if (currentVersions().equals(versions)) {
                loadedVersions = versions;
                state = new State<>(state.generation() + 1, Optional.of(loaded), Optional.empty());
            }
        } catch (TlsFilesException e) {
            loadedVersions = versions;
            state = new State<>(state.generation(), state.latest(), Optional.of(String.valueOf(e.getMessage())));
        }
    }

    private List<String> currentVersions() {
        return files.stream().map(FileReloader::fileVersion).toList();
    }

    /**
     * Identifies a version of a file without reading it. It changes if the file is written, or replaced by another one.
     */
    private static String fileVersion(Path file) {
        try {
            BasicFileAttributes attributes = Files.readAttributes(file, BasicFileAttributes.class);
            return attributes.fileKey() + " " + attributes.size() + " " + attributes.lastModifiedTime();
        } catch (IOException e) {
            return "not seen";
        }
    }
}
