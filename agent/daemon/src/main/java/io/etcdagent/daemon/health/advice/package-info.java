/**
 * Decides what the operator should do next, without doing it. {@code RepairPlanner} selects one action that its gates
 * allow.
 */
@NullMarked
package io.etcdagent.daemon.health.advice;

import org.jspecify.annotations.NullMarked;
