/**
 * A small Netty-based HTTP server that is independent of etcd. The listeners, which determine the {@link Caller} and
 * its {@link Role}, belong here, as do routing, authorization, auditing and the streaming of responses.
 */
@NullMarked
package io.etcdagent.daemon.api.http;

import org.jspecify.annotations.NullMarked;
