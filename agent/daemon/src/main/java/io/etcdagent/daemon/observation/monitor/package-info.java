/**
 * Runs the periodic health check, and turns its result into verdicts. It gives no advice.
 */
@NullMarked
package io.etcdagent.daemon.observation.monitor;

import org.jspecify.annotations.NullMarked;
