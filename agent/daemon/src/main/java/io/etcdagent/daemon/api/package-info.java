/**
 * Implements the API independently of the transport. {@link AgentRoutes} defines the routes, {@link AgentApi} declares
 * the services that they call, and the other {@code *Api} classes implement those services.
 */
@NullMarked
package io.etcdagent.daemon.api;

import org.jspecify.annotations.NullMarked;
