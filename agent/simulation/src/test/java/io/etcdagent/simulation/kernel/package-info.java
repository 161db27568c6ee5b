/**
 * Runs threads one at a time in simulated time, in an order that a seed decides. It knows nothing of etcd.
 */
@NullMarked
package io.etcdagent.simulation.kernel;

import org.jspecify.annotations.NullMarked;
