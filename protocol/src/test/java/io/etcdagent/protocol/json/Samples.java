package io.etcdagent.protocol.json;

import io.etcdagent.protocol.Action;
import io.etcdagent.protocol.BackupName;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.Routes;
import io.etcdagent.protocol.Step;
import java.io.IOException;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.RecordComponent;
import java.lang.reflect.Type;
import java.net.URISyntaxException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** Generates sample messages from the record declarations. */
final class Samples {

    private static final String TEXT = "a \"quoted\" line\nand another \u00fc \ud83d\udd12";
    private static final String PACKAGE = "io.etcdagent.protocol.";
    private static final String CLASS_SUFFIX = ".class";

    private Samples() {}

    /** Returns two samples per message type, with and without the optional fields. */
    static Stream<Record> all() {
        return messages().stream().flatMap(type -> Stream.<Record>of(full(type), create(type, false)));
    }

    /** Returns a sample with all fields set. */
    static <T extends Record> T full(Class<T> type) {
        return create(type, true);
    }

    private static List<Class<? extends Record>> messages() {
        List<Class<? extends Record>> messages = new ArrayList<>();
        try {
            Path classes = Path.of(Routes.class
                    .getProtectionDomain()
                    .getCodeSource()
                    .getLocation()
                    .toURI());
            try (Stream<Path> files = Files.list(classes.resolve(PACKAGE.replace('.', '/')))) {
                for (Path file : files.toList()) {
                    String name = file.getFileName().toString();
                    if (name.endsWith(CLASS_SUFFIX)) {
                        Class<?> type =
                                Class.forName(PACKAGE + name.substring(0, name.length() - CLASS_SUFFIX.length()));
                        // A step is sent only as a NextStep, and a backup's name as text.
                        if (type.isRecord()
                                && !Set.of(Step.class, Action.class, Place.class, BackupName.class)
                                        .contains(type.getNestHost())) {
                            messages.add(type.asSubclass(Record.class));
                        }
                    }
                }
            }
            return messages;
        } catch (IOException | URISyntaxException | ClassNotFoundException e) {
            throw new AssertionError(e);
        }
    }

    private static <T extends Record> T create(Class<T> type, boolean full) {
        RecordComponent[] components = type.getRecordComponents();
        Class<?>[] types = new Class<?>[components.length];
        Object[] values = new Object[components.length];
        for (int i = 0; i < components.length; i++) {
            types[i] = components[i].getType();
            if (full || !components[i].getAnnotatedType().isAnnotationPresent(Nullable.class)) {
                values[i] = value(components[i].getGenericType(), full);
            }
        }
        try {
            return type.getDeclaredConstructor(types).newInstance(values);
        } catch (ReflectiveOperationException e) {
            throw new LinkageError(type.toString(), e);
        }
    }

    private static Object value(Type type, boolean full) {
        if (type instanceof ParameterizedType map && map.getRawType().equals(Map.class)) {
            return full ? Map.of("key", value(map.getActualTypeArguments()[1], true)) : Map.of();
        }
        if (type instanceof ParameterizedType list) {
            return full ? List.of(value(list.getActualTypeArguments()[0], true)) : List.of();
        }
        Class<?> rawType = (Class<?>) type;
        if (rawType.isRecord()) {
            return create(rawType.asSubclass(Record.class), full);
        }
        if (rawType.isEnum()) {
            return Stream.of(rawType.getEnumConstants())
                    .reduce((first, last) -> full ? first : last)
                    .orElseThrow();
        }
        return switch (rawType.getSimpleName()) {
            case "String" -> full ? TEXT : "";
            case "boolean", "Boolean" -> full;
            case "int" -> full ? Integer.MAX_VALUE : 0;
            case "long", "Long" -> full ? Long.MAX_VALUE : 0L;
            case "Double" -> 2.5;
            default -> throw new AssertionError("no sample value for " + rawType);
        };
    }
}
