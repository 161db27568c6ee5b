/** Spells the commands that the planner, the gates and the operations print. */
@NullMarked
package io.etcdagent.daemon.decision.steps;

import org.jspecify.annotations.NullMarked;
