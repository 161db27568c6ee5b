/**
 * The check of etcd's next start: would the member come back, and would its start harm the cluster?
 *
 * <p>{@link HostPreflight} lists the checks. The same report is the gate {@code next-start} before a restart or a
 * reboot, guards every start, and is shown by {@code health}, {@code diagnose} and {@code --check-config}.
 */
@NullMarked
package io.etcdagent.daemon.preflight;

import org.jspecify.annotations.NullMarked;
