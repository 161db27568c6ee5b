package io.etcdagent.daemon.cluster.coordination;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.cluster.coordination.CoordinationException.UnsupportedFormatException;
import io.etcdagent.protocol.json.MalformedMessageException;
import io.etcdagent.protocol.json.Messages;
import java.nio.charset.StandardCharsets;
import java.util.regex.Pattern;

/**
 * Reads and writes the agents' persistent values: JSON objects whose first field is {@code version}. Values with
 * another version than their {@link StoredFormat} has, or with a missing required field are rejected. Values from etcd must be read with a {@link
 * ValueFormat}.
 */
public final class VersionedJson {

    private static final Pattern VERSION_FIELD = Pattern.compile("\"version\"\\s*:\\s*\\d+\\s*,?");

    /** A value's version, which is read first. It is boxed, because a missing {@code int} would be read as 0. */
    @Json
    public record VersionHeader(Integer version) {}

    private VersionedJson() {}

    public static String write(StoredFormat format, Record value) {
        String rest = Messages.toJson(value).substring(1);
        return "{\"version\":" + format.version() + (rest.equals("}") ? "" : ",") + rest;
    }

    /**
     * Parses a value, ignoring unknown fields.
     *
     * @param type must be a public record, because its fields are validated by reflection
     * @param source the etcd key or file name, for error messages
     */
    public static <T extends Record> T read(String json, StoredFormat format, Class<T> type, String source)
            throws UnsupportedFormatException {
        byte[] bytes = json.getBytes(StandardCharsets.UTF_8);
        int version = parse(bytes, VersionHeader.class, source, false).version();
        if (version != format.version()) {
            throw new UnsupportedFormatException(
                    source + " has format version " + version + ", but this agent supports only version "
                            + format.version() + ". Upgrade the agent on this node",
                    null,
                    version > format.version());
        }
        // A newer agent may have added an enum value, which the parser does not distinguish from other errors.
        return parse(bytes, type, source, true);
    }

    private static <T extends Record> T parse(byte[] json, Class<T> type, String source, boolean possiblyNewer)
            throws UnsupportedFormatException {
        try {
            return Messages.read(json, type);
        } catch (MalformedMessageException e) {
            throw new UnsupportedFormatException(source + " is malformed: " + e.getMessage(), e, possiblyNewer);
        }
    }

    /**
     * Parses a value that the agent acts on or writes back. Unknown fields are rejected, because they may be
     * restrictions added by a newer agent.
     */
    public static <T extends Record> T readStrict(String json, StoredFormat format, Class<T> type, String source)
            throws UnsupportedFormatException {
        read(json, format, type, source);
        try {
            return Messages.readStrict(
                    VERSION_FIELD.matcher(json).replaceFirst("").getBytes(StandardCharsets.UTF_8), type);
        } catch (MalformedMessageException e) {
            throw new UnsupportedFormatException(
                    source + " was written by a newer etcd-agent (" + e.getMessage()
                            + "). Upgrade the agent on this node",
                    e,
                    true);
        }
    }
}
