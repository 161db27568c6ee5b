package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;

/** The answer to {@code GET /v1/gates}: the gates that a restart of this member would have to pass now. */
@Json
public record GatesReport(String memberId, String memberName, boolean passed, List<GateView> gates) {}
