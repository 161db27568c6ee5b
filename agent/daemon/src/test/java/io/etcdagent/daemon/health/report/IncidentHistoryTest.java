package io.etcdagent.daemon.health.report;

import static io.etcdagent.daemon.testing.Observations.id;
import static io.etcdagent.daemon.testing.Observations.partitioned;
import static io.etcdagent.daemon.testing.Observations.unreachable;
import static io.etcdagent.daemon.testing.Observations.voter;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import io.etcdagent.daemon.api.Samples;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.StoredDisruption;
import io.etcdagent.daemon.cluster.coordination.SharedState.CachedDisruption.State;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.view.Detail;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.HealthCheck;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.cluster.view.NodeIdentity;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.FakeTime;
import io.etcdagent.daemon.testing.FakeUnit;
import io.etcdagent.daemon.testing.Observations;
import io.etcdagent.protocol.Incident;
import io.etcdagent.protocol.IncidentKind;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Feeds health checks to the history on the host of m1, five seconds apart. */
class IncidentHistoryTest {

    private static final Instant START = Instant.parse("2030-01-01T00:00:00Z");
    private static final MemberObservation EXITED = unreachable(3).withLiveness(Liveness.DEAD);
    private static final MemberObservation SILENT = unreachable(3).withLiveness(Liveness.UNKNOWN);

    @TempDir
    Path directory;

    private Duration elapsed = Duration.ZERO;
    private Duration clockStep = Duration.ZERO;
    private final FakeTime time =
            new FakeTime(() -> elapsed.toNanos(), () -> START.plus(elapsed).plus(clockStep));
    private String bootId = "first";
    private State record = new State.Absent();
    private List<Finding> findings = List.of();
    private List<String> etcdLog = List.of();
    private int term = 2;
    private int leader = 1;
    private int restarts;
    private IncidentHistory history;

    @BeforeEach
    void start() {
        FakeUnit unit = new FakeUnit() {
            @Override
            public List<String> logTail(int lines) {
                assertFalse(Thread.holdsLock(history), "a hung journal must not block a health check");
                return etcdLog;
            }
        };
        NodeIdentity node = new NodeIdentity("host1", "1", unit.name(), "systemd", unit.spelling());
        history = new IncidentHistory(file(), node, unit, this::readBootId, Duration.ofSeconds(5), time);
    }

    private String readBootId() throws IOException {
        if (bootId.equals("unreadable")) {
            throw new IOException("Too many open files");
        }
        return bootId;
    }

    private Path file() {
        return directory.resolve("incidents.json");
    }

    private void advance(long seconds) {
        elapsed = elapsed.plusSeconds(seconds);
    }

    /** Runs checks in which the members that are not given are healthy. */
    private void check(int times, MemberObservation... unwell) {
        MemberObservation[] members = IntStream.rangeClosed(1, 3)
                .mapToObj(number -> Stream.of(unwell)
                        .filter(member -> member.member().id().equals(id(number)))
                        .findFirst()
                        .orElseGet(() -> voter(number, 9)
                                .withStatus(ClusterFixture.status(id(number))
                                        .leader(id(leader))
                                        .raftTerm(term)
                                        .raftIndex(9)
                                        .raftAppliedIndex(9)
                                        .build())))
                .toArray(MemberObservation[]::new);
        UnitState unit = new UnitState(
                ActiveState.ACTIVE,
                "running",
                Optional.of("run"),
                Optional.empty(),
                42,
                ServiceResult.SUCCESS,
                0,
                restarts);
        for (int i = 0; i < times; i++) {
            advance(5);
            ClusterView view = Observations.clusterView(1, members)
                    .with(copy -> copy.ownFindings(findings).observedAtNanos(time.nanos()));
            HealthCheck checked =
                    HealthCheck.of(new HealthObservation(view, Optional.of(unit), Optional.empty(), time.now()));
            history.onHealthCheck(checked, Concerns.of(checked, TestReports.VERDICTS.node(), TestReports.NONE), record);
        }
    }

    private static State maintenanceOf(int number) {
        return maintenanceOf(number, Phase.STOPPED);
    }

    private static State maintenanceOf(int number, Phase phase) {
        return maintenanceOf(number, OperationKind.RESTART, phase);
    }

    private static State maintenanceOf(int number, OperationKind kind, Phase phase) {
        Disruption disruption =
                new Disruption("op", kind, "c", id(number).hex(), "m" + number, "host", phase, "", "root", "", null);
        return new State.Present(new StoredDisruption(disruption, 1, 1));
    }

    private void assertIncidents(String... expected) {
        history.flush(false);
        assertEquals(
                List.of(expected),
                history.list().stream()
                        .map(incident -> incident.kind().wireName() + " " + incident.members() + " "
                                + incident.durationMillis() / 1000 + "s x" + incident.count()
                                + (incident.endedAt() == null ? " ongoing" : ""))
                        .toList());
    }

