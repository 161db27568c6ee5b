package io.etcdagent.ctl.operate;

import static io.etcdagent.ctl.terminal.Text.formatMember;
import static io.etcdagent.ctl.terminal.Text.prefixed;

import io.etcdagent.ctl.core.AgentHost;
import io.etcdagent.ctl.core.ClusterCommand;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.NoticeLayout;
import io.etcdagent.ctl.core.RemoteSteps;
import io.etcdagent.ctl.core.RequestOptions;
import io.etcdagent.ctl.core.Subcommand;
import io.etcdagent.ctl.multihost.Survey;
import io.etcdagent.ctl.terminal.Terminal;
import io.etcdagent.protocol.Action.Call;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.LockView;
import io.etcdagent.protocol.LockView.DisruptionView;
import io.etcdagent.protocol.LockView.HolderView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.UnlockRequest;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.text.Color;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** The commands for the restart lock and the disruption record. */
public final class LockCommands {

    private LockCommands() {}

    @Command(
            name = "lock",
            description = "Show the restart lock and any member under maintenance",
            footer = {
                "  etcd-agentctl lock",
                "",
                "To block all restarts until you press Ctrl-C:",
                "  etcdctl lock /etcd-agent/lock/restart"
            })
    public static final class LockCommand implements ClusterCommand {

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            return ctl.print(ctl.agent().lock(), lock -> format(lock, ctl.steps()));
        }
    }

    @Command(
            name = "unlock",
            description = {
                "Remove a stale disruption record (last resort)",
                "A disruption record marks a member as down for maintenance. While it exists, no other member can"
                        + " be stopped. The agent that created the record removes it once its member is healthy.",
                "Without OPERATION, shows the record and how to remove it. The exit status is then 2 if a record"
                        + " exists."
            },
            footer = {
                "  etcd-agentctl unlock",
                "  etcd-agentctl unlock 20261123-030000-0a1b2c3d --reason 'etcd-2 is healthy'"
            })
    public static final class UnlockCommand implements Subcommand {

        @Parameters(
                arity = "0..1",
                paramLabel = "OPERATION",
                description = "Operation ID, as shown by 'etcd-agentctl unlock'")
        private @Nullable String operation;

        @Mixin
        private final RequestOptions.ReasonOption reason = new RequestOptions.ReasonOption();

        @Option(
                names = "--force",
                description =
                        "Remove another host's record. Use this only if that host is permanently lost. If its agent"
                                + " is still running, two members could be down at the same time")
        private boolean force;

        @Mixin
        final RequestOptions.YesOption yes = new RequestOptions.YesOption();

        @Override
        public ExitCode run(EtcdAgentCtl ctl)
                throws AgentException, CommandException, IOException, InterruptedException {
            if (ctl.hosts().size() > 1) {
                ctl.select(findOwner(ctl));
            }
            if (operation == null) {
                LockView lock = ctl.agent().lock();
                ctl.print(lock, view -> formatUnlockOptions(view, ctl.steps()));
                return lock.disruption() == null ? ExitCode.OK : ExitCode.USAGE;
            }
            UnlockRequest request = new UnlockRequest(operation, reason.require("unlock"), force);
            if (force && !yes.isSet() && ctl.terminal().interactive() && !confirmRemoval(ctl, operation)) {
                throw CommandException.failed(Notice.of("The operation ID does not match. Nothing was changed."));
            }
            return ctl.print(ctl.request(host -> host.client().unlock(request)), lock -> {
                List<String> lines = new ArrayList<>();
                lines.add(Color.GREEN.apply("Removed the disruption record."));
                lines.addAll(format(lock, ctl.steps()));
                return lines;
            });
        }

        /** Returns the host of a list that has written the record, because the others remove it only with --force. */
        private static Optional<AgentHost> findOwner(EtcdAgentCtl ctl) throws CommandException, InterruptedException {
            return Survey.of(ctl.hosts()).reports().entrySet().stream()
                    .filter(report -> ownsRecord(report.getValue()))
                    .map(Map.Entry::getKey)
                    .findFirst();
        }

        private static boolean ownsRecord(HealthReport report) {
            DisruptionView record = report.disruption();
            return record != null && record.memberId().equals(report.node().memberId());
        }

        private static boolean confirmRemoval(EtcdAgentCtl ctl, String operation)
                throws AgentException, CommandException, IOException {
            Terminal terminal = ctl.terminal();
            formatDisruption(ctl.agent().lock()).forEach(terminal::printError);
            Optional<String> input = terminal.prompt(
                    "If that host is still running, two members could be down at the same time. Type the operation"
                            + " ID to remove the record:");
            return input.isPresent() && input.get().equals(operation);
        }

        private static List<String> formatUnlockOptions(LockView lock, RemoteSteps steps) {
            DisruptionView disruption = lock.disruption();
            if (disruption == null) {
                return List.of("Nothing to unlock: there is no disruption record.");
            }

            List<String> lines = new ArrayList<>(formatDisruption(disruption));
            lines.addAll(NoticeLayout.formatNextSteps(steps.apply(lock.next())));
            return lines;
        }
    }

    private static List<String> format(LockView lock, RemoteSteps steps) {
        List<String> lines = new ArrayList<>();
        HolderView holder = lock.holder();
        if (holder == null) {
            lines.add("The restart lock is " + Color.GREEN.apply("free") + ".");
        } else {
            lines.add("The restart lock is " + Color.YELLOW.apply("held") + " by " + holder.description());
            lines.addAll(formatRelease(holder, lock));
        }
        int position = 1;
        for (HolderView waiter : lock.queue()) {
            lines.add("  Queue position " + position++ + ": " + waiter.description());
            lines.addAll(NoticeLayout.indent(formatRelease(waiter, lock)));
        }
        lines.addAll(formatDisruption(lock));
        DisruptionView disruption = lock.disruption();
        if (disruption != null) {
            lines.addAll(NoticeLayout.formatNextSteps(steps.apply(disruption.releaseSteps())));
        }
        return lines;
    }

    /** Says how to cancel an operation that has not stopped its member yet, or else identifies a holder that is no agent. */
    private static List<String> formatRelease(HolderView holder, LockView lock) {
        String operation = holder.operation();
        if (operation == null) {
            return List.of("  Key " + holder.key() + prefixed(", lease ", holder.lease()));
        }
        NextStep cancel = NextStep.at(Place.OPERATOR_CHOOSES, "To cancel it", Call.of(Call.Kind.CANCEL, operation));
        return lock.disruption() != null && lock.disruption().operation().equals(operation)
                ? List.of()
                : NoticeLayout.formatSteps(List.of(cancel));
    }

    private static List<String> formatDisruption(LockView lock) {
        DisruptionView disruption = lock.disruption();
        return disruption == null ? List.of("No member is under maintenance.") : formatDisruption(disruption);
    }

    /**
     * Formats a disruption record, which says what was intended, but not whether etcd runs.
     */
    public static List<String> formatDisruption(DisruptionView disruption) {
        String state = switch (disruption.kind()) {
            case STOP, STOP_FOR_COMMAND, STOP_FOR_UPGRADE, GUARD -> "is under maintenance";
            case RESTART -> "is being restarted";
            case START -> "is being started";
            case REBOOT_LOCK, STOP_FOR_REBOOT -> "is rebooting";
            case RECOVER, REBUILD, RESTORE, CHECK_JOIN, PREPARE_REBUILD, STOP_FOR_REBUILD, RELEASE ->
                "is being replaced";
            case DEFRAGMENT, CLEAR_ALARM -> "is being defragmented and may not respond";
            case JOIN -> "is joining the cluster";
            case LEAVE -> "is leaving the cluster";
            case REMOVE -> "is removing another member";
        };
        // A member that is being created has no ID yet, so the record contains its previous ID or a derived one.
        String member = disruption.kind().createsNewMember()
                ? disruption.memberName()
                : formatMember(disruption.memberName(), disruption.memberId());
        // The phase of a stop or a reboot lock does not advance while the member is down.
        String phase = disruption.kind().needsExplicitStart()
                ? ""
                : ", phase " + disruption.phase().wireName();
        String host = disruption.host().equals(member) ? "" : " on " + disruption.host();
        return List.of(
                Color.YELLOW.apply(member) + host + ' ' + state + " (since " + disruption.since() + phase + ")",
                "  Requested by " + disruption.requestedBy()
                        + prefixed(", who is still running ", Objects.requireNonNullElse(disruption.ownerTask(), ""))
                        + prefixed(", reason: ", disruption.reason()));
    }
}
