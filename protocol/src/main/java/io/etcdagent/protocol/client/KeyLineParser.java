package io.etcdagent.protocol.client;

import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.EventKind;
import io.etcdagent.protocol.InspectLine.EventView;
import io.etcdagent.protocol.InspectLine.KeyView;
import java.nio.charset.StandardCharsets;
import java.util.Optional;

/**
 * Reads the line of a key, or of a change of a key, quickly. It accepts only the exact form in which agents write it,
 * and leaves all other lines to the general JSON reader. There may be millions of these lines, for which that reader
 * takes several times as long.
 */
final class KeyLineParser {

    /** Every number with this many digits fits into a long. */
    private static final int MAX_DIGITS = 18;

    private final byte[] line;
    private int position;

    /** Whether everything so far had the exact form. After the first difference, the results are worthless. */
    private boolean matches = true;

    private KeyLineParser(byte[] line) {
        this.line = line;
    }

    /** Returns what the line says; empty if it does not have this form. */
    static Optional<InspectLine> parse(byte[] line) {
        return new KeyLineParser(line).parse();
    }

    private Optional<InspectLine> parse() {
        boolean put = tryConsume("{\"event\":{\"kind\":\"put\",");
        boolean event = put || tryConsume("{\"event\":{\"kind\":\"delete\",");
        expect(event ? "\"key\":{\"name\":\"" : "{\"key\":{\"name\":\"");
        String name = readString();
        expect(",\"createRevision\":");
        long createRevision = readLong();
        expect(",\"modRevision\":");
        long modRevision = readLong();
        expect(",\"version\":");
        long version = readLong();
        String lease = tryConsume(",\"lease\":\"") ? readString() : null;
        Long size = tryConsume(",\"size\":") ? Long.valueOf(readLong()) : null;
        String value = tryConsume(",\"value\":\"") ? readString() : null;
        expect(event ? "}}}" : "}}");
        if (!matches || position < line.length) {
            return Optional.empty();
        }
        KeyView key = new KeyView(name, createRevision, modRevision, version, lease, size, value);
        return Optional.of(
                event
                        ? InspectLine.of(new EventView(put ? EventKind.PUT : EventKind.DELETE, key))
                        : InspectLine.of(key));
    }

    private void expect(String token) {
        matches &= tryConsume(token);
    }

    /** Skips this text if it comes next. */
    private boolean tryConsume(String token) {
        if (token.length() > line.length - position) {
            return false;
        }
        for (int i = 0; i < token.length(); i++) {
            if (line[position + i] != token.charAt(i)) {
                return false;
            }
        }
        position += token.length();
        return true;
    }

    /** Reads a text up to its closing quote. It must not have escapes, or characters outside ASCII. */
    private String readString() {
        int start = position;
        while (position < line.length && line[position] >= ' ' && line[position] != '"' && line[position] != '\\') {
            position++;
        }
        String value = new String(line, start, position - start, StandardCharsets.US_ASCII);
        expect("\"");
        return value;
    }

    /** Reads a number, which is not negative. */
    private long readLong() {
        int start = position;
        long value = 0;
        while (position < line.length
                && position - start < MAX_DIGITS
                && line[position] >= '0'
                && line[position] <= '9') {
            value = 10 * value + line[position] - '0';
            position++;
        }
        matches &= position - start == 1 || (position > start && line[start] != '0');
        return value;
    }
}
