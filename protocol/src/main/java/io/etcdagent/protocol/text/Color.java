package io.etcdagent.protocol.text;

import java.util.HexFormat;
import java.util.List;

/**
 * A text style. {@link #apply} only wraps text in markers, which {@link #render} later replaces with escape sequences
 * or removes.
 */
public enum Color {
    PLAIN('\ufdd0', ""),
    GREEN('\ufdd1', "32"),
    YELLOW('\ufdd2', "33"),
    RED('\ufdd3', "31"),
    FAINT('\ufdd4', "2"),
    BOLD('\ufdd5', "1");

    private static final List<Color> VALUES = List.of(values());

    /**
     * The character that starts text in this style. {@link #PLAIN}'s marker ends the styled text. The markers are
     * consecutive Unicode noncharacters, in declaration order.
     */
    private final char marker;

    /** The ECMA-48 SGR parameter. */
    private final String code;

    Color(char marker, String code) {
        this.marker = marker;
        this.code = code;
    }

    public String apply(String text) {
        return this == PLAIN || text.isEmpty() ? text : marker + text + PLAIN.marker;
    }

    private static boolean isMarker(int character) {
        return character >= PLAIN.marker && character <= BOLD.marker;
    }

    /** Returns the number of visible characters in the text. */
    public static int width(String text) {
        String visible = render(text, false);
        return visible.codePointCount(0, visible.length());
    }

    /**
     * Makes a line safe to print, since it may contain untrusted text. Line breaks and tabs become spaces. Characters
     * that could control the terminal or hide text become JSON escapes, so JSON output stays valid.
     */
    public static String render(String line, boolean colorEnabled) {
        if (isPrintableAscii(line)) {
            return line;
        }
        StringBuilder output = new StringBuilder(line.length() + 16);
        Color current = PLAIN;
        int index = 0;
        while (index < line.length()) {
            int codePoint = line.codePointAt(index);
            index += Character.charCount(codePoint);
            if (isMarker(codePoint)) {
                current = VALUES.get(codePoint - PLAIN.marker);
                output.append(colorEnabled ? current.escapeSequence() : "");
            } else if (codePoint == '\n'
                    || codePoint == '\r'
                    || codePoint == '\t'
                    || codePoint == Paragraph.UNBREAKABLE_SPACE) {
                output.append(' ');
            } else if (isPrintable(codePoint)) {
                output.appendCodePoint(codePoint);
            } else {
                for (char unit : Character.toChars(codePoint)) {
                    output.append("\\u").append(HexFormat.of().toHexDigits(unit));
                }
            }
        }
        // Reset the style, so that a stray marker in untrusted text cannot affect later lines.
        return output.append(colorEnabled && current != PLAIN ? PLAIN.escapeSequence() : "")
                .toString();
    }

    /**
     * Returns whether a character is safe to print. Format characters are not, because they can reverse or hide text.
     */
    public static boolean isPrintable(int codePoint) {
        return switch (Character.getType(codePoint)) {
            case Character.CONTROL,
                    Character.FORMAT,
                    Character.SURROGATE,
                    Character.PRIVATE_USE,
                    Character.UNASSIGNED,
                    Character.LINE_SEPARATOR,
                    Character.PARAGRAPH_SEPARATOR -> false;
            default -> true;
        };
    }

    /** Checks whether a line needs no escaping. This is the fast path for listings with millions of lines. */
    @SuppressWarnings("LoopOverCharArray") // The native binary does not inline charAt(), which makes the copy faster.
    private static boolean isPrintableAscii(String line) {
        for (char character : line.toCharArray()) {
            if (character < ' ' || character > '~') {
                return false;
            }
        }
        return true;
    }

    private String escapeSequence() {
        return "\u001b[" + code + 'm';
    }
}
