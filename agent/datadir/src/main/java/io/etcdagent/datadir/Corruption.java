package io.etcdagent.datadir;

import io.avaje.jsonb.Json;

/**
 * A location where a file is malformed or truncated.
 *
 * @param offset the zero-based byte offset
 * @param problem a description for operators
 */
@Json
public record Corruption(String file, long offset, String problem) {

    @Override
    public String toString() {
        // Errors that concern the whole file have offset 0.
        return file + (offset == 0 ? "" : ", offset " + offset) + ": " + problem;
    }
}
