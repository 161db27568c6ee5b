package io.etcdagent.daemon.health.diagnosis;

import io.etcdagent.daemon.host.files.Fingerprint;
import java.nio.file.Path;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Collection;
import java.util.Comparator;
import java.util.Optional;

/** The last change to the content, owner or mode of a file that etcd depends on. */
record FileChange(Path file, Instant time) {

    /** Returns the latest change among the files, skipping those that are missing or inaccessible. */
    static Optional<FileChange> latest(Collection<Path> files) {
        // Unlike the mtime, the ctime is not preserved by a copy or a package manager.
        return files.stream()
                .map(Fingerprint::of)
                .filter(found -> !found.attributes().isEmpty())
                .max(Comparator.comparing(Fingerprint::changeTime))
                .map(found -> new FileChange(found.file(), found.changeTime().toInstant()));
    }

    String describe() {
        return file + " changed at " + time.truncatedTo(ChronoUnit.SECONDS) + ", after etcd exited.";
    }
}
