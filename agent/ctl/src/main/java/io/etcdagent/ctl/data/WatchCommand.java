package io.etcdagent.ctl.data;

import io.etcdagent.ctl.core.ClusterCommand;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.terminal.Color;
import io.etcdagent.ctl.terminal.KeyFormat;
import io.etcdagent.datadir.KubernetesObject;
import io.etcdagent.protocol.Action.Call;
import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.EventKind;
import io.etcdagent.protocol.InspectLine.EventView;
import io.etcdagent.protocol.InspectLine.KeyView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.AgentProblemException;
import io.etcdagent.protocol.client.DataQuery;
import io.etcdagent.protocol.client.DataStream;
import java.util.Arrays;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "watch",
        description = {
            "Print changes to keys as they happen",
            "If the connection is lost, prints a command that resumes the watch. An agent serves at most two"
                    + " watches at a time, and one per client certificate. With -o json, prints a line for each change."
        },
        footer = {"  etcd-agentctl watch /registry/pods/", "  etcd-agentctl watch / -o json | jq -c .event"})
public final class WatchCommand implements ClusterCommand {

    private static final int MAX_VALUE_BYTES_SHOWN = 80;

    @Parameters(paramLabel = "PREFIX", description = "Only keys with this prefix ('' for all keys)")
    private String prefix = "";

    @Option(names = "--rev", paramLabel = "REVISION", description = "Start at this revision (default: now)")
    private @Nullable Long revision;

    @Option(names = "--full", description = "Show the entire value, not just the first 80 bytes")
    private boolean full;

    /** The revision from which to resume without missing events, or 0 before the agent has responded. */
    private long resumeRevision;

    @Override
    public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
        DataQuery baseQuery = DataQuery.all().prefix(DataCommands.parseKey(prefix));
        DataQuery query = revision == null ? baseQuery : baseQuery.revision(revision);
        try (DataStream events = ctl.agent().watch(query, EtcdAgentCtl.IDLE_TIMEOUT)) {
            resumeRevision = revision == null ? events.header().revision() + 1 : revision;
            InspectLine line = InspectLine.of(events.header());
            while (true) {
                EventView event = line.event();
                if (ctl.isJson()) {
                    ctl.json().printLine(line);
                } else if (event != null) {
                    ctl.terminal().printBuffered(formatEvent(event));
                }
                ctl.flush();
                if (event != null) {
                    resumeRevision = event.key().modRevision();
                }
                if (line.trailer() != null) {
                    return ExitCode.OK;
                }
                line = events.next();
            }
        }
    }

    private String formatEvent(EventView event) {
        KeyView key = event.key();
        boolean deleted = event.kind() == EventKind.DELETE;
        return "%10d  ".formatted(key.modRevision())
                + (deleted ? Color.RED.apply("DELETE") : Color.GREEN.apply("PUT   ")) + "  "
                + KeyPrinter.formatKey(key.name())
                + (deleted ? "" : "  " + formatValue(key));
    }

    private String formatValue(KeyView key) {
        byte[] value = KeyPrinter.decodeValue(key);
        Optional<KubernetesObject> object = KubernetesObject.of(value);
        if (object.isPresent() && !full) {
            return key.size() + " bytes of " + KeyPrinter.describe(object.get());
        }
        return full || value.length <= MAX_VALUE_BYTES_SHOWN
                ? KeyFormat.format(value)
                : KeyFormat.format(Arrays.copyOf(value, MAX_VALUE_BYTES_SHOWN)) + "... (" + key.size() + " bytes)";
    }

    /**
     * Suggests a command that resumes the watch. The command starts at the revision of the last event, because one
     * revision can contain several events. Events may therefore be repeated, but are never skipped.
     */
    @Override
    public Optional<NextStep> nextStep(AgentException failure) {

        if (failure instanceof AgentProblemException problem
                && problem.kind() == AgentProblemException.Kind.COMPACTED) {
            return Optional.of(NextStep.here("To watch from the current revision", Call.of(Call.Kind.WATCH, prefix)));
        }
        return resumeRevision == 0
                ? Optional.empty()
                : Optional.of(NextStep.here(
                        "To resume", Call.of(Call.Kind.WATCH, prefix, "--rev", Long.toString(resumeRevision))));
    }
}
