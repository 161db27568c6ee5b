package io.etcdagent.daemon.etcd.settings;

import java.util.function.Function;

/**
 * A setting's value and its source.
 *
 * @param source the source for messages, such as {@code ETCD_NAME in /etc/default/etcd}
 * @param certain false if a wrapper, or a file that could not be read, may set a different value
 */
public record SourcedValue<T>(T value, String source, boolean certain) {

    public SourcedValue(T value, String source) {
        this(value, source, true);
    }

    /** Returns a derived value with the same source. */
    public <R> SourcedValue<R> map(Function<? super T, ? extends R> mapper) {
        return new SourcedValue<>(mapper.apply(value), source, certain);
    }
}
