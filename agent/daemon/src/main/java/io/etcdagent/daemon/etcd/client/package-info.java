/** The agent's etcd client: membership, status, keys and leases. Every call has a timeout, and IDs are unsigned. */
@NullMarked
package io.etcdagent.daemon.etcd.client;

import org.jspecify.annotations.NullMarked;
