package io.etcdagent.simulation.filesystem;

import java.nio.charset.StandardCharsets;

/** The content of a file. Implementations may compute it on demand, because most files are never read. */
@FunctionalInterface
public interface Content {

    Content EMPTY = of(new byte[0]);

    /** Returns the bytes, which the caller must not modify. */
    byte[] bytes();

    /** Returns the size that stat(2) reports. */
    default long size() {
        return bytes().length;
    }

    /** Returns the content after a write through a channel has led to these bytes. */
    default Content afterWrite(byte[] written) {
        return of(written);
    }

    static Content of(byte[] bytes) {
        return () -> bytes;
    }

    static Content of(String text) {
        return of(text.getBytes(StandardCharsets.UTF_8));
    }
}
