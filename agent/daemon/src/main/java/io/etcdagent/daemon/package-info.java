/**
 * The daemon's entry point and wiring. {@link Main} reads the settings, {@link Daemon} adds the listeners and the
 * watchdog to an {@link Agent}, and that creates all other components.
 *
 * <p>A subpackage depends only on those that {@code LayersTest} lists after it.
 */
@NullMarked
package io.etcdagent.daemon;

import org.jspecify.annotations.NullMarked;
