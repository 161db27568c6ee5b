package io.etcdagent.protocol.json;

import io.avaje.json.JsonAdapter;
import io.avaje.json.JsonDataException;
import io.avaje.json.JsonException;
import io.avaje.json.JsonReader;
import io.avaje.json.JsonWriter;
import io.avaje.jsonb.JsonType;
import io.avaje.jsonb.Jsonb;
import io.etcdagent.protocol.WireEnum;
import java.lang.reflect.RecordComponent;
import java.lang.reflect.Type;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Serializes and parses protocol messages. Thread-safe.
 *
 * <p>Null values are omitted from the JSON. The generated adapters set missing fields to {@code null}, so this class
 * verifies after parsing that only {@link Nullable} fields are missing.
 */
public final class Messages {

    /** Matches the input position, which the parser reports only as part of a message. */
    private static final Pattern POSITION = Pattern.compile("(?:at )?at position: ([0-9]{1,9})");

    // Shared by the whole process, because creating a Jsonb appends to static lists that are not thread-safe.
    private static final Jsonb LENIENT = createJsonb(/* strict= */ false);
    private static final Jsonb STRICT = createJsonb(/* strict= */ true);

    private static final Map<Class<?>, List<RecordComponent>> COMPONENTS = new ConcurrentHashMap<>();

    /** Caches the slow annotation lookup, which is needed only for components that were null in a message. */
    private static final Map<RecordComponent, Boolean> NULLABLE = new ConcurrentHashMap<>();

    private Messages() {}

    private static Jsonb createJsonb(boolean strict) {
        return Jsonb.builder()
                .serializeNulls(false)
                .serializeEmpty(true)
                .failOnUnknown(strict)
                .add((Type type, Jsonb jsonb) -> wireEnumAdapter(type))
                .build();
    }

    /** Serializes a message as UTF-8 on one line, without a trailing newline. */
    public static byte[] toBytes(Record message) {
        return jsonType(message).toJsonBytes(message);
    }

    /** Serializes a message on one line, without a trailing newline. */
    public static String toJson(Record message) {
        return jsonType(message).toJson(message);
    }

    /** Serializes a message with indentation, without a trailing newline. */
    public static String toPrettyJson(Record message) {
        return jsonType(message).toJsonPretty(message);
    }

    @SuppressWarnings("unchecked")
    private static JsonType<Record> jsonType(Record message) {
        return (JsonType<Record>) LENIENT.type(message.getClass());
    }

    /**
     * Parses a single message, ignoring unknown fields. Use this for responses.
     *
     * @throws MalformedMessageException if the input is not JSON, has trailing data or lacks a required field
     */
    public static <T extends Record> T read(byte[] json, Class<T> type) throws MalformedMessageException {
        return read(LENIENT, json, type);
    }

    /**
     * Like {@link #read(byte[], Class)}, but rejects unknown fields. Use this for requests, where a misspelled {@code
     * dryRun} must not be ignored.
     */
    public static <T extends Record> T readStrict(byte[] json, Class<T> type) throws MalformedMessageException {
        return read(STRICT, json, type);
    }

    private static <T extends Record> T read(Jsonb jsonb, byte[] json, Class<T> type) throws MalformedMessageException {
        T message = parse(jsonb, json, type);
        if (message == null) {
            throw missingFieldError(type.getSimpleName());
        }
        checkFields(message, "");
        return message;
    }

    private static <T extends Record> @Nullable T parse(Jsonb jsonb, byte[] json, Class<T> type)
            throws MalformedMessageException {
        try (JsonReader reader = jsonb.reader(json)) {
            T message = jsonb.type(type).fromJson(reader);
            int end = position(reader.location(), json.length);
            if (!new String(json, end, json.length - end, StandardCharsets.UTF_8).isBlank()) {
                throw malformedJsonError(end, "unexpected data after the end of the message", null);
            }
            return message;
        } catch (JsonException
                | IllegalStateException
                | IndexOutOfBoundsException
                | IllegalArgumentException
                | ArithmeticException e) {
            // The parser throws JsonException for most errors and IllegalStateException for an unknown field. Truncated
            // input and out-of-range numbers can cause the other exceptions.
            String errorMessage = String.valueOf(e.getMessage());
            throw malformedJsonError(
                    position(errorMessage, json.length), POSITION.split(errorMessage, 2)[0].strip(), e);
        } catch (NullPointerException e) {
            // A record that copies a list in its constructor throws if the list is missing, before checkFields runs.
            throw new MalformedMessageException("a required field is missing", e);
        } catch (StackOverflowError e) {
            // The parser skips unknown fields recursively.
            throw malformedJsonError(json.length, "nesting too deep", e);
        }
    }

