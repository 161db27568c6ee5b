/**
 * Control of the local etcd service. The rest of the agent depends on the {@link EtcdUnit}, {@link RescueTimer} and
 * {@link Hooks} interfaces; their implementations use systemd.
 */
@NullMarked
package io.etcdagent.daemon.host.systemd;

import org.jspecify.annotations.NullMarked;
