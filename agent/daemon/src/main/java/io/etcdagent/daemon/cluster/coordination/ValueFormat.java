package io.etcdagent.daemon.cluster.coordination;

import io.etcdagent.daemon.cluster.coordination.CoordinationException.UnsupportedFormatException;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.protocol.json.MalformedMessageException;
import java.util.Optional;

/**
 * The format of a value under the agents' prefix. Any client of etcd may have written such a value, so every read goes
 * through this class, which bounds the value's size and validates its fields. Error messages never quote the value,
 * because they are shown next to commands that operators run.
 */
public final class ValueFormat<T extends Record> {

    /** Validates the fields of a value, using {@link FieldRules}. */
    @FunctionalInterface
    public interface Validator<T> {

        /**
         * Throws if the value is invalid.
         *
         * @param name the last segment of the key
         */
        void validate(T value, String name) throws FieldRules.InvalidFieldException;
    }

    private static final int MAX_DEPTH = 16;

    /** The most JSON elements in a value, which bounds its heap use. A rollout needs up to 300 per member. */
    private static final int MAX_ELEMENTS = 4096;

    private final StoredFormat format;
    private final Class<T> type;
    private final boolean strict;
    private final Validator<T> validator;

    private ValueFormat(StoredFormat format, Class<T> type, boolean strict, Validator<T> validator) {
        this.format = format;
        this.type = type;
        this.strict = strict;
        this.validator = validator;
    }

    /**
     * Returns a format that ignores unknown fields. Use it only for a value that cannot restrict what an agent may do,
     * and that no agent modifies after reading it.
     */
    public static <T extends Record> ValueFormat<T> lenient(
            StoredFormat format, Class<T> type, Validator<T> validator) {
        return new ValueFormat<>(format, type, false, validator);
    }

    /** Returns a format that rejects unknown fields. See {@link VersionedJson#readStrict}. */
    public static <T extends Record> ValueFormat<T> strict(StoredFormat format, Class<T> type, Validator<T> validator) {
        return new ValueFormat<>(format, type, true, validator);
    }

    /**
     * Parses and validates a value.
     *
     * @throws UnsupportedFormatException if the value is too large, malformed or invalid
     */
    public T read(KeyValue entry) throws UnsupportedFormatException {
        String key = entry.key();
        if (entry.oversized()) {
            throw invalid(key, "its value exceeds " + KeyValue.MAX_VALUE_BYTES / 1024 + " KiB");
        }
        checkStructure(key, entry.value());
        T value = parse(key, entry.value());
        validate(key, value);
        return value;
    }

    /** Like {@link #read}, but returns empty for an invalid value, which {@link InvalidValueScanner} reports. */
    public Optional<T> tryRead(KeyValue entry) {
        try {
            return Optional.of(read(entry));
        } catch (UnsupportedFormatException e) {
            return Optional.empty();
        }
    }

    /** Returns whether {@link #read} rejects the value and a newer agent may have written it. */
    public boolean isPossiblyNewer(KeyValue entry) {
        try {
            read(entry);
            return false;
        } catch (UnsupportedFormatException e) {
            return e.isPossiblyNewer();
        }
    }

    /** Returns a variant of this format that reads the known fields of a newer value. */
    public ValueFormat<T> ignoringUnknownFields() {
        return lenient(format, type, validator);
    }

    /**
     * Serializes a value.
     *
     * @throws UnsupportedFormatException if the agents would reject its fields
     */
    public String write(String key, T value) throws UnsupportedFormatException {
        validate(key, value);
        return VersionedJson.write(format, value);
    }

    /** Returns the exception for an invalid key or value. The reason must not contain untrusted text. */
    public static UnsupportedFormatException invalid(String key, String reason) {
        return new UnsupportedFormatException(key + " is invalid: " + reason, null);
    }

    private T parse(String key, String json) throws UnsupportedFormatException {
        try {
            return strict
                    ? VersionedJson.readStrict(json, format, type, key)
                    : VersionedJson.read(json, format, type, key);
        } catch (UnsupportedFormatException e) {
            if (e.getCause() instanceof MalformedMessageException) {
                // The parser's message can quote the value.
                throw new UnsupportedFormatException(
                        key + " is malformed or was written by a newer etcd-agent", e, e.isPossiblyNewer());
            }
            throw e;
        }
    }

    private void validate(String key, T value) throws UnsupportedFormatException {
        try {
            validator.validate(value, key.substring(key.lastIndexOf('/') + 1));
        } catch (FieldRules.InvalidFieldException e) {
            throw new UnsupportedFormatException(key + " is invalid: " + e.getMessage(), e);
        }
    }

    /** Bounds the nesting and the number of elements before the parser allocates anything. */
    private static void checkStructure(String key, String json) throws UnsupportedFormatException {
        int depth = 0;
        int elements = 0;
        boolean inString = false;
        boolean escaped = false;
        for (int i = 0; i < json.length(); i++) {
            char c = json.charAt(i);
            if (inString) {
                inString = escaped || c != '"';
                escaped = !escaped && c == '\\';
            } else if (c == '"') {
                inString = true;
            } else if (c == '{' || c == '[') {
                depth++;
            } else if (c == '}' || c == ']') {
                depth--;
            } else if (c == ',') {
                elements++;
            }
            if (depth > MAX_DEPTH || elements > MAX_ELEMENTS) {
                throw invalid(key, "its value is nested too deeply or has too many elements");
            }
        }
    }
}
