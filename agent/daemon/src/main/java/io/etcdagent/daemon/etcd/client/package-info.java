/**
 * The interfaces through which the agent calls etcd, with their transactions, pages and errors. {@code etcd.grpc} and
 * the simulation implement them.
 */
@NullMarked
package io.etcdagent.daemon.etcd.client;

import org.jspecify.annotations.NullMarked;
