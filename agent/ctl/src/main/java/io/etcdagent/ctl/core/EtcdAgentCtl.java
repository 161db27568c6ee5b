package io.etcdagent.ctl.core;

import io.etcdagent.ctl.terminal.Terminal;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.client.AgentClient;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.AgentProblemException;
import io.etcdagent.protocol.client.SshTransport;
import io.etcdagent.protocol.text.Paragraph;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.UserPrincipal;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.IVersionProvider;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParseResult;
import picocli.CommandLine.ScopeType;

/** The root command. Holds the global options, and gives subcommands access to the agent and the terminal. */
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
        optionListHeading = "Global options:%n",
        commandListHeading = "%nCommands (each has its own --help):%n",
        footer = "Exit: 0 ok, 1 failed, 2 usage, 3 refused, 4 no quorum, 5 degraded, 6 no agent")
public final class EtcdAgentCtl {

    /** The read timeout for streams. The agent sends a keep-alive line at least every 15 seconds. */
    public static final Duration IDLE_TIMEOUT = Duration.ofSeconds(60);

    private static final int CONFLICT = 409;
    private static final long FLUSH_INTERVAL_NANOS = TimeUnit.MILLISECONDS.toNanos(200);

    @Mixin
    public final AgentOptions agentOptions;

    @Option(
            names = {"-o", "--output"},
            scope = ScopeType.INHERIT,
            paramLabel = "FORMAT",
            defaultValue = "table",
            description = "table (default), json, or classic (see health --help)")
    public OutputFormat format = OutputFormat.TABLE;

    @Option(
            names = "--timeout",
            scope = ScopeType.INHERIT,
            paramLabel = "DURATION",
            defaultValue = "10s",
            description = "Timeout for each request (default: 10s)")
    private Duration timeout = Duration.ofSeconds(10);

    private final Terminal terminal;
    private final JsonOutput json;
    private final InstantSource clock;
    private final int columns;
    private final String searchPath;

    /** The selected agents. Created lazily, because help and the offline commands do not need an agent. */
    private @Nullable List<AgentHost> hosts;

    /** The agent of a command that asks only one. It is chosen once. */
    private @Nullable AgentHost selected;

    private volatile @Nullable Interruption interruption;

    /** Closes the SSH logins after a signal. Null if there are none. */
    private @Nullable InterruptHook logoutHook;

    private @Nullable ParseResult parseResult;

    private long lastFlushNanos = System.nanoTime();

    public EtcdAgentCtl(Terminal terminal, Map<String, String> environment, InstantSource clock) {
        this.terminal = terminal;
        this.json = new JsonOutput(terminal);
        this.agentOptions = new AgentOptions(environment);
        this.clock = clock;
        this.searchPath = environment.getOrDefault("PATH", "/bin:/usr/bin");
        this.columns = Paragraph.columns(environment);
    }

    public enum OutputFormat {
        TABLE,
        /** See {@link JsonOutput}. */
        JSON,
        /** The format of {@code etcdctl cluster-health}. */
        CLASSIC;

        @Override
        public String toString() {
            return name().toLowerCase(Locale.ROOT);
        }
    }

    /** Reads the version from the JAR manifest. */
    public static final class VersionProvider implements IVersionProvider {

        @Override
        public String[] getVersion() {
            String version = EtcdAgentCtl.class.getPackage().getImplementationVersion();
            return new String[] {
                "etcd-agentctl " + (version == null ? "(unknown version)" : version) + " (Java "
                        + System.getProperty("java.version") + ")"
            };
        }
    }

    /** Returns the width of the screens that are laid out even for a pipe, such as that of {@code health}. */
    public int columns() {
        return columns;
    }

    /** Returns the agents on the command line, or else the local one. */
    public List<AgentHost> hosts() throws CommandException {
        if (hosts == null) {
            hosts = agentOptions.hosts(timeout);
            if (hosts.stream().anyMatch(host -> host.ssh().isPresent())) {
                logoutHook = new InterruptHook(() -> {
                    // A command that delays its exit still needs the logins.
                    if (interruption == null) {
                        logOut();
                    }
                });
            }
        }
        return hosts;
    }

    /** Selects the first of several agents that responds. If none does, the last one is left to report that. */
    public void selectResponding() throws CommandException {
        List<AgentHost> all = hosts();
        for (AgentHost host : all.subList(0, all.size() - 1)) {
            try {
                host.client().health();
                selected = host;
                return;
            } catch (AgentException e) {
                terminal.printError(e.getMessage() + ". Trying the next host.");
            }
        }
        selected = all.get(all.size() - 1);
    }

