package io.etcdagent.ctl.terminal;

import io.etcdagent.protocol.text.Color;
import java.io.ByteArrayOutputStream;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Converts between binary keys or values and printable text. */
public final class KeyFormat {

    private static final HexFormat HEX = HexFormat.of();
    private static final Pattern ESCAPE = Pattern.compile("\\\\(\\\\|[nrt]|x\\p{XDigit}{2}|)");

    private KeyFormat() {}

    /**
     * Formats bytes as text that is safe for a terminal and can be parsed by {@link #parse}. Printable characters are
     * kept, and backslashes are doubled. Line breaks and tabs become {@code \n}, {@code \r} and {@code \t}, and all
     * other bytes {@code \xNN}.
     */
    public static String format(byte[] bytes) {
        if (isPlain(bytes, false)) {
            return new String(bytes, StandardCharsets.ISO_8859_1);
        }
        StringBuilder text = new StringBuilder(bytes.length + 16);
        int index = 0;
        while (index < bytes.length) {
            int length = characterLength(bytes, index);
            switch (bytes[index]) {
                case '\\' -> text.append("\\\\");
                case '\n' -> text.append("\\n");
                case '\r' -> text.append("\\r");
                case '\t' -> text.append("\\t");
                default -> {
                    if (bytes[index] >= ' ' && bytes[index] < 0x7f) {
                        text.append((char) bytes[index]);
                    } else if (length == 1) {
                        text.append("\\x")
                                .append(HEX.toHighHexDigit(bytes[index]))
                                .append(HEX.toLowHexDigit(bytes[index]));
                    } else {
                        appendCharacter(text, Arrays.copyOfRange(bytes, index, index + length));
                    }
                }
            }
            index += length;
        }
        return text.toString();
    }

    /**
     * Returns the bytes as text, or empty if they are not UTF-8 or have a NUL. Line feeds, tabs and backslashes are kept,
     * and unprintable characters are escaped as by {@link #format}.
     */
    public static Optional<String> formatText(byte[] bytes) {
        if (isPlain(bytes, true)) {
            return Optional.of(new String(bytes, StandardCharsets.ISO_8859_1));
        }
        String text = new String(bytes, StandardCharsets.UTF_8);
        if (text.indexOf(0) >= 0 || !Arrays.equals(text.getBytes(StandardCharsets.UTF_8), bytes)) {
            return Optional.empty();
        }
        StringBuilder safe = new StringBuilder(text.length());
        text.codePoints().forEach(codePoint -> {
            if (codePoint == '\n' || codePoint == '\t' || Color.isPrintable(codePoint)) {
                safe.appendCodePoint(codePoint);
            } else {
                safe.append(format(Character.toString(codePoint).getBytes(StandardCharsets.UTF_8)));
            }
        });
        return Optional.of(safe.toString());
    }

    /**
     * Returns whether the bytes are ASCII and need no escape, as nearly all keys and most text do.
     *
     * @param asText whether line feeds, tabs and backslashes are kept
     */
    private static boolean isPlain(byte[] bytes, boolean asText) {
        for (byte next : bytes) {
            boolean printable = next >= ' ' && next < 0x7f && next != '\\';
            if (!printable && !(asText && (next == '\n' || next == '\t' || next == '\\'))) {
                return false;
            }
        }
        return true;
    }

    /** Returns the length of the UTF-8 sequence at the index, or 1 if the sequence is invalid. */
    private static int characterLength(byte[] bytes, int index) {
        int first = bytes[index] & 0xff;
        int length = first < 0xc0 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
        if (length == 1 || index + length > bytes.length) {
            return 1;
        }
        // Most binary data fails at the first byte that should continue the sequence, which saves decoding it.
        for (int next = index + 1; next < index + length; next++) {
            if ((bytes[next] & 0xc0) != 0x80) {
                return 1;
            }
        }
        // Invalid UTF-8 decodes to the replacement character, so it does not survive the round trip.
        byte[] character = new String(bytes, index, length, StandardCharsets.UTF_8).getBytes(StandardCharsets.UTF_8);
        return Arrays.equals(character, 0, character.length, bytes, index, index + length) ? length : 1;
    }

    private static void appendCharacter(StringBuilder text, byte[] bytes) {
        String character = new String(bytes, StandardCharsets.UTF_8);
        if (Color.isPrintable(character.codePointAt(0))) {
            text.append(character);
            return;
        }
        for (byte b : bytes) {
            text.append("\\x").append(HEX.toHexDigits(b));
        }
    }

    /**
     * Parses the output of {@link #format}.
     *
     * @throws IllegalArgumentException if the text contains an invalid escape sequence
     */
    public static byte[] parse(String text) {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        int end = 0;
        for (Matcher escape = ESCAPE.matcher(text); escape.find(); end = escape.end()) {
            bytes.writeBytes(text.substring(end, escape.start()).getBytes(StandardCharsets.UTF_8));
            String sequence = escape.group(1);
            bytes.write(
                    switch (sequence) {
                        case "\\" -> '\\';
                        case "n" -> '\n';
                        case "r" -> '\r';
                        case "t" -> '\t';
                        case "" -> throw new IllegalArgumentException("invalid escape sequence");
                        default -> HexFormat.fromHexDigits(sequence, 1, 3);
                    });
        }
        bytes.writeBytes(text.substring(end).getBytes(StandardCharsets.UTF_8));
        return bytes.toByteArray();
    }
}
