/**
 * Observes an etcd that the kubelet runs as a static pod, through its process and its log files. Nothing here stops or
 * starts etcd, or needs the container runtime or the API server.
 */
@NullMarked
package io.etcdagent.daemon.host.kubelet;

import org.jspecify.annotations.NullMarked;
