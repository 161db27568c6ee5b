package io.etcdagent.ctl;

import io.etcdagent.daemon.InProcessAgent;
import io.etcdagent.daemon.health.resources.Check;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.testkit.AgentsSetup;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.FileTree;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import java.io.IOException;
import java.math.BigInteger;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * A real etcd cluster with agents, and a transcript of the commands that are run against it.
 *
 * <p>etcd lists members in the order of their random IDs. To keep transcripts stable, nodes are numbered in that order,
 * and node 1 is made the leader.
 */
final class GoldenCluster implements AutoCloseable {

    static final Duration TIMEOUT = Duration.ofSeconds(60);

    /** The default thresholds of these checks can be exceeded on a busy test machine. */
    private static final List<Check> DISABLED_CHECKS = List.of(Check.DISK_FREE, Check.FRAGMENTATION);

    private final Path directory = FileTree.createTempDirectory("golden-");
    private final TestAgents agents;
    private final List<Node> nodes = new ArrayList<>();
    private final List<RecordingRelay> relays = new ArrayList<>();
    private Transcript transcript = new Transcript("");

    /** A member and its agent. {@code number} starts at 1. */
    record Node(int number, String memberId, TestAgent agent) {

        Etcdctl etcdctl() {
            return new Etcdctl(agent.endpoint());
        }
    }

    GoldenCluster(AgentsSetup setup, Map<String, String> agentSettings) throws AgentException {
        Map<String, String> etcdSettings = new HashMap<>(setup.etcdSettings());
        // Prevents spurious elections when a member is starved of CPU.
        etcdSettings.put("ETCD_ELECTION_TIMEOUT", setup.size() == 1 ? "1000" : "5000");
        etcdSettings.put("ETCD_INITIAL_CLUSTER_TOKEN", "prod");
        agents = TestAgents.start(setup.withEtcdSettings(etcdSettings).withEmbedded(defaults -> {
            Map<String, String> settings = new HashMap<>(defaults);
            DISABLED_CHECKS.forEach(check -> settings.put("ETCD_AGENT_WARN_" + check.name(), "off"));
            settings.putAll(agentSettings);
            return InProcessAgent.start(settings);
        }));
        Map<String, TestAgent> agentsById = new TreeMap<>(Comparator.comparing(id -> new BigInteger(id, 16)));
        for (TestAgent agent : agents.all()) {
            agentsById.put(agent.client().health().node().memberId(), agent);
        }
        agentsById.forEach((id, agent) -> nodes.add(new Node(nodes.size() + 1, id, agent)));
    }

    GoldenCluster(int size) throws AgentException {
        this(AgentsSetup.of(size), Map.of());
    }

    TestAgents agents() {
        return agents;
    }

    Node node(int number) {
        return nodes.get(number - 1);
    }

    /** Starts the agent of a new host, whose etcd bootstraps a cluster of its own. */
    Node addHost() throws AgentException {
        TestAgent agent = agents.addHost(Map.of());
        agent.start();
        agent.awaitResponding();
        agent.awaitReady();
        Node node = new Node(
                nodes.size() + 1,
                Objects.requireNonNull(agent.client().health().node().memberId()),
                agent);
        nodes.add(node);
        return node;
    }
    /** Returns the test's temporary directory, which appears as {@code /tmp} in transcripts. */
    Path directory() {
        return directory;
    }

    /** Starts a new transcript once the cluster is idle and node 1 is the leader. */
    void beginTranscript(String name) {
        awaitIdle();
        beginTranscriptImmediately(name);
    }

    /** Starts a new transcript without waiting for the cluster to become idle. */
    void beginTranscriptImmediately(String name) {
        transcript = new Transcript(name);
    }

    /** Waits until the node's periodic health report, which {@code status} shows, has this cluster verdict. */
    void awaitVerdict(Node node, Verdict verdict) {
        Await.until(
                "the cluster is " + verdict,
                TIMEOUT,
                () -> node.agent().client().health().cluster().verdict(),
                verdict::equals);
    }

