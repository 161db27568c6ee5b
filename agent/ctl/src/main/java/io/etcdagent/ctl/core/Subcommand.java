package io.etcdagent.ctl.core;

import io.etcdagent.protocol.client.AgentException;
import java.io.IOException;

/** An executable command. picocli injects its options into its fields. */
public interface Subcommand {

    ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException, IOException, InterruptedException;

    /** Returns whether the result is the same on every member, so that the first agent of a list that responds will do. */
    default boolean worksOnAnyMember() {
        return false;
    }
}
