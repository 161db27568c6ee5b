package io.etcdagent.daemon.host.systemd;

import io.etcdagent.datadir.files.SafeFiles;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.nio.file.AccessDeniedException;
import java.nio.file.Path;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;

/**
 * Reads systemd's {@code EnvironmentFile=} format (systemd.exec(5)), so that the agent sees the same
 * settings as etcd.
 *
 * <p>Comments start with {@code #} or {@code ;}. A trailing backslash continues the line. Quotes are recognized only at
 * the start of a value, variables are not expanded, the last assignment wins, and invalid lines are ignored. Unlike in
 * systemd, an unterminated quote is an error.
 *
 * <p>Before version 254, systemd also continues a comment that ends in a backslash. A file is rejected if this
 * difference affects any of its variables.
 */
public final class EnvironmentFile {

    private static final Pattern NAME_PATTERN = Pattern.compile("[A-Za-z_][A-Za-z0-9_]*");
    private static final String ESCAPED_IN_DOUBLE_QUOTES = "\"\\`$";
    private static final String BLANKS = " \t";
    private static final String LINE_ENDS = "\r\n";

    private static final int MAX_BYTES = 1 << 20;

    /** Thrown for a file that systemd does not load either. */
    public static final class RejectedException extends IOException {

        private static final long serialVersionUID = 1;

        RejectedException(String message) {
            super(message);
        }
    }

    private final Path file;
    private final String content;
    private final boolean continueComments;
    private int position;

    private EnvironmentFile(Path file, String content, boolean continueComments) {
        this.file = file;
        this.content = content;
        this.continueComments = continueComments;
    }

    /**
     * Returns the variables in file order.
     *
     * @throws IOException if the file is unreadable or malformed; the message includes the file and line
     */
    public static Map<String, String> read(Path file) throws IOException {
        // Like systemd, split the bytes first, and decode only the names and values: a comment may have any encoding.
        String content;
        try (InputStream input = SafeFiles.newInputStream(file)) {
            content = new String(input.readNBytes(MAX_BYTES + 1), StandardCharsets.ISO_8859_1);
        }
        if (content.length() > MAX_BYTES) {
            throw new IOException(file + " is larger than 1 MiB");
        }
        if (content.indexOf(0) >= 0) {
            throw new RejectedException(file + " has NUL bytes, as UTF-16 does, so systemd loads none of it");
        }
        Map<String, String> variables = new EnvironmentFile(file, content, false).parse();
        Map<String, String> beforeSystemd254 = new EnvironmentFile(file, content, true).parse();
        for (String name : variables.keySet()) {
            if (!variables.get(name).equals(beforeSystemd254.get(name))) {
                throw new IOException(
                        file + ": the value of " + name + " depends on the systemd version, because it"
                                + " follows a comment that ends in a backslash. Remove the backslash, or comment out both lines");
            }
        }
        return variables;
    }

    /**
     * Like {@link #read(Path)}, but if access is denied, uses the variables that a parent process has {@linkplain
     * #export exported}.
     *
     * @param environment the environment of this process
     */
    public static Map<String, String> read(Path file, Map<String, String> environment) throws IOException {
        try {
            return read(file);
        } catch (AccessDeniedException e) {
            String prefix = exportPrefix(file);
            if (!environment.containsKey(prefix)) {
                throw e;
            }
            Map<String, String> variables = new LinkedHashMap<>();
            environment.forEach((name, value) -> {
                if (name.startsWith(prefix) && !name.equals(prefix)) {
                    variables.put(name.substring(prefix.length()), value);
                }
            });
            return variables;
        }
    }

    /**
     * Returns the file's variables for passing to a less privileged child process. The names are prefixed so that they
     * do not affect the child. Returns an empty map if the file is unreadable, or if a user other than root could
     * replace it.
     */
    public static Map<String, String> export(Path file) {
        try {
            for (Path path = file; path != null; path = path.getParent()) {
                if (HookDirectory.checkPermissions(path, Set.of(0)).isPresent()) {
                    return Map.of();
                }
            }
            String prefix = exportPrefix(file);
            Map<String, String> exported = new LinkedHashMap<>(Map.of(prefix, ""));
            read(file).forEach((name, value) -> exported.put(prefix + name, value));
            return exported;
        } catch (IOException e) {
            // The child reports the error when it reads the file.
            return Map.of();
        }
    }

