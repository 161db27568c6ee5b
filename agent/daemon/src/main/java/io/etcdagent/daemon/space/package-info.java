/**
 * Shrinks etcd's database file, and plans how. {@link DefragmentOperation} does so for the local member, and {@link
 * ClearAlarmOperation} for a cluster with a NOSPACE alarm.
 */
@NullMarked
package io.etcdagent.daemon.space;

import org.jspecify.annotations.NullMarked;
