package io.etcdagent.daemon.preflight;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;

/** The result of an expensive check, for as long as its input does not change. Not thread-safe. */
final class ResultCache<V> {

    /** A computation that runs a program or reads files. */
    interface Computation<V> {
        V compute() throws IOException;
    }

    private final Predicate<V> isReusable;
    private Optional<Map.Entry<Object, V>> entry = Optional.empty();

    /** @param isReusable whether a result may be reused; a failure may have a cause that is not part of the input */
    ResultCache(Predicate<V> isReusable) {
        this.isReusable = isReusable;
    }

    V get(Object input, Computation<V> computation) throws IOException {
        if (entry.isPresent() && entry.get().getKey().equals(input)) {
            return entry.get().getValue();
        }
        V result = computation.compute();
        entry = isReusable.test(result) ? Optional.of(Map.entry(input, result)) : Optional.empty();
        return result;
    }

    /** A value that changes whenever a file is written, replaced, or given other permissions. */
    static Object fingerprint(Path file) {
        try {
            return List.of(file, Files.readAttributes(file, "unix:dev,ino,size,ctime"));
        } catch (IOException e) {
            return file;
        }
    }
}
