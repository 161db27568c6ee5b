/**
 * What is known about the cluster at one moment, around {@code ClusterView}, and the answers that follow from it. The
 * measuring is in the packages beside this one.
 */
@NullMarked
package io.etcdagent.daemon.cluster.view;

import org.jspecify.annotations.NullMarked;
