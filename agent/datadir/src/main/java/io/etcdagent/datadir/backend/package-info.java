/**
 * Reads etcd's database file, {@code member/snap/db}. {@link BoltFile} handles bbolt's pages and buckets, {@link
 * MvccStore} decodes etcd's keys, leases and members, and {@link BoltCheck} implements {@code etcd-agentctl db check}.
 * The file may be corrupt, so all of it is treated as untrusted input.
 */
@NullMarked
package io.etcdagent.datadir.backend;

import org.jspecify.annotations.NullMarked;
