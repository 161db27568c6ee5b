/**
 * Deterministic simulation: runs several agents in one JVM, on a virtual clock and against an in-memory etcd.
 *
 * <p><b>Scheduling.</b> A test provides a {@code Scheduler.Scenario}, which creates a process ({@code SimulatedTime})
 * for each agent, starts threads in it, and injects faults. The threads are real, but only one runs at a time. It
 * yields at every wait, at every call to a simulated component, and occasionally when it raises a signal. {@code
 * Scheduler} then picks a runnable thread based on the seed, or advances the clock until there is one. Days pass in
 * milliseconds, and the same seed produces the same run.
 *
 * <p><b>Faults.</b> {@code SimulatedTime} crashes and freezes processes. {@code SimulatedEtcd} kills members,
 * partitions the network, expires leases and loses responses. {@code SimulatedUnit} fails systemctl calls. Invariants
 * are registered with {@code Scheduler.addInvariant}. {@code RestartLockSimulationTest} is the simplest example. {@code
 * AgentSimulationTest} runs the production {@code Agent} ({@code SimulatedAgent}).
 *
 * <p><b>Hosts.</b> A {@code SimulatedHost} runs the production agent without its listeners. Its files are on a {@code
 * SimulatedDisk}, which loses unsynced changes in a power failure. {@code EtcdFiles} renders etcd's data in the
 * real file formats when the agent reads it. {@code SimulatedPrograms} stands in for the staging etcd and etcdutl. TLS,
 * config files, wrapper scripts, a separate WAL directory and file permissions are not simulated.
 *
 * <p><b>Chaos testing.</b> {@code DisasterSchedule} runs random commands and every {@code Fault} on a cluster of a
 * random size, while {@code DisasterInvariants} checks each {@code Invariant}. Only an {@code Exemption} excuses a
 * violation. When the faults end, {@code SimulatedOperator} must repair the cluster with only the commands that the
 * product prints, which {@code Shell} runs on the simulated hosts. A failure report starts with a short history, which
 * includes the operator's transcript. {@code DisasterSimulationTest} prints the {@code Statistics} of all runs.
 *
 * <p><b>Long runs.</b> {@code packaging/tests/simulate.sh} runs any number of these schedules in several processes,
 * lists the seeds that violate a guarantee, and merges the statistics. It is much faster than the tests, because it
 * uses virtual threads and the optimizing compiler. The expensive tests run all their seeds only with {@code
 * -Dsimulation.long=true}.
 *
 * <p><b>Reproducing a failure.</b> A failure reports its seed and a trace that includes the agents' log. Rerun the test
 * with {@code -Dsimulation.seed=SEED}, which also disables the real-time limit for debugging. {@code
 * -Dsimulation.runs=100000} explores more seeds. A seed is reproducible only if nothing depends on {@code
 * System.nanoTime}, random IDs, or the iteration order of {@code Set.of}, {@code Map.of} and identity-hashed
 * collections, which varies between JVMs.
 *
 * <p><b>Coverage.</b> {@code SafetyRulesTest} removes safety rules from the production code one at a time, and verifies
 * that the simulation detects each removal.
 *
 * <p><b>Constraints.</b> All threads must be started through {@code Time}, and all waits must use its signals. A thread
 * that blocks in any other way stalls the simulation. The run then fails after 20 to 40 seconds of real time, with the
 * stack trace of that thread.
 */
@NullMarked
package io.etcdagent.simulation;

import org.jspecify.annotations.NullMarked;