    @Test
    void outage_causeArrivesLateAndClockSteps_hasBestCauseAndTrueDuration() {
        check(2, SILENT);
        clockStep = Duration.ofHours(-3);
        findings = List.of(Finding.of(Symptom.FROZEN, id(3), new Detail.Count(0)));
        check(2, SILENT);
        findings = List.of();
        check(1, partitioned(3, 9));
        check(1);

        assertIncidents("member-down [m3] 25s x1");
        assertEquals(
                "The etcd process of m3 is suspended by a signal.",
                history.list().get(0).cause());
        assertEquals("2030-01-01T00:00:05Z", history.list().get(0).startedAt());
    }

    @Test
    void flapping_isOneEntryForEachCause() {
        for (MemberObservation fault : List.of(SILENT, SILENT, EXITED, SILENT)) {
            check(1, fault);
            check(2);
        }
        advance(301);
        check(1, SILENT);
        check(1);

        assertIncidents("member-down [m3] 5s x1", "member-down [m3] 5s x1", "member-down [m3] 15s x3");
    }

    @Test
    void quorumLoss_duringLongOutage_isItsOwnIncidentAndReportedForOneDay() {
        check(3, SILENT);
        check(4, partitioned(1, 9), unreachable(2).withLiveness(Liveness.UNKNOWN), SILENT);
        check(1, SILENT);
        check(1);

        assertIncidents("no-quorum [m2, m3] 20s x1", "member-down [m3] 40s x1");
        advance(86_000);
        assertEquals(IncidentKind.NO_QUORUM, history.last().orElseThrow().kind());
        advance(400);
        assertEquals(Optional.empty(), history.last());
    }

    @Test
    void singleFailedRead_orBriefImpairment_isNoIncident() {
        check(1, partitioned(1, 9), partitioned(2, 9), partitioned(3, 9));
        findings = List.of(Finding.of(Symptom.SLOW_DISK, id(1), new Detail.Count(900)));
        check(3);
        assertIncidents();
        check(4);
        assertIncidents("degraded [m1] 30s x1 ongoing");
    }

    @Test
    void maintenance_recordSeenLateAndOnlyBetweenChecks_isNoIncident() {
        leader = 3;
        check(1);
        leader = 1;
        term++;
        check(1, EXITED);
        history.onDisruption(maintenanceOf(3));
        check(1, EXITED);
        check(3);

        assertIncidents();
    }

    @Test
    void maintenance_hidesNeitherEarlierNorOtherFailures() {
        check(4, EXITED);
        record = maintenanceOf(3);
        check(1, EXITED);
        check(1);
        check(2, partitioned(1, 9), unreachable(2).withLiveness(Liveness.DEAD), EXITED);
        check(1);

        assertIncidents("no-quorum [m2, m3] 10s x1", "member-down [m2] 10s x1", "member-down [m3] 25s x1");
    }

    @Test
    void maintenance_startFails_isAnIncidentButLongWorkOrSlowStartIsNot() {
        record = maintenanceOf(3);
        check(100, EXITED);
        record = maintenanceOf(3, Phase.VERIFY);
        check(2, EXITED);
        check(100, SILENT);
        check(1);
        assertIncidents();

        check(6, EXITED);
        check(1);
        assertIncidents("member-down [m3] 30s x1");
    }

    @Test
    void last_agentCrashesAfterOutage_isStillTheOutage() {
        check(3, SILENT);
        check(30);
        history.flush(false);
        start();

        assertEquals(2, history.list().size());
        assertEquals(IncidentKind.MEMBER_DOWN, history.last().orElseThrow().kind());
    }

    @Test
    void election_countsUnlessTheLogShowsItsTransfer() {
        check(1);
        etcdLog = List.of("1 [term 2] starts to transfer leadership to 2");
        for (int next : List.of(2, 3, 1)) {
            assertIncidents();
            leader = next;
            term++;
            check(3);
        }
        assertIncidents("election [m3] 0s x1");
    }

    @Test
    void leader_crashesAndReturnsBetweenChecks_isRecorded() {
        check(1);
        restarts++;
        leader = 2;
        term++;
        check(3);

        assertIncidents("member-down [m1] 5s x1", "election [m1] 0s x1");
    }

    @Test
    void agentRestart_duringOutage_continuesIt() {
        check(3, SILENT);
        history.flush(true);
        advance(20);
        start();
        check(1, SILENT);

        assertIncidents("member-down [m3] 35s x1 ongoing");
    }

    @Test
    void agentCrash_duringOutage_endsItWhenLastSaved() {
        check(3, SILENT);
        history.flush(false);
        advance(3600);
        start();
        check(1);

        assertIncidents("agent-down [m1] 3600s x1", "member-down [m3] 10s x1");
    }

    @ParameterizedTest
    @CsvSource({
        "true, first, false, 9, 0",
        "true, unreadable, false, 9, 0",
        "true, first, false, 600, 1",
        "false, first, false, 2, 1",
        "false, first, true, 2, 1",
        "true, second, true, 600, 0",
        "true, second, false, 20, 1",
        "false, second, false, -600, 1"
    })
    void agentDowntime_countsUnlessPlanned(
            boolean orderly, String nextBoot, boolean locked, int seconds, int expected) {
        record = locked ? maintenanceOf(1) : record;
        check(1);
        history.flush(orderly);
        clockStep = Duration.ofSeconds(seconds);
        bootId = nextBoot;
        start();

        assertEquals(expected, history.list().size());
    }

