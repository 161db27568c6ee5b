/**
 * Measures what works before an operation touches the member, and again afterward. The preflight predicts only the
 * failures that somebody has thought of, and this is the net behind it. {@code Comparison} has the list of losses.
 */
@NullMarked
package io.etcdagent.daemon.operation.comparison;

import org.jspecify.annotations.NullMarked;
