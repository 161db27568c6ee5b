package io.etcdagent.ctl;

import static io.etcdagent.ctl.terminal.Text.member;
import static io.etcdagent.ctl.terminal.Text.prefixed;

import io.etcdagent.ctl.terminal.Color;
import io.etcdagent.ctl.terminal.Terminal;
import io.etcdagent.protocol.LockView;
import io.etcdagent.protocol.LockView.DisruptionView;
import io.etcdagent.protocol.LockView.HolderView;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.UnlockRequest;
import io.etcdagent.protocol.client.AgentException;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** The commands for the restart lock, and for the disruption record, which says which member is down on purpose. */
final class LockCommands {

    private LockCommands() {}

    @Command(
            name = "lock",
            description = "Show the restart lock and any member that is down on purpose",
            footer = {
                "  etcd-agentctl lock",
                "",
                "To block all restarts until you press Ctrl-C:",
                "  etcdctl lock /etcd-agent/lock/restart"
            })
    static final class LockCommand implements Subcommand {

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            return ctl.print(ctl.agent().lock(), LockCommands::lines);
        }
    }

    @Command(
            name = "unlock",
            description = {
                "Remove a leftover record that blocks restarts (last resort)",
                "A disruption record says that a member is down on purpose. While it exists, no agent stops another"
                        + " member. The agent that created the record removes it once its member is healthy. First run"
                        + " unlock without OPERATION: it shows what to do. The exit status is then 2 if there is a"
                        + " record."
            },
            footer = {
                "  etcd-agentctl unlock",
                "  etcd-agentctl unlock 20261123-030000-0a1b2c3d --reason 'etcd-2 is healthy'"
            })
    static final class UnlockCommand implements Subcommand {

        @Parameters(
                arity = "0..1",
                paramLabel = "OPERATION",
                description = "Operation ID, as shown by etcd-agentctl lock")
        private @Nullable String operation;

        @Mixin
        private final RequestOptions.ReasonOption reason = new RequestOptions.ReasonOption();

        @Option(
                names = "--force",
                description = "Remove the record of another host; use only if that host is gone for good: if its agent"
                        + " is still running, two members could go down at once")
        private boolean force;

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException, IOException {
            if (operation == null) {
                LockView lock = ctl.agent().lock();
                ctl.print(lock, UnlockCommand::describeOptions);
                return lock.disruption() == null ? ExitCode.OK : ExitCode.USAGE;
            }
            UnlockRequest request = new UnlockRequest(operation, reason.require("unlock"), force);
            if (force && ctl.terminal().interactive() && !confirmRemoval(ctl, operation)) {
                ctl.terminal().printError("wrong ID; nothing was done");
                return ExitCode.FAILED;
            }
            return ctl.print(ctl.request(agent -> agent.unlock(request)), lock -> {
                List<String> lines = new ArrayList<>();
                lines.add(Color.GREEN.apply("removed the disruption record of operation " + request.operation()));
                lines.addAll(lines(lock));
                return lines;
            });
        }

        private static boolean confirmRemoval(EtcdAgentCtl ctl, String operation)
                throws AgentException, CommandException, IOException {
            Terminal terminal = ctl.terminal();
            disruption(ctl.agent().lock()).forEach(terminal::printError);
            return terminal.prompt(
                            "If that host is still running, two members could go down at once. Type the operation"
                                    + " ID to remove the record:")
                    .filter(operation::equals)
                    .isPresent();
        }

        private static List<String> describeOptions(LockView lock) {
            List<String> lines = new ArrayList<>(disruption(lock));
            DisruptionView record = lock.disruption();
            if (record == null) {
                lines.add("nothing to unlock");
                return lines;
            }
            String host = record.host();
            String unlock = "etcd-agentctl unlock " + record.operation();
            if (!record.kind().needsExplicitStart()) {
                lines.add("its agent removes the record when the member is healthy; to check, on " + host
                        + ": etcd-agentctl status");
            }
            lines.add("if the member is healthy but the record remains, on " + host + ": " + unlock + " --reason TEXT");
            lines.add("if " + host + " is gone for good, on any node: " + unlock + " --force --reason TEXT");
            return lines;
        }
    }

    private static List<String> lines(LockView lock) {
        List<String> lines = new ArrayList<>();
        HolderView holder = lock.holder();
        if (holder == null) {
            lines.add("the restart lock is " + Color.GREEN.apply("free"));
        } else {
            lines.add("the restart lock is " + Color.YELLOW.apply("held") + ": " + describe(holder));
            lines.add("  key " + holder.key() + prefixed(", lease ", holder.lease()));
        }
        int position = 1;
        for (HolderView waiter : lock.queue()) {
            lines.add("  " + position++ + ". in the queue: " + describe(waiter));
        }
        lines.addAll(disruption(lock));
        return lines;
    }

    /** The description by the agent says which member, where, since when, who requested it and why. */
    private static String describe(HolderView holder) {
        return holder.description() + prefixed(", operation ", holder.operation());
    }

    private static List<String> disruption(LockView lock) {
        DisruptionView disruption = lock.disruption();
        return disruption == null ? List.of("no member is down on purpose") : disruption(disruption);
    }

    /**
     * Describes the member that is down on purpose. The record is written before etcd is stopped, and removed after
     * etcd is back. So for a member that is not kept down, it is only known that it may be down, or may not answer
     * while its file is rewritten.
     */
    static List<String> disruption(DisruptionView record) {
        String state = switch (record.kind()) {
            case STOP -> record.phase() == Phase.HOOK ? "is down on purpose" : "may be down on purpose";
            case RESTART, START, REBOOT_LOCK -> "may be down on purpose";
            case RECOVER, REBUILD -> "is being replaced";
            case DEFRAGMENT, CLEAR_ALARM -> "is being defragmented and may not answer";
        };
        List<String> lines = new ArrayList<>();
        lines.add(Color.YELLOW.apply(member(record.memberName(), record.memberId())) + " on " + record.host() + ' '
                + state + ": " + record.kind().wireName() + ", phase "
                + record.phase().wireName() + ", since "
                + record.since());
        lines.add("  operation " + record.operation() + ", requested by " + record.requestedBy()
                + prefixed(", reason: ", record.reason()) + ", token " + Long.toUnsignedString(record.token()));
        if (record.kind() == OperationKind.STOP) {
            lines.add("  to start it, on " + record.host() + ": etcd-agentctl start");
        }
        if (record.kind() == OperationKind.REBOOT_LOCK) {
            lines.add("  to release it without a reboot, on " + record.host() + ": etcd-agentctl reboot-lock release");
        }
        return lines;
    }
}
