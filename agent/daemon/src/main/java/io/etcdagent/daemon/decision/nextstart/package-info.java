/**
 * Checks whether etcd's next start would succeed and whether it would harm the cluster.
 *
 * <p>{@link HostPreflight} lists the checks. Its report backs the {@code preflight} gate before a restart or reboot,
 * guards every start, and appears in {@code health}, {@code diagnose} and {@code --check-config}.
 */
@NullMarked
package io.etcdagent.daemon.decision.nextstart;

import org.jspecify.annotations.NullMarked;
