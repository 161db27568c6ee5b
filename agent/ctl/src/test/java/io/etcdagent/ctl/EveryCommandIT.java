package io.etcdagent.ctl;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.ctl.CtlProgram.Result;
import io.etcdagent.ctl.core.AgentOptions;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.core.Outcome;
import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.json.MalformedMessageException;
import io.etcdagent.protocol.json.Messages;
import io.etcdagent.testkit.AgentsSetup;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestCertificates;
import io.etcdagent.testkit.TestCertificates.IssuedCertificate;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import picocli.CommandLine;

/**
 * The rules that hold for every command, including future ones: no stack trace and no name of an exception, a
 * documented exit status, and well-formed JSON. See {@link CtlProgram} for how to test another build.
 */
@Timeout(value = 20, unit = TimeUnit.MINUTES)
final class EveryCommandIT extends CtlFixture {

    private static final Pattern JAVA_TEXT =
            Pattern.compile("[a-z]Exception\\b|\\bjava\\.[a-z]+\\.|\\bat io\\.|Internal error");

    /** What the manual documents as JSON Lines, under SCRIPTS. */
    private static final Pattern STREAM =
            Pattern.compile("(?s)(keys|leases|get .*--(prefix|history))\\b.*|rollout watch\\b.*");

    /** A command of ours in quotes, or at the start of a line, a step or a part of a shell command. */
    private static final Pattern PRINTED_COMMAND = Pattern.compile("(?m)'etcd-agentctl ([^'\\n]+)'"
            + "|(?:^!? {2,}|(?<!Usage): |&& )etcd-agentctl ((?:[^|&)'\\n]|'[^'\\n]*')+?)(?= [|&>]|\\)|$)");

    private final List<String> violations = new ArrayList<>();
    private final Map<String, CommandLine> commands = commands();

    @AfterEach
    void checkViolations() {
        assertTrue(violations.isEmpty(), () -> violations.size() + " violations:\n" + String.join("\n\n", violations));
    }

    @Test
    @Tag("ci")
    void noAgent_keepsTheRules() throws Exception {
        Path file = Files.writeString(directory.resolve("etcd.db"), "not a database");
        CommandLines lines = new CommandLines(
                commands,
                new TreeMap<>(Map.of("FILE", file.toString(), "ENDPOINT", "http://127.0.0.1:1", "TYPE", "restart")),
                directory);

        checkAll(program(socket()), lines.all());
    }

    @Test
    @Tag("ci")
    void healthyCluster_keepsTheRules() throws Exception {
        try (GoldenCluster cluster = new GoldenCluster(3)) {
            TestAgent agent = cluster.node(2).agent();
            checkAll(program(agent.socket()), new CommandLines(commands, samples(cluster, agent), directory).few());
        }
    }

    @Test
    @Tag("long")
    void healthyCluster_withEveryValue_keepsTheRules() throws Exception {
        try (GoldenCluster cluster = new GoldenCluster(3)) {
            TestAgent agent = cluster.node(2).agent();
            checkAll(program(agent.socket()), new CommandLines(commands, samples(cluster, agent), directory).all());
        }
    }

    @Test
    @Tag("long")
    void noQuorum_keepsTheRules() throws Exception {
        // A start waits that long for the quorum.
        try (GoldenCluster cluster = new GoldenCluster(AgentsSetup.of(3), Map.of("ETCD_AGENT_VERIFY_TIMEOUT", "15"))) {
            TestAgent agent = cluster.node(1).agent();
            CommandLines lines = new CommandLines(commands, samples(cluster, agent), directory);
            cluster.node(2).agent().destroyEtcd();
            cluster.node(3).agent().destroyEtcd();
            cluster.awaitQuorumLost(cluster.node(1));

            checkAll(program(agent.socket()), lines.few());
        }
    }

