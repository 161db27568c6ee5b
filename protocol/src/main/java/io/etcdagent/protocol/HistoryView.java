package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;

/**
 * The response to {@code GET /v1/history}. Both lists have the latest entry first.
 *
 * @param time the host's current time, by which a client can align the histories of several hosts
 */
@Json
public record HistoryView(String host, String time, List<HistoryEntry> requests, List<Incident> incidents) {}
