/**
 * The procedures that restart, stop and start the local member. They keep its data and its identity.
 */
@NullMarked
package io.etcdagent.daemon.restart;

import org.jspecify.annotations.NullMarked;
