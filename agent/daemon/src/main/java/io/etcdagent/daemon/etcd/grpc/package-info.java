/**
 * Implements the interfaces of {@code etcd.client} with gRPC, including the login. The simulation replaces this
 * package.
 */
@NullMarked
package io.etcdagent.daemon.etcd.grpc;

import org.jspecify.annotations.NullMarked;
