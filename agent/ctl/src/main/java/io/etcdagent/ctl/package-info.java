/**
 * The entry point of {@code etcd-agentctl}. Its commands are in the subpackages. Each is a {@code Subcommand} that
 * {@link Main} registers and that reaches the agent and the terminal through {@code EtcdAgentCtl}.
 */
@NullMarked
package io.etcdagent.ctl;

import org.jspecify.annotations.NullMarked;
