/**
 * Checks whether etcd's next start would succeed and whether it would harm the cluster; {@link HostPreflight} lists the
 * checks. {@link FactTable} says which procedures each finding refuses. Also tracks what has changed since etcd started.
 */
@NullMarked
package io.etcdagent.daemon.operation.preflight;

import org.jspecify.annotations.NullMarked;
