package io.etcdagent.ctl;

import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.GateView.RetryOption;
import io.etcdagent.protocol.ShellWords;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.ParseResult;

/** A command that is printed for the operator to run next. It repeats the options of the original request. */
final class FollowUpCommand {

    private record Argument(String option, @Nullable String value) {

        @Override
        public String toString() {
            if (value == null) {
                return option;
            }
            // On its own, such a value would be taken for an option, or for a file of arguments.
            boolean attached = value.startsWith("-") || value.startsWith("@");
            return option + (attached ? "=" : " ") + ShellWords.quote(value);
        }
    }

    private final String command;
    private final List<Argument> arguments = new ArrayList<>();

    /** @param command the program and its subcommands */
    FollowUpCommand(String command) {
        this.command = command;
    }

    /** Repeats a parsed command line, which must not have positional parameters. */
    static FollowUpCommand of(ParseResult parseResult) {
        FollowUpCommand result = new FollowUpCommand(leafCommand(parseResult).qualifiedName());
        for (ParseResult level = parseResult; level != null; level = level.subcommand()) {
            for (OptionSpec option : level.matchedOptionsSet()) {
                if (option.arity().max() == 0) {
                    // A flag can be switched off, as in --dry-run=false.
                    if (Boolean.TRUE.equals(option.getValue())) {
                        result.flag(option.longestName());
                    }
                } else {
                    option.originalStringValues().forEach(value -> result.option(option.longestName(), value));
                }
            }
        }
        return result;
    }

    /** The original command with the options that get it past all failed gates; empty unless there are such options. */
    static Optional<FollowUpCommand> forRetry(List<GateView> gates, ParseResult parseResult) {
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
        if (result.hasOption(RetryOption.OVERRIDE) && !result.hasOption("--reason")) {
            result.option("--reason", "TEXT");
        }
        return Optional.of(result);
    }

    private static CommandSpec leafCommand(ParseResult parseResult) {
        return parseResult.hasSubcommand() ? leafCommand(parseResult.subcommand()) : parseResult.commandSpec();
    }

    FollowUpCommand flag(String option) {
        arguments.add(new Argument(option, null));
        return this;
    }

    /** Adds an option, unless it has no value. */
    FollowUpCommand option(String option, @Nullable String value) {
        if (value != null && !value.isBlank()) {
            arguments.add(new Argument(option, value));
        }
        return this;
    }

    FollowUpCommand removeOption(String option) {
        arguments.removeIf(argument -> argument.option().equals(option));
        return this;
    }

    private boolean hasOption(String option) {
        return arguments.stream().anyMatch(argument -> argument.option().equals(option));
    }

    @Override
    public String toString() {
        return command + arguments.stream().map(argument -> " " + argument).collect(Collectors.joining());
    }
}
