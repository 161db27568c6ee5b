package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;

/** The response to {@code GET /v1/gates}: the current results of the gates for a restart of the local member. */
@Json
public record GatesReport(String memberId, String memberName, boolean passed, List<GateView> gates) {}
