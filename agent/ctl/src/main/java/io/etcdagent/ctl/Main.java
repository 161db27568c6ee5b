package io.etcdagent.ctl;

import static picocli.CommandLine.Model.UsageMessageSpec.SECTION_KEY_COMMAND_LIST;
import static picocli.CommandLine.Model.UsageMessageSpec.SECTION_KEY_COMMAND_LIST_HEADING;
import static picocli.CommandLine.Model.UsageMessageSpec.SECTION_KEY_FOOTER_HEADING;
import static picocli.CommandLine.Model.UsageMessageSpec.SECTION_KEY_OPTION_LIST;
import static picocli.CommandLine.Model.UsageMessageSpec.SECTION_KEY_OPTION_LIST_HEADING;

import io.etcdagent.ctl.backup.BackupCommand;
import io.etcdagent.ctl.backup.SnapshotCommand;
import io.etcdagent.ctl.core.AgentOptions;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.Failure;
import io.etcdagent.ctl.core.Subcommand;
import io.etcdagent.ctl.core.Utf8Input;
import io.etcdagent.ctl.health.DiagnoseCommand;
import io.etcdagent.ctl.health.HealthCommands;
import io.etcdagent.ctl.health.HealthCommands.HealthCommand;
import io.etcdagent.ctl.health.HistoryCommand;
import io.etcdagent.ctl.inspect.DataCommands;
import io.etcdagent.ctl.inspect.DbCommand;
import io.etcdagent.ctl.inspect.UndeleteCommand;
import io.etcdagent.ctl.inspect.WalCommand;
import io.etcdagent.ctl.operate.AcceptRollbackCommand;
import io.etcdagent.ctl.operate.AlarmsCommand;
import io.etcdagent.ctl.operate.GuardCommand;
import io.etcdagent.ctl.operate.JoinCommand;
import io.etcdagent.ctl.operate.LockCommands;
import io.etcdagent.ctl.operate.MembershipCommands;
import io.etcdagent.ctl.operate.OperationCommands;
import io.etcdagent.ctl.operate.RolloutCommands;
import io.etcdagent.ctl.terminal.StandardOutput;
import io.etcdagent.ctl.terminal.Terminal;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.WireEnum;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.StdioBridge;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.nio.charset.StandardCharsets;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import picocli.AutoComplete;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Help;
import picocli.CommandLine.IHelpSectionRenderer;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.Model.UsageMessageSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.ParseResult;
import picocli.CommandLine.TypeConversionException;
import picocli.CommandLine.UnmatchedArgumentException;

/** The entry point of {@code etcd-agentctl}. Parses the command line, runs the command, and reports failures. */
public final class Main {

    /** All commands, in the order of the help text. */
    static final Map<String, Supplier<Object>> COMMANDS = createCommands();

    /** The group headings in the help text, keyed by the first command of each group. */
    private static final Map<String, String> GROUPS = Map.ofEntries(
            Map.entry("health", "Check the health"),
            Map.entry("keys", "Inspect the data"),
            Map.entry("rolling-restart", "Restart the cluster"),
            Map.entry("diagnose", "Recover"),
            Map.entry("restart", "Maintain"),
            Map.entry("join", "Change the members"),
            Map.entry("db", "Without an agent"));

    /** The commands that {@code --help} lists. It must fit a screen of 80 by 24. */
    private static final List<String> EVERYDAY_COMMANDS = List.of(
            "health",
            "members",
            "history",
            "keys",
            "get",
            "prefixes",
            "rolling-restart",
            "restart",
            "stop",
            "start",
            "upgrade",
            "backup",
            "restore",
            "recover");

    private static final List<String> EVERYDAY_OPTIONS = List.of("--host", "--output");

    /** Matches {@code -o json} in any of its spellings, in arguments that are each enclosed in line feeds. */
    private static final Pattern JSON_OPTION = Pattern.compile("\n(-y?o|--output)[=\n]?(?i:json)\n");

    private final EtcdAgentCtl ctl;

    private Main(EtcdAgentCtl ctl) {
        this.ctl = ctl;
    }

