package io.etcdagent.ctl;

import static picocli.CommandLine.Model.UsageMessageSpec.SECTION_KEY_COMMAND_LIST;
import static picocli.CommandLine.Model.UsageMessageSpec.SECTION_KEY_COMMAND_LIST_HEADING;
import static picocli.CommandLine.Model.UsageMessageSpec.SECTION_KEY_FOOTER_HEADING;
import static picocli.CommandLine.Model.UsageMessageSpec.SECTION_KEY_OPTION_LIST;
import static picocli.CommandLine.Model.UsageMessageSpec.SECTION_KEY_OPTION_LIST_HEADING;

import io.etcdagent.ctl.HealthCommands.HealthCommand;
import io.etcdagent.ctl.terminal.StandardOutput;
import io.etcdagent.ctl.terminal.Terminal;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.AgentProblemException;
import io.etcdagent.protocol.client.AgentProtocolException;
import io.etcdagent.protocol.client.AgentUnreachableException;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.time.InstantSource;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import picocli.AutoComplete;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Help;
import picocli.CommandLine.IHelpSectionRenderer;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.ParseResult;
import picocli.CommandLine.TypeConversionException;
import picocli.CommandLine.UnmatchedArgumentException;

/** The program {@code etcd-agentctl}: lists the commands, runs one, and explains failures. */
public final class Main {

    /** All commands in the order in which help shows them. {@link #commandLine} creates those that it needs. */
    static final Map<String, Supplier<Object>> COMMANDS = commands();

    /** The headings in the list of commands, each by the first command below it. */
    private static final Map<String, String> GROUPS =
            Map.of("health", "Inspect", "restart", "Restart and repair", "keys", "Data", "db", "Without an agent");

    private static final Path DEFAULT_SOCKET = Path.of("/run/etcd-agent/agent.sock");
    private static final Pattern DURATION = Pattern.compile("(\\d{1,6}(?:\\.\\d{1,3})?)(ms|s|m|)");
    private static final int BAD_REQUEST = 400;

    private final EtcdAgentCtl ctl;

    private Main(EtcdAgentCtl ctl) {
        this.ctl = ctl;
    }

    public static void main(String[] arguments) {
        StandardOutput output = new StandardOutput();
        Terminal terminal = Terminal.fromEnvironment(System.getenv(), output);
        String socket = System.getenv().getOrDefault("ETCD_AGENT_SOCKET", "");
        int code =
                run(terminal, socket.isEmpty() ? DEFAULT_SOCKET : Path.of(socket), InstantSource.system(), arguments);
        terminal.out().flush();
        Optional<String> writeError = output.writeError();
        writeError.ifPresent(reason -> terminal.printError("etcd-agentctl: the output is incomplete: " + reason));
        System.exit(writeError.isPresent() ? ExitCode.FAILED.code() : code);
    }

    /**
     * Runs a command line. It creates only the commands that the line can mean, because creating all of them takes
     * longer than asking the agent. If it names none, as for help or after a typing error, all are created.
     */
    static int run(Terminal terminal, Path defaultSocket, InstantSource clock, String... arguments) {
        List<String> words = List.of(arguments);
        List<String> namedCommands =
                COMMANDS.keySet().stream().filter(words::contains).toList();
        boolean all = namedCommands.isEmpty() && !words.contains("--version");
        return new Main(new EtcdAgentCtl(terminal, defaultSocket, clock))
                .commandLine(all ? COMMANDS.keySet() : namedCommands)
                .execute(arguments);
    }

