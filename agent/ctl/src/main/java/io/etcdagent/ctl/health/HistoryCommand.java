package io.etcdagent.ctl.health;

import io.etcdagent.ctl.core.AgentHost;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.NoticeLayout;
import io.etcdagent.ctl.core.Subcommand;
import io.etcdagent.ctl.multihost.Survey;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.text.Color;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Shows the requests and incidents of one or more hosts, or the parts of one request. */
@Command(
        description = {
            "Show what was done and what went wrong",
            "Lists this host's requests, the rollouts, and the incidents that this host has seen, oldest first. A request has succeeded unless its line says otherwise."
                    + " Dry runs and skipped restarts are left out, and work that goes as planned is no incident. With a list in --host, shows one timeline for all.",
            "With an ID, shows who has asked, and the parts of that request. The ID of a part also shows its steps."
        },
        footer = {
            "  etcd-agentctl history",
            "  etcd-agentctl --host ssh://e1,ssh://e2,ssh://e3 history",
            "  etcd-agentctl history 0a1b2c3d",
            "  etcd-agentctl history --last-failed"
        })
public final class HistoryCommand implements Subcommand {

    @Parameters(arity = "0..1", paramLabel = "ID", description = "An ID that this or another command has printed")
    private @Nullable String id;

    @Option(names = "--last-failed", description = "Show the latest operation that has failed")
    private boolean lastFailed;

    @Override
    public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException, InterruptedException {
        if (id != null && (lastFailed || !id.matches("\\w[\\w.-]*"))) {
            throw CommandException.usage(
                    lastFailed ? "ID and --last-failed cannot be used together." : "'" + id + "' is not an ID.");
        }
        Map<AgentHost, Timeline.Source> sources = readHistories(ctl);
        if (id != null) {
            new RequestLookup(ctl, sources).show(id);
        } else if (lastFailed) {
            new RequestLookup(ctl, sources).showLastFailure();
        } else if (ctl.isJson()) {
            sources.forEach((host, source) -> ctl.setResult(host, source.history()));
        } else {
            ctl.terminal().print(Timeline.format(sources.values(), ctl.columns()));
        }
        return sources.size() == ctl.hosts().size() ? ExitCode.OK : ExitCode.DEGRADED;
    }

    /** Asks the hosts. Those of a list that do not respond are reported, and left out. */
    private static Map<AgentHost, Timeline.Source> readHistories(EtcdAgentCtl ctl)
            throws AgentException, CommandException, InterruptedException {
        if (ctl.hosts().size() == 1) {
            return Map.of(ctl.host(), new Timeline.Source(ctl.agent().history(), Duration.ZERO));
        }
        Map<AgentHost, AgentException> failures = new LinkedHashMap<>();
        Map<AgentHost, Timeline.Source> sources = Survey.askAll(
                ctl.hosts(), host -> Timeline.Source.of(host.client().history(), ctl.now()), failures);
        List<String> silent = Survey.reportSilent(ctl, failures);
        if (!silent.isEmpty()) {
            NoticeLayout.format(Notice.of("The history is incomplete.").withDetails(silent), Color.YELLOW)
                    .forEach(ctl.terminal()::printError);
        }
        return sources;
    }
}
