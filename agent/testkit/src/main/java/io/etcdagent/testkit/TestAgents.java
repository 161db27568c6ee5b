package io.etcdagent.testkit;

import io.etcdagent.protocol.LockView;
import io.etcdagent.protocol.client.AgentException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** A cluster of etcd members with one agent each, on a private range of loopback addresses. */
public final class TestAgents implements AutoCloseable {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    private final Path directory = FileTree.createTempDirectory("etcd-agents-");
    private final LoopbackAddresses range = LoopbackAddresses.reserve();
    private final AgentsSetup setup;
    private final Optional<Links> links;
    private final List<TestAgent> agents = new ArrayList<>();
    private final List<TestAgent> addedHosts = new ArrayList<>();

    private TestAgents(AgentsSetup setup) {
        this.setup = setup;
        links = setup.links() ? Optional.of(new Links(range, setup.size())) : Optional.empty();
    }

    /** Starts the agents and waits until all are registered and report a healthy cluster. */
    public static TestAgents start(AgentsSetup setup) {
        TestAgents cluster = new TestAgents(setup);
        try {
            IntStream.rangeClosed(1, setup.size())
                    .forEach(number -> cluster.agents.add(cluster.createAgent(number, Map.of())));
            cluster.agents.forEach(TestAgent::start);
            cluster.agents.forEach(TestAgent::awaitResponding);
            cluster.awaitHealthy();
            return cluster;
        } catch (RuntimeException | AssertionError e) {
            cluster.close();
            throw e;
        }
    }

    public List<TestAgent> all() {
        return List.copyOf(agents);
    }

    /** Returns an agent by zero-based index. */
    public TestAgent get(int index) {
        return agents.get(index);
    }

    /** Returns all links of an agent, including the link to its local member. Requires a setup with links. */
    public List<Link> links(TestAgent agent) {
        return links.orElseThrow(() -> new IllegalStateException("these agents have no links"))
                .forAgent(number(agent));
    }

    private int number(TestAgent agent) {
        int index = agents.indexOf(agent);
        if (index < 0) {
            throw new IllegalArgumentException(agent.name() + " is not part of this cluster");
        }
        return index + 1;
    }

    /** Returns the address of an agent's remote listener. */
    public String remoteAddress(TestAgent agent) {
        return range.address(number(agent)) + ":" + AgentsSetup.REMOTE_PORT;
    }

    /** Returns the agent that reports its local member as the leader. */
    public TestAgent leader() {
        return Await.until("a leader is elected", TIMEOUT, this::leaders, leaders -> leaders.size() == 1)
                .get(0);
    }

    /** Returns the agents whose member is the leader. Throws if an agent cannot determine the leader. */
    private List<TestAgent> leaders() throws AgentException {
        List<TestAgent> leaders = new ArrayList<>();
        for (TestAgent agent : agents) {
            if (isLeader(agent)) {
                leaders.add(agent);
            }
        }
        return leaders;
    }

    private static boolean isLeader(TestAgent agent) throws AgentException {
        String localId = agent.client().health().node().memberId();
        return agent.client().members().members().stream()
                .anyMatch(member -> member.leader() && member.id().equals(localId));
    }

    /** Like {@link #leader}, but queries the members directly, so it works while agents are down. */
    public TestAgent leaderByMetrics() {
        return Await.until(
                        "a leader is elected",
                        TIMEOUT,
                        () -> agents.stream().filter(TestAgent::isLeader).findFirst(),
                        Optional::isPresent)
                .orElseThrow();
    }

    public List<TestAgent> followers() {
        TestAgent leader = leader();
        return agents.stream().filter(agent -> agent != leader).toList();
    }

    /** Waits until the cluster is healthy, with no restart lock and no disruption record. */
    public void awaitIdle() {
        awaitHealthy();
        Await.until(
                "the restart lock and the disruption record are released",
                TIMEOUT,
                () -> agents.get(0).client().lock(),
                lock -> lock.equals(new LockView(null, List.of(), null)));
    }

