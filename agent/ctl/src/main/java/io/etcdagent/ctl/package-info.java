/**
 * The commands of the client, {@code etcd-agentctl}, and the layout of their output. Each is a {@code Subcommand} that
 * {@link Main} registers and that reaches the agent and the terminal through {@code EtcdAgentCtl}.
 */
@NullMarked
package io.etcdagent.ctl;

import org.jspecify.annotations.NullMarked;
