/** Clocks, threads and waiting. Tests substitute a simulated {@link Time}. */
@NullMarked
package io.etcdagent.daemon.host.time;

import org.jspecify.annotations.NullMarked;
