package io.etcdagent.daemon.diagnosis;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Collection;
import java.util.Comparator;
import java.util.Optional;

/** The last change of a file that etcd depends on: of its content, owner or mode. */
record FileChange(Path file, Instant time) {

    /** The latest change of any of the files. Those that do not exist or cannot be inspected are skipped. */
    static Optional<FileChange> latest(Collection<Path> files) {
        return files.stream().flatMap(file -> of(file).stream()).max(Comparator.comparing(FileChange::time));
    }

    private static Optional<FileChange> of(Path file) {
        try {
            // Unlike the modification time, this is not preserved by a copy or by a package manager.
            return Optional.of(new FileChange(file, ((FileTime) Files.getAttribute(file, "unix:ctime")).toInstant()));
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    String describe() {
        return file + " changed at " + time.truncatedTo(ChronoUnit.SECONDS) + ", after etcd exited.";
    }
}
