/**
 * The commands that read keys and leases, through the agent or from etcd's files, and {@code undelete}, which is the
 * only one that writes.
 */
@NullMarked
package io.etcdagent.ctl.inspect;

import org.jspecify.annotations.NullMarked;
