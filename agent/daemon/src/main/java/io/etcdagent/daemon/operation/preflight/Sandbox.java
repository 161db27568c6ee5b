package io.etcdagent.daemon.operation.preflight;

import io.etcdagent.daemon.host.files.MountTable;
import io.etcdagent.daemon.host.files.PathLookup;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/**
 * Tells where this process does not see what etcd sees.
 *
 * @param directories those whose contents may be hidden. A drop-in for the agent's unit can expose any part of them
 */
record Sandbox(List<Path> directories) {

    /** The directory of systemd's credentials, which only the unit that loads them can see (LoadCredential=). */
    private static final Path CREDENTIALS = Path.of("/run/credentials");

    /**
     * Returns whether the sandbox may be hiding a path or the target of a link in it. A path is not hidden if its
     * top-level directory under the sandboxed one is visible, unless that is only the agent's private copy.
     */
    boolean hides(Path path) {
        List<Path> entries = lookUp(path);
        return entries.stream()
                        .filter(entry -> entry.startsWith(CREDENTIALS) || isDirectlyInSandbox(entry))
                        .anyMatch(entry -> !Files.exists(entry))
                || (entries.stream().anyMatch(this::isDirectlyInSandbox) && isPrivateCopy(path));
    }

    /** Returns the sandboxed directory that a path leads into, whether or not this process can see into it. */
    Optional<Path> findDirectory(Path path) {
        return lookUp(path).stream()
                .filter(this::isDirectlyInSandbox)
                .findFirst()
                .map(Path::getParent);
    }

    private boolean isDirectlyInSandbox(Path entry) {
        return directories.stream().anyMatch(directory -> directory.equals(entry.getParent()));
    }

    private static List<Path> lookUp(Path path) {
        try {
            return PathLookup.entries(path).stream().map(Path::normalize).toList();
        } catch (IOException e) {
            // A loop of links fails in the same way for etcd.
            return List.of();
        }
    }

    private static boolean isPrivateCopy(Path path) {
        try {
            Path existing = path.toAbsolutePath();
            while (!Files.exists(existing) && existing.getParent() != null) {
                existing = existing.getParent();
            }
            return MountTable.of(path).isInPrivateTmp(existing.toRealPath());
        } catch (IOException e) {
            // Without /proc, there is no systemd either.
            return false;
        }
    }
}
