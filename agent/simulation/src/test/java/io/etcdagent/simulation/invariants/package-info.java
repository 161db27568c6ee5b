/**
 * The guarantees, as checks. They read the true state of the hosts, not the agents' reports.
 */
@NullMarked
package io.etcdagent.simulation.invariants;

import org.jspecify.annotations.NullMarked;