    private static Map<String, Supplier<Object>> commands() {
        Map<String, Supplier<Object>> commands = new LinkedHashMap<>();
        commands.put("health", HealthCommand::new);
        commands.put("members", HealthCommands.MembersCommand::new);
        commands.put("status", HealthCommands.StatusCommand::new);
        commands.put("gates", GatesCommand::new);
        commands.put("diagnose", DiagnoseCommand::new);
        commands.put("alarms", AlarmsCommand::commandLine);
        commands.put("lock", LockCommands.LockCommand::new);
        commands.put("operations", OperationCommands.OperationsCommand::new);
        commands.put("agents", HealthCommands.AgentsCommand::new);
        commands.put("restart", OperationCommands.RestartCommand::new);
        commands.put("stop", OperationCommands.StopCommand::new);
        commands.put("start", OperationCommands.StartCommand::new);
        commands.put("rolling-restart", RolloutCommands.RollingRestartCommand::new);
        commands.put("rollout", RolloutCommands.RolloutCommand::commandLine);
        commands.put("defragment", OperationCommands.DefragmentCommand::new);
        commands.put("recover", OperationCommands.RecoverCommand::new);
        commands.put("rebuild", OperationCommands.RebuildCommand::new);
        commands.put("accept-rollback", AcceptRollbackCommand::new);
        commands.put("cancel", OperationCommands.CancelCommand::new);
        commands.put("unlock", LockCommands.UnlockCommand::new);
        commands.put("reboot-lock", OperationCommands.RebootLockCommand::commandLine);
        commands.put("keys", DataCommands.KeysCommand::new);
        commands.put("get", DataCommands.GetCommand::new);
        commands.put("tables", DataCommands.TablesCommand::new);
        commands.put("watch", WatchCommand::new);
        commands.put("leases", DataCommands.LeasesCommand::new);
        commands.put("users", AuthCommands.UsersCommand::new);
        commands.put("roles", AuthCommands.RolesCommand::new);
        commands.put("snapshot", SnapshotCommand::new);
        commands.put("backup", BackupCommand::commandLine);
        commands.put("db", DbCommand::commandLine);
        commands.put("wal", WalCommand::commandLine);
        commands.put("completion", CompletionCommand::new);
        return Collections.unmodifiableMap(commands);
    }

    @Command(
            name = "completion",
            description = {
                "Print the completion script for bash and zsh",
                "The packages install it for bash. For zsh, add the line below to ~/.zshrc."
            },
            footer = "  source <(etcd-agentctl completion)")
    static final class CompletionCommand implements Subcommand {

        @Override
        public ExitCode run(EtcdAgentCtl ctl) {
            CommandLine all = new Main(ctl).commandLine(COMMANDS.keySet());
            ctl.terminal().out().println(AutoComplete.bash(all.getCommandName(), all));
            return ExitCode.OK;
        }
    }

    private CommandLine commandLine(Collection<String> names) {
        CommandLine line = new CommandLine(ctl);
        COMMANDS.forEach((name, command) -> {
            if (names.contains(name)) {
                line.addSubcommand(name, command.get());
            }
        });
        shortenHelp(line);
        return line.registerConverter(Duration.class, Main::parseDuration)
                .setCaseInsensitiveEnumValuesAllowed(true)
                .setOut(new PrintWriter(ctl.terminal().out(), true, StandardCharsets.UTF_8))
                .setErr(new PrintWriter(ctl.terminal().err(), true, StandardCharsets.UTF_8))
                .setExecutionStrategy(this::execute)
                .setParameterExceptionHandler((e, arguments) -> report(e));
    }

    /** Explains the shared options only in the top-level help, and groups the commands there. */
    private static void shortenHelp(CommandLine line) {
        Set<String> sharedOptions = line.getCommandSpec().optionsMap().keySet();
        Map<String, IHelpSectionRenderer> sections = new HashMap<>(line.getHelpSectionMap());
        sections.remove(SECTION_KEY_OPTION_LIST_HEADING);
        sections.put(SECTION_KEY_OPTION_LIST, help -> commandOptions(help, sharedOptions));
        sections.put(SECTION_KEY_FOOTER_HEADING, help -> "\nExamples:\n");
        line.getSubcommands().values().forEach(command -> command.setHelpSectionMap(sections));
        line.getHelpSectionMap().remove(SECTION_KEY_COMMAND_LIST_HEADING);
        line.getHelpSectionMap().put(SECTION_KEY_COMMAND_LIST, Main::groupedCommands);
    }

    private static String commandOptions(Help help, Set<String> sharedOptions) {
        List<OptionSpec> options = help.commandSpec().options().stream()
                .filter(option -> !sharedOptions.contains(option.names()[0]))
                .toList();
        return (options.isEmpty() ? "" : "\nOptions:\n" + help.optionListExcludingGroups(options))
                + "\nFor options shared by all commands: etcd-agentctl --help\n";
    }

    private static String groupedCommands(Help help) {
        StringBuilder lines = new StringBuilder("\n");
        help.subcommands().forEach((name, command) -> {
            String heading = GROUPS.get(name);
            if (heading != null) {
                lines.append(heading).append(":\n");
            }
            String summary = command.commandSpec().usageMessage().description()[0];
            lines.append("  %-15s  ".formatted(name)).append(summary).append('\n');
        });
        return lines.toString();
    }