    void awaitUnitDown(Node node) {
        Await.until(
                "the unit is down",
                TIMEOUT,
                () -> node.agent().client().health().node().unit().mainPid() == 0);
    }

    /** Waits until the nodes know why a member is down, which its agent finds out in the background. */
    void awaitFinding(Node... nodes) {
        for (Node node : nodes) {
            Await.until(
                    "the cause is known",
                    TIMEOUT,
                    () -> node.agent().client().health().reasons().stream()
                            .anyMatch(reason -> reason.is(Reason.Impact.PROBLEM)
                                    && !reason.memberIds().isEmpty()
                                    && !reason.is(DiagnosisId.MEMBER_DOWN)));
        }
    }

    /**
     * Waits until the node's member has lost its leader and the member list is stale, because the output depends on
     * both.
     */
    void awaitQuorumLost(Node node) {
        Await.until(
                "the member list is stale",
                TIMEOUT,
                () -> node.agent().client().members().stale());
        Await.until("there is no leader", TIMEOUT, () -> node.agent().metric("etcd_server_has_leader") == 0);
    }

    /** Waits for the agent's next successful read of the disruption record, which resets the age of its cached copy. */
    void awaitRecordRead(Node node) {
        AtomicReference<Double> previousAge = new AtomicReference<>(0.0);
        Await.until("the disruption record is read", TIMEOUT, () -> {
            double age = node.agent().metrics().value("etcd_agent_disruption_read_age_seconds");
            return age < previousAge.getAndSet(age);
        });
    }

    /** Waits until the cluster is healthy and unlocked, and all agents see node 1 as the leader. */
    void awaitIdle() {
        agents.awaitIdle();
        Await.until("node 1 is the leader", TIMEOUT, () -> {
            TestAgent leader = agents.leaderByMetrics();
            if (leader != node(1).agent()) {
                new Etcdctl(leader.endpoint()).run("move-leader", node(1).memberId());
            }
            return agents.leader() == node(1).agent();
        });
        agents.awaitHealthy();
    }

    Transcript transcript() {
        return transcript;
    }

    void comment(String text) {
        transcript.comment(text);
    }

    /** Runs a command on a node, without a terminal. */
    void run(Node node, String commandLine) throws IOException {
        await(node, start(node, commandLine));
    }

    /** Runs a command on a node, and responds to its prompt with {@code input}. */
    void run(Node node, String commandLine, String input) throws IOException {
        await(node, start(node, commandLine, input));
    }

    /** Runs independent commands at the same time, and adds them to the transcript in order. */
    void runConcurrently(Node node, String... commandLines) throws IOException {
        List<CtlRun> runs = new ArrayList<>();
        for (String commandLine : commandLines) {
            runs.add(start(node, commandLine));
        }
        runs.forEach(run -> await(node, run));
    }

    /** Starts a command in the background. {@link #await} adds it to the transcript. */
    CtlRun start(Node node, String commandLine) throws IOException {
        return start(node, commandLine, null);
    }

    private CtlRun start(Node node, String commandLine, @Nullable String input) throws IOException {
        RecordingRelay relay = new RecordingRelay(
                directory.resolve(relays.size() + ".sock"), node.agent().socket());
        relays.add(relay);
        return CtlRun.start(relay, commandLine, input);
    }

    void await(Node node, CtlRun run) {
        transcript.add("etcd-" + node.number(), run);
    }

    /** Compares the transcript with its golden file. */
    void verify() throws IOException {
        verify(UnaryOperator.identity());
    }

    void verify(UnaryOperator<String> extraNormalizer) throws IOException {
        String hostname = Files.readString(Path.of("/proc/sys/kernel/hostname")).strip();
        Normalizer normalizer = new Normalizer(nodes, directory, hostname);
        transcript.verify(text -> normalizer.apply(extraNormalizer.apply(text)));
    }

    @Override
    public void close() throws IOException {
        for (RecordingRelay relay : relays) {
            relay.close();
        }
        agents.close();
        FileTree.delete(directory);
    }
}
