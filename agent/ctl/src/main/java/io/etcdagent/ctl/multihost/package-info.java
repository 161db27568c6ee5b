/**
 * The procedures that send several requests, usually to a list of hosts. The decisions of a restore are in {@code
 * ctl.restore}, so that the simulation can run them.
 */
@NullMarked
package io.etcdagent.ctl.multihost;

import org.jspecify.annotations.NullMarked;
