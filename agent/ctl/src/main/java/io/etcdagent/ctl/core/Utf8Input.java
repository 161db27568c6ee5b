package io.etcdagent.ctl.core;

import static io.etcdagent.ctl.core.CommandException.usage;

import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.List;

/**
 * Rejects input that is not UTF-8. Java has already replaced its invalid bytes with U+FFFD, so it would name another
 * file or key, or run another command. That character itself is therefore rejected too.
 */
public final class Utf8Input {

    private static final char REPLACEMENT_CHARACTER = 0xfffd;

    private Utf8Input() {}

    /** Rejects a command line with an argument that is not UTF-8. */
    public static void requireValid(List<String> arguments) throws CommandException {
        for (String argument : arguments) {
            if (!isValid(argument)) {
                throw usage("The argument '" + argument + "' is not valid UTF-8.");
            }
        }
    }

    /**
     * Returns the caller's file of that name, which may come from a variable or be relative to the current directory.
     *
     * @throws InvalidPathException if its absolute path is not UTF-8
     */
    public static Path toPath(String name) {
        Path path = Path.of(name);
        String absolutePath = path.toAbsolutePath().toString();
        if (!isValid(absolutePath)) {
            throw new InvalidPathException(absolutePath, "The path is not valid UTF-8");
        }
        return path;
    }

    private static boolean isValid(String text) {
        return text.indexOf(REPLACEMENT_CHARACTER) < 0;
    }
}
