package io.etcdagent.protocol;

import io.avaje.jsonb.Json;

/**
 * One line of {@code GET /v1/operations/ID/events}.
 *
 * @param sequence the event number, starting at 1 for each operation
 * @param elapsedMillis the time since the operation started
 * @param operation the state of the operation after the event
 */
@Json
public record OperationEvent(long sequence, String time, long elapsedMillis, OperationView operation) {}
