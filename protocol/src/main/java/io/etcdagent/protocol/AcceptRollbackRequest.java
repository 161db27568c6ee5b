package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The body of {@code POST /v1/rollback/accept}, which confirms that the cluster was restored intentionally.
 *
 * @param reason the reason for the audit log
 * @param acceptLoss the names of the members whose data the operator gives up. See {@link GateView#loss}
 */
@Json
public record AcceptRollbackRequest(
        @Nullable String reason, @Nullable List<String> acceptLoss) {}
