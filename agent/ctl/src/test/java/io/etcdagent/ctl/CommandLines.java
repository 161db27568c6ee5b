package io.etcdagent.ctl;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import picocli.CommandLine;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.Model.PositionalParamSpec;

/**
 * Derives command lines from picocli's model: with valid, missing, malformed, unknown and foreign arguments. A command
 * that has a dry run gets that option, so that the cluster stays as it is.
 */
final class CommandLines {

    private static final List<String> MALFORMED = List.of(
            "",
            "-1",
            "0",
            "99999999999999999999",
            "9223372036854775807",
            "a b\n\u0001%zz/../?#\\",
            "ä日本",
            "x".repeat(9000));

    /** Well-formed for most parameters, and the name of nothing. */
    private static final String UNKNOWN = "20200101-000000-0a1b2c3d";

    private static final Set<String> FILE_LABELS = Set.of("FILE", "DIRECTORY", "BACKUP", "PATH");

    private final Map<String, CommandLine> commands;
    private final Map<String, String> samples;
    private final Path directory;

    /**
     * Creates the generator.
     *
     * @param samples a valid value for each label, such as {@code MEMBER}. It is a foreign value for all other labels
     * @param directory where the file arguments point
     */
    CommandLines(Map<String, CommandLine> commands, Map<String, String> samples, Path directory) {
        this.commands = commands;
        this.samples = samples;
        this.directory = directory;
    }

    /** Returns each command with valid values for what it requires. */
    List<List<String>> valid() {
        return specs().map(this::valid).toList();
    }

    /** Returns one line of each kind for each command. */
    List<List<String>> few() {
        List<List<String>> lines = new ArrayList<>(List.of(List.of(), List.of("no-such-command")));
        specs().forEach(command -> {
            lines.add(valid(command));
            lines.add(prefix(command));
            lines.add(with(valid(command), "--no-such-option"));
            lines.add(with(valid(command), "surplus", "surplus"));
            lines.add(with(valid(command), foreignOption(command)));
            for (PositionalParamSpec parameter : command.positionalParameters()) {
                lines.add(withParameter(command, parameter, toValue(parameter, UNKNOWN)));
            }
        });
        return lines.stream().distinct().toList();
    }

    /**
     * Returns {@link #few}, and every value for every parameter and option. Commands that share the declaration of an
     * option share its validation, so only the first of them gets all values.
     */
    List<List<String>> all() {
        List<List<String>> lines = new ArrayList<>(few());
        Set<Object> seen = new HashSet<>();
        specs().forEach(command -> {
            for (PositionalParamSpec parameter : command.positionalParameters()) {
                badValues(parameter).forEach(value -> lines.add(withParameter(command, parameter, value)));
            }
            for (OptionSpec option : command.options()) {
                boolean isFirst = seen.add(option.userObject());
                // The caller adds --output, and the other two print text in any case.
                boolean selectsOutput = option.longestName().matches("--(output|help|version)");
                if (!selectsOutput && (isFirst || !isGlobal(command, option))) {
                    lines.addAll(withOption(command, option, isFirst));
                }
            }
        });
        return lines.stream().distinct().toList();
    }

    private Stream<CommandSpec> specs() {
        return commands.values().stream().map(CommandLine::getCommandSpec);
    }

    private static boolean isGlobal(CommandSpec command, OptionSpec option) {
        return command.root().findOption(option.longestName()) != null;
    }

    private List<List<String>> withOption(CommandSpec command, OptionSpec option, boolean allValues) {
        String name = option.longestName();
        List<String> others = valid(command).stream()
                .filter(word -> !word.startsWith(name + "="))
                .toList();
        if (option.arity().max() == 0) {
            return List.of(with(others, name), with(others, name + "=maybe"));
        }
        Stream<String> values = allValues ? badValues(option) : Stream.of(toValue(option, UNKNOWN));
        return Stream.concat(
                        Stream.of(with(others, name)),
                        Stream.concat(Stream.of(sample(option)), values).map(value -> with(others, name + "=" + value)))
                .toList();
    }

    private Stream<String> badValues(ArgSpec argument) {
        return Stream.of(MALFORMED, List.of(UNKNOWN), samples.values())
                .flatMap(Collection::stream)
                .map(value -> toValue(argument, value));
    }

    /** Keeps a file that a command may create out of the working directory. */
    private String toValue(ArgSpec argument, String value) {
        return FILE_LABELS.contains(argument.paramLabel())
                        && !value.isEmpty()
                        && !value.startsWith(directory.toString())
                ? directory + "/" + value
                : value;
    }

    private String sample(ArgSpec argument) {
        return samples.getOrDefault(argument.paramLabel(), "1");
    }

    private List<String> prefix(CommandSpec command) {
        List<String> words = new ArrayList<>(List.of(command.qualifiedName().split(" ")));
        words.remove(0);
        if (command.findOption("--dry-run") != null) {
            words.add("--dry-run");
        }
        return words;
    }

    private List<String> withRequiredOptions(CommandSpec command) {
        return Stream.concat(
                        prefix(command).stream(),
                        command.options().stream()
                                .filter(OptionSpec::required)
                                .map(option -> option.longestName() + "=" + sample(option)))
                .toList();
    }

    private List<String> valid(CommandSpec command) {
        return Stream.concat(
                        withRequiredOptions(command).stream(),
                        command.positionalParameters().stream()
                                .filter(parameter -> parameter.arity().min() > 0)
                                .map(this::sample))
                .toList();
    }

    private List<String> withParameter(CommandSpec command, PositionalParamSpec parameter, String value) {
        Stream<String> earlier = command.positionalParameters().stream()
                .takeWhile(other -> !other.equals(parameter))
                .map(this::sample);
        return Stream.of(withRequiredOptions(command).stream(), Stream.of("--"), earlier, Stream.of(value))
                .flatMap(words -> words)
                .toList();
    }

    /** Returns an option that only other commands have. */
    private String foreignOption(CommandSpec command) {
        return specs().flatMap(other -> other.options().stream())
                .map(OptionSpec::longestName)
                .filter(name -> command.findOption(name) == null)
                .findFirst()
                .orElseThrow();
    }

    private static List<String> with(List<String> line, String... words) {
        return Stream.concat(line.stream(), Stream.of(words)).toList();
    }
}
