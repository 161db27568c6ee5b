package io.etcdagent.protocol;

import java.util.Locale;
import java.util.Optional;
import java.util.stream.Stream;

/** An enum whose constants have the same name in JSON, query parameters and user-facing text. */
public interface WireEnum {

    /** Returns the constant's Java name. Implemented by {@link Enum#name()}. */
    String name();

    /** Returns the name in kebab case. */
    default String wireName() {
        return name().toLowerCase(Locale.ROOT).replace('_', '-');
    }

    /** Returns a name that the previous release writes for this constant, and that is therefore still read from JSON. */
    default Optional<String> formerWireName() {
        return Optional.empty();
    }

    /** Returns the constant with the given wire name, or empty if this version has none. */
    static <T extends WireEnum> Optional<T> find(T[] constants, String wireName) {
        return Stream.of(constants)
                .filter(constant -> constant.wireName().equals(wireName))
                .findFirst();
    }
}
