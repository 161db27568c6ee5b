package io.etcdagent.protocol;

import java.util.Locale;

/** An enum constant that is written as the same word in JSON, in a query and in text for people. */
public interface WireEnum {

    /** Implemented by the enum itself. */
    String name();

    /** In lower case, with dashes. */
    default String wireName() {
        return name().toLowerCase(Locale.ROOT).replace('_', '-');
    }
}