    public static void main(String[] arguments) {
        if (List.of(arguments).equals(List.of(StdioBridge.COMMAND))) {
            AgentOptions options = new AgentOptions(System.getenv());
            StdioBridge.run(
                    options.defaultSocket(), options.sudoUser(), System.in, new FileOutputStream(FileDescriptor.out));
            return;
        }
        StandardOutput output = new StandardOutput();
        Terminal terminal = Terminal.fromEnvironment(System.getenv(), output);
        int code = run(terminal, System.getenv(), InstantSource.system(), arguments);
        terminal.out().flush();
        Optional<String> writeError = output.writeError();
        writeError.ifPresent(reason -> terminal.printError(Failure.PREFIX + "The output is incomplete: " + reason));
        System.exit(writeError.isPresent() ? ExitCode.FAILED.code() : code);
    }

    /**
     * Runs a command line and returns the exit status.
     *
     * <p>Only the commands that appear in the arguments are instantiated, because building the full command tree takes
     * longer than a typical request. If the arguments contain no known command (for example, {@code --help} or a typo),
     * all commands are instantiated.
     */
    static int run(Terminal terminal, Map<String, String> environment, InstantSource clock, String... arguments) {
        List<String> argumentList = List.of(arguments);
        List<String> namedCommands =
                COMMANDS.keySet().stream().filter(argumentList::contains).toList();
        boolean needsAllCommands = namedCommands.isEmpty() && !argumentList.contains("--version");
        EtcdAgentCtl ctl = new EtcdAgentCtl(terminal, environment, clock);
        try {
            CommandLine root = new Main(ctl).buildCommandLine(needsAllCommands ? COMMANDS.keySet() : namedCommands);
            useEverydayHelp(root);
            return root.execute(arguments);
        } finally {
            ctl.close();
        }
    }

    private static Map<String, Supplier<Object>> createCommands() {
        Map<String, Supplier<Object>> commands = new LinkedHashMap<>();
        commands.put("health", HealthCommand::new);
        commands.put("members", HealthCommands.MembersCommand::new);
        commands.put("lock", LockCommands.LockCommand::new);
        commands.put("history", HistoryCommand::new);
        commands.put("keys", DataCommands.KeysCommand::new);
        commands.put("get", DataCommands.GetCommand::new);
        commands.put("prefixes", DataCommands.PrefixesCommand::new);
        commands.put("leases", DataCommands.LeasesCommand::new);
        commands.put("rolling-restart", RolloutCommands.RollingRestartCommand::new);
        commands.put("rollout", RolloutCommands.RolloutCommand::commandLine);
        commands.put("diagnose", DiagnoseCommand::new);
        commands.put("recover", OperationCommands.RecoverCommand::new);
        commands.put("undelete", UndeleteCommand::new);
        commands.put("restore", OperationCommands.RestoreCommand::new);
        commands.put("rebuild", OperationCommands.RebuildCommand::new);
        commands.put("accept-rollback", AcceptRollbackCommand::new);
        commands.put("restart", OperationCommands.RestartCommand::new);
        commands.put("stop", OperationCommands.StopCommand::new);
        commands.put("start", OperationCommands.StartCommand::new);
        commands.put("upgrade", RolloutCommands.UpgradeCommand::new);
        commands.put("defragment", OperationCommands.DefragmentCommand::new);
        commands.put("alarms", AlarmsCommand::commandLine);
        commands.put("snapshot", SnapshotCommand::new);
        commands.put("backup", BackupCommand::commandLine);
        commands.put("cancel", OperationCommands.CancelCommand::new);
        commands.put("unlock", LockCommands.UnlockCommand::new);
        commands.put("join", JoinCommand::new);
        commands.put("leave", MembershipCommands.LeaveCommand::new);
        commands.put("remove", MembershipCommands.RemoveCommand::new);
        commands.put("db", DbCommand::commandLine);
        commands.put("wal", WalCommand::commandLine);
        commands.put("completion", CompletionCommand::new);
        commands.put("help", HelpCommand::new);
        commands.put("version", VersionCommand::new);
        commands.put("reboot-lock", GuardCommand::commandLine);
        return Collections.unmodifiableMap(commands);
    }

    @Command(
            name = "completion",
            description = {
                "Print the completion script for bash and zsh",
                "The packages enable it for bash. For zsh, add the line below to ~/.zshrc."
            },
            footer = "  source <(etcd-agentctl completion)")
    static final class CompletionCommand implements Subcommand {

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws CommandException {
            requireText(ctl);
            CommandLine root = buildCommandTree(ctl);
            ctl.terminal().out().println(AutoComplete.bash(root.getCommandName(), root));
            return ExitCode.OK;
        }
    }

