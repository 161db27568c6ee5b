/**
 * Turns a step into the command line for this host, once for a systemd unit and once for kubeadm's static pod. Which
 * step is right is decided elsewhere, so nothing here knows the state of the cluster.
 */
@NullMarked
package io.etcdagent.daemon.host.spelling;

import org.jspecify.annotations.NullMarked;