    private static String exportPrefix(Path file) {
        return file.toString().replace('=', '_') + ':';
    }

    private Map<String, String> parse() throws IOException {
        Map<String, String> variables = new LinkedHashMap<>();
        skip(BLANKS + LINE_ENDS);
        while (position < content.length()) {
            if (isAtAnyOf("#;")) {
                skipComment();
            } else {
                int start = position;
                while (!isAtLineEnd() && !isAtAnyOf("=")) {
                    position++;
                }
                String name = content.substring(start, position).replaceFirst("[ \t]+$", "");
                if (consume('=')) {
                    String value = decode(readValue(), start);
                    if (NAME_PATTERN.matcher(decode(name, start)).matches()) {
                        variables.put(name, value);
                    }
                }
            }
            skip(BLANKS + LINE_ENDS);
        }
        return Collections.unmodifiableMap(variables);
    }

    private String decode(String bytes, int start) throws RejectedException {
        try {
            return StandardCharsets.UTF_8
                    .newDecoder()
                    .decode(StandardCharsets.ISO_8859_1.encode(bytes))
                    .toString();
        } catch (CharacterCodingException e) {
            throw new RejectedException(describeLine(start) + " is not UTF-8, so systemd loads none of the file");
        }
    }

    private String describeLine(int offset) {
        return file + ", line " + content.substring(0, offset + 1).lines().count();
    }

    private void skipComment() {
        if (continueComments) {
            readUnquoted();
        }
        while (!isAtLineEnd()) {
            position++;
        }
    }

    /** Reads any number of quoted parts, followed by an optional unquoted part. */
    private String readValue() throws IOException {
        StringBuilder value = new StringBuilder();
        skip(BLANKS);
        while (!isAtLineEnd()) {
            if (isAtAnyOf("'\"")) {
                readQuoted(value);
            } else {
                return value.append(readUnquoted()).toString();
            }
            skip(BLANKS);
        }
        return value.toString();
    }

    private void readQuoted(StringBuilder value) throws IOException {
        int quoteStart = position;
        char quote = content.charAt(position++);
        while (!consume(quote)) {
            char c = nextInQuotes(quoteStart);
            if (quote == '\'' || c != '\\') {
                value.append(c);
                continue;
            }
            char escaped = nextInQuotes(quoteStart);
            if (ESCAPED_IN_DOUBLE_QUOTES.indexOf(escaped) >= 0) {
                value.append(escaped);
            } else if (escaped != '\n') {
                value.append(c).append(escaped);
            }
        }
    }

    private char nextInQuotes(int quoteStart) throws IOException {
        if (position >= content.length()) {
            throw new IOException(describeLine(quoteStart) + ": unterminated quote");
        }
        return content.charAt(position++);
    }

    /** Reads to the end of the line, including continuation lines. Unescaped trailing blanks are dropped. */
    private String readUnquoted() {
        StringBuilder value = new StringBuilder();
        int trimmedLength = 0;
        while (!isAtLineEnd()) {
            char c = content.charAt(position++);
            if (c == '\\') {
                if (!isAtLineEnd()) {
                    value.append(content.charAt(position));
                }
                position++;
                trimmedLength = value.length();
            } else {
                value.append(c);
                trimmedLength = BLANKS.indexOf(c) >= 0 ? trimmedLength : value.length();
            }
        }
        return value.substring(0, trimmedLength);
    }

    private boolean isAtAnyOf(String characters) {
        return position < content.length() && characters.indexOf(content.charAt(position)) >= 0;
    }

    private boolean isAtLineEnd() {
        return position >= content.length() || isAtAnyOf(LINE_ENDS);
    }

    private boolean consume(char c) {
        boolean matches = position < content.length() && content.charAt(position) == c;
        position += matches ? 1 : 0;
        return matches;
    }

    private void skip(String characters) {
        while (isAtAnyOf(characters)) {
            position++;
        }
    }
}
