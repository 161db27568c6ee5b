/**
 * The messages exchanged between the agent and its clients. Each is a record, and is also described in
 * {@code src/main/openapi/etcd-agent.yaml}.
 *
 * <p>Member, cluster and lease IDs are lowercase hexadecimal strings, as etcd prints them. Timestamps are ISO 8601 in
 * UTC. Duration fields include the unit in their name. Clients ignore unknown fields.
 */
@NullMarked
package io.etcdagent.protocol;

import org.jspecify.annotations.NullMarked;