    /** Extracts the position from a parser error. An error without a position occurred at the end of the input. */
    private static int position(String errorMessage, int end) {
        Matcher position = POSITION.matcher(errorMessage);
        return position.find() ? Math.min(Integer.parseInt(position.group(1)), end) : end;
    }

    private static MalformedMessageException malformedJsonError(
            int position, String problem, @Nullable Throwable cause) {
        return new MalformedMessageException("invalid JSON at byte " + position + ": " + problem, cause);
    }

    private static MalformedMessageException missingFieldError(String field) {
        return new MalformedMessageException("required field \"" + field + "\" is missing", null);
    }

    private static void checkFields(Record message, String path) throws MalformedMessageException {
        for (RecordComponent component :
                COMPONENTS.computeIfAbsent(message.getClass(), Messages::referenceComponents)) {
            Object value = componentValue(component, message);
            String name = path + component.getName();
            if (value == null && !NULLABLE.computeIfAbsent(component, Messages::isNullable)) {
                throw missingFieldError(name);
            } else if (value instanceof Record nested) {
                checkFields(nested, name + '.');
            } else if (value instanceof List<?> list) {
                checkElements(list, name);
            }
        }
    }

    private static void checkElements(List<?> list, String name) throws MalformedMessageException {
        for (int i = 0; i < list.size(); i++) {
            if (list.get(i) == null) {
                throw missingFieldError(name + '[' + i + ']');
            }
            if (list.get(i) instanceof Record nested) {
                checkFields(nested, name + '[' + i + "].");
            }
        }
    }

    private static List<RecordComponent> referenceComponents(Class<?> type) {
        return Stream.of(type.getRecordComponents())
                .filter(component -> !component.getType().isPrimitive())
                .toList();
    }

    private static boolean isNullable(RecordComponent component) {
        return component.getAnnotatedType().isAnnotationPresent(Nullable.class);
    }

    private static @Nullable Object componentValue(RecordComponent component, Record message) {
        try {
            return component.getAccessor().invoke(message);
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException("cannot read " + component, e);
        }
    }

    /**
     * Creates the adapter for a {@link WireEnum}. The generated enum adapters fill static tables and are not
     * thread-safe.
     */
    private static @Nullable JsonAdapter<?> wireEnumAdapter(Type type) {
        if (!(type instanceof Class<?> enumClass && enumClass.isEnum() && WireEnum.class.isAssignableFrom(enumClass))) {
            return null;
        }
        Map<String, WireEnum> constants = new HashMap<>();
        for (Object element : enumClass.getEnumConstants()) {
            WireEnum constant = (WireEnum) element;
            constants.put(constant.wireName(), constant);
            constant.formerWireName().ifPresent(name -> constants.put(name, constant));
        }
        return new WireEnumAdapter(Map.copyOf(constants));
    }

    private record WireEnumAdapter(Map<String, WireEnum> constants) implements JsonAdapter<WireEnum> {

        @Override
        public void toJson(JsonWriter writer, @Nullable WireEnum value) {
            writer.value(value == null ? null : value.wireName());
        }

        @Override
        public @Nullable WireEnum fromJson(JsonReader reader) {
            if (reader.isNullValue()) {
                return null;
            }
            String wireName = reader.readString();
            WireEnum value = constants.get(wireName);
            if (value == null) {
                throw new JsonDataException("unknown value " + wireName);
            }
            return value;
        }
    }
}
