/**
 * etcd's write-ahead log. {@link WalReader} reads its records, {@link WalWrites} finds the entries that change data, and
 * {@link WalSummary} says whether etcd can start from them.
 */
@NullMarked
package io.etcdagent.datadir.wal;

import org.jspecify.annotations.NullMarked;
