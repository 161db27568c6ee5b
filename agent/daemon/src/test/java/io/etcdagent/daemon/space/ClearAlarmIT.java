package io.etcdagent.daemon.space;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.FaultInjectingAgent;
import io.etcdagent.daemon.InProcessAgent;
import io.etcdagent.daemon.cluster.coordination.Keys;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.grpc.RawStubs;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.LeaseId;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.health.resources.Check;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.protocol.AlarmsView.AlarmView;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.testkit.AgentsSetup;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Commands;
import io.etcdagent.testkit.EtcdBinaries;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.FaultPoints;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import io.etcdagent.testkit.Workload;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.IntUnaryOperator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Tests clearing the NOSPACE alarm with three real agents. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@Timeout(value = 20, unit = TimeUnit.MINUTES)
@Tag("extra")
final class ClearAlarmIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(90);
    private static final long QUOTA = 12L << 20;
    private static final String VALUE = "x".repeat(400_000);

    /** Slightly smaller than a multiple of the page size, so that little space is wasted. */
    private static final String SMALL_VALUE = "x".repeat(20_000);

    private final TestConnections connections = TestConnections.plain();
    private final Keys keys = new Keys("/etcd-agent");
    private TestAgents agents;

    @RegisterExtension
    final AfterEachCallback cleanup = this::resetOrReplaceCluster;

    @BeforeAll
    void startAgents() {
        agents = TestAgents.start(AgentsSetup.of(3)
                .withEtcdSettings(Map.of("ETCD_QUOTA_BACKEND_BYTES", Long.toString(QUOTA)))
                .withEmbedded(InProcessAgent::start));
    }

    /** A failed test can leave an alarm that no single agent can clear, so its cluster is not reused. */
    private void resetOrReplaceCluster(ExtensionContext context) throws AgentException {
        boolean reusable = false;
        try {
            if (context.getExecutionException().isEmpty()) {
                resetCluster();
                reusable = true;
            }
        } finally {
            if (!reusable) {
                agents.close();
                startAgents();
            }
        }
    }

    /** Leaves the cluster writable for the next test. */
    private void resetCluster() throws AgentException {
        agents.all().forEach(TestAgent::awaitResponding);
        if (!alarms().isEmpty()) {
            etcdctl().run("del", "--prefix", "/fill");
            assertEquals(OperationState.SUCCEEDED, clear(agents.get(0)).state());
        }
        agents.awaitIdle();
    }

    @AfterAll
    void stopAgents() {
        agents.close();
        connections.close();
    }

    private EtcdConnection member() {
        return connections.get(agents.get(0).endpoint());
    }

    private void raiseAlarm(Alarm alarm) {
        try (RawStubs member = new RawStubs(agents.get(0).endpoint())) {
            member.raise(alarm);
        }
    }

    private Etcdctl etcdctl() {
        return new Etcdctl(agents.get(0).endpoint());
    }

    /**
     * Overwrites the same keys until the quota is exceeded, so that compaction frees most of the space. Enough data
     * remains that a few free pages do not make a member worth defragmenting again.
     */
    private void fillWithHistory() {
        fill(number -> number % 4);
    }

    /**
     * Writes new keys until they alone take more than 90% of the quota. One fill may not be enough: old history, and free
     * pages whose number depends on the timing of etcd's commits, count toward the quota too.
     */
    private void fillWithKeys() throws EtcdException {
        AtomicInteger nextGroup = new AtomicInteger();
        fill(number -> nextGroup.getAndIncrement());
        etcdctl().run("compact", "--physical", Long.toString(etcdctl().revision()));
        while (defragmentAll() <= QUOTA - QUOTA / 20) {
            etcdctl().run("alarm", "disarm");
            fill(number -> nextGroup.getAndIncrement());
        }
    }

    /** Returns the resulting size of the first member's database. */
    private long defragmentAll() throws EtcdException {
        for (TestAgent agent : agents.all()) {
            connections.get(agent.endpoint()).defragment(TIMEOUT);
        }
        return member().status(TIMEOUT).dbSize();
    }

    /**
     * Uses small values, so that all database files grow alike. Each member commits on its own timer, and each commit
     * copies the latest values to new pages. With large values, one file can reach the quota while another is still too
     * small to need defragmentation.
     */
    private void fill(IntUnaryOperator keyGroup) {
        Await.until(
                "all agents have reported their disk space",
                TIMEOUT,
                () -> etcdctl().keys(keys.prefix() + "/disk-space/").size() == 3);
        boolean full = false;
        for (int number = 0; !full; number++) {
            Transaction transaction = Transaction.begin();
            for (int i = 0; i < 20; i++) {
                transaction = transaction.put("/fill/" + keyGroup.applyAsInt(number) + "/" + i, SMALL_VALUE);
            }
            try {
                member().commit(transaction, TIMEOUT);
            } catch (EtcdException e) {
                assertEquals(EtcdException.Kind.NO_SPACE, e.kind(), e.getMessage());
                full = true;
            }
        }
        Await.until("the alarm is active", TIMEOUT, this::alarms, activeAlarms -> !activeAlarms.isEmpty());
    }

    private List<AlarmView> alarms() throws AgentException {
        return agents.get(0).client().alarms().alarms();
    }

    private static OperationRequest request(boolean dryRun) {
        return OperationRequest.of(OperationKind.CLEAR_ALARM)
                .withReason("a test")
                .withDryRun(dryRun);
    }

    private static OperationView clear(TestAgent agent) throws AgentException {
        return agent.awaitResult(agent.submit(request(false)));
    }

    /** A restarted agent reports the cluster's health before it has identified its member, which an operation needs. */
    private static void awaitLocalMember(TestAgent agent) {
        Await.until(
                agent.name() + " has identified its member",
                TIMEOUT,
                () -> agent.dryRunRestart(),
                report -> !report.memberId().isEmpty());
    }

    private static void assertRefusedBy(GateId gate, OperationView result) {
        assertEquals(OperationState.REFUSED, result.state(), result.message());
        assertEquals(
                List.of(gate.wireName()),
                result.gates().stream().map(GateView::name).toList(),
                result.message());
    }

    private static String memberId(TestAgent agent) throws AgentException {
        return Objects.requireNonNull(agent.client().health().node().memberId());
    }

    private static Alarm newAlarm(TestAgent agent, String kind) throws AgentException {
        return new Alarm(MemberId.parse(memberId(agent)), kind);
    }

    @Test
    void clear_memberSendsSnapshot_waitsForItsEnd() throws Exception {
        fillWithHistory();
        TestAgent agent = agents.get(0);
        AtomicReference<String> operation = new AtomicReference<>();
        EtcdConnection.SnapshotReceiver stalled = (bytes, remaining) -> {
            operation.set(assertDoesNotThrow(() -> agent.submit(request(false))));
            Await.until(
                    "the operation waits",
                    TIMEOUT,
                    () -> agent.client()
                            .operation(Objects.requireNonNull(operation.get()))
                            .message()
                            .contains("has sent a snapshot"));
            throw new IOException("aborted");
        };

        assertThrows(IOException.class, () -> member().snapshot(stalled, TIMEOUT, TIMEOUT));

        OperationView result = agent.awaitResult(Objects.requireNonNull(operation.get()));
        assertEquals(OperationState.SUCCEEDED, result.state(), result.message());
    }

    @Test
    void clear_fullClusterUnderLoad_resumesWritesWithoutLoss() throws Exception {
        try (Workload writers =
                Workload.start(agents.all().stream().map(TestAgent::endpoint).toList(), 2)) {
            writers.awaitMoreWrites(5, TIMEOUT);
            fillWithHistory();
            assertTrue(alarms().stream().allMatch(alarm -> alarm.alarm().equals("NOSPACE")), alarms().toString());
            TestAgent coordinator = agents.followers().get(0);
            Await.until(
                    "the quota check fails",
                    TIMEOUT,
                    () -> coordinator.client().health().checks(),
                    checks -> checks.stream()
                            .anyMatch(check ->
                                    check.id().equals(Check.QUOTA_USAGE.wireName()) && check.state() != CheckState.OK));
            assertDryRunChangesNothing(coordinator);

            List<OperationEvent> events = coordinator.follow(coordinator.submit(request(false)));

            OperationView result = events.get(events.size() - 1).operation();
            assertEquals(OperationState.SUCCEEDED, result.state(), result.message());
            assertEquals(
                    List.of(Phase.QUEUE, Phase.CHECK, Phase.COMPACT, Phase.DEFRAGMENT, Phase.CLEANUP),
                    events.stream()
                            .map(event -> event.operation().phase())
                            .distinct()
                            .toList());
            assertEquals(List.of(), alarms());
            List<String> defragmentMessages = events.stream()
                    .map(event -> event.operation().message())
                    .filter(message -> message.contains("the member is unresponsive until it finishes"))
                    .toList();
            assertEquals(3, defragmentMessages.size(), defragmentMessages.toString());
            for (TestAgent agent : agents.all()) {
                assertTrue(connections.get(agent.endpoint()).status(TIMEOUT).dbSize() < QUOTA / 2, agent.name());
            }
            writers.awaitMoreWrites(5, TIMEOUT);
            assertEquals(List.of(), writers.stopAndFindLostWrites());
        }
    }

    private void assertDryRunChangesNothing(TestAgent agent) throws AgentException {
        List<AlarmView> initialAlarms = alarms();
        long revision = etcdctl().revision();
        String output = agent.follow(agent.submit(request(true))).stream()
                .map(event -> event.operation().message())
                .collect(Collectors.joining("\n"));
        assertTrue(output.contains("compact the history up to revision " + revision), output);
        assertTrue(output.contains("Dry run: all gates pass. Nothing was changed."), output);
        assertEquals(initialAlarms, alarms());
        assertEquals(revision, etcdctl().revision());
    }

    @Test
    void clear_noAlarmCorruptAlarmOrLockHeld_isRefused() throws Exception {
        TestAgent coordinator = agents.get(1);
        assertRefusedBy(GateId.NOSPACE_ACTIVE, clear(coordinator));

        raiseAlarm(newAlarm(agents.get(0), "NOSPACE"));
        Alarm corruptAlarm = newAlarm(agents.get(2), "CORRUPT");
        raiseAlarm(corruptAlarm);
        assertRefusedBy(GateId.NO_ALARM, clear(coordinator));
        assertTrue(member().alarms(TIMEOUT).contains(corruptAlarm));
        member().disarm(corruptAlarm, TIMEOUT);

        member().disarm(newAlarm(agents.get(0), "NOSPACE"), TIMEOUT);
        LeaseId lease = member().grantLease(Duration.ofMinutes(10), TIMEOUT);
        member().commit(Transaction.begin().put(keys.restartLockKey(lease), "an operator", lease), TIMEOUT);
        raiseAlarm(newAlarm(agents.get(0), "NOSPACE"));
        assertRefusedBy(GateId.LOCK_AVAILABLE, clear(coordinator));
        member().revokeLease(lease, TIMEOUT);
        member().disarm(newAlarm(agents.get(0), "NOSPACE"), TIMEOUT);
    }

    @Test
    void clear_freePagesFillQuota_keepsHistory() throws Exception {
        fillWithHistory();
        etcdctl().run("compact", "--physical", Long.toString(etcdctl().revision()));
        long revision = etcdctl().revision();
        // etcd counts the freed pages only once later writes are committed, and accepts deletions during the alarm.
        AtomicInteger nextKey = new AtomicInteger();
        Await.until("every member counts its free pages", TIMEOUT, () -> {
            int number = nextKey.getAndIncrement();
            etcdctl().run("del", "/fill/" + number % 4 + "/" + number / 4);
            boolean counted = true;
            for (TestAgent agent : agents.all()) {
                counted &= connections.get(agent.endpoint()).status(TIMEOUT).dbSizeInUse() < QUOTA / 2;
            }
            return counted;
        });

        OperationView result = clear(agents.get(0));

        assertEquals(OperationState.SUCCEEDED, result.state(), result.message());
        assertTrue(etcdctl()
                .run("get", "--keys-only", "--rev=" + revision, "/fill/0/0")
                .contains("/fill/0/0"));
    }

    @Test
    void clear_unresponsiveMember_isRefused() throws Exception {
        raiseAlarm(newAlarm(agents.get(0), "NOSPACE"));
        TestAgent follower = agents.followers().get(0);
        TestAgent coordinator = agents.followers().get(1);
        String pid = Long.toString(follower.etcd().orElseThrow().pid());
        Commands.run(List.of("kill", "-STOP", pid));
        try {
            assertRefusedBy(GateId.ALL_MEMBERS_HEALTHY, clear(coordinator));
        } finally {
            Commands.run(List.of("kill", "-CONT", pid));
        }
        member().disarm(newAlarm(agents.get(0), "NOSPACE"), TIMEOUT);
    }

    @Test
    @Tag("long")
    void clear_liveDataFillsQuota_keepsHistory() throws Exception {
        fillWithKeys();
        etcdctl().run("del", "/fill/0/0");
        long revision = etcdctl().revision() - 1;

        OperationView result = clear(agents.get(0));

        assertRefusedBy(GateId.COMPACTION_HELPS, result);
        assertTrue(result.gates().toString().contains("etcdctl del --prefix"), result.gates()::toString);
        etcdctl().run("get", "--keys-only", "--rev=" + revision, "/fill/0/0");
    }

    @Test
    @Tag("long")
    void clear_tooLittleSpaceFreed_stopsAfterFirstMember() throws Exception {
        etcdctl().run("del", "--prefix", "/fill");
        etcdctl().run("put", "/first", "x");
        etcdctl().run("compact", "--physical", Long.toString(etcdctl().revision()));
        defragmentAll();
        fillWithHistory();
        TestAgent agent = agents.get(0);
        OperationView result = agent.awaitResult(agent.submit(request(false).withKeepRevisions(1_000_000L)));
        assertEquals(OperationState.FAILED, result.state(), result.message());
        assertTrue(result.message().contains("1 member was defragmented"), result.message());
        assertTrue(result.message().contains("etcdctl del --prefix"), result.message());
        assertEquals(Phase.DEFRAGMENT, result.phase());
        etcdctl().run("del", "--prefix", "/fill");
        assertEquals(OperationState.SUCCEEDED, clear(agents.get(1)).state());
        assertEquals(List.of(), alarms());
    }

    @Test
    @Tag("long")
    void clear_agentKilledMidway_canBeRepeated() throws Exception {
        fillWithHistory();
        TestAgent agent = agents.get(1);
        FaultPoints points = FaultPoints.of(agent);
        points.arm("defragment.after");
        FaultInjectingAgent.restartAsProcess(agent);
        awaitLocalMember(agent);
        agent.submit(request(false));
        points.awaitReached();
        assertThrows(
                EtcdException.class, () -> member().commit(Transaction.begin().put("/put", ""), TIMEOUT));

        agent.kill();
        points.disarm();
        agent.start();
        agent.awaitReady();
        awaitLocalMember(agent);
        assertEquals("NOSPACE", alarms().get(0).alarm());
        // The restarted agent cannot publish its free disk space during the alarm, so other agents must not defragment
        // the restarted agent's member.
        assertTrue(clear(agents.get(2)).gates().stream().allMatch(gate -> gate.is(GateId.DISK_SPACE)));
        if (!alarms().isEmpty()) {
            assertEquals(OperationState.SUCCEEDED, clear(agent).state());
        }
        assertEquals(List.of(), alarms());
    }

    /** An agent that restarts during the alarm cannot publish its disk space again. */
    @Test
    @Tag("long")
    void clear_unknownDiskSpace_defragmentsOnlyLocalMember() throws Exception {
        fillWithHistory();
        for (TestAgent agent : List.of(agents.get(1), agents.get(2))) {
            // A member with a tenth of its quota free would be skipped without failing the disk space gate.
            Await.until(
                    "the database of " + agent.name() + " is nearly full",
                    TIMEOUT,
                    () -> connections.get(agent.endpoint()).status(TIMEOUT),
                    status -> status.dbSize() > QUOTA - QUOTA / 10);
            agent.restart();
            agent.awaitReady();
        }
        // If an agent cannot revoke its lease in time, its report remains until the lease expires.
        Await.until(
                "only the first agent's report remains",
                TIMEOUT,
                () -> etcdctl().keys(keys.prefix() + "/disk-space/").size() == 1);

        OperationView firstResult = clear(agents.get(0));

        assertEquals(OperationState.FAILED, firstResult.state(), firstResult.message());
        assertEquals(
                List.of(GateId.DISK_SPACE.wireName(), GateId.DISK_SPACE.wireName()),
                firstResult.gates().stream().map(GateView::name).toList());
        assertTrue(connections.get(agents.get(1).endpoint()).status(TIMEOUT).dbSize() > QUOTA / 2);
        Object fileKey = databaseFileKey(agents.get(0));
        assertEquals(1, clear(agents.get(1)).gates().size());
        assertEquals(fileKey, databaseFileKey(agents.get(0)), "a member must not be defragmented twice");
        assertEquals(OperationState.SUCCEEDED, clear(agents.get(2)).state());
    }

    /** Returns the identity of the database file, which defragmentation replaces. */
    private static Object databaseFileKey(TestAgent agent) throws IOException {
        return Files.readAttributes(agent.dataDirectory().resolve("member/snap/db"), BasicFileAttributes.class)
                .fileKey();
    }

    @Test
    @Tag("long")
    void clear_quotaRaisedDuringAlarm_usesNewQuota() throws Exception {
        try (TestAgents singleNode = TestAgents.start(AgentsSetup.of(1)
                .withEtcdSettings(Map.of("ETCD_QUOTA_BACKEND_BYTES", Long.toString(QUOTA)))
                .withEmbedded(InProcessAgent::start))) {
            TestAgent agent = singleNode.get(0);
            EtcdConnection member = connections.get(agent.endpoint());
            assertThrows(EtcdException.class, () -> {
                for (int i = 0; i < 10_000; i++) {
                    member.commit(Transaction.begin().put("/live/" + i, SMALL_VALUE), TIMEOUT);
                }
            });
            Await.until(
                    "the alarm is active",
                    TIMEOUT,
                    () -> !member.alarms(TIMEOUT).isEmpty());
            OperationView result = clear(agent);
            Matcher setting = Pattern.compile("ETCD_QUOTA_BACKEND_BYTES=\\d+")
                    .matcher(result.gates().toString());
            assertTrue(setting.find(), result.gates()::toString);

            Path wrapper = agent.stateDirectory().resolveSibling("larger-quota");
            Files.writeString(
                    wrapper, "#!/bin/sh\nexport " + setting.group() + "\nexec " + EtcdBinaries.etcd() + " \"$@\"\n");
            assertTrue(wrapper.toFile().setExecutable(true));
            agent.replaceEtcdBinary(wrapper);
            agent.destroyEtcd();
            agent.runToSuccess(OperationKind.START);

            assertEquals(OperationState.SUCCEEDED, clear(agent).state());
            member.commit(Transaction.begin().put("/more", VALUE), TIMEOUT);
        }
    }
}
