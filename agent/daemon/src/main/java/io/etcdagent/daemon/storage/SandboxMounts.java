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
public final class SandboxMounts {

    private final List<Path> writablePaths;

    private SandboxMounts(List<Path> writablePaths) {
        this.writablePaths = writablePaths;
    }

    /**
     * Remembers which directories are writable now. One that exists and is not writable now never was for this agent,
     * so it is never reported.
     */
    public static SandboxMounts capture(Path dataDirectory) {
        return new SandboxMounts(Stream.of(AtomicFile.requireParent(dataDirectory), dataDirectory)
                .filter(path -> !Files.exists(path) || isMounted(path))
                .toList());
    }

    /** Whether the agent can no longer write to the data, but could after a restart. */
    public boolean wasReplaced() {
        List<Path> existing = writablePaths.stream().filter(Files::exists).toList();
        return !existing.isEmpty() && existing.stream().noneMatch(SandboxMounts::isMounted);
    }

    /** Whether the directory is mounted for the agent. Also true if that is not known, so that nothing is reported. */
    private static boolean isMounted(Path path) {
        try {
            return DataDirectory.isMountPoint(path.toRealPath(), DataDirectory.MOUNTS);
        } catch (IOException e) {
            return true;
        }
    }
}