    @Test
    @Tag("long")
    void listOfHosts_isAcceptedOrTheHostIsAskedFor() throws Exception {
        TestCertificates ca = TestCertificates.create(directory);
        IssuedCertificate client = ca.issue(AgentsSetup.OPERATOR, List.of("DNS:operator"));
        try (GoldenCluster cluster = new GoldenCluster(AgentsSetup.of(3).withRemoteAccess(ca), Map.of())) {
            CommandLines lines =
                    new CommandLines(commands, samples(cluster, cluster.node(2).agent()), directory);
            String hosts = cluster.agents().all().stream()
                    .map(cluster.agents()::remoteAddress)
                    .collect(Collectors.joining(","));
            CtlProgram program = new CtlProgram(Map.of(
                    "ETCD_AGENTCTL_HOST", hosts,
                    "ETCD_AGENTCTL_CERT", client.certificate().toString(),
                    "ETCD_AGENTCTL_KEY", client.key().toString(),
                    "ETCD_AGENTCTL_CACERT", ca.ca().toString()));
            CtlProgram local = program(cluster.node(2).agent().socket());

            for (List<String> line : lines.valid()) {
                Result result = check(program, line).get(0);
                if (result.exitCode() == ExitCode.USAGE.code()
                        && !result.err().contains("--host HOST")
                        && run(local, withJson(line)).exitCode() != ExitCode.USAGE.code()) {
                    violations.add("Does not say which host to name: " + result);
                }
            }
            for (String command : List.of("health", "history", "diagnose", "backup list", "start")) {
                Result result = run(program, withJson(List.of(command.split(" "))));
                List<Outcome> results = read(result.out()).map(Outcome::hosts).orElse(List.of());
                assertEquals(3, results.stream().map(Outcome::host).distinct().count(), result::toString);
            }
        }
    }

    /** Runs what the help, the transcripts and this cluster's refusals and warnings print. */
    @ParameterizedTest
    @ValueSource(ints = {1, 2, 3})
    @Tag("long")
    void printedCommands_areNoUsageError(int size) throws Exception {
        try (GoldenCluster cluster = new GoldenCluster(size)) {
            TestAgent agent = cluster.node(size).agent();
            Map<String, String> samples = samples(cluster, agent);
            CtlProgram program = program(agent.socket());
            Set<String> printed = new LinkedHashSet<>();
            try (Stream<Path> transcripts = Files.list(Transcript.DIRECTORY)) {
                for (Path transcript : transcripts.sorted().toList()) {
                    printed.addAll(findCommands(Files.readString(transcript), samples));
                }
            }
            List<String> queue = new ArrayList<>(printed);
            assertTrue(queue.size() > 100, queue::toString);

            for (int i = 0; i < queue.size(); i++) {
                Result result = run(program, harmless(queue.get(i)));
                if (result.exitCode() == ExitCode.USAGE.code() && !isExpectedUsageError(result)) {
                    violations.add("Was printed, and is rejected: " + result);
                }
                findCommands(result.out() + result.err(), samples).stream()
                        .filter(printed::add)
                        .forEach(queue::add);
            }
        }
    }

    private static boolean isExpectedUsageError(Result result) {
        // findCommands removes --host, which a command for several hosts asks for once the rest is valid.
        return result.err().contains("Only root can reboot") || result.err().contains("needs a login over SSH");
    }

    /** Returns our commands in a text, with the placeholders and the examples' values replaced as an operator would. */
    private static List<String> findCommands(String text, Map<String, String> samples) {
        return PRINTED_COMMAND
                // The lines of JSON repeat the text.
                .matcher(text.replaceAll("(?m)^ *[{\"].*", ""))
                .results()
                .map(match -> match.group(1) == null ? match.group(2) : match.group(1))
                .map(line -> line.replaceAll("--host \\S+ | --host \\S+$", "")
                        .replaceAll("^COMMAND", "health")
                        .replaceAll(" -- .*", " -- true")
                        .replaceAll("https?://10\\.\\S+", samples.get("ENDPOINT"))
                        .replaceAll("(?<=--file )\\S+|\\S+\\.db\\b|\\bFILE\\b", samples.get("FILE"))
                        .replaceAll("(?<=--dir )\\S+", samples.get("DIRECTORY"))
                        .replaceAll("(?<=--members )\\S+|\\b(etcd-\\d|MEMBER)\\b", samples.get("MEMBER"))
                        .replace("<op-id>", samples.get("ID"))
                        .replace("<n>", "1")
                        .replace("<next>", samples.get("VERSION"))
                        .replace("TEXT", "'my reason'"))
                .toList();
    }

