package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import io.etcdagent.protocol.InspectLine.InspectHeader;
import io.etcdagent.protocol.InspectLine.KeyView;
import org.jspecify.annotations.Nullable;

/**
 * The response to {@code GET /v1/keys/{key}}.
 *
 * @param key the key, or null if it does not exist at the revision in the header
 */
@Json
public record KeyResponse(InspectHeader header, @Nullable KeyView key) {}
