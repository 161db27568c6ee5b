package io.etcdagent.protocol.client;

import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.EventKind;
import io.etcdagent.protocol.InspectLine.EventView;
import io.etcdagent.protocol.InspectLine.KeyView;
import io.etcdagent.protocol.KeyResponse;
import io.etcdagent.protocol.json.MalformedMessageException;
import io.etcdagent.protocol.json.Messages;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Optional;

/**
 * A fast path for parsing key and event lines, since a stream may contain millions of them. This parser accepts only
 * the exact format that the agent writes. All other lines are left to the general JSON parser, which is several times
 * slower.
 */
final class KeyLineParser {

    /** The most digits that are accepted in a number, so that it always fits in a long. */
    private static final int MAX_DIGITS = 18;

    // The tokens are arrays, because the native binary compares those much faster than the chars of a string.
    private static final byte[] PUT_EVENT = ascii("{\"event\":{\"kind\":\"put\",");
    private static final byte[] DELETE_EVENT = ascii("{\"event\":{\"kind\":\"delete\",");
    private static final byte[] EVENT_NAME = ascii("\"key\":{\"name\":\"");
    private static final byte[] NAME = ascii("{\"key\":{\"name\":\"");
    private static final byte[] CREATE_REVISION = ascii(",\"createRevision\":");
    private static final byte[] MOD_REVISION = ascii(",\"modRevision\":");
    private static final byte[] VERSION = ascii(",\"version\":");
    private static final byte[] LEASE = ascii(",\"lease\":\"");
    private static final byte[] SIZE = ascii(",\"size\":");
    private static final byte[] VALUE = ascii(",\"value\":\"");
    private static final byte[] EVENT_END = ascii("}}}");
    private static final byte[] END = ascii("}}");
    private static final byte[] QUOTE = ascii("\"");

    private final byte[] line;
    private int position;

    /** Whether the line has had the expected format so far. If not, all parsed values are invalid. */
    private boolean matches = true;

    private KeyLineParser(byte[] line) {
        this.line = line;
    }

    /** Returns the parsed line, or empty if it is not in the expected format. */
    static Optional<InspectLine> parse(byte[] line) {
        return new KeyLineParser(line).parse();
    }

    /**
     * Parses a {@link KeyResponse}. The JSON parser limits the length of strings, so it parses only the header if this
     * class can parse the key.
     */
    static KeyResponse parseResponse(byte[] json) throws MalformedMessageException {
        String text = new String(json, StandardCharsets.UTF_8).strip();
        int comma = text.indexOf(",\"key\":");
        Optional<InspectLine> line = comma < 0
                ? Optional.empty()
                : parse(("{" + text.substring(comma + 1)).getBytes(StandardCharsets.UTF_8));
        if (line.isEmpty()) {
            return Messages.read(json, KeyResponse.class);
        }
        byte[] withoutKey = (text.substring(0, comma) + "}").getBytes(StandardCharsets.UTF_8);
        return new KeyResponse(
                Messages.read(withoutKey, KeyResponse.class).header(),
                line.get().key());
    }

    private Optional<InspectLine> parse() {
        boolean put = tryConsume(PUT_EVENT);
        boolean event = put || tryConsume(DELETE_EVENT);
        expect(event ? EVENT_NAME : NAME);
        String name = readString();
        expect(CREATE_REVISION);
        long createRevision = readLong();
        expect(MOD_REVISION);
        long modRevision = readLong();
        expect(VERSION);
        long version = readLong();
        String lease = tryConsume(LEASE) ? readString() : null;
        Long size = tryConsume(SIZE) ? Long.valueOf(readLong()) : null;
        String value = tryConsume(VALUE) ? readString() : null;
        expect(event ? EVENT_END : END);
        if (!matches || position < line.length) {
            return Optional.empty();
        }
        KeyView key = new KeyView(name, createRevision, modRevision, version, lease, size, value);
        return Optional.of(
                event
                        ? InspectLine.of(new EventView(put ? EventKind.PUT : EventKind.DELETE, key))
                        : InspectLine.of(key));
    }

    private void expect(byte[] token) {
        matches &= tryConsume(token);
    }

    /** Consumes the token if it is next in the input. */
    private boolean tryConsume(byte[] token) {
        int end = position + token.length;
        if (end > line.length || !Arrays.equals(line, position, end, token, 0, token.length)) {
            return false;
        }
        position = end;
        return true;
    }

    private static byte[] ascii(String token) {
        return token.getBytes(StandardCharsets.US_ASCII);
    }

    /** Reads an ASCII string without escapes, including its closing quote. */
    private String readString() {
        int start = position;
        int end = start;
        while (end < line.length && line[end] >= ' ' && line[end] != '"' && line[end] != '\\') {
            end++;
        }
        position = end;
        String value = new String(line, start, position - start, StandardCharsets.US_ASCII);
        expect(QUOTE);
        return value;
    }

    /** Reads a non-negative integer. */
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
