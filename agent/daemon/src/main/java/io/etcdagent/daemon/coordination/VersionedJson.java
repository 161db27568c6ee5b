package io.etcdagent.daemon.coordination;

import io.avaje.jsonb.Json;
import io.etcdagent.protocol.json.MalformedMessageException;
import io.etcdagent.protocol.json.Messages;
import java.nio.charset.StandardCharsets;
import java.util.regex.Pattern;

/**
 * The format of what agents save for other agents, or for themselves after a restart: JSON that begins with a
 * {@code version}. Reading refuses a value of another version or without a required field.
 */
public final class VersionedJson {

    /** The version of every kind of value. */
    private static final int VERSION = 1;

    private static final Pattern VERSION_FIELD = Pattern.compile("\"version\"\\s*:\\s*\\d+\\s*,");

    /** Reads the version before anything else. Not an {@code int}, which would be 0 if the field were missing. */
    @Json
    public record Versioned(Integer version) {}

    private VersionedJson() {}

    public static String write(Record value) {
        return "{\"version\":" + VERSION + ',' + Messages.toJson(value).substring(1);
    }

    /**
     * Reads a value.
     *
     * @param type a public record, because its fields are checked one by one
     * @param source the key in etcd or the file, for the error message
     */
    public static <T extends Record> T read(String json, Class<T> type, String source) throws CoordinationException {
        byte[] bytes = json.getBytes(StandardCharsets.UTF_8);
        try {
            int version = Messages.read(bytes, Versioned.class).version();
            if (version != VERSION) {
                throw new CoordinationException.UnsupportedFormatException(
                        source + " has version " + version + ", and this agent knows version " + VERSION
                                + " only; it was written by another version of etcd-agent: upgrade the agent on this"
                                + " node",
                        null);
            }
            return Messages.read(bytes, type);
        } catch (MalformedMessageException e) {
            throw new CoordinationException.UnsupportedFormatException(
                    source + " does not contain what etcd-agent writes there: " + e.getMessage(), e);
        }
    }

    /**
     * Reads a value that this agent acts on, or writes back. An unknown field may be a restriction that a newer agent
     * has added, so it makes the value one that is not understood.
     */
    public static <T extends Record> T readStrict(String json, Class<T> type, String source)
            throws CoordinationException {
        read(json, type, source);
        try {
            return Messages.readStrict(
                    VERSION_FIELD.matcher(json).replaceFirst("").getBytes(StandardCharsets.UTF_8), type);
        } catch (MalformedMessageException e) {
            throw new CoordinationException.UnsupportedFormatException(
                    source + " has a field that this agent does not know (" + e.getMessage()
                            + "); it was written by a newer etcd-agent: upgrade the agent on this node",
                    e);
        }
    }
}
