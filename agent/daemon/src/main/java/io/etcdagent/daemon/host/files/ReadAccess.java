package io.etcdagent.daemon.host.files;

import io.etcdagent.protocol.ShellWords;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;

/** Explains why the agent cannot read a file, and how to grant access. */
public final class ReadAccess {

    private static final int GROUP_OR_WORLD_WRITABLE = 0022;
    private static final String GRANT = "To grant access, install the acl package and run: setfacl -m u:";

    private ReadAccess() {}

    /**
     * Describes a permission error, including the file's owner and the commands that grant access. If a parent
     * directory is not searchable, describes that directory instead.
     */
    public static String describeDenial(Path file) {
        return describeDenial(file, System.getProperty("user.name", "?"));
    }

    static String describeDenial(Path file, String user) {
        Path absolute = file.toAbsolutePath();
        Path directory = Path.of("/");
        for (Path name : absolute) {
            if (!isControlledByRoot(directory) || Files.isSymbolicLink(directory.resolve(name))) {
                // A command that root runs on this path could be redirected to any other file.
                return "permission denied for user " + user + " (" + describeOwnership(absolute)
                        + "). Check where the path leads before you grant access: namei -l "
                        + ShellWords.quote(absolute);
            }
            if (!Files.isExecutable(directory)) {
                return "permission denied for user " + user + " on directory " + directory + " ("
                        + describeOwnership(directory) + "). " + GRANT + user + ":x " + ShellWords.quote(directory);
            }
            directory = directory.resolve(name);
        }
        return "permission denied for user " + user + " (" + describeOwnership(absolute) + "). " + GRANT + user + ":r "
                + ShellWords.quote(absolute);
    }

    private static boolean isControlledByRoot(Path directory) {
        try {
            return Files.getAttribute(directory, "unix:uid").equals(0)
                    && ((Integer) Files.getAttribute(directory, "unix:mode") & GROUP_OR_WORLD_WRITABLE) == 0;
        } catch (IOException e) {
            return false;
        }
    }

    /** Returns whether the file is world-readable, or false if its mode cannot be read. */
    public static boolean isWorldReadable(Path file) {
        try {
            return Files.getPosixFilePermissions(file).contains(PosixFilePermission.OTHERS_READ);
        } catch (IOException e) {
            return false;
        }
    }

    private static String describeOwnership(Path path) {
        try {
            PosixFileAttributes attributes = Files.readAttributes(path, PosixFileAttributes.class);
            return "owner " + attributes.owner().getName() + ":"
                    + attributes.group().getName() + ", mode "
                    + PosixFilePermissions.toString(attributes.permissions());
        } catch (IOException | UnsupportedOperationException e) {
            return "owner unknown";
        }
    }
}
