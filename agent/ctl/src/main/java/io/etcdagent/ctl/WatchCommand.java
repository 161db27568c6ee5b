package io.etcdagent.ctl;

import io.etcdagent.ctl.terminal.Color;
import io.etcdagent.ctl.terminal.KeyFormat;
import io.etcdagent.datadir.KubernetesObject;
import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.EventKind;
import io.etcdagent.protocol.InspectLine.EventView;
import io.etcdagent.protocol.InspectLine.KeyView;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.AgentProblemException;
import io.etcdagent.protocol.client.DataQuery;
import io.etcdagent.protocol.client.DataStream;
import java.util.Arrays;
import java.util.Optional;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "watch",
        description = {
            "Print changes to keys as they happen",
            "If the connection is lost, it prints a command that resumes the watch. An agent serves at most two"
                    + " watches at a time, and one per client certificate."
        },
        footer = {"  etcd-agentctl watch /registry/pods/", "  etcd-agentctl watch / -o json | jq -c .event"})
final class WatchCommand implements Subcommand {

    /** Words that need no quotes in a shell. */
    private static final Pattern PLAIN = Pattern.compile("[\\w./:@%+=,-]+");

    /** How many bytes of a value to show, unless all of it was requested. */
    private static final int MAX_VALUE_BYTES_SHOWN = 80;

    @Parameters(paramLabel = "PREFIX", description = "Only keys with this prefix; '' for all")
    private String prefix = "";

    @Option(names = "--rev", paramLabel = "REVISION", description = "Start at this revision (default: now)")
    private @Nullable Long revision;

    @Option(names = "--full", description = "Show the whole value, not only the first 80 bytes")
    private boolean full;

    /** The first revision whose changes may not all have arrived; 0 before there is an answer. */
    private long next;

    @Override
    public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
        DataQuery baseQuery = DataQuery.all().prefix(DataCommands.parseKey(prefix));
        DataQuery query = revision == null ? baseQuery : baseQuery.revision(revision);
        try (DataStream events = ctl.agent().watch(query, EtcdAgentCtl.IDLE_TIMEOUT)) {
            next = revision == null ? events.header().revision() + 1 : revision;
            InspectLine line = InspectLine.of(events.header());
            while (true) {
                EventView event = line.event();
                if (ctl.isJson()) {
                    ctl.terminal().line(ctl.toJsonLine(line));
                } else if (event != null) {
                    ctl.terminal().line(text(event));
                }
                ctl.flush();
                if (event != null) {
                    next = event.key().modRevision();
                }
                if (line.trailer() != null) {
                    return ExitCode.OK;
                }
                line = events.next();
            }
        }
    }

    private String text(EventView event) {
        KeyView key = event.key();
        boolean deleted = event.kind() == EventKind.DELETE;
        return "%10d  ".formatted(key.modRevision())
                + (deleted ? Color.RED.apply("DELETE") : Color.GREEN.apply("PUT   ")) + "  "
                + KeyPrinter.text(key.name())
                + (deleted ? "" : "  " + value(key));
    }

    private String value(KeyView key) {
        byte[] value = KeyPrinter.value(key);
        Optional<KubernetesObject> object = KubernetesObject.of(value);
        if (object.isPresent() && !full) {
            return key.size() + " bytes of " + KeyPrinter.describe(object.get());
        }
        return full || value.length <= MAX_VALUE_BYTES_SHOWN
                ? KeyFormat.text(value)
                : KeyFormat.text(Arrays.copyOf(value, MAX_VALUE_BYTES_SHOWN)) + "... (" + key.size() + " bytes)";
    }

    /**
     * Continues with the revision of the last change. Others of that revision may be missing, and it is better to show
     * some twice than never.
     */
    @Override
    public Optional<String> next(AgentException failure) {
        boolean compacted = failure instanceof AgentProblemException problem
                && problem.kind() == AgentProblemException.Kind.COMPACTED;
        String word = PLAIN.matcher(prefix).matches() ? prefix : "'" + prefix.replace("'", "'\\''") + "'";
        if (compacted) {
            return Optional.of("to watch from now on: etcd-agentctl watch " + word);
        }
        if (next == 0) {
            return Optional.empty();
        }
        return Optional.of("to continue: etcd-agentctl watch " + word + " --rev " + next);
    }
}
