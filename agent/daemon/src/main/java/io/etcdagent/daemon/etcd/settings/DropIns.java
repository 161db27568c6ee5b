package io.etcdagent.daemon.etcd.settings;

import java.io.IOException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/**
 * Finds drop-ins that systemd has not loaded. Its NeedDaemonReload misses the first drop-in of a unit, because it looks only
 * into the directories that existed at the last reload.
 */
final class DropIns {

    /** Where an administrator puts them (systemd.unit(5)). A package reloads by itself. */
    private static final List<String> UNIT_DIRECTORIES = List.of("etc/systemd/system", "run/systemd/system");

    private DropIns() {}

    /**
     * Returns whether the unit has a drop-in that is not among its loaded files. Only the names are compared, because a
     * drop-in hides those of the same name in other directories.
     *
     * @param root the root directory, except in tests
     */
    static boolean hasUnloaded(Path root, String unit, List<Path> loadedFiles) {
        return UNIT_DIRECTORIES.stream()
                .anyMatch(directory -> hasUnloaded(root.resolve(directory).resolve(unit + ".d"), loadedFiles));
    }

    private static boolean hasUnloaded(Path directory, List<Path> loadedFiles) {
        if (!Files.isDirectory(directory)) {
            return false;
        }
        try (DirectoryStream<Path> files = Files.newDirectoryStream(directory, "[!.]*.conf")) {
            for (Path file : files) {
                // An empty file or a link to /dev/null only masks another.
                if (Files.isRegularFile(file)
                        && Files.size(file) > 0
                        && loadedFiles.stream().noneMatch(loaded -> loaded.endsWith(file.getFileName()))) {
                    return true;
                }
            }
            return false;
        } catch (IOException | DirectoryIteratorException e) {
            // Only root may read it, so systemd's own answer has to do.
            return false;
        }
    }
}
