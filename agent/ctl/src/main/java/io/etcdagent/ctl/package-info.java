/**
 * The command line client, {@code etcd-agentctl}. {@link Main} registers the commands. Each is a {@link Subcommand}
 * that calls the agent through {@link EtcdAgentCtl} and prints the response. {@link NoticeLayout} lays out all results
 * and errors.
 */
@NullMarked
package io.etcdagent.ctl;

import org.jspecify.annotations.NullMarked;
