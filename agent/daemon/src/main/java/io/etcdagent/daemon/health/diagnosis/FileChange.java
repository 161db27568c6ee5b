package io.etcdagent.daemon.health.diagnosis;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Collection;
import java.util.Comparator;
import java.util.Optional;

/** The last change to the content, owner or mode of a file that etcd depends on. */
record FileChange(Path file, Instant time) {

    /** Returns the latest change among the files, skipping those that are missing or inaccessible. */
    static Optional<FileChange> latest(Collection<Path> files) {
        return files.stream().flatMap(file -> of(file).stream()).max(Comparator.comparing(FileChange::time));
    }

    private static Optional<FileChange> of(Path file) {
        try {
            // Unlike the mtime, the ctime is not preserved by a copy or a package manager.
            return Optional.of(new FileChange(file, ((FileTime) Files.getAttribute(file, "unix:ctime")).toInstant()));
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    String describe() {
        return file + " changed at " + time.truncatedTo(ChronoUnit.SECONDS) + ", after etcd exited.";
    }
}
