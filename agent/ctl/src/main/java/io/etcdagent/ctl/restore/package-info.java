/**
 * The restore or rebuild of a cluster on several hosts. It reaches the agents only through {@link Host} and the
 * terminal only through {@link Operator}, so that the simulation runs the code that is shipped.
 */
@NullMarked
package io.etcdagent.ctl.restore;

import org.jspecify.annotations.NullMarked;
