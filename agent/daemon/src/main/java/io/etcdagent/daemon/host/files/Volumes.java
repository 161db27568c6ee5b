package io.etcdagent.daemon.host.files;

import io.etcdagent.protocol.Action.Shell;
import io.etcdagent.protocol.ShellWords;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.BooleanSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Remembers the mount points above some directories, so that a volume that is not mounted is not mistaken for missing
 * files. The device is irrelevant: a new disk at the same mount point counts as mounted.
 *
 * <p>Each line of the file has a directory, a tab and a mount point, so a line is void once another directory is
 * configured. Only one thread may write the file.
 */
public final class Volumes {

    /** The purpose of a step with {@link #forget}. */
    public static final String FORGET = "Only if that volume is no longer to be used";

    private static final Logger log = LoggerFactory.getLogger(Volumes.class);

    private final AtomicFile file;

    private Volumes(Path file) {
        this.file = new AtomicFile(file);
    }

    /** Returns the volumes of etcd's data and WAL directories. */
    public static Volumes ofData(Path stateDirectory) {
        return new Volumes(stateDirectory.resolve("data-volumes"));
    }

    public static Volumes ofBackups(Path stateDirectory) {
        return new Volumes(stateDirectory.resolve("backup-volumes"));
    }

    /**
     * Saves the current mount points. Does nothing unless all directories exist.
     *
     * @param canForget asked if a remembered volume is missing
     */
    public void remember(List<Path> directories, BooleanSupplier canForget) {
        try {
            List<String> mountPoints = MountTable.of(file.path()).volumes();
            StringBuilder lines = new StringBuilder();
            for (Path directory : directories) {
                above(directory, mountPoints).forEach(mountPoint -> lines.append(directory + "\t" + mountPoint + "\n"));
            }
            if (!file.read().orElse("").contentEquals(lines)
                    && (findMissing(directories, mountPoints).isEmpty() || canForget.getAsBoolean())) {
                file.write(lines.toString());
            }
        } catch (IOException e) {
            log.debug("Cannot save the mount points of {}: {}", directories, e.toString());
        }
    }

    /** Returns the mount points above the directories, except the root. A directory that does not exist has none. */
    public static List<String> findMountPoints(List<Path> directories) throws IOException {
        Set<String> found = new TreeSet<>();
        for (Path directory : directories) {
            if (Files.exists(directory)) {
                found.addAll(above(directory, MountTable.of(directory).volumes()));
            }
        }
        return List.copyOf(found);
    }

    private static List<String> above(Path directory, List<String> mountPoints) throws IOException {
        String realPath = directory.toRealPath() + "/";
        return mountPoints.stream()
                .filter(mountPoint -> realPath.startsWith(mountPoint + "/"))
                .toList();
    }

    /** Returns the outermost mount point that one of the directories is known to have lost. */
    public Optional<String> findMissing(List<Path> directories) {
        try {
            return findMissing(directories, MountTable.of(file.path()).volumes());
        } catch (IOException e) {
            log.debug("Cannot check the mount points of {}: {}", directories, e.toString());
            return Optional.empty();
        }
    }

    private Optional<String> findMissing(List<Path> directories, List<String> mountPoints) throws IOException {
        return file.read().stream()
                .flatMap(String::lines)
                .filter(line -> directories.stream().anyMatch(directory -> line.startsWith(directory + "\t")))
                .map(line -> line.substring(line.lastIndexOf('\t') + 1))
                .filter(mountPoint -> !mountPoints.contains(mountPoint))
                .findFirst();
    }

    /** Returns the step with which the operator gives up a missing volume. */
    public Shell forget() {
        return new Shell("rm " + ShellWords.quote(file.path()));
    }
}
