package io.etcdagent.daemon.etcd.settings;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.NotDirectoryException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.function.Predicate;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * A pattern of {@code EnvironmentFile=}, which systemd expands with glob(3). Unlike Java's patterns, it has no braces,
 * and a wildcard matches no leading dot.
 */
record Glob(Path pattern) {

    /** Matches an escaped character, a wildcard, a bracket expression or any other character. */
    private static final Pattern ELEMENT = Pattern.compile("\\\\(.)|[*?]|\\[([!^]?+)(.[^]]*+)]|.", Pattern.DOTALL);

    private static final Pattern SPECIAL_CHARACTER = Pattern.compile("[*?\\[\\\\]");

    /** Bounds the work for a pattern with a wildcard at several levels. */
    private static final int MAX_MATCHES = 1000;

    /** Returns whether the text is anything but a plain path. */
    static boolean isPattern(String text) {
        return SPECIAL_CHARACTER.matcher(text).find();
    }

    boolean matches(Path file) {
        return file.getNameCount() == pattern.getNameCount()
                && IntStream.range(0, file.getNameCount())
                        .allMatch(level -> toPredicate(pattern.getName(level)).test(file.getName(level)));
    }

    /** Returns the existing files that match, in no particular order. */
    List<Path> expand() throws IOException {
        List<Path> matches = List.of(pattern.getFileSystem().getPath("/"));
        for (Path name : pattern) {
            List<Path> children = new ArrayList<>();
            for (Path directory : matches) {
                children.addAll(
                        isPattern(name.toString())
                                ? list(directory, toPredicate(name))
                                : List.of(directory.resolve(name)));
                if (children.size() > MAX_MATCHES) {
                    throw new IOException("it matches more than " + MAX_MATCHES + " files");
                }
            }
            matches = children;
        }
        return matches.stream()
                .filter(file -> !Files.notExists(file) && !Files.isRegularFile(file.getParent()))
                .toList();
    }

    private static List<Path> list(Path directory, Predicate<Path> filter) throws IOException {
        try (Stream<Path> entries = Files.list(directory)) {
            return entries.filter(entry -> filter.test(entry.getFileName()))
                    .limit(MAX_MATCHES + 1)
                    .toList();
        } catch (NoSuchFileException | NotDirectoryException ignored) {
            // A RuntimeDirectory= exists only while its unit runs.
            return List.of();
        }
    }

    private static Predicate<Path> toPredicate(Path name) {
        String text = name.toString();
        String regex = ELEMENT.matcher(text).results().map(Glob::toRegex).collect(Collectors.joining());
        Pattern compiled = Pattern.compile(text.matches("\\\\?\\..*") ? regex : "(?!\\.)" + regex, Pattern.DOTALL);
        return entry -> compiled.matcher(entry.toString()).matches();
    }

    private static String toRegex(MatchResult element) {
        if (element.group(3) != null) {
            return "[" + (element.group(2).isEmpty() ? "" : "^") + toRanges(element.group(3)) + "]";
        }
        return switch (element.group()) {
            case "*" -> ".*";
            case "?" -> ".";
            default -> Pattern.quote(Objects.requireNonNullElse(element.group(1), element.group()));
        };
    }

    /** Spells each character by its number. A range that runs backward matches nothing, as NUL does in a name. */
    private static String toRanges(String members) {
        return Pattern.compile("(.)(?:-(.))?", Pattern.DOTALL)
                .matcher(members)
                .results()
                .map(range -> {
                    int first = range.group(1).codePointAt(0);
                    int last = Objects.requireNonNullElse(range.group(2), range.group(1))
                            .codePointAt(0);
                    return first > last ? "\\x00" : "\\x{%x}-\\x{%x}".formatted(first, last);
                })
                .collect(Collectors.joining());
    }
}
