/**
 * Finds the members, and any other cluster at their addresses, and queries them. The result is one {@code ClusterView}.
 */
@NullMarked
package io.etcdagent.daemon.cluster.probe;

import org.jspecify.annotations.NullMarked;
