/**
 * The commands that read keys and leases, through the agent or from etcd's files. None of them writes.
 */
@NullMarked
package io.etcdagent.ctl.inspect;

import org.jspecify.annotations.NullMarked;
