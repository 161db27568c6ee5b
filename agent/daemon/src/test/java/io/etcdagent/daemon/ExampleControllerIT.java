package io.etcdagent.daemon;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.RolloutChangeRequest;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutState;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.AgentProblemException;
import io.etcdagent.testkit.AgentsSetup;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import io.etcdagent.testkit.TestCertificates;
import io.etcdagent.testkit.TestCertificates.IssuedCertificate;
import java.io.File;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;

/** Tests the example controllers with the agents of two real clusters. */
@Tag("long")
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
final class ExampleControllerIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final long RUN_TIMEOUT_SECONDS = 180;
    private static final Path PROGRAM = Path.of("..", "..", "packaging", "packages", "examples", "roll-two-clusters.py")
            .toAbsolutePath();

    @TempDir
    private static Path directory;

    private TestCertificates authority;
    private IssuedCertificate operator;
    private TestAgents first;
    private TestAgents second;

    private record ProcessResult(int status, String out, String err) {}

    @BeforeAll
    void start() {
        authority = TestCertificates.create(directory.resolve("authority"));
        operator = authority.issue(AgentsSetup.OPERATOR, List.of("DNS:controller.example"));
        first = startCluster();
        second = startCluster();
    }

    private TestAgents startCluster() {
        return TestAgents.start(AgentsSetup.of(3).withRemoteAccess(authority).withEmbedded(InProcessAgent::start));
    }

    @AfterAll
    void stop() {
        if (second != null) {
            second.close();
        }
        if (first != null) {
            first.close();
        }
    }

    private Process startController(String runId, IssuedCertificate certificate, Path ca) throws IOException {
        // The controller polls once a second, and would not report a restart that ends between two polls.
        List<String> command = new ArrayList<>(List.of("python3", PROGRAM.toString(), "--settle", "2.5"));
        command.addAll(List.of(
                "--cert",
                certificate.certificate().toString(),
                "--key",
                certificate.key().toString()));
        command.addAll(List.of("--cacert", ca.toString(), "--run", runId, "--reason", "a test", "--timeout", "170"));
        command.add("first=" + addresses(first));
        command.add("second=" + addresses(second));
        return new ProcessBuilder(command)
                .redirectOutput(directory.resolve(runId + ".out").toFile())
                .redirectError(directory.resolve(runId + ".err").toFile())
                .start();
    }

    private static String addresses(TestAgents agents) {
        return agents.all().stream().map(agents::remoteAddress).collect(Collectors.joining(","));
    }

    private static ProcessResult awaitExit(Process program, String runId) throws Exception {
        try {
            assertTrue(program.waitFor(RUN_TIMEOUT_SECONDS, TimeUnit.SECONDS), "the controller did not exit");
        } finally {
            program.destroyForcibly();
        }
        return new ProcessResult(program.exitValue(), readOutput(runId + ".out"), readOutput(runId + ".err"));
    }

    private static String readOutput(String file) throws IOException {
        return Files.readString(directory.resolve(file), StandardCharsets.UTF_8);
    }

    private static List<Long> pids(TestAgents agents) {
        return agents.all().stream()
                .map(agent -> agent.etcd().orElseThrow().pid())
                .toList();
    }

    private static ProcessResult runJavaExample(TestAgent agent) throws Exception {
        return runJavaExample(
                "RestartIfHealthy.java",
                8,
                ".*/(jnr-|jffi-|asm-|gson-)[^/]*",
                agent.socket().toString(),
                "a test");
    }

    private static ProcessResult runJavaExample(
            String file, int release, String libraryPattern, String first, String second) throws Exception {
        String libraries = Stream.of(System.getProperty("java.class.path").split(File.pathSeparator))
                .filter(entry -> entry.matches(libraryPattern))
                .collect(Collectors.joining(File.pathSeparator));
        Process program = new ProcessBuilder(
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        // The source launcher passes this to the compiler as --release.
                        "--source",
                        String.valueOf(release),
                        "-cp",
                        libraries,
                        PROGRAM.resolveSibling(file).toString(),
                        first,
                        second)
                .redirectOutput(directory.resolve("java.out").toFile())
                .redirectError(directory.resolve("java.err").toFile())
                .start();
        return awaitExit(program, "java");
    }

    @Test
    void javaExample_restartsOnlyInHealthyCluster() throws Exception {
        second.awaitHealthy();
        long initialPid = pids(second).get(0);

        ProcessResult restarted = runJavaExample(second.get(0));

        assertEquals(0, restarted.status(), restarted.toString());
        assertTrue(restarted.out().endsWith("is healthy.\nstate: succeeded\n"), restarted.out());
        assertNotEquals(initialPid, pids(second).get(0));

        second.get(1).runToSuccess(OperationKind.STOP);
        ProcessResult skipped = runJavaExample(second.get(0));
        second.get(1).runToSuccess(OperationKind.START);
        second.awaitHealthy();

        assertEquals(1, skipped.status(), skipped.toString());
        assertTrue(skipped.err().contains("Nothing was restarted"), skipped.err());
    }

    @Test
    void clientExample_restartsAllMembersOncePerKey() throws Exception {
        String libraries = ".*(/protocol/target/.*|/(etcd-agent-protocol|avaje-json|jspecify|httpcore5)[^/]*)";
        String socket = second.get(0).socket().toString();
        second.awaitHealthy();
        List<Long> initialPids = pids(second);

        ProcessResult result = runJavaExample("RollingRestart.java", 17, libraries, socket, "change-1");
        List<Long> restartedPids = pids(second);

        assertEquals(0, result.status(), result.toString());
        assertTrue(Collections.disjoint(initialPids, restartedPids));
        assertEquals(
                0,
                runJavaExample("RollingRestart.java", 17, libraries, socket, "change-1")
                        .status());
        assertEquals(restartedPids, pids(second));
    }

    @Test
    void run_agentDiesMidway_rollsBothClustersInOrder() throws Exception {
        List<Long> initialPids = new ArrayList<>(pids(first));
        initialPids.addAll(pids(second));
        TestAgent followedAgent = first.get(0);
        FaultInjectingAgent.restartAsProcess(followedAgent);
        first.awaitHealthy();

        Process program = startController("run-1", operator, authority.ca());
        // An agent that dies while restarting its own member would leave a lock that has to expire first.
        Await.until(
                "the controller reports the restart of another member",
                TIMEOUT,
                () -> readOutput("run-1.out")
                        .lines()
                        .anyMatch(line -> line.matches("first: node[23]: running \\(phase .*")));
        followedAgent.kill();
        Await.until(
                "the controller reports the unreachable agent",
                TIMEOUT,
                () -> readOutput("run-1.out").contains("first: " + first.remoteAddress(followedAgent)));
        followedAgent.start();
        ProcessResult result = awaitExit(program, "run-1");

        assertEquals(0, result.status(), result.out() + result.err());
        assertTrue(result.out().endsWith("all clusters restarted: first, second\n"), result.out());
        List<Long> restartedPids = new ArrayList<>(pids(first));
        restartedPids.addAll(pids(second));
        for (int i = 0; i < initialPids.size(); i++) {
            assertNotEquals(initialPids.get(i), restartedPids.get(i));
        }
        RolloutView firstRollout = first.get(1).client().rollout();
        RolloutView secondRollout = second.get(1).client().rollout();
        assertEquals(RolloutState.SUCCEEDED, firstRollout.state());
        assertTrue(
                Optional.ofNullable(firstRollout.endedAt()).orElseThrow().compareTo(secondRollout.createdAt()) <= 0,
                firstRollout.endedAt() + " is after " + secondRollout.createdAt());

        ProcessResult rerun = awaitExit(startController("run-1", operator, authority.ca()), "run-1");
        assertEquals(0, rerun.status(), rerun.out() + rerun.err());
        List<Long> finalPids = new ArrayList<>(pids(first));
        finalPids.addAll(pids(second));
        assertEquals(restartedPids, finalPids, "a repeated run ID must not restart anything");
    }

    @Test
    void run_pausedRolloutInFirstCluster_skipsSecond() throws Exception {
        String id = latestRolloutId(second.get(0));
        first.get(0).startRollout(RolloutRequest.of(RolloutKind.RESTART).withReason("manual rollout"));
        first.get(0).client().pauseRollout(new RolloutChangeRequest(null, "change freeze"));
        ProcessResult result = awaitExit(startController("run-2", operator, authority.ca()), "run-2");
        first.get(0).client().abortRollout(new RolloutChangeRequest(null, "cleanup"));

        assertEquals(3, result.status(), result.out() + result.err());
        assertTrue(result.out().contains("conflict: restart "), result.out());
        assertEquals(id, latestRolloutId(second.get(0)));
        first.awaitIdle();
    }

    /** Returns an empty string if the cluster has had no rollout. */
    private static String latestRolloutId(TestAgent agent) throws AgentException {
        try {
            return agent.client().rollout().id();
        } catch (AgentProblemException e) {
            assertEquals(404, e.problem().status());
            return "";
        }
    }

    @Test
    void run_insufficientRoleOrUntrustedCertificate_fails() throws Exception {
        IssuedCertificate observer = authority.issue(AgentsSetup.OBSERVER, List.of("DNS:observer.example"));
        ProcessResult observerResult = awaitExit(startController("run-3", observer, authority.ca()), "run-3");
        assertEquals(1, observerResult.status(), observerResult.out() + observerResult.err());
        assertTrue(observerResult.err().contains("requires the role 'operate'"), observerResult.err());

        TestCertificates otherCa = TestCertificates.create(directory.resolve("other"));
        IssuedCertificate untrustedCertificate = otherCa.issue(AgentsSetup.OPERATOR, List.of("DNS:controller.example"));
        ProcessResult untrustedClientResult =
                awaitExit(startController("run-4", untrustedCertificate, authority.ca()), "run-4");
        assertNotEquals(0, untrustedClientResult.status());
        ProcessResult untrustedServerResult = awaitExit(startController("run-5", operator, otherCa.ca()), "run-5");
        assertEquals(2, untrustedServerResult.status(), untrustedServerResult.out() + untrustedServerResult.err());
        assertTrue(
                untrustedServerResult.err().contains("server or client certificate rejected"),
                untrustedServerResult.err());
        assertFalse(untrustedServerResult.err().contains("Traceback"), untrustedServerResult.err());
        assertFalse(untrustedClientResult.err().contains("Traceback"), untrustedClientResult.err());
    }
}
