package io.etcdagent.daemon;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.checks.Check;
import io.etcdagent.daemon.coordination.Keys;
import io.etcdagent.daemon.etcd.Alarm;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.LeaseId;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.RawStubs;
import io.etcdagent.daemon.etcd.Transaction;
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
import java.util.function.IntFunction;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;

/** Tests how three real agents clear the alarm after etcd has reached its quota. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@Timeout(value = 20, unit = TimeUnit.MINUTES)
final class AgentsClearAlarmsIT {

    private static final Duration SOON = Duration.ofSeconds(90);
    private static final long QUOTA = 12L << 20;
    private static final String VALUE = "x".repeat(400_000);

    /** Fills whole pages, so that little space in them stays free. */
    private static final String SMALL_VALUE = "x".repeat(20_000);

    private final TestConnections connections = TestConnections.plain();
    private final Keys keys = new Keys("/etcd-agent");
    private TestAgents agents;

    @BeforeAll
    void startAgents() {
        agents = TestAgents.start(AgentsSetup.of(3)
                .withEtcd(Map.of("ETCD_QUOTA_BACKEND_BYTES", Long.toString(QUOTA)))
                .withEmbedded(AgentInThisProcess::start));
    }

    /** Makes sure that the next test begins with an empty cluster that accepts writes. */
    @AfterEach
    void outOfNoSpace() throws AgentException {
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

    private void raise(Alarm alarm) {
        try (RawStubs member = new RawStubs(agents.get(0).endpoint())) {
            member.raise(alarm);
        }
    }

    private Etcdctl etcdctl() {
        return new Etcdctl(agents.get(0).endpoint());
    }

    /** Writes one key until etcd has no space left, so that nearly all data is history. */
    private void fillWithHistory() {
        fill(number -> Transaction.begin().put("/fill", VALUE));
    }

    /** Writes new keys until etcd has no space left, so that compaction frees nothing. */
    private void fillWithKeys() {
        fill(number -> {
            Transaction some = Transaction.begin();
            for (int i = 0; i < 20; i++) {
                some = some.put("/fill/" + number + "/" + i, SMALL_VALUE);
            }
            return some;
        });
    }

    private void fill(IntFunction<Transaction> next) {
        Await.until(
                "all agents have reported their disk space",
                SOON,
                () -> etcdctl().keys(keys.prefix() + "/disk-space/").size() == 3);
        boolean full = false;
        for (int number = 0; !full; number++) {
            try {
                member().commit(next.apply(number), SOON);
            } catch (EtcdException e) {
                assertEquals(EtcdException.Kind.NO_SPACE, e.kind(), e.getMessage());
                full = true;
            }
        }
        Await.until("the alarm stands", SOON, this::alarms, standing -> !standing.isEmpty());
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

    private static void assertRefusedBy(String rule, OperationView ended) {
        assertEquals(OperationState.REFUSED, ended.state(), ended.message());
        assertEquals(List.of(rule), ended.gates().stream().map(GateView::name).toList(), ended.message());
    }

    private static String id(TestAgent agent) throws AgentException {
        return Objects.requireNonNull(agent.client().health().node().memberId());
    }

    private static Alarm alarmOf(TestAgent agent, String kind) throws AgentException {
        return new Alarm(MemberId.parse(id(agent)), kind);
    }

    @Test
    void aFullClusterUnderLoadTakesWritesAgainAndNothingThatWasAcknowledgedIsLost() throws Exception {
        try (Workload writers =
                Workload.start(agents.all().stream().map(TestAgent::endpoint).toList(), 2)) {
            writers.awaitMore(5, SOON);
            fillWithHistory();
            assertTrue(alarms().stream().allMatch(alarm -> alarm.alarm().equals("NOSPACE")), alarms().toString());
            TestAgent asked = agents.followers().get(0);
            Await.until(
                    "health says so",
                    SOON,
                    () -> asked.client().health().checks(),
                    checks -> checks.stream()
                            .anyMatch(check ->
                                    check.id().equals(Check.QUOTA_USE.id()) && check.state() != CheckState.OK));
            assertADryRunSaysWhatWouldBeDoneAndDoesNothing(asked);

            List<OperationEvent> events = asked.follow(asked.submit(request(false)));

            OperationView ended = events.get(events.size() - 1).operation();
            assertEquals(OperationState.SUCCEEDED, ended.state(), ended.message());
            assertEquals(
                    List.of(Phase.QUEUE, Phase.CHECK, Phase.COMPACT, Phase.DEFRAGMENT, Phase.CLEANUP),
                    events.stream()
                            .map(event -> event.operation().phase())
                            .distinct()
                            .toList());
            assertEquals(List.of(), alarms());
            List<String> rewritten = events.stream()
                    .map(event -> event.operation().message())
                    .filter(message -> message.contains(" is rewriting its backend file"))
                    .toList();
            assertEquals(3, rewritten.size(), rewritten.toString());
            for (TestAgent agent : agents.all()) {
                assertTrue(connections.get(agent.endpoint()).status(SOON).dbSize() < QUOTA / 2, agent.name());
            }
            writers.awaitMore(5, SOON);
            assertEquals(List.of(), writers.stopAndFindLostWrites());
        }
    }

    private void assertADryRunSaysWhatWouldBeDoneAndDoesNothing(TestAgent agent) throws AgentException {
        List<AlarmView> before = alarms();
        long revision = etcdctl().revision();
        String said = agent.follow(agent.submit(request(true))).stream()
                .map(event -> event.operation().message())
                .collect(Collectors.joining("\n"));
        assertTrue(said.contains("compact the history before revision " + revision), said);
        assertTrue(said.contains("dry run: all gates are open; nothing was done"), said);
        assertEquals(before, alarms());
        assertEquals(revision, etcdctl().revision());
    }

    @Test
    void whatIsInTheWayIsNamedAndADataCorruptionIsNeverDisarmed() throws Exception {
        TestAgent asked = agents.get(1);
        assertRefusedBy("no-space-alarm", clear(asked));

        raise(alarmOf(agents.get(0), "NOSPACE"));
        Alarm corrupt = alarmOf(agents.get(2), "CORRUPT");
        raise(corrupt);
        assertRefusedBy("no-other-alarm", clear(asked));
        assertTrue(member().alarms(SOON).contains(corrupt));
        member().disarm(corrupt, SOON);

        member().disarm(alarmOf(agents.get(0), "NOSPACE"), SOON);
        LeaseId lease = member().grantLease(Duration.ofMinutes(10), SOON);
        member().commit(Transaction.begin().put(keys.restartLockKey(lease), "an operator", lease), SOON);
        raise(alarmOf(agents.get(0), "NOSPACE"));
        assertRefusedBy("lock-free", clear(asked));
        member().revokeLease(lease, SOON);
        member().disarm(alarmOf(agents.get(0), "NOSPACE"), SOON);
    }

    @Test
    void aMemberThatDoesNotAnswerIsWaitedForByNobody() throws Exception {
        raise(alarmOf(agents.get(0), "NOSPACE"));
        TestAgent follower = agents.followers().get(0);
        TestAgent asked = agents.followers().get(1);
        String frozen = Long.toString(follower.etcd().orElseThrow().pid());
        Commands.run(List.of("kill", "-STOP", frozen));
        try {
            assertRefusedBy("all-members-healthy", clear(asked));
        } finally {
            Commands.run(List.of("kill", "-CONT", frozen));
        }
        member().disarm(alarmOf(agents.get(0), "NOSPACE"), SOON);
    }

    @Test
    @Tag("long")
    void whereTheFirstMemberWinsTooLittleNoOtherIsBegunAndDeletingHelps() throws Exception {
        fillWithKeys();
        OperationView ended = clear(agents.get(0));
        assertEquals(OperationState.FAILED, ended.state(), ended.message());
        assertTrue(ended.message().contains("no other member is defragmented"), ended.message());
        assertTrue(ended.message().contains("etcdctl del --prefix"), ended.message());
        assertEquals(Phase.DEFRAGMENT, ended.phase());
        etcdctl().run("del", "--prefix", "/fill");
        assertEquals(OperationState.SUCCEEDED, clear(agents.get(1)).state());
        assertEquals(List.of(), alarms());
    }

    @Test
    @Tag("long")
    void anAgentThatIsKilledMidwayLeavesNothingBehindAndTheRestCanBeDone() throws Exception {
        fillWithHistory();
        TestAgent killed = agents.get(1);
        FaultPoints points = FaultPoints.of(killed);
        points.arm("defragment.after");
        AgentWithFaultPoints.startAsProgram(killed);
        killed.submit(request(false));
        points.awaitReached();
        assertThrows(
                EtcdException.class, () -> member().commit(Transaction.begin().put("/put", ""), SOON));

        killed.kill();
        points.disarm();
        killed.start();
        killed.awaitReady();
        assertEquals("NOSPACE", alarms().get(0).alarm());
        // The restarted agent cannot report its disk space under the alarm, so its own member is left to it.
        assertTrue(clear(agents.get(2)).gates().stream().allMatch(gate -> gate.is(GateId.DISK_SPACE)));
        if (!alarms().isEmpty()) {
            assertEquals(OperationState.SUCCEEDED, clear(killed).state());
        }
        assertEquals(List.of(), alarms());
    }

    /** An agent that restarts under the alarm cannot write its report again. */
    @Test
    @Tag("long")
    void membersWithUnknownDiskSpaceAreDefragmentedOnlyByTheirOwnAgents() throws Exception {
        fillWithHistory();
        for (TestAgent agent : List.of(agents.get(1), agents.get(2))) {
            agent.restart();
            agent.awaitReady();
        }

        OperationView first = clear(agents.get(0));

        assertEquals(OperationState.FAILED, first.state(), first.message());
        assertEquals(
                List.of(GateId.DISK_SPACE.wireName(), GateId.DISK_SPACE.wireName()),
                first.gates().stream().map(GateView::name).toList());
        assertTrue(connections.get(agents.get(1).endpoint()).status(SOON).dbSize() > QUOTA / 2);
        Object rewritten = backendFile(agents.get(0));
        assertEquals(1, clear(agents.get(1)).gates().size());
        assertEquals(rewritten, backendFile(agents.get(0)), "a defragmented member is left alone");
        assertEquals(OperationState.SUCCEEDED, clear(agents.get(2)).state());
    }

    /** A defragmentation replaces the file. */
    private static Object backendFile(TestAgent agent) throws IOException {
        return Files.readAttributes(agent.dataDirectory().resolve("member/snap/db"), BasicFileAttributes.class)
                .fileKey();
    }

    @Test
    @Tag("long")
    void aQuotaThatIsRaisedUnderTheAlarmCounts() throws Exception {
        try (TestAgents single = TestAgents.start(AgentsSetup.of(1)
                .withEtcd(Map.of("ETCD_QUOTA_BACKEND_BYTES", Long.toString(QUOTA)))
                .withEmbedded(AgentInThisProcess::start))) {
            TestAgent agent = single.get(0);
            EtcdConnection member = connections.get(agent.endpoint());
            assertThrows(EtcdException.class, () -> {
                for (int i = 0; i < 10_000; i++) {
                    member.commit(Transaction.begin().put("/live/" + i, SMALL_VALUE), SOON);
                }
            });
            Await.until("the alarm is active", SOON, () -> !member.alarms(SOON).isEmpty());
            OperationView failed = clear(agent);
            Matcher setting = Pattern.compile("ETCD_QUOTA_BACKEND_BYTES=\\d+").matcher(failed.message());
            assertTrue(setting.find(), failed.message());

            Path wrapper = agent.stateDirectory().resolveSibling("larger-quota");
            Files.writeString(
                    wrapper, "#!/bin/sh\nexport " + setting.group() + "\nexec " + EtcdBinaries.etcd() + " \"$@\"\n");
            assertTrue(wrapper.toFile().setExecutable(true));
            agent.replaceEtcdBinary(wrapper);
            agent.destroyEtcd();
            agent.runToSuccess(OperationKind.START);

            assertEquals(OperationState.SUCCEEDED, clear(agent).state());
            member.commit(Transaction.begin().put("/more", VALUE), SOON);
        }
    }
}
