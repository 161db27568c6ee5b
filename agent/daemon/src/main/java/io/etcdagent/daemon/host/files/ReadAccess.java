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

    private static final String CREDENTIALS = "/run/credentials";
    private static final int GROUP_OR_WORLD_WRITABLE = 0022;

    /**
     * A permission error. Neither part has a final period.
     *
     * @param remedy ends with a command
     */
    public record Denial(String reason, String remedy) {
        String describe() {
            return reason + ". " + remedy;
        }
    }

    private ReadAccess() {}

    /** Returns the result of {@link #explainDenial(Path)} on one line. */
    public static String describeDenial(Path file) {
        return explainDenial(file).describe();
    }

    /**
     * Explains a permission error, with the file's owner and the command that grants access. If a parent directory is
     * not searchable, describes that directory instead.
     */
    public static Denial explainDenial(Path file) {
        String user = System.getProperty("user.name", "?");
        // An ACL is preferred, because an upgrade of etcd's package may reset the group.
        return explainDenial(
                file, user, !Files.exists(Path.of("/usr/bin/setfacl")) && hasGroup(Path.of("/proc/self"), user));
    }

    /**
     * Explains a permission error of the given user.
     *
     * @param useGroup whether to grant access through the user's own group, where that takes it from nobody
     */
    static Denial explainDenial(Path file, String user, boolean useGroup) {
        String denied = "permission denied for user " + user;
        Path absolute = file.toAbsolutePath();
        if (absolute.startsWith(CREDENTIALS)) {
            return new Denial(
                    "systemd shows the credentials of a unit to no other service",
                    "In /etc/default/etcd-agent, set ETCD_AGENT_CACERT, ETCD_AGENT_CERT and ETCD_AGENT_KEY to files that "
                            + user + " can read. Then run 'systemctl restart etcd-agent'");
        }
        String reason = denied + " (" + describeOwnership(absolute) + ")";
        Path directory = Path.of("/");
        for (Path name : absolute) {
            if (!isControlledByRoot(directory) || Files.isSymbolicLink(directory.resolve(name))) {
                // A command that root runs on this path could be redirected to any other file.
                return new Denial(
                        reason,
                        "Check where the path leads before you grant access, with 'namei -l "
                                + ShellWords.quote(absolute) + "'");
            }
            if (!Files.isExecutable(directory)) {
                return new Denial(
                        denied + " on directory " + directory + " (" + describeOwnership(directory) + ")",
                        grant(directory, "x", user, useGroup));
            }
            directory = directory.resolve(name);
        }
        return new Denial(reason, grant(absolute, Files.isDirectory(absolute) ? "rx" : "r", user, useGroup));
    }

    private static String grant(Path path, String permissions, String user, boolean useGroup) {
        String quoted = ShellWords.quote(path);
        return useGroup && path.normalize().startsWith("/etc") && isControlledByRoot(path) && hasGroup(path, "root")
                ? "To grant access, run 'chgrp " + user + " " + quoted + " && chmod g+" + permissions + " " + quoted
                        + "'"
                : "To grant access, install the acl package and run 'setfacl -m u:" + user + ":" + permissions + " "
                        + quoted + "'";
    }

    private static boolean hasGroup(Path path, String group) {
        try {
            return Files.readAttributes(path, PosixFileAttributes.class)
                    .group()
                    .getName()
                    .equals(group);
        } catch (IOException e) {
            return false;
        }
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
