/**
 * The commands that show the health of the cluster and of one host. They lay out what the agent has decided, and change
 * nothing.
 */
@NullMarked
package io.etcdagent.ctl.health;

import org.jspecify.annotations.NullMarked;
