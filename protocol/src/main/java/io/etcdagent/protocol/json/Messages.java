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
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Turns messages into JSON and back.
 *
 * <p>Absent values are left out of the JSON. Every field of a message that was read has a value, unless it is
 * {@link Nullable}. The generated readers set missing fields to {@code null}, so this class checks them. Thread-safe.
 */
public final class Messages {

    /** The parser gives positions only within the text of its exceptions. */
    private static final Pattern POSITION = Pattern.compile("(?:at )?at position: ([0-9]{1,9})");

    // One instance of each for the whole process: all instances share lists that grow with each new one, and that are
    // not thread-safe.
    private static final Jsonb LENIENT = createJsonb(false);
    private static final Jsonb STRICT = createJsonb(true);

    private static final Map<Class<?>, List<RecordComponent>> COMPONENTS = new ConcurrentHashMap<>();

    /** Contains only components that were null in some message, because finding this out is slow. */
    private static final Map<RecordComponent, Boolean> NULLABLE = new ConcurrentHashMap<>();

    private Messages() {}

    private static Jsonb createJsonb(boolean strict) {
        return Jsonb.builder()
                .serializeNulls(false)
                .serializeEmpty(true)
                .failOnUnknown(strict)
                .add(Messages::wireEnumAdapter)
                .build();
    }

    /** The message on one line, in UTF-8, without a line end. */
    public static byte[] toBytes(Record message) {
        return jsonType(message).toJsonBytes(message);
    }

    /** The message on one line, without a line end. */
    public static String toJson(Record message) {
        return jsonType(message).toJson(message);
    }

    /** The message over several lines, for people; without a line end after the last. */
    public static String toPrettyJson(Record message) {
        return jsonType(message).toJsonPretty(message);
    }

    @SuppressWarnings("unchecked")
    private static JsonType<Record> jsonType(Record message) {
        return (JsonType<Record>) LENIENT.type(message.getClass());
    }

    /**
     * Reads a text that consists of one message. Unknown fields are skipped, as the reader of an answer must do.
     *
     * @throws MalformedMessageException if the text is not JSON, continues after the message, or lacks a field that is not
     *     nullable
     */
    public static <T extends Record> T read(byte[] json, Class<T> type) throws MalformedMessageException {
        return read(LENIENT, json, type);
    }

    /**
     * Like {@link #read(byte[], Class)}, but refuses unknown fields. That is for requests: a misspelt {@code dryRun}
     * must not be ignored.
     */
    public static <T extends Record> T readStrict(byte[] json, Class<T> type) throws MalformedMessageException {
        return read(STRICT, json, type);
    }

    private static <T extends Record> T read(Jsonb jsonb, byte[] json, Class<T> type) throws MalformedMessageException {
        T message = parse(jsonb, json, type);
        if (message == null) {
            throw missing(type.getSimpleName());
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
                throw malformed(end, "more text after the end of the message", null);
            }
            return message;
        } catch (JsonException
                | IllegalStateException
                | IndexOutOfBoundsException
                | IllegalArgumentException
                | ArithmeticException e) {
            // The parser throws its own exception for most mistakes, and the second one for an unknown field. A
            // truncated text or an absurd number can cause the others.
            String errorMessage = String.valueOf(e.getMessage());
            throw malformed(position(errorMessage, json.length), POSITION.split(errorMessage, 2)[0].strip(), e);
        } catch (StackOverflowError e) {
            // The parser skips an unknown field by recursion.
            throw malformed(json.length, "too many levels", e);
        }
    }

    /** The position that the text of an exception names. If it names none, the parser had reached the end. */
    private static int position(String errorMessage, int end) {
        Matcher position = POSITION.matcher(errorMessage);
        return position.find() ? Math.min(Integer.parseInt(position.group(1)), end) : end;
    }

    private static MalformedMessageException malformed(int position, String problem, @Nullable Throwable cause) {
        return new MalformedMessageException("not the JSON expected, at byte " + position + ": " + problem, cause);
    }

    private static MalformedMessageException missing(String field) {
        return new MalformedMessageException("the field \"" + field + "\" is missing", null);
    }

    private static void checkFields(Record message, String path) throws MalformedMessageException {
        for (RecordComponent component :
                COMPONENTS.computeIfAbsent(message.getClass(), Messages::referenceComponents)) {
            Object value = componentValue(component, message);
            String name = path + component.getName();
            if (value == null && !NULLABLE.computeIfAbsent(component, Messages::isNullable)) {
                throw missing(name);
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
                throw missing(name + '[' + i + ']');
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
     * The same adapter for every {@link WireEnum}. The adapters that the library generates fill static tables, and are not
     * thread-safe.
     */
    private static @Nullable JsonAdapter<?> wireEnumAdapter(Type type, Jsonb jsonb) {
        return type instanceof Class<?> enumClass && enumClass.isEnum() && WireEnum.class.isAssignableFrom(enumClass)
                ? new WireEnumAdapter(Stream.of(enumClass.getEnumConstants())
                        .map(WireEnum.class::cast)
                        .collect(Collectors.toMap(WireEnum::wireName, Function.identity())))
                : null;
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
                throw new JsonDataException("the word " + wireName + " is not known");
            }
            return value;
        }
    }
}
