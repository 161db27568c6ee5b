/** Observes an etcd that the kubelet runs as a static pod: its process and its log files. */
@NullMarked
package io.etcdagent.daemon.host.kubelet;

import org.jspecify.annotations.NullMarked;
