package io.etcdagent.protocol;

import java.util.Locale;

/** An enum whose constants have the same name in JSON, query parameters and user-facing text. */
public interface WireEnum {

    /** Implemented by {@link Enum#name()}. */
    String name();

    /** Returns the name in kebab case. */
    default String wireName() {
        return name().toLowerCase(Locale.ROOT).replace('_', '-');
    }
}
