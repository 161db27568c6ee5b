package io.etcdagent.daemon.discovery;

import java.util.function.Function;

/**
 * A value, and where it was set.
 *
 * @param source for people, such as {@code ETCD_NAME in /etc/default/etcd}
 * @param certain false if another program starts etcd, and may set a different value that the agent cannot see
 */
public record SourcedValue<T>(T value, String source, boolean certain) {

    public SourcedValue(T value, String source) {
        this(value, source, true);
    }

    /** Another value that is derived from this one, with the same source. */
    public <R> SourcedValue<R> map(Function<? super T, ? extends R> mapper) {
        return new SourcedValue<>(mapper.apply(value), source, certain);
    }
}
