package io.etcdagent.testkit;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/**
 * The data directory of an etcd, and a copy of it to which it can be rolled back. etcd must be down for both methods.
 */
public record DataDirectorySnapshot(Path dataDirectory, Path copyDirectory) {

    public DataDirectorySnapshot(Path dataDirectory) {
        this(dataDirectory, dataDirectory.resolveSibling("data-of-before"));
    }

    /** Makes a copy of the present state. It replaces an earlier copy. */
    public void save() {
        replace(copyDirectory, dataDirectory);
    }

    /** Replaces the data directory by the copy. */
    public void restore() {
        replace(dataDirectory, copyDirectory);
    }

    private static void replace(Path target, Path source) {
        if (Files.exists(target)) {
            FileTree.delete(target);
        }
        // Segments of the log are files of 64 MB that are mostly empty.
        Commands.run(List.of("cp", "-a", "--sparse=always", source.toString(), target.toString()));
    }
}
