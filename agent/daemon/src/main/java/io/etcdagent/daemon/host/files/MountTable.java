package io.etcdagent.daemon.host.files;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Reads a mount table in the format of {@code /proc/PID/mountinfo} (proc(5)). Paths must not contain symbolic links. */
public final class MountTable {

    private static final Pattern OCTAL_ESCAPE = Pattern.compile("\\\\([0-7]{3})");

    /** Part of the name of the directories that systemd creates in the host's /tmp and /var/tmp for a service. */
    private static final String PRIVATE_TMP_PREFIX = "/systemd-private-";

    /**
     * One line of the table.
     *
     * @param root the directory that is mounted, relative to its own file system
     */
    private record Mount(String device, String root, String mountPoint) {

        /** Returns whether this mount shows what the other one already shows there, as the mounts of a sandbox do. */
        boolean repeats(Mount other) {
            String parent = other.mountPoint.equals("/") ? "" : other.mountPoint;
            return device.equals(other.device)
                    && mountPoint.startsWith(parent + "/")
                    && root.equals((other.root.equals("/") ? "" : other.root) + mountPoint.substring(parent.length()));
        }

        boolean contains(Path path) {
            return mountPoint.equals("/") || (path + "/").startsWith(mountPoint + "/");
        }
    }

    private final Path file;

    MountTable(Path file) {
        this.file = file;
    }

    /** Returns the mount table of this process, in the file system of the given path. */
    public static MountTable of(Path path) {
        return new MountTable(path.getFileSystem().getPath("/proc/self/mountinfo"));
    }

    /** Returns the host's mount points, with parents first. The result is the same inside and outside a sandbox. */
    List<String> volumes() throws IOException {
        List<Mount> mounts = read();
        return mounts.stream()
                .filter(mount -> mounts.stream().noneMatch(mount::repeats))
                .map(Mount::mountPoint)
                .distinct()
                .sorted()
                .toList();
    }

    /** Returns whether the directory is a mount point and thus cannot be renamed. */
    boolean isMountPoint(Path directory) throws IOException {
        return read().stream().anyMatch(mount -> mount.mountPoint().equals(directory.toString()));
    }

    /**
     * Returns whether the path is in a temporary directory that systemd deletes when the service stops ({@code
     * PrivateTmp=} in systemd.exec(5)).
     */
    public boolean isInPrivateTmp(Path path) throws IOException {
        // The sort is stable, and a later mount hides an earlier one at the same mount point.
        return read().stream()
                .filter(mount -> mount.contains(path))
                .sorted(Comparator.comparingInt(mount -> mount.mountPoint().length()))
                .reduce((hidden, visible) -> visible)
                .map(mount -> mount.root().contains(PRIVATE_TMP_PREFIX))
                .orElse(false);
    }

    private List<Mount> read() throws IOException {
        // Unlike readAllLines, this tolerates a mount point whose name is not UTF-8.
        return new String(Files.readAllBytes(file), StandardCharsets.UTF_8)
                .lines()
                .map(line -> line.split(" ", 6))
                .filter(fields -> fields.length > 5)
                .map(fields -> new Mount(fields[2], unescape(fields[3]), unescape(fields[4])))
                .toList();
    }

    private static String unescape(String field) {
        return OCTAL_ESCAPE
                .matcher(field)
                .replaceAll(
                        octal -> Matcher.quoteReplacement(String.valueOf((char) Integer.parseInt(octal.group(1), 8))));
    }
}
