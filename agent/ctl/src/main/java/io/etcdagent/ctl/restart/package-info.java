/**
 * A restart with the caller's command, a reboot, or both in between. {@link MemberRestart} runs on the member's host, and
 * {@link ClientRollout} takes a {@link ClusterRestart} through a list. They reach the outside only through this package's
 * interfaces, so that the simulation runs the code that is shipped.
 */
@NullMarked
package io.etcdagent.ctl.restart;

import org.jspecify.annotations.NullMarked;