    @Command(
            name = "help",
            description = "Show the help of a command, or list the commands",
            footer = {"  etcd-agentctl help --all", "  etcd-agentctl help backup list"})
    static final class HelpCommand implements Subcommand {

        @Parameters(paramLabel = "COMMAND", description = "The command, and any subcommand")
        private List<String> names = new ArrayList<>();

        @Option(names = "--all", description = "List all commands and global options")
        private boolean all;

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws CommandException {
            requireText(ctl);
            CommandLine command = buildCommandTree(ctl);
            if (!all) {
                useEverydayHelp(command);
            }
            for (String name : names) {
                CommandLine subcommand = command.getSubcommands().get(name);
                if (subcommand == null) {
                    return ctl.report(toFailure(new UnmatchedArgumentException(command, List.of(name))));
                }
                command = subcommand;
            }
            command.usage(command.getOut());
            return ExitCode.OK;
        }
    }

    @Command(name = "version", description = "Print the version of etcd-agentctl", footer = "  etcd-agentctl version")
    static final class VersionCommand implements Subcommand {

        @Override
        public ExitCode run(EtcdAgentCtl ctl) {
            return ctl.print(
                    Notice.of(new EtcdAgentCtl.VersionProvider().getVersion()[0]),
                    version -> List.of(version.summary()));
        }
    }

    private static void requireText(EtcdAgentCtl ctl) throws CommandException {
        if (ctl.isJson()) {
            throw CommandException.usage("This command prints only text, so it cannot be used with -o json.");
        }
    }

    /** Returns the root command with all subcommands. */
    static CommandLine buildCommandTree(EtcdAgentCtl ctl) {
        return new Main(ctl).buildCommandLine(COMMANDS.keySet());
    }

    private CommandLine buildCommandLine(Collection<String> names) {
        CommandLine commandLine = new CommandLine(ctl);
        COMMANDS.forEach((name, command) -> {
            if (names.contains(name)) {
                commandLine.addSubcommand(name, command.get());
                listOverridableGates(
                        name,
                        Objects.requireNonNull(commandLine.getSubcommands().get(name)));
            }
        });
        shortenHelp(commandLine);
        return commandLine
                .registerConverter(Duration.class, Main::parseDuration)
                .registerConverter(Path.class, Main::parsePath)
                // Under a sudo rule, "@FILE" would reveal a file of root in an error message.
                .setExpandAtFiles(false)
                .setCaseInsensitiveEnumValuesAllowed(true)
                .setOut(new PrintWriter(ctl.terminal().out(), true, StandardCharsets.UTF_8))
                .setErr(new PrintWriter(ctl.terminal().err(), true, StandardCharsets.UTF_8))
                .setExecutionStrategy(this::execute)
                .setParameterExceptionHandler(this::reportUsageError);
    }

    /** Adds the gates that can be overridden to the help of the command, if it starts an operation. */
    private static void listOverridableGates(String name, CommandLine command) {
        Optional<OperationKind> kind = WireEnum.find(OperationKind.values(), name.equals("restore") ? "rebuild" : name);
        if (kind.isPresent() && command.getCommandSpec().findOption("--override") != null) {
            UsageMessageSpec usage = command.getCommandSpec().usageMessage();
            String gates =
                    "Gates that can be overridden: " + String.join(", ", GateId.overridableNames(kind.get())) + ".";
            usage.description(Stream.concat(Stream.of(usage.description()), Stream.of(gates))
                    .toArray(String[]::new));
        }
    }

    /** Lists the global options only in the top-level help, after the groups of commands. */
    private static void shortenHelp(CommandLine commandLine) {
        Set<String> sharedOptions = commandLine.getCommandSpec().optionsMap().keySet();
        Map<String, IHelpSectionRenderer> sections = new HashMap<>(commandLine.getHelpSectionMap());
        sections.remove(SECTION_KEY_OPTION_LIST_HEADING);
        sections.put(SECTION_KEY_OPTION_LIST, help -> formatCommandOptions(help, sharedOptions));
        sections.put(SECTION_KEY_FOOTER_HEADING, help -> "\nExamples:\n");
        commandLine.getSubcommands().values().forEach(command -> command.setHelpSectionMap(sections));
        commandLine.getHelpSectionMap().remove(SECTION_KEY_COMMAND_LIST_HEADING);
        commandLine.getHelpSectionMap().put(SECTION_KEY_COMMAND_LIST, Main::formatCommandGroups);
        List<String> order = new ArrayList<>(commandLine.getHelpSectionKeys());
        order.remove(SECTION_KEY_COMMAND_LIST);
        order.add(order.indexOf(SECTION_KEY_OPTION_LIST_HEADING), SECTION_KEY_COMMAND_LIST);
        commandLine.getCommandSpec().usageMessage().sectionKeys(order);
    }

