package io.etcdagent.ctl.status;

import io.etcdagent.ctl.core.AgentHost;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.OperationRunner;
import io.etcdagent.ctl.core.Subcommand;
import io.etcdagent.ctl.multihost.Survey;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.client.AgentClient;
import io.etcdagent.protocol.client.AgentException;
import java.time.Duration;
import java.time.Instant;
import java.util.Collection;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Shows the incidents and operations of one or more hosts, or the steps of one operation. */
@Command(
        description = {
            "Show past incidents and operations, or one operation",
            "Lists the last 100 incidents that this host has seen and its last 50 operations, oldest first. Planned"
                    + " maintenance is no incident. With a list in --host, shows one timeline for all. With an ID,"
                    + " shows the requester and every step, including the output of the hook for those who may read it."
        },
        footer = {
            "  etcd-agentctl history",
            "  etcd-agentctl --host ssh://e1,ssh://e2,ssh://e3 history",
            "  etcd-agentctl history 20261123-030000-0a1b2c3d",
            "  etcd-agentctl history --last-failed"
        })
public final class HistoryCommand implements Subcommand {

    @Parameters(arity = "0..1", paramLabel = "ID", description = "The operation to show")
    private @Nullable String id;

    @Option(names = "--last-failed", description = "Show the latest operation that has failed")
    private boolean lastFailed;

    @Override
    public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException, InterruptedException {
        if (id != null || lastFailed) {
            return showOperation(ctl);
        }
        if (ctl.hosts().size() > 1) {
            return askAll(ctl);
        }
        Timeline.Source source = new Timeline.Source(ctl.host().client().history(), Duration.ZERO);
        return ctl.print(source.history(), history -> Timeline.format(List.of(source), ctl.columns()));
    }

    private ExitCode showOperation(EtcdAgentCtl ctl) throws AgentException, CommandException, InterruptedException {
        Map<AgentHost, AgentException> failures = new LinkedHashMap<>();
        Optional<Map.Entry<AgentHost, OperationView>> latest =
                Survey.askAll(ctl.hosts(), host -> findOperation(host.client()), failures).entrySet().stream()
                        .flatMap(found -> found.getValue().stream().map(view -> Map.entry(found.getKey(), view)))
                        .max(Comparator.comparing(
                                found -> Instant.parse(found.getValue().startedAt())));
        // Only one host knows an ID, but any that has not responded may have a later failure.
        if (!failures.isEmpty() && (latest.isEmpty() || id == null)) {
            throw failures.values().iterator().next();
        }
        Map.Entry<AgentHost, OperationView> found = latest.orElseThrow(
                () -> new CommandException(ExitCode.FAILED, Notice.of("None of the last operations has failed.")));
        new OperationRunner(ctl, found.getKey()).printInFull(found.getValue());
        return ExitCode.OK;
    }

    private Optional<OperationView> findOperation(AgentClient agent) throws AgentException {
        return id != null
                ? Optional.of(agent.operation(id))
                : agent.operations().operations().stream()
                        .filter(operation -> operation.state() == OperationState.FAILED)
                        .findFirst();
    }

    private static ExitCode askAll(EtcdAgentCtl ctl) throws CommandException, InterruptedException {
        Map<AgentHost, AgentException> failures = new LinkedHashMap<>();
        Collection<Timeline.Source> sources = Survey.askAll(
                        ctl.hosts(), host -> Timeline.Source.of(host.client().history(), ctl.now()), failures)
                .values();
        if (ctl.isJson()) {
            sources.forEach(source -> ctl.terminal().print(ctl.toJsonLine(source.history())));
        } else if (!sources.isEmpty()) {
            ctl.terminal().print(Timeline.format(sources, ctl.columns()));
        }
        failures.values()
                .forEach(failure -> ctl.terminal().printError(failure.getMessage() + ". Its history is missing."));
        if (sources.isEmpty()) {
            return ExitCode.UNREACHABLE;
        }
        return failures.isEmpty() ? ExitCode.OK : ExitCode.DEGRADED;
    }
}
