package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;

/** The response to {@code GET /v1/operations}, latest operation first. */
@Json
public record OperationsView(List<OperationView> operations) {}
