package io.etcdagent.ctl.terminal;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** Breaks text into lines. */
public final class Paragraph {

    private static final int DEFAULT_COLUMNS = 80;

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

    /**
     * Breaks a label and a message. What follows the message's last colon stays on one line if it fits one or is a
     * shell's AND list, because the text of an exception may end with a command.
     */
    public static List<String> wrapMessage(String label, String message, String indent, int columns) {
        int colon = message.lastIndexOf(": ");
        List<String> lines = wrap(label + message, indent, columns);
        String tail = colon < 0 ? "" : message.substring(colon + 2);
        if (!lines.get(lines.size() - 1).endsWith(tail) && (fits(indent + tail, columns) || tail.contains(" && "))) {
            lines = new ArrayList<>(wrap(label + message.substring(0, colon + 1), indent, columns));
            lines.add(indent + tail);
        }
        return lines;
    }

    /**
     * Breaks the text at spaces. A long word, such as a path, is indented less, and is broken only if that is not
     * enough.
     *
     * @param indent the start of each line but the first
     */
    public static List<String> wrap(String text, String indent, int columns) {
        List<String> lines = new ArrayList<>();
        String line = null;
        for (String word : text.split(" ", -1)) {
            if (line == null) {
                line = word;
            } else if (line.isBlank() || fits(line + " " + word, columns)) {
                line += " " + word;
            } else {
                lines.add(line.stripTrailing());
                int room = columns - Color.width(word);
                line = (room > 0 && room < indent.length() ? " ".repeat(room) : indent) + word;
            }
            if (!fits(line, columns)) {
                StringBuilder part = new StringBuilder();
                for (int character : line.codePoints().toArray()) {
                    if (!fits(part + Character.toString(character), columns)) {
                        lines.add(part.toString());
                        part = new StringBuilder(indent);
                    }
                    part.appendCodePoint(character);
                }
                line = part.toString();
            }
        }
        lines.add(String.valueOf(line));
        return lines;
    }
}
