package io.etcdagent.daemon.host.files;

import java.io.IOException;
import java.nio.file.FileSystemLoopException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** Follows a path like the kernel does (path_resolution(7)). */
public final class PathLookup {

    private static final int MAX_ENTRIES = 1000;

    private PathLookup() {}

    /** Returns the path and all directories and symbolic links that it depends on. They need not exist. */
    public static List<Path> entries(Path path) throws IOException {
        List<Path> entries = new ArrayList<>();
        addEntries(path.toAbsolutePath(), entries);
        return entries;
    }

    private static void addEntries(Path path, List<Path> entries) throws IOException {
        if (entries.size() > MAX_ENTRIES) {
            throw new FileSystemLoopException(path.toString());
        }
        for (Path prefix = path; prefix != null; prefix = prefix.getParent()) {
            entries.add(prefix);
            if (Files.isSymbolicLink(prefix)) {
                addEntries(prefix.resolveSibling(Files.readSymbolicLink(prefix)), entries);
            }
        }
    }
}
