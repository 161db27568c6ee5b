/**
 * Decides when another program's restart or reboot may stop etcd. systemd carries out that job, so nothing here stops
 * or starts etcd.
 */
@NullMarked
package io.etcdagent.daemon.restart.guard;

import org.jspecify.annotations.NullMarked;
