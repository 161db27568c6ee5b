package io.etcdagent.protocol.text;

import java.io.PrintStream;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Wraps text at word boundaries. A word, a quotation or a marked command is never broken, so that it can be pasted: one that is too long gets a
 * line of its own.
 */
public final class Paragraph {

    /** The width of output that is not a terminal, so that a script finds each message on one line. */
    public static final int UNLIMITED = Integer.MAX_VALUE;

    /** A space at which no line is broken. It is a Unicode noncharacter, like the markers of {@link Color}. */
    static final char UNBREAKABLE_SPACE = '\ufddf';

    private static final int DEFAULT_COLUMNS = 80;
    private static final int HANGING_INDENT = 4;

    /** A space before a word. Mere punctuation, with or without markers, stays with what precedes it. */
    private static final Pattern BREAK = Pattern.compile(" (?=\\S*[^\\s\\p{Punct}\\ufdd0-\\ufddf])");

    /** The indentation of a line, and the columns of a table that precede its text. */
    private static final Pattern MARGIN = Pattern.compile("(.{0,38} {2})(?=\\S)");

    /** Text in single quotes. An apostrophe follows a letter, and so begins none. */
    private static final Pattern QUOTATION = Pattern.compile("(?<= )'[^']*'(?!\\p{L})");

    private Paragraph() {}

    /** Returns the width that the COLUMNS variable of POSIX asks for. The default suits a ticket or a chat. */
    public static int columns(Map<String, String> environment) {
        String columns = environment.getOrDefault("COLUMNS", "");
        return columns.matches("[1-9][0-9]{1,4}") ? Integer.parseInt(columns) : DEFAULT_COLUMNS;
    }

    /** Returns whether the text fits on one line. */
    public static boolean fits(String text, int columns) {
        return Color.width(text) <= columns;
    }

    /** Returns how many rows of a terminal the lines take. */
    public static int countRows(List<String> lines, int columns) {
        return lines.stream()
                .mapToInt(line -> Math.max(0, Color.width(line) - 1) / columns + 1)
                .sum();
    }

    /** Makes a command, a file's name or a row of data count as one word. It is printed unchanged. */
    public static String keepTogether(String text) {
        return text.replace(' ', UNBREAKABLE_SPACE);
    }

    /** Prints a line without colors, wrapped and escaped. */
    public static void print(PrintStream out, String text, int columns) {
        wrap(text, columns).forEach(line -> out.println(Color.render(line, false)));
    }

    public static List<String> wrap(List<String> lines, int columns) {
        return lines.stream().flatMap(line -> wrap(line, columns).stream()).toList();
    }

    /** Breaks a line. The rest is indented further or, in a table, aligned with its column. */
    public static List<String> wrap(String text, int columns) {
        if (fits(text, columns)) {
            return List.of(text);
        }
        int indent = findIndent(text);
        List<String> lines = new ArrayList<>();
        String line = null;
        String marked =
                QUOTATION.matcher(text).replaceAll(quoted -> Matcher.quoteReplacement(keepTogether(quoted.group())));
        for (String word : BREAK.split(marked, -1)) {
            if (line == null) {
                line = word;
            } else if (line.isBlank() || fits(line + " " + word, columns)) {
                line += " " + word;
            } else {
                lines.add(line.stripTrailing());
                // A long word, such as a path, is indented less if it then fits.
                int room = columns - Color.width(word);
                line = " ".repeat(room > 0 ? Math.min(room, indent) : indent) + word;
            }
        }
        lines.add(String.valueOf(line));
        return lines;
    }

    private static int findIndent(String text) {
        Matcher margin = MARGIN.matcher(Color.render(text, false));
        int width = margin.lookingAt() ? margin.end() : 0;
        return width > HANGING_INDENT ? width : width + HANGING_INDENT;
    }
}