    /** Limits the top-level help to the everyday commands and options. */
    private static void useEverydayHelp(CommandLine root) {
        root.getHelpSectionMap().put(SECTION_KEY_COMMAND_LIST, help -> formatEverydayCommands());
        root.getHelpSectionMap().put(SECTION_KEY_OPTION_LIST, Main::formatEverydayOptions);
    }

    private static String formatEverydayCommands() {
        StringBuilder lines = new StringBuilder("Everyday commands:\n");
        for (String name : EVERYDAY_COMMANDS) {
            // The root may have only the commands that are among the arguments.
            Object command = Objects.requireNonNull(COMMANDS.get(name)).get();
            CommandLine commandLine = command instanceof CommandLine group ? group : new CommandLine(command);
            lines.append(formatCommand(name, commandLine.getCommandSpec()));
        }
        return lines.toString();
    }

    private static String formatEverydayOptions(Help help) {
        List<OptionSpec> options = help.commandSpec().options().stream()
                .filter(option -> EVERYDAY_OPTIONS.contains(option.longestName()))
                .toList();
        return help.optionListExcludingGroups(options) + "\nFor all commands and options: etcd-agentctl help --all\n";
    }

    private static String formatCommand(String name, CommandSpec command) {
        return "  %-15s  %s".formatted(name, command.usageMessage().description()[0]) + "\n";
    }

    private static String formatCommandOptions(Help help, Set<String> sharedOptions) {
        List<OptionSpec> options = help.commandSpec().options().stream()
                .filter(option -> !option.hidden() && !sharedOptions.contains(option.names()[0]))
                .toList();
        return (options.isEmpty() ? "" : "\nOptions:\n" + help.optionListExcludingGroups(options))
                + "\nFor global options, see etcd-agentctl help --all\n";
    }

    private static String formatCommandGroups(Help help) {
        StringBuilder lines = new StringBuilder();
        help.subcommands().forEach((name, command) -> {
            String heading = GROUPS.get(name);
            if (heading != null) {
                lines.append(heading).append(":\n");
            }
            lines.append(formatCommand(name, command.commandSpec()));
        });
        return lines.toString();
    }

    private static Duration parseDuration(String text) {
        return Durations.parse(text)
                .orElseThrow(() -> new TypeConversionException(
                        "expected a duration such as 500ms, 30s, 5m or 6h, but was '" + text + "'"));
    }

    private static Path parsePath(String text) {
        try {
            return Utf8Input.toPath(text);
        } catch (InvalidPathException e) {
            throw new TypeConversionException(e.getMessage());
        }
    }

    private int execute(ParseResult parseResult) {
        Integer help = CommandLine.executeHelpRequest(parseResult);
        if (help != null) {
            return help;
        }
        if (!parseResult.hasSubcommand() && !ctl.isJson()) {
            // Print the help text, but exit with a usage error so that scripts detect the missing command.
            CommandLine root = parseResult.commandSpec().commandLine();
            root.usage(root.getOut());
            return ExitCode.USAGE.code();
        }
        ctl.setParseResult(parseResult);
        List<CommandLine> path = parseResult.asCommandLineList();
        CommandLine commandLine = path.get(path.size() - 1);
        if (!(commandLine.getCommand() instanceof Subcommand command)) {
            throw new ParameterException(commandLine, "Missing required subcommand");
        }
        ExitCode code = execute(command, commandLine, parseResult.originalArgs());
        ctl.finish();
        return code.code();
    }

