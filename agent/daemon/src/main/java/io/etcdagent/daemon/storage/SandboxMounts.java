package io.etcdagent.daemon.storage;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;

/**
 * Detects that etcd's data directory was replaced while the agent was running. systemd mounts the {@code
 * ReadWritePaths=} of a service at startup (systemd.exec(5)). Those mounts refer to the old directory, so the agent
 * cannot write to the new one until it restarts.
 */
public final class SandboxMounts {

    private final List<Path> writablePaths;

    private SandboxMounts(List<Path> writablePaths) {
        this.writablePaths = writablePaths;
    }

    /**
     * Records the data directory and its parent, if they are mounted writable in the sandbox or do not exist yet.
     * Directories that are already read-only are ignored.
     */
    public static SandboxMounts capture(Path dataDirectory) {
        return new SandboxMounts(Stream.of(AtomicFile.requireParent(dataDirectory), dataDirectory)
                .filter(path -> !Files.exists(path) || isMounted(path))
                .toList());
    }

    /** Returns whether the agent has lost write access to the data and would regain it by restarting. */
    public boolean wasReplaced() {
        List<Path> existing = writablePaths.stream().filter(Files::exists).toList();
        return !existing.isEmpty() && existing.stream().noneMatch(SandboxMounts::isMounted);
    }

    /** Returns whether the directory is mounted in the sandbox. Returns true on error, to avoid a false report. */
    private static boolean isMounted(Path path) {
        try {
            return MountTable.of(path).isMountPoint(path.toRealPath());
        } catch (IOException e) {
            return true;
        }
    }
}
