package io.etcdagent.protocol.client;

import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.stream.Collectors;

/**
 * Passes a command through the remote user's login shell, which may be tcsh or fish. No quoting means the same to all of
 * them: tcsh rejects a newline and expands "!" even in single quotes, and fish reads backslashes there. So such bytes
 * travel as octal escapes, which sh decodes.
 */
final class LoginShell {

    /** Decodes its arguments, and runs them. The dot keeps the substitution from dropping newlines at the end. */
    private static final String DECODE_SCRIPT = "for ctl_word do shift; ctl_word=$(printf %b. \"$ctl_word\");"
            + " set -- \"$@\" \"${ctl_word%.}\"; done; exec \"$@\"";

    private LoginShell() {}

    /** Returns the line that replaces the login shell with a program, which gets exactly these words. */
    static String toCommandLine(List<String> words) {
        return words.stream()
                .map(LoginShell::encode)
                .collect(Collectors.joining(" ", "exec sh -c '" + DECODE_SCRIPT + "' sh ", ""));
    }

    private static String encode(String word) {
        StringBuilder encoded = new StringBuilder("'");
        for (byte next : word.getBytes(StandardCharsets.UTF_8)) {
            boolean isPlain = next >= ' ' && next <= '~' && "'!\\".indexOf(next) < 0;
            encoded.append(isPlain ? Character.toString(next) : "\\0%03o".formatted(Byte.toUnsignedInt(next)));
        }
        return encoded.append('\'').toString();
    }
}