    /** Splits a command line, and makes it a dry run if it has one. A snapshot may replace the sample. */
    private List<String> harmless(String line) {
        List<String> words = new ArrayList<>(List.of(CtlRun.split(line)));
        String name = commands.containsKey(line.replaceFirst("^(\\S+ \\S+).*", "$1"))
                ? line.replaceFirst("^(\\S+ \\S+).*", "$1")
                : words.get(0);
        for (String option : List.of("--dry-run", name.equals("snapshot") ? "--force" : "--dry-run")) {
            CommandLine command = commands.get(name);
            if (command != null && command.getCommandSpec().findOption(option) != null && !words.contains(option)) {
                words.add(name.split(" ").length, option);
            }
        }
        return words;
    }

    /** Gives the cluster a past, and returns a valid value for each label of the model. */
    private Map<String, String> samples(GoldenCluster cluster, TestAgent agent) throws Exception {
        String socket = "--socket=" + agent.socket();
        Path file = directory.resolve("etcd.db");
        assertEquals(0, ctl(socket, "snapshot", file.toString()).exitCode());
        assertEquals(0, ctl(socket, "backup", "now").exitCode());
        Map<String, String> samples = new TreeMap<>();
        if (cluster.agents().all().size() > 2) {
            assertEquals(0, ctl(socket, "defragment", "--cluster", "--yes").exitCode());
            samples.put("a rollout", agent.client().rollout().id());
        }
        assertEquals(0, ctl(socket, "defragment", "--allow-outage").exitCode());
        cluster.awaitIdle();
        samples.put("ID", agent.client().operations().operations().get(0).id());
        samples.put("FILE", file.toString());
        samples.put("BACKUP", agent.client().backups().backups().get(0).file());
        samples.put("DIRECTORY", agent.dataDirectory().toString());
        samples.put("ENDPOINT", cluster.node(1).agent().endpoint().toString());
        samples.put("MEMBER", cluster.node(1).agent().name());

        samples.put("TYPE", "restart");
        samples.put("VERSION", "3.6.1");
        return samples;
    }

    private static CtlProgram program(Path socket) {
        return new CtlProgram(Map.of(AgentOptions.SOCKET_VARIABLE, socket.toString(), "COLUMNS", "2000"));
    }

    private void checkAll(CtlProgram program, List<List<String>> lines) throws IOException, InterruptedException {
        for (List<String> line : lines) {
            check(program, line);
        }
    }

    /** Runs a line with JSON, and then as text unless it has failed, in which case the text was printed too. */
    private List<Result> check(CtlProgram program, List<String> line) throws IOException, InterruptedException {
        Result json = run(program, withJson(line));
        boolean isStream = STREAM.matcher(String.join(" ", line)).matches();
        Optional<List<Outcome>> documents =
                read(json.out()).map(List::of).or(() -> isStream ? readLines(json.out()) : Optional.empty());
        Optional<Problem> problem = documents.map(all -> all.get(all.size() - 1).problem());
        if (documents.isEmpty()) {
            violations.add("Not one document: " + json);
        } else if (json.exitCode() == ExitCode.OK.code() && problem.isPresent()) {
            violations.add("Succeeds with a problem: " + json);
        } else if (json.out().replaceAll("\\s", "").equals("{}")) {
            violations.add("Says nothing: " + json);
        }
        boolean hasShownText = problem.isPresent() && !json.err().contains("-o json");
        return hasShownText ? List.of(json) : List.of(json, run(program, line));
    }

    private Result run(CtlProgram program, List<String> line) throws IOException, InterruptedException {
        Result result = program.run(line);
        if (JAVA_TEXT.matcher(result.out() + result.err()).find()) {
            violations.add("Shows Java: " + result);
        }
        if (Stream.of(ExitCode.values()).noneMatch(code -> code.code() == result.exitCode())) {
            violations.add("Undocumented status: " + result);
        }
        return result;
    }

    /** Adds the option in front, where it cannot be taken for the value of another one. */
    private static List<String> withJson(List<String> line) {
        return Stream.concat(Stream.of("--output=json"), line.stream()).toList();
    }

    private static Optional<List<Outcome>> readLines(String text) {
        List<Outcome> lines = text.lines().flatMap(line -> read(line).stream()).toList();
        return Optional.of(lines)
                .filter(all -> !all.isEmpty() && all.size() == text.lines().count());
    }

    /** Parses exactly one JSON object, of which only the fields of an {@link Outcome} are kept. */
    private static Optional<Outcome> read(String text) {
        try {
            return Optional.of(Messages.read(text.getBytes(UTF_8), Outcome.class));
        } catch (MalformedMessageException e) {
            return Optional.empty();
        }
    }
}
