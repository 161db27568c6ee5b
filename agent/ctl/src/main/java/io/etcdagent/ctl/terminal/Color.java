package io.etcdagent.ctl.terminal;

import java.util.HexFormat;
import java.util.List;

/**
 * The meaning of a piece of text, which a terminal shows as a colour. The text only gets marks; {@link Terminal}
 * replaces them by colours, or removes them.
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
     * Precedes a text of this colour; the mark of PLAIN follows the text. Unicode has no characters at these code
     * points. The marks are consecutive, in the order of the colours.
     */
    private final char marker;

    /** The parameter of the ECMA-48 sequence for this colour. */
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

    /** The number of visible characters in a text. */
    static int width(String text) {
        String visible = render(text, false);
        return visible.codePointCount(0, visible.length());
    }

    /**
     * Makes a line safe to print. Text from others can contain anything. Line breaks and tabs become spaces. Characters
     * that could control the terminal or hide text are written as JSON escapes, so JSON keeps its meaning.
     */
    static String render(String line, boolean colorEnabled) {
        if (isPrintableAscii(line)) {
            return line;
        }
        StringBuilder render = new StringBuilder(line.length() + 16);
        Color current = PLAIN;
        int index = 0;
        while (index < line.length()) {
            int codePoint = line.codePointAt(index);
            index += Character.charCount(codePoint);
            if (isMarker(codePoint)) {
                current = VALUES.get(codePoint - PLAIN.marker);
                render.append(colorEnabled ? current.escapeSequence() : "");
            } else if (codePoint == '\n' || codePoint == '\r' || codePoint == '\t') {
                render.append(' ');
            } else if (KeyFormat.isPrintable(codePoint)) {
                render.appendCodePoint(codePoint);
            } else {
                for (char unit : Character.toChars(codePoint)) {
                    render.append("\\u").append(HexFormat.of().toHexDigits(unit));
                }
            }
        }
        // A stray mark in text from others must not colour what is printed next.
        return render.append(colorEnabled && current != PLAIN ? PLAIN.escapeSequence() : "")
                .toString();
    }

    /** Whether a line can be printed as it is. Nearly all lines with keys can, and there may be millions of them. */
    private static boolean isPrintableAscii(String line) {
        for (int i = 0; i < line.length(); i++) {
            if (line.charAt(i) < ' ' || line.charAt(i) > '~') {
                return false;
            }
        }
        return true;
    }

    private String escapeSequence() {
        return "\u001b[" + code + 'm';
    }
}
