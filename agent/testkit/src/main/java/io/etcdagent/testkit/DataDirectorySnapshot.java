package io.etcdagent.testkit;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** Saves and restores a copy of a data directory, to simulate a disk rollback. etcd must be stopped for both. */
public record DataDirectorySnapshot(Path dataDirectory, Path copyDirectory) {

    public DataDirectorySnapshot(Path dataDirectory) {
        this(dataDirectory, dataDirectory.resolveSibling("data.old"));
    }

    /** Copies the data directory, replacing any previous copy. */
    public void save() {
        replace(copyDirectory, dataDirectory);
    }

    /** Replaces the data directory with the copy. */
    public void restore() {
        replace(dataDirectory, copyDirectory);
    }

    private static void replace(Path target, Path source) {
        if (Files.exists(target)) {
            FileTree.delete(target);
        }
        // WAL segments are 64 MB and mostly zeros.
        Commands.run(List.of("cp", "-a", "--sparse=always", source.toString(), target.toString()));
    }
}
