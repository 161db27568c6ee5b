/**
 * The daemon's entry point. {@link Main} reads the settings, {@link Daemon} adds the listeners and the watchdog to an {@link
 * Agent}, and that starts and closes the features. {@code LayersTest} says which of their packages may use which.
 */
@NullMarked
package io.etcdagent.daemon;

import org.jspecify.annotations.NullMarked;
