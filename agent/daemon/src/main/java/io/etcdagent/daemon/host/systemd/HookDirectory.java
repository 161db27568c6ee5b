package io.etcdagent.daemon.host.systemd;

import io.etcdagent.protocol.ShellWords;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;

/**
 * Validates the hook executables in a directory. Hooks run as root at the agent's request, so they must be
 * writable only by root.
 *
 * @param allowedOwners the UIDs that may own the directory and its files
 */
record HookDirectory(Path directory, Set<Integer> allowedOwners) {

    /** Matches a valid hook name. Its length keeps the unit name within systemd's maximum of 255 characters. */
    private static final Pattern NAME_PATTERN = Pattern.compile("[a-z0-9][a-z0-9._-]{0,199}");

    /** File mode bits (inode(7)). */
    private static final int GROUP_OR_WORLD_WRITABLE = 0022;

    private static final int EXECUTABLE = 0111;

    /** Returns the reason why the hook is unsafe or cannot run, or empty if all checks pass. */
    Optional<String> blocker(String name) {
        if (!NAME_PATTERN.matcher(name).matches()) {
            return Optional.of("Invalid hook name '" + name + "': use at most 200 lowercase letters, digits, dots,"
                    + " underscores and hyphens, starting with a letter or digit");
        }
        Path file = directory.resolve(name);
        try {
            // Check the parent too, because write access to it allows replacing the directory.
            for (Path path : List.of(directory.resolveSibling(""), directory, file)) {
                Optional<String> permissionError = checkPermissions(path, allowedOwners);
                if (permissionError.isPresent()) {
                    return permissionError;
                }
            }
            return Files.isRegularFile(file) && (mode(file) & EXECUTABLE) != 0
                    ? Optional.empty()
                    : Optional.of(file + " is not an executable file. For a script, run 'chmod 755 "
                            + ShellWords.quote(file) + "'");
        } catch (NoSuchFileException e) {
            return Optional.of("Hook not found: " + file);
        } catch (AccessDeniedException e) {
            return Optional.of("Cannot check hook '" + name + "': permission denied on " + e.getFile());
        } catch (IOException e) {
            return Optional.of("Cannot check hook '" + name + "': " + e);
        }
    }

    /** Returns an error message if users other than the allowed owners may be able to modify the path. */
    static Optional<String> checkPermissions(Path path, Set<Integer> allowedOwners) throws IOException {
        // Reject symbolic links, because the permissions of the target's parent directories are not checked.
        if (Files.isSymbolicLink(path)) {
            return Optional.of(path + " is a symbolic link. Replace it with "
                    + (Files.isDirectory(path) ? "a directory" : "a regular file"));
        }
        String remedy = allowedOwners.contains(Files.getAttribute(path, "unix:uid"))
                ? "run 'chmod go-w " + ShellWords.quote(path) + "'"
                : "replace it with a root-owned copy";
        return findOtherWriter(path, allowedOwners).map(reason -> reason + ". Review its contents, then " + remedy);
    }

    /** Returns why a user other than the allowed owners can modify a file or directory, or empty if none can. */
    static Optional<String> findOtherWriter(Path path, Set<Integer> allowedOwners) throws IOException {
        Object owner = Files.getAttribute(path, "unix:uid");
        if (!allowedOwners.contains(owner)) {
            return Optional.of(path + " is owned by UID " + owner + " instead of root");
        }
        return (mode(path) & GROUP_OR_WORLD_WRITABLE) == 0
                ? Optional.empty()
                : Optional.of(path + " is group- or world-writable");
    }

    private static int mode(Path path) throws IOException {
        return (Integer) Files.getAttribute(path, "unix:mode");
    }
}
