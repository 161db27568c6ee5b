/**
 * Measures etcd's metrics, process, disks and peer links, and evaluates the detailed checks of {@code etcd-agentctl
 * health}, such as free disk space and open files. Those checks do not affect gates, but a critical result can
 * become a finding.
 */
@NullMarked
package io.etcdagent.daemon.health.resources;

import org.jspecify.annotations.NullMarked;
