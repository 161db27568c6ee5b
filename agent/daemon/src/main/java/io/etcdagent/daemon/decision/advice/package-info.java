/** What the operator should do next. {@code RepairPlanner} selects one action, and {@code Steps} spells its command. */
@NullMarked
package io.etcdagent.daemon.decision.advice;

import org.jspecify.annotations.NullMarked;
