package io.etcdagent.daemon.operation;

import io.etcdagent.protocol.NextStep;

/** The next steps that several results and refusals share. */
final class NextCommands {

    static final NextStep STATUS = new NextStep("To check the progress", "etcd-agentctl health");
    static final NextStep LIST_OPERATIONS = new NextStep("To list the operations", "etcd-agentctl operations");
    static final NextStep AGENT_LOG = new NextStep("To read the agent's log", "journalctl -u etcd-agent");

    private NextCommands() {}
}