    /** Selects the host of a list that a command has found to be the right one, or else the first that responds. */
    public void select(Optional<AgentHost> host) throws CommandException {
        if (host.isPresent()) {
            selected = host.get();
        } else {
            selectResponding();
        }
    }

    /** Returns the selected host. A command that has selected none acts on one member, and so refuses a list. */
    public AgentHost host() throws CommandException {
        if (selected == null) {
            requireOneHost();
            selected = hosts().get(0);
        }
        return selected;
    }

    /**
     * Refuses a list, and says what to name instead. The step has a placeholder, because the member is the operator's
     * choice.
     */
    private void requireOneHost() throws CommandException {
        if (hosts().size() > 1) {
            String addresses = AgentHost.joinAddresses(hosts()).replace(",", ", ");
            FollowUpCommand command = commandLine().withoutConsent().setHosts("HOST");
            throw CommandException.usage(
                    "This command acts on one member, so name only that member's host.",
                    NextStep.forCaller("Replace HOST with one of " + addresses, command.toString()));
        }
    }

    /** Returns the client for the selected agent. */
    public AgentClient agent() throws CommandException {
        return host().client();
    }

    /** Returns what adapts the steps of the selected agent to this machine. A request must have been sent. */
    public RemoteSteps steps() {
        return steps(selected == null ? Objects.requireNonNull(hosts).get(0) : selected);
    }

    public RemoteSteps steps(AgentHost origin) {
        return new RemoteSteps(
                origin,
                Objects.requireNonNull(hosts),
                agentOptions.tlsOptions(),
                hasList() && agentOptions.usesHostVariable());
    }

    /** Returns a copy of the current command line. */
    public FollowUpCommand commandLine() {
        return FollowUpCommand.of(Objects.requireNonNull(parseResult));
    }

    /** Returns the arguments after {@code --}. */
    public List<String> trailingArguments() {
        return FollowUpCommand.trailingArguments(Objects.requireNonNull(parseResult));
    }

    /** Returns whether execvp(3) would find the program. */
    public boolean isExecutable(String program) {
        return (program.contains("/")
                        ? Stream.of(Path.of(program))
                        : Stream.of(searchPath.split(":", -1)).map(directory -> Path.of(directory, program)))
                .anyMatch(file -> Files.isRegularFile(file) && Files.isExecutable(file));
    }

    /** Makes a signal end the process only once the command has ended and its result is printed. */
    public Interruption delayExit() {
        interruption = new Interruption();
        return interruption;
    }

    private void logOut() {
        Objects.requireNonNull(hosts).forEach(host -> host.ssh().ifPresent(SshTransport::close));
    }

    /** Closes the SSH logins, and ends the effect of {@link #delayExit}. */
    public void close() {
        if (logoutHook != null) {
            logOut();
            logoutHook.remove();
        }
        if (interruption != null) {
            terminal.out().flush();
            interruption.close();
        }
    }

    /** Returns the etcd user (the owner of the socket directory), or empty if it is root or the current user. */
    public Optional<UserPrincipal> findOtherEtcdUser() throws IOException {
        Path directory = agentOptions.defaultSocket().resolveSibling(".");
        if (!Files.exists(directory)) {
            return Optional.empty();
        }
        return Optional.of(Files.getOwner(directory))
                .filter(owner ->
                        !List.of("root", System.getProperty("user.name")).contains(owner.getName()));
    }

    /**
     * Sends a mutating request.
     *
     * @throws CommandException if the request conflicts with another operation or with the current state
     */
    public <T> T request(AgentHost.Request<T> request) throws AgentException, CommandException {
        return request(host(), request);
    }

    /** Sends a mutating request to one host of a list. */
    public <T> T request(AgentHost host, AgentHost.Request<T> request) throws AgentException, CommandException {
        try {
            return request.send(host);
        } catch (AgentException e) {
            throw translate(e, host);
        }
    }

    /** Throws if the failure of a mutating request is a conflict, and otherwise returns it. */
    AgentException translate(AgentException failure, AgentHost host) throws CommandException {
        if (failure instanceof AgentProblemException e
                && e.problem().status() == CONFLICT
                && e.gates().isEmpty()) {
            throw new CommandException(ExitCode.REFUSED, steps(host).apply(toNotice(e.problem())), e);
        }
        return failure;
    }

    /** Returns the exception that ends the command because of one host of a list, with the steps for that host. */
    public CommandException toException(AgentHost host, AgentException failure) {
        return new CommandException(Failure.of(failure, steps(host)), failure);
    }

