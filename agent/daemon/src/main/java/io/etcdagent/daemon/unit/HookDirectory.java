package io.etcdagent.daemon.unit;

import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;

/**
 * The directory of the operator's steps. A step runs as root whenever somebody asks the agent for it, so only root may
 * be able to change it.
 *
 * @param allowedOwners the user IDs that directory and files may belong to
 */
record HookDirectory(Path directory, Set<Integer> allowedOwners) {

    /** Short enough for the name of the step's unit, which may have at most 255 characters. */
    private static final Pattern NAME_PATTERN = Pattern.compile("[a-z0-9][a-z0-9._-]{0,199}");

    /** Bits of a file's mode (inode(7)). */
    private static final int GROUP_OR_WORLD_WRITABLE = 0022;

    private static final int EXECUTABLE = 0111;

    /** Why the step must not or cannot run, for operators, as far as this user can see. */
    Optional<String> blocker(String name) {
        if (!NAME_PATTERN.matcher(name).matches()) {
            return Optional.of("'" + name + "' is not the name of a step: at most 200 lower-case letters, digits, dots,"
                    + " underscores and hyphens, the first a letter or a digit");
        }
        Path file = directory.resolve(name);
        try {
            Optional<String> permissionError = checkPermissions(directory);
            if (permissionError.isPresent()) {
                return permissionError;
            }
            // A link leads through directories that are not checked.
            if (Files.isSymbolicLink(file)) {
                return Optional.of(file + " is a symbolic link: put the file itself there");
            }
            permissionError = checkPermissions(file);
            if (permissionError.isPresent()) {
                return permissionError;
            }
            return Files.isRegularFile(file) && (mode(file) & EXECUTABLE) != 0
                    ? Optional.empty()
                    : Optional.of(file + " is not an executable file; for a script: chmod 755 " + file);
        } catch (NoSuchFileException e) {
            return Optional.of("there is no step " + name + ": " + e.getFile() + " does not exist");
        } catch (AccessDeniedException e) {
            return Optional.of("the step " + name + " cannot be checked: this user may not read " + e.getFile());
        } catch (IOException e) {
            return Optional.of("the step " + name + " cannot be checked: " + e);
        }
    }

    private Optional<String> checkPermissions(Path path) throws IOException {
        Object owner = Files.getAttribute(path, "unix:uid");
        if (!allowedOwners.contains(owner)) {
            return Optional.of(path + " belongs to user ID " + owner
                    + ", who could change it at any time: check what is in it, then 'chown root " + path + "'");
        }
        if ((mode(path) & GROUP_OR_WORLD_WRITABLE) != 0) {
            return Optional.of(path + " is writable for others than its owner: check what is in it, then 'chmod go-w "
                    + path + "'");
        }
        return Optional.empty();
    }

    private static int mode(Path path) throws IOException {
        return (Integer) Files.getAttribute(path, "unix:mode");
    }
}
