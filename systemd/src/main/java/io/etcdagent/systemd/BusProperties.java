package io.etcdagent.systemd;

import io.avaje.json.JsonException;
import io.avaje.json.mapper.JsonMapper;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * The properties of one of systemd's objects, with the types of org.freedesktop.systemd1(5). A property that this
 * version of systemd or this kind of unit lacks reads as empty.
 *
 * @param values strings, booleans, numbers, and lists for arrays and structures
 */
public record BusProperties(Map<String, Object> values) {

    private static final JsonMapper JSON = JsonMapper.builder().build();

    /** Parses what {@code busctl --json} prints for a call of GetAll. */
    static BusProperties parseAll(String json) throws SystemdException {
        Map<String, Object> values = new HashMap<>();
        if (!(parseData(json) instanceof List<?> results
                && results.size() == 1
                && results.get(0) instanceof Map<?, ?> properties)) {
            throw new SystemdException("busctl has printed no properties");
        }
        properties.forEach((name, variant) -> {
            if (variant instanceof Map<?, ?> typed && typed.get("data") != null) {
                values.put(String.valueOf(name), typed.get("data"));
            }
        });
        return new BusProperties(values);
    }

    /** Parses what {@code busctl --json} prints for one property. */
    static BusProperties parseOne(String name, String json) throws SystemdException {
        return new BusProperties(Map.of(name, parseData(json)));
    }

    private static Object parseData(String json) throws SystemdException {
        try {
            return JSON.fromJsonObject(json).getOrDefault("data", List.of());
        } catch (JsonException | IndexOutOfBoundsException e) {
            // The parser's message quotes the text, which may have a password from Environment=.
            throw new SystemdException("the output of busctl is not JSON, or is too long");
        }
    }

    String text(String name) {
        return values.get(name) instanceof String text ? text : "";
    }

    boolean isTrue(String name) {
        return Boolean.TRUE.equals(values.get(name));
    }

    long number(String name) {
        return values.get(name) instanceof Number number ? number.longValue() : 0;
    }

    List<String> texts(String name) {
        return toTexts(values.get(name));
    }

    /** Returns the fields of each element of an array of structures. */
    List<List<?>> structures(String name) {
        return toList(values.get(name)).stream()
                .<List<?>>map(BusProperties::toList)
                .toList();
    }

    static List<String> toTexts(@Nullable Object array) {
        return toList(array).stream().map(String::valueOf).toList();
    }

    private static List<?> toList(@Nullable Object value) {
        return value instanceof List<?> list ? list : List.of();
    }
}
