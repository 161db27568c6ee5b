/**
 * A simulated host, with its disk, its unit and the shipped agent. It replaces what the agent would ask of the
 * operating system.
 */
@NullMarked
package io.etcdagent.simulation.host;

import org.jspecify.annotations.NullMarked;