    /** Returns the problem's notice, or creates one from its detail message. */
    public static Notice toNotice(Problem problem) {
        Notice notice = problem.notice();
        return notice != null ? notice : Notice.of(problem.detail());
    }

    public void setParseResult(ParseResult parseResult) {
        this.parseResult = parseResult;
    }

    /** Adds the current command line with the options that make the failed gates pass, if there are any. */
    public Notice withRetryStep(Notice refusal, List<GateView> gates) {
        if (parseResult == null || gates.stream().allMatch(GateView::passed)) {
            return refusal;
        }
        return FollowUpCommand.forRetry(gates, parseResult)
                .map(refusal::withNext)
                .orElse(refusal);
    }

    /** Asks for the consent to a loss, and returns whether the operator has typed exactly the given names. */
    public boolean confirmLoss(List<String> members) throws IOException {
        String input = terminal.prompt("To accept the loss, type the names of the members whose data is given up:")
                .orElse("");
        return Set.copyOf(List.of(input.split("[,\\s]+"))).equals(Set.copyOf(members));
    }

    public ExitCode reportNotConfirmed() {
        Notice notice = Notice.of("Not confirmed. Nothing was changed.");
        terminal.printError(notice.summary());
        json.setFailure(Failure.of(ExitCode.FAILED, notice));
        return ExitCode.FAILED;
    }

    /** Prints the failure of the command, and returns its exit status. */
    public ExitCode report(Failure failure) {
        json.setFailure(failure);
        return printFailure(failure);
    }

    /** Prints the failure of one host of a list, and returns its exit status. */
    public ExitCode report(AgentHost host, Failure failure) {
        json.setFailure(host, failure);
        return printFailure(failure);
    }

    private ExitCode printFailure(Failure failure) {
        terminal.out().flush();
        failure.format().forEach(terminal::printError);
        return failure.exitCode();
    }

    /** Throws if there is no interactive terminal for a confirmation prompt. */
    public void requireInteractive() throws CommandException {
        if (!terminal.interactive()) {
            throw CommandException.usage(
                    "Cannot ask for confirmation without a terminal. Add -y to confirm, or --dry-run to see the plan.");
        }
    }

    /** Makes a response the command's result: as JSON, or as text formatted by {@code formatter}. */
    public <T extends Record> ExitCode print(T response, Function<T, List<String>> formatter) {
        json.setResult(response);
        return printText(response, formatter);
    }

    /** Like {@link #print(Record, Function)}, for a response that is about one host. */
    public <T extends Record> ExitCode print(AgentHost host, T response, Function<T, List<String>> formatter) {
        setResult(host, response);
        return printText(response, formatter);
    }

    private <T> ExitCode printText(T response, Function<T, List<String>> formatter) {
        if (!isJson()) {
            terminal.print(formatter.apply(response));
        }
        return ExitCode.OK;
    }

    /** Sets what {@code -o json} prints of a host. With a list in {@code --host}, the document names the host. */
    public void setResult(AgentHost host, Record response) {
        if (hasList()) {
            json.setResult(host, response);
        } else {
            json.setResult(response);
        }
    }

    /** Sets the failure of a host that {@code -o json} prints, in the place where its result would be. */
    public void setFailure(AgentHost host, Failure failure) {
        if (hasList()) {
            json.setFailure(host, failure);
        } else {
            json.setFailure(failure);
        }
    }

    private boolean hasList() {
        return hosts != null && hosts.size() > 1;
    }

    public JsonOutput json() {
        return json;
    }

    /** Prints the document of {@code -o json}. To be called once, when the command has ended. */
    public void finish() {
        if (isJson()) {
            json.finish();
        }
    }

    /**
     * Flushes standard output at a limited rate. Intended to be called after each line of a long listing.
     *
     * @throws CommandException if writing fails, for example because {@code head} has closed the pipe. {@code Main}
     *     decides whether that is an error
     */
    public void flushIfDue() throws CommandException {
        if (System.nanoTime() - lastFlushNanos <= FLUSH_INTERVAL_NANOS) {
            return;
        }
        lastFlushNanos = System.nanoTime();
        if (terminal.out().checkError()) {
            throw new CommandException(ExitCode.OK, Notice.of("Standard output is closed."));
        }
    }

    public boolean isJson() {
        return format == OutputFormat.JSON;
    }

    /** Returns the terminal for text. Under {@code -o json}, all text goes to standard error. */
    public Terminal terminal() {
        return isJson() ? terminal.toStandardError() : terminal;
    }

    public Instant now() {
        return clock.instant();
    }
}