    @Test
    void pause_isRecordedWithoutBlamingOthers_butSlowWriteIsNot() throws InterruptedException {
        check(1);
        history.await(new Time.Signal() {
            @Override
            public void raise() {}

            @Override
            public boolean await(Duration timeout) {
                advance(6);
                check(1, SILENT);
                return false;
            }
        });
        advance(100);
        check(1);

        assertIncidents("pause [m1] 8s x1");
    }

    @Test
    void file_damagedAndUnwritable_isRewrittenLaterWithinItsLimit() throws IOException {
        Files.writeString(file(), "{\"version\":1,\"incidents\":[{\"cause\":{}}]}");
        Path obstacle = Files.createDirectory(directory.resolve("incidents.json.new"));
        start();
        for (int i = 0; i < 120; i++) {
            check(1, SILENT);
            check(1);
            history.flush(false);
            advance(400);
        }
        List<Incident> incidents = history.list();
        Files.delete(obstacle);
        history.flush(true);
        start();

        assertEquals(100, incidents.size());
        assertEquals(incidents, history.list());
    }

    @ParameterizedTest
    @CsvSource({"REBOOT_LOCK, STOPPED, true", "STOP, STOPPED, false"})
    void hostStaysOff_isAnIncidentOnlyAfterPlannedReboot(OperationKind kind, Phase phase, boolean incident) {
        record = maintenanceOf(3, kind, phase);
        check(110, SILENT);
        check(1);
        assertIncidents();

        check(130, SILENT);
        check(1);
        assertIncidents(incident ? new String[] {"member-down [m3] 650s x1"} : new String[0]);
    }

    private void restoreStep(OperationKind kind, OperationState state, Phase phase) {
        history.onOperation(Samples.operation(kind, state, phase, ""));
    }

    private void loseQuorum(int checks) {
        check(checks, partitioned(1, 9), unreachable(2).withLiveness(Liveness.UNKNOWN), SILENT);
    }

    @Test
    void restore_betweenTwoOutages_addsToNeither() {
        loseQuorum(2);
        check(1);
        // Another member is stopped before the request reaches this host.
        check(1, EXITED);
        restoreStep(OperationKind.STOP_FOR_REBUILD, OperationState.RUNNING, Phase.STOP);
        restoreStep(OperationKind.STOP_FOR_REBUILD, OperationState.SUCCEEDED, Phase.STOPPED);
        loseQuorum(10);
        restoreStep(OperationKind.RELEASE, OperationState.SUCCEEDED, Phase.QUEUE);
        loseQuorum(1);
        term++;
        check(1);
        loseQuorum(2);
        check(3);

        assertIncidents("no-quorum [m2, m3] 20s x2");
    }

    @Test
    void restore_refusedOrAbandoned_hidesNoOutage() {
        restoreStep(OperationKind.RESTORE, OperationState.REFUSED, Phase.CHECK);
        check(1, EXITED);
        check(1);
        restoreStep(OperationKind.PREPARE_REBUILD, OperationState.SUCCEEDED, Phase.CHECK);
        loseQuorum(70);
        check(1);

        assertIncidents("no-quorum [m2, m3] 350s x1", "member-down [m3] 5s x1");
    }

    @Test
    void recovery_rightAfterFailure_keepsTheIncident() {
        check(1, EXITED);
        record = maintenanceOf(3, OperationKind.RECOVER, Phase.ADD);
        check(1, EXITED);
        check(1);

        assertIncidents("member-down [m3] 10s x1");
    }

    @Test
    void localTimeout_countsExceptInFirstCheck() {
        for (int i = 0; i < 2; i++) {
            check(1, unreachable(1).withLiveness(Liveness.UNKNOWN));
            check(1);
        }

        assertIncidents("member-down [m1] 5s x1");
    }

    @Test
    void restore_anotherCommandTakesOver_listsWhatWasWithheld() {
        restoreStep(OperationKind.PREPARE_REBUILD, OperationState.SUCCEEDED, Phase.CHECK);
        loseQuorum(3);
        check(1);
        assertIncidents();

        history.onOperation(
                Samples.operation(OperationKind.RELEASE, OperationState.RUNNING, Phase.QUEUE, "").toBuilder()
                        .requestId("another")
                        .build());

        assertIncidents("no-quorum [m2, m3] 15s x1");
    }

    @Test
    void restore_duringOutage_leavesItsCause() {
        loseQuorum(4);
        restoreStep(OperationKind.RESTORE, OperationState.RUNNING, Phase.STOP);
        check(2, unreachable(1).withLiveness(Liveness.DEAD), unreachable(2).withLiveness(Liveness.DEAD), EXITED);
        restoreStep(OperationKind.RESTORE, OperationState.SUCCEEDED, Phase.CLEANUP);
        check(1);

        assertIncidents("no-quorum [m2, m3] 30s x1");
    }
}