    /** Revokes the leases of the restart lock's holder and waiters, as if they had expired. */
    public void revokeLocks() {
        Etcdctl etcdctl = new Etcdctl(leaderByMetrics().endpoint());
        etcdctl.keys("/etcd-agent/lock/restart/")
                .forEach(key -> etcdctl.run("lease", "revoke", key.substring(key.lastIndexOf('/') + 1)));
    }

    /** Waits until every agent is registered, reports a healthy cluster and accepts operations. */
    public void awaitHealthy() {
        agents.forEach(TestAgent::awaitReady);
        agents.forEach(agent -> Await.until(
                agent.name() + " reports a healthy cluster",
                TIMEOUT,
                () -> agent.client().freshHealth().cluster(),
                cluster -> cluster.reasons().isEmpty()));
        // A rollout does not start while an agent is unregistered.
        Await.until(
                "every agent is registered",
                TIMEOUT,
                () -> Objects.requireNonNullElse(
                                        agents.get(0).client().members().agents(), List.of())
                                .size()
                        >= agents.size());
    }

    /** Restarts an agent's member as a new cluster, with no data and a different cluster token. */
    public void recreateCluster(TestAgent agent) {
        agent.terminate();
        agent.destroyEtcd();
        Path nodeDirectory = directory.resolve(agent.name());
        Path environmentFile = nodeDirectory.resolve("etcd.env");
        try {
            Files.move(nodeDirectory.resolve("data"), nodeDirectory.resolve("data.old"));
            String settings = Files.readString(environmentFile, StandardCharsets.UTF_8);
            Files.writeString(environmentFile, settings.replace("_TOKEN=", "_TOKEN=new-"), StandardCharsets.UTF_8);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        agent.start();
        agent.awaitResponding();
    }

    /**
     * Creates an agent on an additional host without starting it. Its etcd bootstraps a standalone cluster, as it would
     * after a fresh package installation. All other methods except {@link #close} ignore this agent.
     *
     * @param etcdSettings environment variables that override etcd's defaults for this host; the new member is appended
     *     to {@code ETCD_INITIAL_CLUSTER}
     */
    public TestAgent addHost(Map<String, String> etcdSettings) {
        int number = agents.size() + addedHosts.size() + 1;
        Map<String, String> settings = new HashMap<>(Map.of("ETCD_INITIAL_CLUSTER_TOKEN", "standalone"));
        settings.putAll(etcdSettings);
        String peerUrl = settings.getOrDefault(
                "ETCD_INITIAL_ADVERTISE_PEER_URLS",
                range.url("http", number, LoopbackAddresses.PEER_PORT).toString());
        String localEntry = settings.getOrDefault("ETCD_NAME", "node" + number) + "=" + peerUrl;
        settings.merge("ETCD_INITIAL_CLUSTER", localEntry, (peers, local) -> peers + "," + local);
        TestAgent agent = createAgent(number, settings);
        addedHosts.add(agent);
        return agent;
    }

    private TestAgent createAgent(int number, Map<String, String> hostSettings) {
        String name = "node" + number;
        Path nodeDirectory = FileTree.createDirectories(directory.resolve(name));
        URI clientUrl = range.url("http", number, LoopbackAddresses.CLIENT_PORT);
        URI advertisedUrl = links.isEmpty()
                ? clientUrl
                : URI.create("http://" + Links.hostName(number) + ":" + LoopbackAddresses.CLIENT_PORT);
        // Use twice etcd's defaults, because a busy machine can stall the leader for over a second, and a spurious
        // election changes
        // the order of a rollout. Higher values would raise etcd's minimum lease TTL above what the tests use.
        Map<String, String> etcdSettings =
                new HashMap<>(Map.of("ETCD_HEARTBEAT_INTERVAL", "200", "ETCD_ELECTION_TIMEOUT", "2000"));
        etcdSettings.putAll(range.memberSettings("http", nodeDirectory, number, setup.size()));
        etcdSettings.putAll(setup.etcdSettings());
        etcdSettings.putAll(hostSettings);
        etcdSettings.put("ETCD_ADVERTISE_CLIENT_URLS", advertisedUrl.toString());
        Path environmentFile = nodeDirectory.resolve("etcd.env");
        Path hosts = nodeDirectory.resolve("hosts");
        List<String> lines = new ArrayList<>();
        // The test runner uses this marker to kill the leftover processes of an aborted test.
        Optional.ofNullable(System.getenv("TEST_JOB")).ifPresent(job -> lines.add("TEST_JOB=" + job));
        etcdSettings.forEach((variable, value) -> lines.add(variable + "=" + value));
        try {
            Files.write(environmentFile, lines, StandardCharsets.UTF_8);
            if (links.isPresent()) {
                Files.writeString(hosts, links.get().hostsFile(number), StandardCharsets.UTF_8);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        // Keep the binary and the log outside the state directory, which some tests fill or delete.
        TestAgent agent = new TestAgent(
                nodeDirectory,
                clientUrl,
                settings(number, nodeDirectory, advertisedUrl),
                links.isEmpty() ? List.of() : List.of("-Djdk.net.hosts.file=" + hosts),
                setup.program(),
                setup.embedded());
        agent.restoreEtcdBinary();

        return agent;
    }

    private Map<String, String> settings(int number, Path nodeDirectory, URI advertisedUrl) {
        Map<String, String> settings = new HashMap<>(Map.of(
                "ETCD_AGENT_SOCKET",
                nodeDirectory.resolve("agent.sock").toString(),
                "ETCD_AGENT_STATE_DIR",
                nodeDirectory.resolve("state").toString(),
                AgentProgram.ETCD_DIRECTORY_VARIABLE,
                nodeDirectory.toString(),
                "ETCD_AGENT_BACKUP_INTERVAL",
                "off",
                "ETCD_AGENT_HEALTH_INTERVAL",
                "1"));
        if (links.isPresent()) {
            // Otherwise the agent would discover etcd's listen address and bypass the links.
            settings.put("ETCD_AGENT_ENDPOINT", advertisedUrl.toString());
        }
        setup.remoteCa().ifPresent(ca -> settings.putAll(remoteSettings(number, ca)));
        return settings;
    }

    private Map<String, String> remoteSettings(int number, TestCertificates certificates) {
        String address = range.address(number);
        TestCertificates.IssuedCertificate pemFiles = certificates.issue("agent-" + address, List.of("IP:" + address));
        return Map.of(
                "ETCD_AGENT_LISTEN",
                address + ":" + AgentsSetup.REMOTE_PORT,
                "ETCD_AGENT_LISTEN_CERT",
                pemFiles.certificate().toString(),
                "ETCD_AGENT_LISTEN_KEY",
                pemFiles.key().toString(),
                "ETCD_AGENT_LISTEN_CACERT",
                certificates.ca().toString(),
                "ETCD_AGENT_REMOTE_OBSERVE",
                "cn:" + AgentsSetup.OBSERVER,
                "ETCD_AGENT_REMOTE_OPERATE",
                "cn:" + AgentsSetup.OPERATOR);
    }

    /** Saves the agent and etcd logs for debugging. */
    private void saveLogs(TestAgent agent) {
        Path targetDirectory =
                Path.of("target", "agent-logs", directory.getFileName().toString(), agent.name());
        try {
            Files.createDirectories(targetDirectory);
            for (Path log : List.of(agent.logFile(), agent.etcdLog())) {
                if (Files.exists(log)) {
                    Files.copy(log, targetDirectory.resolve(log.getFileName()));
                }
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override
    public void close() {
        List<TestAgent> hosts =
                Stream.concat(agents.stream(), addedHosts.stream()).toList();
        hosts.forEach(TestAgent::shutDown);
        hosts.forEach(TestAgent::destroyEtcd);
        hosts.forEach(this::saveLogs);
        links.ifPresent(Links::close);
        range.close();
        FileTree.delete(directory);
    }
}