    private ExitCode execute(Subcommand command, CommandLine commandLine, List<String> arguments) {
        try {
            Utf8Input.requireValid(arguments);
            if (ctl.format == EtcdAgentCtl.OutputFormat.CLASSIC && !(command instanceof HealthCommand)) {
                throw CommandException.usage("-o classic is supported only by the health command.");
            }
            if (command.worksOnAnyMember()) {
                ctl.selectResponding();
            }
            return command.run(ctl);
        } catch (CommandException e) {
            Failure failure = e.failure();
            if (failure.exitCode() == ExitCode.USAGE
                    && failure.response() == null
                    && failure.notice().next().isEmpty()) {
                return ctl.report(usageError(failure.notice(), commandLine));
            }
            return failure.exitCode() == ExitCode.OK ? ExitCode.OK : reportWithRetryStep(failure);
        } catch (AgentException e) {
            return reportWithRetryStep(Failure.of(e, ctl.steps()));
        } catch (InvalidPathException e) {
            return ctl.report(usageError(Notice.of(String.valueOf(e.getMessage())), commandLine));
        } catch (Exception e) {
            StringWriter trace = new StringWriter();
            e.printStackTrace(new PrintWriter(trace));
            return ctl.report(Failure.of(
                    ExitCode.FAILED,
                    new Notice(
                            "Internal error. Please report this bug with the following stack trace.",
                            trace.toString().lines().toList(),
                            List.of())));
        }
    }

    private int reportUsageError(ParameterException e, String[] arguments) {
        // The parser stops at the first error, and so may not have reached the option.
        String options = Stream.of(arguments)
                .takeWhile(argument -> !argument.equals("--"))
                .collect(Collectors.joining("\n", "\n", "\n"));
        if (JSON_OPTION.matcher(options).find()) {
            ctl.format = EtcdAgentCtl.OutputFormat.JSON;
        }
        ExitCode code = ctl.report(toFailure(e));
        ctl.finish();
        return code.code();
    }

    private static Failure toFailure(ParameterException e) {
        CommandLine commandLine = e.getCommandLine();
        List<String> subcommands = commandLine.getSubcommands().entrySet().stream()
                .filter(command ->
                        !command.getValue().getCommandSpec().usageMessage().hidden())
                .map(Map.Entry::getKey)
                .toList();
        Notice notice = Notice.of(String.valueOf(e.getMessage()));
        if (e instanceof UnmatchedArgumentException unmatched) {
            String argument = "'" + unmatched.getUnmatched().get(0) + "'";
            List<String> suggestions = unmatched.getSuggestions();
            if (unmatched.isUnknownOption()) {
                notice = Notice.of("Unknown option: " + argument);
            } else if (commandLine.getParent() == null) {
                notice = Notice.of("Unknown command: " + argument);
                suggestions = findNearMisses(unmatched.getUnmatched().get(0), subcommands);
            } else if (subcommands.isEmpty()) {
                notice = Notice.of("Unexpected argument: " + argument);
            } else {
                notice = Notice.of("Unknown subcommand: " + argument);
                suggestions = subcommands;
            }
            if (!suggestions.isEmpty()) {
                notice = notice.withDetail("Possible matches: " + String.join(", ", suggestions));
            }
        }
        return usageError(notice, commandLine);
    }

    /** Returns the commands that the word begins, or that one slip of the finger turns into it. picocli's guesses are too loose. */
    private static List<String> findNearMisses(String word, Collection<String> commands) {
        if (word.equals("status")) {
            return List.of("health");
        }
        if (word.equals("reboot")) {
            return List.of("restart --reboot", "rolling-restart --reboot");
        }
        return commands.stream()
                .filter(command -> (word.length() > 2 && command.startsWith(word)) || isOneSlipAway(word, command))
                .toList();
    }

    /** Returns whether the word is the command with one letter added, dropped or replaced, or with two swapped. */
    private static boolean isOneSlipAway(String word, String command) {
        int start = Arrays.mismatch(word.toCharArray(), command.toCharArray());
        String typed = word.substring(Math.max(0, start));
        String meant = command.substring(Math.max(0, start));
        if (typed.length() > 1 && meant.equals("" + typed.charAt(1) + typed.charAt(0) + typed.substring(2))) {
            return true;
        }
        String typedRest = typed.isEmpty() ? "" : typed.substring(1);
        String meantRest = meant.isEmpty() ? "" : meant.substring(1);
        return typedRest.equals(meantRest) || typedRest.equals(meant) || typed.equals(meantRest);
    }

    private ExitCode reportWithRetryStep(Failure failure) {
        return ctl.report(failure.withNotice(ctl.withRetryStep(failure.notice(), failure.gates())));
    }

    private static Failure usageError(Notice notice, CommandLine commandLine) {
        return Failure.of(
                ExitCode.USAGE,
                notice.withNext(NextStep.forCaller(
                        "For usage, see", commandLine.getCommandSpec().qualifiedName() + " --help")));
    }
}
