package io.etcdagent.ctl.core;

import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.text.Color;

/** A command that examines one host and stops nothing, so that it can simply go through a list. */
public interface HostCommand extends Subcommand {

    ExitCode run(EtcdAgentCtl ctl, AgentHost host) throws AgentException, CommandException, InterruptedException;

    /** Runs the command on each host, whatever the others have answered. Returns the first status that is not 0. */
    @Override
    default ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException, InterruptedException {
        if (ctl.hosts().size() == 1) {
            return run(ctl, ctl.host());
        }
        ExitCode first = ExitCode.OK;
        for (AgentHost host : ctl.hosts()) {
            if (!ctl.isJson()) {
                ctl.terminal().print(heading(host));
            }
            ExitCode code;
            try {
                code = run(ctl, host);
            } catch (AgentException e) {
                code = ctl.report(host, Failure.of(e, ctl.steps(host)));
            } catch (CommandException e) {
                code = ctl.report(host, e.failure());
            }
            first = first == ExitCode.OK ? code : first;
        }
        return first;
    }

    /** Returns the line above one host's part of the output. */
    static String heading(AgentHost host) {
        return Color.BOLD.apply("==> " + host.name() + " <==");
    }
}