    /** A length of time as operators write it: {@code 5} or {@code 2.5s} (seconds), {@code 500ms}, {@code 2m}. */
    private static Duration parseDuration(String text) {
        Matcher matcher = DURATION.matcher(text);
        if (!matcher.matches()) {
            throw new TypeConversionException("'" + text + "' is not a duration; use 5s, 500ms or 2m");
        }
        double millisPerUnit = switch (matcher.group(2)) {
            case "ms" -> 1;
            case "m" -> 60_000;
            default -> 1000;
        };
        return Duration.ofMillis(Math.round(Double.parseDouble(matcher.group(1)) * millisPerUnit));
    }

    private int execute(ParseResult parseResult) {
        Integer help = CommandLine.executeHelpRequest(parseResult);
        if (help != null) {
            return help;
        }
        ctl.setParseResult(parseResult);
        List<CommandLine> path = parseResult.asCommandLineList();
        CommandLine line = path.get(path.size() - 1);
        if (!(line.getCommand() instanceof Subcommand command)) {
            throw new ParameterException(line, "Missing required subcommand");
        }
        try {
            if (ctl.format == EtcdAgentCtl.OutputFormat.CLASSIC && !(command instanceof HealthCommand)) {
                throw CommandException.usage("-o classic works only with health");
            }
            return command.run(ctl).code();
        } catch (CommandException e) {
            return report(e, line).code();
        } catch (AgentException e) {
            return report(e, command).code();
        } catch (Exception e) {
            say("internal error; this is a bug, please report it with these lines:");
            StringWriter trace = new StringWriter();
            e.printStackTrace(new PrintWriter(trace));
            trace.toString().lines().forEach(this::hint);
            return ExitCode.FAILED.code();
        }
    }

    private int report(ParameterException e) {
        CommandLine line = e.getCommandLine();
        Set<String> words = line.getSubcommands().keySet();
        if (e instanceof UnmatchedArgumentException unmatched
                && line.getParent() != null
                && !words.isEmpty()
                && !unmatched.isUnknownOption()) {
            say("unknown subcommand '" + unmatched.getUnmatched().get(0) + "'; there are: " + String.join(", ", words));
        } else {
            say(e.getMessage());
            UnmatchedArgumentException.printSuggestions(e, line.getErr());
        }
        seeHelp(line);
        return ExitCode.USAGE.code();
    }

    private ExitCode report(CommandException failure, CommandLine line) {
        if (failure.exitCode() != ExitCode.OK) {
            say(failure.getMessage());
        }
        if (failure.exitCode() == ExitCode.USAGE) {
            seeHelp(line);
        }
        if (!failure.next().isEmpty()) {
            hint(failure.next());
        }
        return failure.exitCode();
    }

    private ExitCode report(AgentException failure, Subcommand command) {
        say(failure.getMessage());
        ExitCode code = ExitCode.UNREACHABLE;
        if (failure instanceof AgentUnreachableException unreachable) {
            unreachable.notice().details().forEach(this::hint);
            unreachable.notice().next().forEach(step -> hint(step.text()));
        } else if (failure instanceof AgentProtocolException) {
            hint("Check that this is the agent's socket or address, and that etcd-agent has the same version as"
                    + " etcd-agentctl: etcd-agentctl --version");
        } else if (failure instanceof AgentProblemException problem) {
            GatesCommand.notOpen(problem.gates()).forEach(this::hint);
            ctl.retryHint(problem.gates()).ifPresent(this::hint);
            code = code(problem);
        }
        command.next(failure).ifPresent(this::hint);
        return code;
    }

    private static ExitCode code(AgentProblemException problem) {
        if (!problem.gates().isEmpty()) {
            return ExitCode.REFUSED;
        }
        return switch (problem.kind()) {
            case DENIED_BY_ETCD -> ExitCode.REFUSED;
            // Other problems with the status 503 say nothing about etcd. The agent may just be too busy.
            case UNAVAILABLE, NOT_READY -> ExitCode.UNAVAILABLE;
            default -> problem.problem().status() == BAD_REQUEST ? ExitCode.USAGE : ExitCode.FAILED;
        };
    }

    private void say(@Nullable String sentence) {
        ctl.terminal().printError("etcd-agentctl: " + sentence);
    }

    private void hint(String line) {
        ctl.terminal().printError("  " + line);
    }

    private void seeHelp(CommandLine line) {
        hint("see: " + line.getCommandSpec().qualifiedName() + " --help");
    }
}
