package io.etcdagent.daemon.operation.preflight;

import java.util.Map;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/** Caches the result of an expensive check until its key changes. Not thread-safe. */
final class ResultCache<V> {

    /** A computation that runs a program or reads files. */
    interface Computation<V, E extends Exception> {
        V compute() throws E;
    }

    private final Predicate<V> isReusable;
    private Map.@Nullable Entry<Object, V> entry;

    /**
     * Creates an empty cache.
     *
     * @param isReusable tests whether a result may be cached; a failure can depend on state that the key does not
     *     cover
     */
    ResultCache(Predicate<V> isReusable) {
        this.isReusable = isReusable;
    }

    <E extends Exception> V get(Object key, Computation<V, E> computation) throws E {
        if (entry != null && entry.getKey().equals(key)) {
            return entry.getValue();
        }
        V result = computation.compute();
        entry = isReusable.test(result) ? Map.entry(key, result) : null;
        return result;
    }
}
