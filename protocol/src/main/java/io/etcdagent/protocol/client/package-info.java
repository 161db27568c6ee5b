/**
 * A blocking HTTP client for the agent API, whose entry point is {@link AgentClient}. For each call, a
 * {@link Transport} opens a {@link Connection} over a Unix socket, TLS or SSH, and an {@link Exchange} sends the
 * request and parses the response.
 */
@NullMarked
package io.etcdagent.protocol.client;

import org.jspecify.annotations.NullMarked;
