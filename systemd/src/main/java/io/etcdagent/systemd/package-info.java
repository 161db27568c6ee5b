/**
 * Wrappers for {@code systemctl}, {@code journalctl} and the helper that changes the state of units as root. Every call
 * has a timeout.
 */
@NullMarked
package io.etcdagent.systemd;

import org.jspecify.annotations.NullMarked;
