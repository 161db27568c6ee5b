package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import org.jspecify.annotations.Nullable;

/**
 * One line of {@code GET /v1/operations/ID/events}.
 *
 * @param sequence the event number, starting at 1 for each operation
 * @param elapsedMillis the time since the operation started
 * @param operation the state of the operation after the event
 * @param output a line of etcd's output, prefixed with its source, or null for other events. Reading the output
 *     requires the {@code inspect} role, so it must never be copied into a message
 * @param minor whether the message is of interest only until the next one, unlike a warning or the cause of a delay
 */
@Json
public record OperationEvent(
        long sequence,
        String time,
        long elapsedMillis,
        OperationView operation,
        @Nullable String output,
        boolean minor) {}
