package io.etcdagent.daemon.operation.engine;

import io.etcdagent.protocol.Action.ControlAgent;
import io.etcdagent.protocol.Action.Show;
import io.etcdagent.protocol.NextStep;

/** The next steps that several results and refusals share. */
final class NextCommands {

    static final NextStep STATUS = NextStep.here("To check the progress", Show.PROGRESS);
    static final NextStep LIST_OPERATIONS = NextStep.here("To list the operations", Show.OPERATIONS);
    static final NextStep AGENT_LOG = NextStep.here("To read the agent's log", ControlAgent.LOG);

    private NextCommands() {}
}
