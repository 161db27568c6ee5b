package io.etcdagent.ctl.multihost;

import io.etcdagent.ctl.core.AgentHost;
import io.etcdagent.ctl.restart.Agent;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.GateView.RetryOption;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.ShellWords;
import io.etcdagent.protocol.client.SshTransport;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/** Finds the files that a command's arguments name, and that only some hosts have, such as an archive that was not copied to all. */
public final class CommandFiles {

    /** The hidden option with which the dry run on a host prints the line of {@link #describe}. */
    public static final String OPTION = "--list-files";

    private static final String PREFIX = "command files: ";
    private static final char PRESENT = 'y';
    private static final char MISSING = 'n';
    private static final char UNKNOWN = '?';

    private final List<String> paths;

    /** For each host that has answered, one character for each path. */
    private final Map<Agent, String> answers = new LinkedHashMap<>();

    CommandFiles(List<String> command) {
        this.paths = findPaths(command);
    }

    /** Returns the arguments that may be paths, also as the value of an option. A shell line is not taken apart. */
    private static List<String> findPaths(List<String> command) {
        return command.stream()
                .skip(1)
                .map(argument -> argument.replaceFirst("^[-\\w]+=", ""))
                .filter(argument -> !argument.startsWith("-") && (argument.contains("/") || argument.contains(".")))
                .distinct()
                .toList();
    }

    /** Returns the line that says which of the paths exist on this machine. It does not repeat them. */
    public static String describe(List<String> command) {
        StringBuilder line = new StringBuilder(PREFIX);
        findPaths(command).forEach(path -> line.append(probe(path)));
        return line.toString();
    }

    private static char probe(String name) {
        try {
            Path path = Path.of(name);
            return Files.exists(path) ? PRESENT : (Files.notExists(path) ? MISSING : UNKNOWN);
        } catch (InvalidPathException e) {
            return UNKNOWN;
        }
    }

    boolean isEmpty() {
        return paths.isEmpty();
    }

    /** Notes the line of {@link #describe} in what a host has printed. */
    void addAnswer(Agent agent, String output) {
        output.lines()
                .filter(line -> line.startsWith(PREFIX) && line.length() == PREFIX.length() + paths.size())
                .findFirst()
                .ifPresent(line -> answers.put(agent, line.substring(PREFIX.length())));
    }

    /**
     * Returns a failed gate for each file that one of the hosts lacks.
     *
     * @param remaining the hosts on which the command is to run
     * @param witnesses the hosts whose files the others should have
     */
    Map<Agent, List<GateView>> findMissing(List<Agent> remaining, List<? extends Agent> witnesses) {
        Map<Agent, List<GateView>> failures = new LinkedHashMap<>();
        for (int index = 0; index < paths.size(); index++) {
            String path = paths.get(index);
            List<String> owners = select(witnesses, index, PRESENT).stream()
                    .map(agent -> agent.node().memberName())
                    .toList();
            List<Agent> lacking = select(remaining, index, MISSING);
            if (lacking.isEmpty() || (owners.isEmpty() && !isCallersFile(path))) {
                continue;
            }
            String evidence = path + " is missing, but exists on "
                    + (owners.isEmpty() ? "this machine" : Place.joinNames(owners)) + ".";
            GateView gate = new GateView(
                            GateId.SAME_FILES,
                            /* hard= */ false,
                            /* passed= */ false,
                            evidence,
                            null,
                            /* overridden= */ false)
                    .withNext(List.of(stepToCopy(
                            path, lacking.stream().map(ConnectedAgent::hostOf).toList())))
                    .withRetryWith(RetryOption.override(GateId.SAME_FILES));
            lacking.forEach(agent -> failures.computeIfAbsent(agent, ignored -> new ArrayList<>())
                    .add(gate));
        }
        return failures;
    }

    private List<Agent> select(List<? extends Agent> agents, int index, char answer) {
        return answers.entrySet().stream()
                .filter(entry ->
                        agents.contains(entry.getKey()) && entry.getValue().charAt(index) == answer)
                .map(Map.Entry::getKey)
                .toList();
    }

    /** Returns whether the path is a file in the caller's directory, which the operator may expect to be sent along. */
    static boolean isCallersFile(String path) {
        return path.matches("[.]/[^/\\x00]+") && Files.isRegularFile(Path.of(path));
    }

    /** The command runs in the home directory of the login, which is where scp puts a file too. */
    static NextStep stepToCopy(String path, List<AgentHost> hosts) {
        if (!isCallersFile(path)) {
            return NextStep.manual("Copy it to "
                    + Place.joinNames(hosts.stream().map(AgentHost::name).toList()));
        }
        return NextStep.forCaller(
                "To send it from this machine",
                hosts.stream()
                        .flatMap(host -> host.address().stream())
                        .map(address -> ShellWords.join(List.of(
                                "scp", "-p", path, "scp://" + address.substring(SshTransport.SCHEME.length()) + "/")))
                        .collect(Collectors.joining(" && ")));
    }
}
