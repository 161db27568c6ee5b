/**
 * Reads the data in etcd: keys, their history, prefix statistics, leases and snapshots. Results are read in pages at a single
 * revision and streamed with backpressure, so they are never held in memory in full.
 */
@NullMarked
package io.etcdagent.daemon.inspect;

import org.jspecify.annotations.NullMarked;
