/**
 * The tests that run the simulation, and their faults. A scenario is either scripted or drawn from its seed.
 */
@NullMarked
package io.etcdagent.simulation.scenarios;

import org.jspecify.annotations.NullMarked;
