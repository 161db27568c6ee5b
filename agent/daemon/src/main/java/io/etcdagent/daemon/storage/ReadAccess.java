package io.etcdagent.daemon.storage;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;

/** Explains to operators why the agent's user may not read a file, and which commands grant it access. */
public final class ReadAccess {

    private ReadAccess() {}

    /**
     * Says who may not read the file, who owns it, and what to do. If a directory on the way to it is closed, says the
     * same about that directory.
     *
     * @param file a file that could not be opened for lack of permission
     */
    public static String describeDenial(Path file) {
        return describeDenial(file, System.getProperty("user.name", "?"));
    }

    static String describeDenial(Path file, String user) {
        Path absolute = file.toAbsolutePath();
        Path directory = Path.of("/");
        for (Path name : absolute) {
            if (Files.isDirectory(directory) && !Files.isExecutable(directory)) {
                return "the agent's user " + user + " may not enter " + directory + " (" + describeOwnership(directory)
                        + "); grant it with: setfacl -m u:" + user + ":x " + directory + " (and -m u:" + user + ":r "
                        + absolute + " if that is closed too)";
            }
            directory = directory.resolve(name);
        }
        return "the agent's user " + user + " may not read it (" + describeOwnership(absolute)
                + "); grant it with: chgrp " + user + " " + absolute + " && chmod g+r " + absolute
                + ", or: setfacl -m u:" + user + ":r " + absolute;
    }

    /** Whether the file's mode lets everybody read it. False if the mode is not known. */
    public static boolean isWorldReadable(Path file) {
        try {
            return Files.getPosixFilePermissions(file).contains(PosixFilePermission.OTHERS_READ);
        } catch (IOException e) {
            return false;
        }
    }

    /**
     * The effective user id of this process, from proc_pid_status(5). The owner of {@code /proc/self} would not do: it
     * is root for a process that may not be dumped.
     */
    public static int effectiveUid() throws IOException {
        return Files.readAllLines(Path.of("/proc/self/status"), StandardCharsets.ISO_8859_1).stream()
                .filter(line -> line.startsWith("Uid:"))
                .findFirst()
                .map(line -> Integer.parseUnsignedInt(line.split("\\s+", -1)[2]))
                .orElseThrow(() -> new IOException("/proc/self/status names no user"));
    }

    private static String describeOwnership(Path path) {
        try {
            PosixFileAttributes attributes = Files.readAttributes(path, PosixFileAttributes.class);
            return "it belongs to " + attributes.owner().getName() + ":"
                    + attributes.group().getName() + ", mode "
                    + PosixFilePermissions.toString(attributes.permissions());
        } catch (IOException | UnsupportedOperationException e) {
            return "its owner is not known";
        }
    }
}
