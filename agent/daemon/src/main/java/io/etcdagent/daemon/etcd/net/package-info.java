/**
 * Reaches etcd's ports without gRPC: plain connections, HTTP requests and the kernel's TCP statistics. What the results
 * mean is decided in {@code cluster}.
 */
@NullMarked
package io.etcdagent.daemon.etcd.net;

import org.jspecify.annotations.NullMarked;
