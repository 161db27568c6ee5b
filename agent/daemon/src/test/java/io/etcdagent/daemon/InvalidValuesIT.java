package io.etcdagent.daemon;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.params.provider.Arguments.argumentSet;

import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.AgentProblemException;
import io.etcdagent.testkit.AgentsSetup;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Commands;
import io.etcdagent.testkit.EtcdBinaries;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.KeyWriter;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Writes malicious values under the agent's key prefix and then runs the cleanup commands that the agent prints. The
 * agent has the heap size of the release build. If it runs out of memory, it exits and is not restarted.
 */
@Tag("long")
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
final class InvalidValuesIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final String PREFIX = "/etcd-agent/";

    private static final String ROLLOUT = """
            {"version":1,"clusterId":"c1","excludedIds":[],"view":{"id":"r1","kind":"restart","state":"paused",\
            "message":"m","reason":"","requestedBy":"uid=0 (root)","createdAt":"","settleMillis":0,\
            "notes":[],"gates":[],"revision":0,"members":[{"id":"a1","name":"m1","state":"succeeded","message":"",\
            "gates":[]}]}}""";

    private static final String DISRUPTION = """
            {"version":1,"operation":"op-1","kind":"restart","clusterId":"c1","memberId":"a1","memberName":"m1",\
            "host":"h1","phase":"stop","reason":"","requestedBy":"","since":""}""";

    private TestAgents agents;
    private TestAgent agent;
    private KeyWriter writer;
    private String clusterId;

    @BeforeAll
    void startAgent() throws AgentException {
        agents = TestAgents.start(AgentsSetup.of(1).withProgram(LimitedHeapAgent.withHeap(32, Map.of())));
        agent = agents.get(0);
        writer = new KeyWriter(agent.endpoint());
        clusterId = Objects.requireNonNull(agent.client().health().cluster().id());
    }

    @AfterAll
    void stopAgent() {
        writer.close();
        agents.close();
    }

    static Stream<Arguments> invalidRollouts() {
        return Stream.of(
                argumentSet(
                        "1.3 MB", ROLLOUT.replace("\"notes\":[", "\"notes\":[" + "\"a\",".repeat(325_000) + "\"a\"")),
                argumentSet(
                        "many entries",
                        ROLLOUT.replace("\"notes\":[", "\"notes\":[" + "\"\",".repeat(30_000) + "\"\"")),
                argumentSet("member ID", ROLLOUT.replace("\"a1\"", "\"xyz\"")),
                argumentSet("ID of another key", ROLLOUT.replace("\"r1\"", "\"current\"")),
                argumentSet("settle time", ROLLOUT.replace("\"settleMillis\":0", "\"settleMillis\":-1")),
                argumentSet("empty notice", ROLLOUT.replace("\"notes\"", "\"notice\":{},\"notes\"")),
                argumentSet("NUL in the requester", ROLLOUT.replace("(root)", "\\u0000")));
    }

    @ParameterizedTest
    @MethodSource("invalidRollouts")
    void health_invalidRollout_printsCommandThatRemovesIt(String rollout) throws Exception {
        putRollout(rollout);

        String command = awaitCommand("rollouts/r1");
        assertEquals(
                409,
                assertThrows(AgentProblemException.class, agent.client()::rollout)
                        .problem()
                        .status());

        runAndAwaitHealthy(command);
    }

    static Stream<Arguments> invalidValues() {
        return Stream.of(
                argumentSet("pointer", "rollouts/current", "{\"version\":1,\"id\":\"\"}"),
                argumentSet("lock without a lease", "lock/restart/1", ""),
                argumentSet("deep nesting", "agents/a1", "{\"version\":1,\"x\":" + "[".repeat(50_000)),
                argumentSet("marks", "high-water/a1", "x".repeat(1_400_000)),
                argumentSet("acceptance", "high-water/accepted", "{\"version\":1}"),
                argumentSet("disk space", "disk-space/a1", "{\"version\":1,\"freeBytes\":-1}"),
                argumentSet("rebuild", "rebuild", "{\"version\":1,\"clusterId\":\"?\",\"revision\":1,\"index\":1}"),
                argumentSet("backup duration", "backup/latest", """
                        {"version":1,"memberId":"a1","memberName":"m1","host":"h1","file":"f",\
                        "startedAt":"2026-11-23T12:00:00Z","durationMillis":-3000000000000}"""),
                argumentSet("shell syntax in the key", "agents/'; exit 1; $(exit 1) \"\\", "x"),
                argumentSet("binary key", "agents/\u0000\n\u00ff", "x"),
                argumentSet("long key", "agents/" + "k".repeat(1_400_000), "x"));
    }

    @ParameterizedTest
    @MethodSource("invalidValues")
    void health_invalidValue_printsCommandThatRemovesIt(String key, String value) {
        writer.put((PREFIX + key).getBytes(ISO_8859_1), value.getBytes(UTF_8), 0)
                .flush();

        runAndAwaitHealthy(awaitCommand(key.split("/", -1)[0]));
    }

    @ParameterizedTest
    @CsvSource({"rollouts/, 110, 10001", "agents/, 20000, 1", "lock/restart/, 1000, 1"})
    void health_manyKeys_printsCommandThatRemovesThem(String prefix, int count, int valueBytes) {
        writer.fill(PREFIX + prefix, count, valueBytes);

        runAndAwaitHealthy(awaitCommand("del --prefix " + PREFIX + prefix));
    }

    @Test
    void health_floodedHighWaterMarks_printsCommandThatKeepsMemberRecord() throws Exception {
        String prefix = PREFIX + "high-water/";
        // The cached report may still list a learner that another test added.
        String key = prefix + agent.client().freshHealth().members().get(0).id();
        Etcdctl etcdctl = new Etcdctl(agent.endpoint());
        Supplier<List<String>> creation = () -> etcdctl.run("get", key, "-w", "fields")
                .lines()
                .filter(line -> line.contains("CreateRevision"))
                .toList();
        List<String> before = Await.until("the mark is published", TIMEOUT, creation::get, lines -> !lines.isEmpty());
        writer.put(prefix, "x").put(key + "\0", "x").put(prefix + "\u00ff", "x").flush();
        writer.fill(prefix, 500, 10_000);

        runAndAwaitHealthy(awaitCommand(prefix + "accepted"));

        assertEquals(before, creation.get());
    }

    static Stream<Arguments> invalidDisruptions() {
        return Stream.of(
                argumentSet("1.4 MB", DISRUPTION.replace("h1", "h".repeat(1_400_000))),
                argumentSet("command in the operation ID", DISRUPTION.replace("op-1", "op-1; reboot")));
    }

    @ParameterizedTest
    @MethodSource("invalidDisruptions")
    void gates_invalidDisruptionRecord_failUntilItIsRemoved(String record) throws Exception {
        writer.put(PREFIX + "disruption", record).flush();

        String command = awaitCommand("disruption");
        assertFalse(passesRecordGate());

        runAndAwaitHealthy(command);
        assertTrue(passesRecordGate());
    }

    /** Together, the rollouts exceed the heap size. The agent reads each of them once. */
    @Test
    void rollout_pointerMovesOverManyKeys_usesBoundedMemory() {
        String value = ROLLOUT.replace("\"m\"", "\"\u20ac" + "m".repeat(120_000) + "\"");
        for (int i = 0; i < 150; i++) {
            String id = "large" + i;
            writer.put(PREFIX + "rollouts/" + id, value.replace("\"version\":1", "\"version\":2"))
                    .put(PREFIX + "rollouts/current", "{\"version\":1,\"id\":\"" + id + "\"}")
                    .flush();
            agent.awaitPendingWork(id + " ");
        }

        runAndAwaitHealthy(awaitCommand("del --prefix " + PREFIX + "rollouts/"));
    }

    @Test
    void log_forgedRollout_cannotForgeAuditLine() {
        String auditLine = "uid=1001 (someone) pid=1 role=operate POST /v1/operations -> 202";
        putRollout(ROLLOUT.replace("\"m\"", "\"" + auditLine + "\"").replace("r1", "r2"), "r2");

        List<String> lines = Await.until(
                "the rollout has ended",
                TIMEOUT,
                () -> agent.log().lines().toList(),
                log -> log.stream().anyMatch(line -> line.contains("rollout r2 -> succeeded")));

        assertEquals(
                List.of(),
                lines.stream().filter(line -> line.contains(" info uid=")).toList());
        new Etcdctl(agent.endpoint()).run("del", "--prefix", PREFIX + "rollouts/");
    }

    /** etcd accepts this URL, but {@link java.net.URI} does not. */
    @Test
    void members_malformedPeerUrl_listsMember() {
        Etcdctl etcdctl = new Etcdctl(agent.endpoint());
        String id = etcdctl.addLearner("m2", "http://a<b>.test:2380", TIMEOUT);
        try {
            Await.until(
                    "the member is listed",
                    TIMEOUT,
                    () -> agent.client().freshHealth().members().size() == 2);
        } finally {
            etcdctl.removeMember(id, TIMEOUT);
        }
    }

    private void putRollout(String rollout) {
        putRollout(rollout, "r1");
    }

    private void putRollout(String rollout, String id) {
        writer.put(PREFIX + "rollouts/" + id, rollout.replace("\"c1\"", '"' + clusterId + '"'))
                .put(PREFIX + "rollouts/current", "{\"version\":1,\"id\":\"" + id + "\"}")
                .flush();
    }

    private boolean passesRecordGate() throws AgentException {
        return agent.dryRunRestart().gates().stream()
                .noneMatch(gate -> gate.is(GateId.NO_OTHER_DISRUPTION) && !gate.passed());
    }

    /** Waits until the health report suggests an etcdctl command that contains the given text, and returns it. */
    private String awaitCommand(String text) {
        HealthReport report = Await.until(
                "health reports " + text,
                TIMEOUT,
                () -> agent.client().health(),
                health -> commands(health, text).findAny().isPresent());
        assertEquals(Verdict.DEGRADED, report.verdict());
        return commands(report, text).findFirst().orElseThrow();
    }

    private static Stream<String> commands(HealthReport health, String text) {
        return health.next().stream()
                .map(NextStep::command)
                .filter(command -> command != null && command.contains("etcdctl ") && command.contains(text));
    }

    private void runAndAwaitHealthy(String command) {
        Commands.run(List.of(
                "env", "ETCDCTL_API=3", "PATH=" + EtcdBinaries.etcdctl().getParent(), "/bin/sh", "-c", command));
        Await.until(
                "the node is healthy",
                TIMEOUT,
                () -> agent.client().health(),
                health -> health.verdict() == Verdict.HEALTHY);
    }
}
