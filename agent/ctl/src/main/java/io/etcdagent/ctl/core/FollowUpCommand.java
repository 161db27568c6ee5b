package io.etcdagent.ctl.core;

import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.GateView.RetryOption;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.ShellWords;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.ParseResult;

/** Builds a shell-quoted command line for the operator to run next. */
public final class FollowUpCommand {

    private record Argument(String option, @Nullable String value) {

        @Override
        public String toString() {
            if (value == null) {
                return option;
            }
            // Attach a value that starts with -, because picocli would otherwise parse it as an option.
            return option + (value.startsWith("-") ? "=" : " ") + ShellWords.quote(value);
        }
    }

    private final String command;

    /** The positional parameters, each with a leading space. */
    private String parameters = "";

    private final List<Argument> arguments = new ArrayList<>();

    /** The arguments after {@code --}, which must stay last. */
    private List<String> trailing = List.of();

    /** The options that the command has, if it was copied from a command line. */
    private Set<String> knownOptions = Set.of();

    public FollowUpCommand(String command) {
        this.command = command;
    }

    /** Copies a parsed command line. */
    static FollowUpCommand of(ParseResult parseResult) {
        List<String> values = leafCommand(parseResult).positionalParameters().stream()
                .flatMap(parameter -> parameter.originalStringValues().stream())
                .toList();
        List<String> trailing = trailingArguments(parseResult);
        FollowUpCommand result = new FollowUpCommand(leafCommand(parseResult).qualifiedName());
        result.parameters = values.subList(0, Math.max(0, values.size() - trailing.size())).stream()
                .map(value -> " " + ShellWords.quote(value))
                .collect(Collectors.joining());
        result.trailing = trailing;
        result.knownOptions = leafCommand(parseResult).optionsMap().keySet();
        for (ParseResult level = parseResult; level != null; level = level.subcommand()) {
            for (OptionSpec option : level.matchedOptionsSet()) {
                if (option.arity().max() == 0) {
                    // Skip flags that were negated, as in --dry-run=false.
                    if (Boolean.TRUE.equals(option.getValue())) {
                        result.addFlag(option.longestName());
                    }
                } else {
                    option.originalStringValues().forEach(value -> result.addOption(option.longestName(), value));
                }
            }
        }
        return result;
    }

    /**
     * Copies a command line and adds the retry options of the gates. Returns empty if a failed gate has no such option.
     * An override or a loss cannot be accepted by pasting: the reason and the names are placeholders that the agent
     * rejects.
     */
    static Optional<NextStep> forRetry(List<GateView> gates, ParseResult parseResult) {
        FollowUpCommand result = of(parseResult);
        for (GateView gate : gates) {
            RetryOption retry = gate.retryWith();
            OptionSpec option =
                    retry == null ? null : leafCommand(parseResult).optionsMap().get(retry.option());
            if (retry == null || option == null) {
                if (!gate.passed()) {
                    return Optional.empty();
                }
                continue;
            }
            if (!option.isMultiValue()) {
                result.removeOption(retry.option());
            }
            result.arguments.add(new Argument(retry.option(), retry.value()));
        }
        if (!GateView.missingConsent(gates).isEmpty()) {
            // The dry run has already shown the plan.
            result.removeOption("--dry-run");
        }
        List<String> placeholders = new ArrayList<>();
        RetryOption consent = RetryOption.ACCEPT_LOSS;
        if (result.hasOption(consent.option())) {
            result.removeOption(consent.option()).addOption(consent.option(), consent.value());
            placeholders.add("the names");
        }
        if (result.hasOption(RetryOption.OVERRIDE)) {
            result.removeOption("--reason").addOption("--reason", "TEXT");
            placeholders.add("your reason");
        }
        String purpose = (result.hasOption("--dry-run") ? "To see the plan anyway" : "To proceed anyway")
                + (placeholders.isEmpty() ? "" : ", fill in " + String.join(" and ", placeholders));
        return Optional.of(NextStep.forCaller(purpose, result.toString()));
    }

    static List<String> trailingArguments(ParseResult parseResult) {
        return parseResult.originalArgs().stream()
                .dropWhile(argument -> !argument.equals("--"))
                .skip(1)
                .toList();
    }

    public FollowUpCommand setHosts(String addresses) {
        return removeOption("--host").addOption("--host", addresses);
    }

    /** Returns the command without {@code --accept-loss}, so that a loss cannot be accepted by pasting. */
    public FollowUpCommand withoutConsent() {
        return removeOption(RetryOption.ACCEPT_LOSS.option());
    }

    /** Replaces the positional parameters. */
    public FollowUpCommand setParameter(String value) {
        // picocli would parse a value that starts with - as an option.
        boolean isTrailing = value.startsWith("-");
        parameters = isTrailing ? "" : " " + ShellWords.quote(value);
        trailing = isTrailing ? List.of(value) : List.of();
        return this;
    }

    private static CommandSpec leafCommand(ParseResult parseResult) {
        return parseResult.hasSubcommand() ? leafCommand(parseResult.subcommand()) : parseResult.commandSpec();
    }

    public FollowUpCommand addFlag(String option) {
        arguments.add(new Argument(option, null));
        return this;
    }

    /** Adds an option, unless its value is null or blank. */
    public FollowUpCommand addOption(String option, @Nullable String value) {
        if (value != null && !value.isBlank()) {
            arguments.add(new Argument(option, value));
        }
        return this;
    }

    public FollowUpCommand removeOption(String option) {
        arguments.removeIf(argument -> argument.option().equals(option));
        return this;
    }

    public boolean accepts(String option) {
        return knownOptions.contains(option);
    }

    private boolean hasOption(String option) {
        return arguments.stream().anyMatch(argument -> argument.option().equals(option));
    }

    @Override
    public String toString() {
        return command
                + parameters
                + arguments.stream().map(argument -> " " + argument).collect(Collectors.joining())
                + (trailing.isEmpty() ? "" : " -- " + ShellWords.join(trailing));
    }
}
