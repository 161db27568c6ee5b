/**
 * The steps and etcdctl commands that the planner, the gates and the operations share. The {@code host.spelling} package
 * turns them into command lines.
 */
@NullMarked
package io.etcdagent.daemon.cluster.steps;

import org.jspecify.annotations.NullMarked;
