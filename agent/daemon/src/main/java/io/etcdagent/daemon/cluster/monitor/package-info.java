/**
 * Runs the periodic health check, and keeps its result. It gives no advice.
 */
@NullMarked
package io.etcdagent.daemon.cluster.monitor;

import org.jspecify.annotations.NullMarked;
