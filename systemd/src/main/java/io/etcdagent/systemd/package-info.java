/** Wrappers for {@code systemctl} and {@code journalctl}, with a timeout on every call. */
@NullMarked
package io.etcdagent.systemd;

import org.jspecify.annotations.NullMarked;
