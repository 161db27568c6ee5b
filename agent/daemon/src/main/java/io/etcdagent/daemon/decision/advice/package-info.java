/** What the operator should do next. {@code RepairPlanner} selects one action that its gates allow. */
@NullMarked
package io.etcdagent.daemon.decision.advice;

import org.jspecify.annotations.NullMarked;
