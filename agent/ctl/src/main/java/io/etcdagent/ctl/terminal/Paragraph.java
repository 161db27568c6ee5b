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

    /**
     * Breaks the text at spaces. A word that is too long gets a line of its own.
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
                line = indent + word;
            }
        }
        lines.add(String.valueOf(line));
        return lines;
    }
}
