/**
 * Runs the shipped code of several agents in one JVM, on a virtual clock, with an etcd in memory, in an order that a
 * seed decides.
 *
 * <p><b>How a schedule is made.</b> A test provides a {@link Scheduler.Scenario}. The story creates a process for each
 * agent ({@link SimulatedTime}, which the agent uses as its {@code Time}), starts threads in it, and breaks things. The
 * threads are ordinary ones, but they pass a baton, and only the thread that has it runs. A thread hands it on at each
 * wait, at each call to the simulated world and, now and then, when it raises a signal; nowhere else. {@link Scheduler}
 * then determines which threads can run, and lets the seed choose one. If none can, the clock jumps to the first moment
 * at which one can. So days pass in milliseconds, and the same seed makes the same run.
 *
 * <p><b>What can break.</b> {@link SimulatedTime} crashes and freezes a process. {@link SimulatedEtcd} has members,
 * links, leases and answers that can get lost. {@link SimulatedUnit} rejects calls. Rules that must hold all the time
 * go to {@link Scheduler#addInvariant}. A good example to begin with is {@code RestartLockSimulationTest}; {@code
 * AgentSimulationTest} runs whole agents ({@link SimulatedAgent}).
 *
 * <p><b>How to reproduce a failure.</b> A failure names its seed and shows the last steps, including what the agents
 * logged. Run the same test again with {@code -Dsimulation.seed=SEED}; a debugger may stop in it, because real time
 * does not matter then. {@code -Dsimulation.runs=100000} looks for more failures. The seed reproduces the run as long
 * as nothing in the simulation depends on anything else that varies: on {@code System.nanoTime}, on random ids, or on
 * the order of {@code Set.of}, {@code Map.of} and of objects without their own {@code hashCode} in a hash table, which
 * differ from JVM to JVM.
 *
 * <p><b>What it proves.</b> Only what it would notice: {@code SafetyRulesTest} removes safety rules from the shipped
 * code, one by one, and counts the schedules until the simulation notices.
 *
 * <p><b>What must go through it.</b> {@code Time} must start every thread, and every wait must be for one of its
 * signals. A thread that waits in any other way stands still and keeps the baton. The run then fails after some seconds
 * of real time, and shows where that thread is.
 */
@NullMarked
package io.etcdagent.daemon.simulation;

import org.jspecify.annotations.NullMarked;
