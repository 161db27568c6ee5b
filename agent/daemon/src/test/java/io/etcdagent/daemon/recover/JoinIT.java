package io.etcdagent.daemon.recover;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.FaultInjectingAgent;
import io.etcdagent.daemon.InProcessAgent;
import io.etcdagent.daemon.host.files.DataDirectory;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.LockView;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.testkit.AgentsSetup;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.FaultPoints;
import io.etcdagent.testkit.LoopbackAddresses;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import io.etcdagent.testkit.TestCertificates;
import io.etcdagent.testkit.Workload;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests adding hosts to a cluster, with real agents. */
@Timeout(value = 10, unit = TimeUnit.MINUTES)
@Tag("extra")
final class JoinIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(90);

    @Test
    void join_failedGates_changeNothing() throws Exception {
        try (TestAgents agents = startCluster(1)) {
            TestAgent member = agents.get(0);
            TestAgent host = start(agents.addHost(Map.of("ETCD_NAME", member.name())));
            String standaloneCluster = clusterId(host);
            long pid = host.etcd().orElseThrow().pid();
            new Etcdctl(host.endpoint()).run("put", "/app/key", "value");

            Await.until(
                    "the write is detected",
                    TIMEOUT,
                    () -> failedGates(run(host, join(member))),
                    List.of("unique-member", "loss-accepted")::equals);
            assertEquals(
                    List.of("cluster-reachable"),
                    failedGates(run(host, join(member).withCluster("1"))));

            assertEquals(standaloneCluster, clusterId(host));
            assertEquals(pid, host.etcd().orElseThrow().pid());
            assertEquals(List.of(member.name()), memberNames(member));
            assertFalse(Files.exists(host.stateDirectory().resolve("operation.json")));
        }
    }

    /** The other cluster has no client data, so only its member list shows that the host is still in use. */
    @Test
    @Tag("long")
    void join_stoppedMemberOfAnotherCluster_isRefused() throws Exception {
        try (TestAgents target = startCluster(1);
                TestAgents other = startCluster(3)) {
            TestAgent host = other.get(1);
            assertSucceeded(run(host, OperationRequest.of(OperationKind.STOP)));

            assertEquals(
                    List.of("loss-accepted"),
                    failedGates(run(host, join(target.get(0)).withDryRun(true))));
        }
    }

    /** Configuration management lists all hosts in initial-cluster, so etcd exits or waits for a quorum. */
    @ParameterizedTest
    @ValueSource(strings = {"existing", "new"})
    void join_etcdStartedWithFutureMemberList_passesGates(String state) throws Exception {
        try (TestAgents agents = startCluster(1)) {
            TestAgent host = startWithPeer(agents, state);

            assertSucceeded(run(host, join(agents.get(0)).withDryRun(true)));
        }
    }

    @Test
    @Tag("long")
    void join_failsWithoutData_keepsStartBlockedAndCanBeRepeated() throws Exception {
        try (TestAgents agents = startCluster(1)) {
            TestAgent member = agents.get(0);
            TestAgent host = startWithPeer(agents, "existing");
            FaultPoints points = FaultPoints.of(host);
            points.arm("add.before");
            String operation = host.submit(join(member));
            points.awaitReached();
            ServerSocket peerPort = new ServerSocket(
                    2380, 0, InetAddress.getByName(host.endpoint().getHost()));
            try (peerPort) {
                points.disarm();
                assertEquals(OperationState.FAILED, host.awaitResult(operation).state());
            }
            assertEquals(List.of(member.name()), memberNames(member));
            assertTrue(new DataDirectory(host.dataDirectory(), Optional.empty())
                    .startBlockReason()
                    .isPresent());

            assertSucceeded(run(host, join(member)));
            host.runToSuccess(OperationKind.LEAVE);
            assertSucceeded(run(host, join(member)));

            assertEquals(List.of("node1", "node2"), memberNames(member));
        }
    }

    /**
     * Starts a host whose initial cluster includes the first member, and waits until its etcd has written its files.
     */
    private static TestAgent startWithPeer(TestAgents agents, String state) {
        TestAgent host = agents.addHost(Map.of(
                "ETCD_INITIAL_CLUSTER_STATE",
                state,
                "ETCD_INITIAL_CLUSTER",
                "node1=http://" + agents.get(0).endpoint().getHost() + ":2380"));
        host.start();
        Await.until(
                "etcd has exited or has a WAL",
                TIMEOUT,
                () -> Files.exists(host.dataDirectory().resolve("member/wal"))
                        || (Files.exists(host.dataDirectory()) && host.etcd().isEmpty()));
        return host;
    }

    /**
     * The second join follows immediately, while etcd still considers the cluster unhealthy, and uses a follower's
     * endpoint.
     */
    @Test
    @Tag("long")
    void join_withAuthentication_growsClusterFromOneToThree(@TempDir Path directory) throws Exception {
        Path passwordFile = Files.writeString(directory.resolve("password"), "secret");
        Files.setPosixFilePermissions(passwordFile, PosixFilePermissions.fromString("rw-------"));
        Map<String, String> login =
                Map.of("ETCD_AGENT_ETCD_USER", "root", "ETCD_AGENT_ETCD_PASSWORD_FILE", passwordFile.toString());
        try (TestAgents agents = startCluster(1)) {
            TestAgent first = agents.get(0);
            Etcdctl etcdctl = new Etcdctl(first.endpoint());
            etcdctl.run("put", "/app/key", "value");
            etcdctl.run("user", "add", "root:secret");
            etcdctl.run("user", "grant-role", "root", "root");
            etcdctl.run("auth", "enable");
            TestAgent second = start(agents.addHost(Map.of()));
            assertEquals(OperationState.REFUSED, run(second, join(first)).state());
            second.terminate();
            second.start(login);
            TestAgent third = agents.addHost(Map.of());
            third.start(login);
            second.awaitReady();
            third.awaitReady();

            assertSucceeded(run(second, join(first)));
            assertSucceeded(run(third, join(second)));

            assertEquals(List.of("node1", "node2", "node3"), memberNames(third));
            assertEquals(Verdict.HEALTHY, third.client().freshHealth().cluster().verdict());
            assertEquals(
                    "value",
                    new Etcdctl(third.endpoint())
                            .run("--user=root:secret", "get", "/app/key", "--print-value-only")
                            .strip());
            assertEquals(List.of(), run(third, join(first)).gates());
        }
    }

    @Test
    @Tag("long")
    void join_replacingStoppedMemberThenLeader_losesNoWrites() throws Exception {
        try (TestAgents agents = startCluster(3)) {
            TestAgent leader = agents.leader();
            TestAgent dead = agents.followers().get(0);
            TestAgent survivor = agents.followers().get(1);
            // The stop leaves a disruption record in etcd.
            dead.runToSuccess(OperationKind.STOP);
            dead.terminate();
            String peerUrl = "http://" + dead.endpoint().getHost() + ":2380";
            TestAgent successor = start(agents.addHost(Map.of(
                    "ETCD_NAME",
                    dead.name(),
                    "ETCD_LISTEN_PEER_URLS",
                    peerUrl,
                    "ETCD_INITIAL_ADVERTISE_PEER_URLS",
                    peerUrl)));
            TestAgent newHost = start(agents.addHost(Map.of()));
            try (Workload writers = Workload.start(List.of(survivor.endpoint()), 1)) {
                assertSucceeded(run(successor, join(survivor)));
                assertEquals(List.of("node1", "node2", "node3"), memberNames(survivor));

                assertEquals(
                        List.of("member-identified"),
                        failedGates(run(newHost, join(leader).withMember(leader.name()))));
                assertSucceeded(run(newHost, join(leader)));
                assertSucceeded(run(leader, OperationRequest.of(OperationKind.LEAVE)));

                writers.awaitMoreWrites(5, TIMEOUT);
                assertEquals(List.of(), writers.stopAndFindLostWrites());
            }
            assertEquals(
                    Stream.of(dead, survivor, newHost)
                            .map(TestAgent::name)
                            .sorted()
                            .toList(),
                    memberNames(survivor));
            assertNull(survivor.client().lock().disruption());
        }
    }

    @Test
    @Tag("long")
    void join_peersCannotConnect_removesLearnerAndRestoresHost() throws Exception {
        try (TestAgents agents = startCluster(1)) {
            TestAgent member = agents.get(0);
            TestAgent host = start(agents.addHost(Map.of(
                    "ETCD_INITIAL_ADVERTISE_PEER_URLS",
                    "http://" + member.endpoint().getHost() + ":2480")));
            String standaloneCluster = clusterId(host);
            Set<String> files = listNames(host.dataDirectory());

            List<OperationEvent> events = host.follow(host.submit(join(member)));

            assertTrue(events.stream().anyMatch(event -> event.operation().phase() == Phase.ADD));
            assertEquals(
                    OperationState.FAILED,
                    events.get(events.size() - 1).operation().state());
            assertEquals(List.of(member.name()), memberNames(member));
            assertEquals(new LockView(null, List.of(), null), member.client().lock());
            Await.until(
                    "the host serves its own cluster again",
                    TIMEOUT,
                    () -> host.client().freshHealth().cluster().verdict(),
                    Verdict.HEALTHY::equals);
            assertEquals(standaloneCluster, clusterId(host));
            assertEquals(files, listNames(host.dataDirectory()));
        }
    }

    /** Loopback connections originate from 127.0.0.1, so the peers require that address in the certificate. */
    @Test
    @Tag("long")
    void join_peerTlsAndNoData_requiresAcceptedCertificate(@TempDir Path directory) throws Exception {
        TestCertificates ca = TestCertificates.create(directory);
        try (LoopbackAddresses range = LoopbackAddresses.reserve();
                TestAgents agents = TestAgents.start(AgentsSetup.of(1)
                        .withEtcdSettings(asFirstMember(peerTls(ca, range.address(1), "127.0.0.1")))
                        .withEmbedded(InProcessAgent::start))) {
            TestAgent member = agents.get(0);
            TestAgent rejectedHost = start(agents.addHost(peerTls(ca, range.address(2), "127.0.0.2")));
            assertEquals(List.of("peer-connectivity"), failedGates(run(rejectedHost, join(member))));

            TestAgent host = agents.addHost(peerTls(ca, range.address(3), "127.0.0.1"));
            host.replaceEtcdBinary(Path.of("/bin/false"));
            host.start();
            Await.until(
                    "the unit has failed",
                    TIMEOUT,
                    () -> host.client().freshHealth().node().unit().mainPid() == 0);
            host.restoreEtcdBinary();
            assertFalse(Files.exists(host.dataDirectory()));

            assertSucceeded(run(host, join(member)));
            assertEquals(List.of("node1", "node3"), memberNames(member));
        }
    }

    private static Map<String, String> asFirstMember(Map<String, String> settings) {
        Map<String, String> result = new HashMap<>(settings);
        result.put("ETCD_INITIAL_CLUSTER", "node1=" + settings.get("ETCD_INITIAL_ADVERTISE_PEER_URLS"));
        return result;
    }

    private static Map<String, String> peerTls(TestCertificates ca, String address, String sourceAddress) {
        TestCertificates.IssuedCertificate files = ca.issue(address, List.of("IP:" + address, "IP:" + sourceAddress));
        String url = "https://" + address + ":2380";
        return Map.of(
                "ETCD_LISTEN_PEER_URLS",
                url,
                "ETCD_INITIAL_ADVERTISE_PEER_URLS",
                url,
                "ETCD_PEER_CERT_FILE",
                files.certificate().toString(),
                "ETCD_PEER_KEY_FILE",
                files.key().toString(),
                "ETCD_PEER_TRUSTED_CA_FILE",
                ca.ca().toString(),
                "ETCD_PEER_CLIENT_CERT_AUTH",
                "true");
    }

    /**
     * The join is undone after the first crash. After that, each agent process resumes where the previous one was
     * killed.
     */
    @Test
    @Tag("long")
    void join_agentKilledInEachPhase_undoesOrResumes() throws Exception {
        try (TestAgents agents = startCluster(1)) {
            TestAgent member = agents.get(0);
            TestAgent host = start(agents.addHost(Map.of()));
            String standaloneCluster = clusterId(host);
            FaultPoints points = FaultPoints.of(host);
            FaultInjectingAgent.restartAsProcess(host);

            points.arm("remove.before");
            host.submit(join(member));
            killAtFaultPoint(host, agents);
            host.start(FaultInjectingAgent.PROGRAM);
            host.awaitReady();
            agents.awaitIdle();
            assertEquals(standaloneCluster, clusterId(host));

            points.arm("remove.after");
            host.submit(join(member));
            killAtFaultPoint(host, agents);
            for (String point : List.of("bootstrap.after", "move-aside.before", "move-aside.after", "verify.after")) {
                points.arm(point);
                host.start(FaultInjectingAgent.PROGRAM);
                killAtFaultPoint(host, agents);
            }
            points.disarm();
            host.start();
            host.awaitReady();
            agents.awaitIdle();

            assertEquals(clusterId(member), clusterId(host));
            assertEquals(List.of("node1", "node2"), memberNames(member));
        }
    }

    private static void killAtFaultPoint(TestAgent host, TestAgents agents) {
        FaultPoints.of(host).awaitReached();
        host.kill();
        agents.revokeLocks();
    }

    private static TestAgents startCluster(int size) {
        return TestAgents.start(AgentsSetup.of(size).withEmbedded(InProcessAgent::start));
    }

    private static TestAgent start(TestAgent host) {
        host.start();
        host.awaitResponding();
        host.awaitReady();
        return host;
    }

    private static OperationRequest join(TestAgent member) {
        return OperationRequest.of(OperationKind.JOIN)
                .withEndpoint(member.endpoint().toString())
                .withSettleSeconds(0.2);
    }

    private static OperationView run(TestAgent host, OperationRequest request) throws AgentException {
        return host.awaitResult(host.submit(request));
    }

    private static void assertSucceeded(OperationView result) {
        assertEquals(OperationState.SUCCEEDED, result.state(), result.message() + " " + result.gates());
    }

    private static List<String> failedGates(OperationView result) {
        return result.gates().stream()
                .filter(gate -> !gate.passed())
                .map(GateView::name)
                .toList();
    }

    private static String clusterId(TestAgent agent) throws AgentException {
        return String.valueOf(agent.client().freshHealth().cluster().id());
    }

    private static List<String> memberNames(TestAgent agent) throws AgentException {
        return agent.client().freshHealth().members().stream()
                .map(HealthReport.MemberHealth::name)
                .sorted()
                .toList();
    }

    private static Set<String> listNames(Path directory) throws IOException {
        try (Stream<Path> files = Files.list(directory)) {
            return files.map(file -> file.getFileName().toString()).collect(Collectors.toSet());
        }
    }
}
