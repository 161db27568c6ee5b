/**
 * The commands that read keys, leases and users, through the agent or from etcd's files. None of them writes.
 */
@NullMarked
package io.etcdagent.ctl.data;

import org.jspecify.annotations.NullMarked;
