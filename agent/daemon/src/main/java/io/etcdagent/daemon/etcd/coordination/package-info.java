/**
 * Coordination between agents through etcd. The {@link RestartLock} orders the competing agents. The {@link
 * DisruptionRecord} names the member that is down for maintenance and blocks all other stops. The {@link AgentRegistry}
 * lists the live agents.
 */
@NullMarked
package io.etcdagent.daemon.etcd.coordination;

import org.jspecify.annotations.NullMarked;
