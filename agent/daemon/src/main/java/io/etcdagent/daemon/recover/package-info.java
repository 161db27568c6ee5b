/**
 * Gives this host a new member with a copy of the cluster's data: {@link RecoverOperation} in place of its broken one, and
 * {@link JoinOperation} in any cluster. Their gates are here too. Old data is moved aside, not deleted.
 */
@NullMarked
package io.etcdagent.daemon.recover;

import org.jspecify.annotations.NullMarked;
