/**
 * The one ranked list of what is wrong ({@link Concerns}), and the verdicts and incidents that follow from it. No gate
 * reads it.
 */
@NullMarked
package io.etcdagent.daemon.health.report;

import org.jspecify.annotations.NullMarked;
