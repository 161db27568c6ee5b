package io.etcdagent.protocol;

import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** Quotes shell arguments in the commands that are suggested to operators. */
public final class ShellWords {

    private static final Pattern SAFE = Pattern.compile("[A-Za-z0-9_./:@%+=,-]+");

    private ShellWords() {}

    /** Quotes an argument for a POSIX shell if necessary. */
    public static String quote(String argument) {
        return SAFE.matcher(argument).matches() ? argument : "'" + argument.replace("'", "'\\''") + "'";
    }

    /** Quotes each argument if necessary, and separates them with spaces. */
    public static String join(List<String> arguments) {
        return arguments.stream().map(ShellWords::quote).collect(Collectors.joining(" "));
    }

    /** Quotes a path for a POSIX shell if necessary. */
    public static String quote(Path path) {
        return quote(path.toString());
    }
}
