/**
 * Reads etcd's write-ahead log (WAL). {@link WalReader} reads the records, {@link WalWrites} finds the entries that
 * change data, and {@link WalSummary} determines whether etcd can start.
 */
@NullMarked
package io.etcdagent.datadir.wal;

import org.jspecify.annotations.NullMarked;
