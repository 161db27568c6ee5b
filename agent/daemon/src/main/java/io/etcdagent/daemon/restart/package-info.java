/**
 * Restarts, stops and starts the local member, also for a reboot or an upgrade. It keeps its data and its identity.
 */
@NullMarked
package io.etcdagent.daemon.restart;

import org.jspecify.annotations.NullMarked;
