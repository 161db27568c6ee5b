/**
 * Reads and checks etcd's database file, {@code member/snap/db}: bbolt's pages and buckets, and etcd's keys, leases and
 * members in them. The file may be corrupt, so all of it is treated as untrusted input.
 */
@NullMarked
package io.etcdagent.datadir.backend;

import org.jspecify.annotations.NullMarked;
