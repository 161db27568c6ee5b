/**
 * A small Netty-based HTTP server that is independent of etcd.
 *
 * <p>A listener ({@link UnixListener}, {@link TlsListener} or {@link LoopbackListener}) accepts a connection and
 * determines the {@link Caller} and its {@link Role}. {@link HttpServer} attaches a {@link RequestHandler}, which
 * passes each request to the {@link Router} on a worker thread. The router authorizes the caller and invokes the route.
 * The {@link Response} is sent as a complete document or streamed by a {@link ResponseStream}.
 */
@NullMarked
package io.etcdagent.daemon.api.http;

import org.jspecify.annotations.NullMarked;
