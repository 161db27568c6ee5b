/**
 * Detects rolled-back disks and lost writes. {@link RollbackDetector} compares what it observes with the high-water
 * marks, and {@link HighWaterRecords} shares the marks and findings with the other agents through etcd.
 */
@NullMarked
package io.etcdagent.daemon.cluster.rollback;

import org.jspecify.annotations.NullMarked;
