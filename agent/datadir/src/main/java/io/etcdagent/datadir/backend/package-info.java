/**
 * The file in which etcd keeps its state, {@code member/snap/db}. {@link BoltFile} reads its pages and buckets, which
 * are bbolt's. {@link MvccStore} reads the keys, leases and members that etcd puts into them. {@link BoltCheck} finds
 * damage, for {@code etcd-agentctl db check}. The file may be damaged anywhere, so nothing in it is trusted.
 */
@NullMarked
package io.etcdagent.datadir.backend;

import org.jspecify.annotations.NullMarked;
