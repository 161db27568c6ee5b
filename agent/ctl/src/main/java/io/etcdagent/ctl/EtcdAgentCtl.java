package io.etcdagent.ctl;

import io.etcdagent.ctl.terminal.Terminal;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.client.AgentClient;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.AgentProblemException;
import io.etcdagent.protocol.json.Messages;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.IVersionProvider;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParseResult;
import picocli.CommandLine.ScopeType;

/** The options that all commands share. From these, commands get the agent to ask and the terminal to print to. */
@Command(
        name = "etcd-agentctl",
        scope = ScopeType.INHERIT,
        mixinStandardHelpOptions = true,
        versionProvider = EtcdAgentCtl.VersionProvider.class,
        abbreviateSynopsis = true,
        sortOptions = false,
        synopsisSubcommandLabel = "COMMAND",
        description = "For help and examples: etcd-agentctl COMMAND --help",
        parameterListHeading = "%n",
        optionListHeading = "%nOptions shared by all commands:%n",
        commandListHeading = "%nCommands (each has its own --help):%n",
        footer = "Exit: 0 ok, 1 failed, 2 usage, 3 refused, 4 no quorum, 5 degraded, 6 no agent")
final class EtcdAgentCtl {

    /** How long an agent may send nothing. It sends at least an empty line every fifteen seconds. */
    static final Duration IDLE_TIMEOUT = Duration.ofSeconds(60);

    private static final int CONFLICT = 409;
    private static final long FLUSH_INTERVAL_NANOS = TimeUnit.MILLISECONDS.toNanos(200);

    @Mixin
    final AgentOptions agentOptions = new AgentOptions();

    @Option(
            names = {"-o", "--output"},
            scope = ScopeType.INHERIT,
            paramLabel = "FORMAT",
            defaultValue = "table",
            description = "table (default), json, or classic (see health --help)")
    OutputFormat format = OutputFormat.TABLE;

    @Option(
            names = "--timeout",
            scope = ScopeType.INHERIT,
            paramLabel = "DURATION",
            defaultValue = "10s",
            description = "How long to wait for each answer (default: 10s)")
    private Duration timeout = Duration.ofSeconds(10);

    private final Terminal terminal;
    private final Path defaultSocket;
    private final InstantSource clock;

    /** Created when a command first needs it. Help and the commands that read files do not. */
    private @Nullable AgentClient agent;

    /** The operator's command line; null until it is parsed. */
    private @Nullable ParseResult parseResult;

    private long lastFlushNanos = System.nanoTime();

    /**
     * The options get their values only when the command line is parsed.
     *
     * @param defaultSocket the socket of the agent on this host
     * @param clock only for times that are shown to people
     */
    EtcdAgentCtl(Terminal terminal, Path defaultSocket, InstantSource clock) {
        this.terminal = terminal;
        this.defaultSocket = defaultSocket;
        this.clock = clock;
    }

    enum OutputFormat {
        TABLE,
        /** For programs: the API's own JSON. */
        JSON,
        /** What {@code etcdctl cluster-health} printed. */
        CLASSIC;

        @Override
        public String toString() {
            return name().toLowerCase(Locale.ROOT);
        }
    }

    /** The version that the jar's manifest names. */
    static final class VersionProvider implements IVersionProvider {

        @Override
        public String[] getVersion() {
            String version = EtcdAgentCtl.class.getPackage().getImplementationVersion();
            return new String[] {"etcd-agentctl " + (version == null ? "(unknown version)" : version)};
        }
    }

    /** The agent that the options name; by default that of this host. */
    AgentClient agent() throws CommandException {
        if (agent == null) {
            agent = new AgentClient(agentOptions.transport(defaultSocket), timeout);
        }
        return agent;
    }

    @FunctionalInterface
    interface AgentCall<T> {
        T call(AgentClient agent) throws AgentException;
    }

    /**
     * Asks the agent to do something.
     *
     * @throws CommandException if the agent refuses because something else is in the way. A refusal by gates stays an
     *     {@link AgentProblemException}, so that {@link Main} can list them
     */
    <T> T request(AgentCall<T> request) throws AgentException, CommandException {
        try {
            return request.call(agent());
        } catch (AgentProblemException e) {
            if (e.problem().status() == CONFLICT && e.gates().isEmpty()) {
                throw new CommandException(ExitCode.REFUSED, String.valueOf(e.getMessage()));
            }
            throw e;
        }
    }

    void setParseResult(ParseResult parseResult) {
        this.parseResult = parseResult;
    }

    /** The operator's command with the options that get it past these gates; empty unless there are such options. */
    Optional<FollowUpCommand> retryCommand(List<GateView> gates) {
        return parseResult == null ? Optional.empty() : FollowUpCommand.forRetry(gates, parseResult);
    }

    /** The last line of a refusal, if repeating the command with more options would get past all failed gates. */
    Optional<String> retryHint(List<GateView> gates) {
        return gates.stream().allMatch(GateView::passed)
                ? Optional.empty()
                : retryCommand(gates).map(command -> "to proceed anyway: " + command);
    }

    /** Refuses a command that will ask for confirmation if nobody can answer. */
    void requireInteractive() throws CommandException {
        if (!terminal.interactive()) {
            throw CommandException.usage(
                    "there is no terminal to ask for confirmation; add -y to confirm, or --dry-run to see the plan");
        }
    }

    /** Prints an answer, as lines for people or as JSON. */
    <T extends Record> ExitCode print(T response, Function<T, List<String>> lines) {
        terminal.print(isJson() ? Messages.toPrettyJson(response).lines().toList() : lines.apply(response));
        return ExitCode.OK;
    }

    /** An answer on one line, for programs that read many of them. */
    String toJsonLine(Record response) {
        return Messages.toJson(response);
    }

    /**
     * Flushes the output several times a second. Commands that print very many lines call this after each of them.
     *
     * @throws CommandException as {@link #flush} does
     */
    void flushIfDue() throws CommandException {
        if (System.nanoTime() - lastFlushNanos > FLUSH_INTERVAL_NANOS) {
            flush();
        }
    }

    /**
     * Flushes the output.
     *
     * @throws CommandException if nobody reads the output any more, as after {@code head}, so that the command can stop.
     *     {@link Main} reports whether output was lost
     */
    void flush() throws CommandException {
        lastFlushNanos = System.nanoTime();
        if (terminal.out().checkError()) {
            throw new CommandException(ExitCode.OK, "");
        }
    }

    boolean isJson() {
        return format == OutputFormat.JSON;
    }

    Terminal terminal() {
        return terminal;
    }

    Instant now() {
        return clock.instant();
    }
}
