package io.etcdagent.daemon.storage;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;

/**
 * Notices that etcd's data directory was replaced while the agent runs. systemd mounts the {@code ReadWritePaths=} of a
 * service when it starts (systemd.exec(5)). Such a mount belongs to the old directory, so the agent cannot write to the
 * new one until it is restarted.
 */
public final class OpenedDirectory {

    private final List<Path> opened;

    private OpenedDirectory(List<Path> opened) {
        this.opened = opened;
    }

    /**
     * Remembers which directories are writable now. One that exists and is not writable now never was for this agent,
     * so it is never reported.
     */
    public static OpenedDirectory now(Path dataDirectory) {
        return new OpenedDirectory(Stream.of(AtomicFile.directoryOf(dataDirectory), dataDirectory)
                .filter(path -> !Files.exists(path) || isOpened(path))
                .toList());
    }

    /** Whether the agent can no longer write to the data, but could after a restart. */
    public boolean wasReplaced() {
        List<Path> there = opened.stream().filter(Files::exists).toList();
        return !there.isEmpty() && there.stream().noneMatch(OpenedDirectory::isOpened);
    }

    /** Whether the directory is mounted for the agent. Also true if that is not known, so that nothing is reported. */
    private static boolean isOpened(Path path) {
        try {
            return DataDirectory.isMountPoint(path.toRealPath(), DataDirectory.MOUNTS);
        } catch (IOException e) {
            return true;
        }
    }
}
