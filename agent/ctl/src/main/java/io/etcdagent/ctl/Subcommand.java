package io.etcdagent.ctl;

import io.etcdagent.protocol.client.AgentException;
import java.io.IOException;
import java.util.Optional;

/** A command. Its options are its fields, and it prints its own answer. */
interface Subcommand {

    ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException, IOException, InterruptedException;

    /** What to do next after this failure, if neither its message nor the general hints say it. */
    default Optional<String> next(AgentException failure) {
        return Optional.empty();
    }
}
