/**
 * Coordination between agents through keys in etcd, and the validation of their values. The {@link RestartLock} orders
 * competing agents, the {@link DisruptionRecord} blocks all other stops while a member is down for maintenance, and the
 * {@link AgentRegistry} lists the live agents.
 */
@NullMarked
package io.etcdagent.daemon.cluster.coordination;

import org.jspecify.annotations.NullMarked;
