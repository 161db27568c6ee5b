package io.etcdagent.daemon.health.diagnosis;

import static io.etcdagent.daemon.health.diagnosis.EvidenceFixture.crashLooping;
import static io.etcdagent.daemon.health.diagnosis.EvidenceFixture.disk;
import static io.etcdagent.daemon.health.diagnosis.EvidenceFixture.diskWithoutData;
import static io.etcdagent.daemon.health.diagnosis.EvidenceFixture.unit;
import static io.etcdagent.protocol.DiagnosisId.CA_NOT_RELOADED;
import static io.etcdagent.protocol.DiagnosisId.CERTIFICATE_EXPIRED;
import static io.etcdagent.protocol.DiagnosisId.CHANGED_SINCE_EXIT;
import static io.etcdagent.protocol.DiagnosisId.CLUSTER_ID_MISMATCH;
import static io.etcdagent.protocol.DiagnosisId.CORRUPT;
import static io.etcdagent.protocol.DiagnosisId.CRASHED_LOADING_DATA;
import static io.etcdagent.protocol.DiagnosisId.DATA_DIR_MISSING;
import static io.etcdagent.protocol.DiagnosisId.DATA_DIR_NOT_SET;
import static io.etcdagent.protocol.DiagnosisId.DATA_UNREADABLE;
import static io.etcdagent.protocol.DiagnosisId.DISK_FULL;
import static io.etcdagent.protocol.DiagnosisId.KILLED;
import static io.etcdagent.protocol.DiagnosisId.LOST_WRITES;
import static io.etcdagent.protocol.DiagnosisId.MEMBER_ID_MISMATCH;
import static io.etcdagent.protocol.DiagnosisId.MEMBER_NOT_STARTED;
import static io.etcdagent.protocol.DiagnosisId.NO_QUORUM;
import static io.etcdagent.protocol.DiagnosisId.NO_SPACE;
import static io.etcdagent.protocol.DiagnosisId.PORT_IN_USE;
import static io.etcdagent.protocol.DiagnosisId.QUORUM_UNKNOWN;
import static io.etcdagent.protocol.DiagnosisId.REMOVED;
import static io.etcdagent.protocol.DiagnosisId.ROLLED_BACK;
import static io.etcdagent.protocol.DiagnosisId.SETTINGS_REJECTED;
import static io.etcdagent.protocol.DiagnosisId.START_LIMIT;
import static io.etcdagent.protocol.DiagnosisId.START_TIMED_OUT;
import static io.etcdagent.protocol.DiagnosisId.STOPPED;
import static io.etcdagent.protocol.DiagnosisId.STOPPED_FOR_MAINTENANCE;
import static io.etcdagent.protocol.DiagnosisId.STRAY_MEMBER;
import static io.etcdagent.protocol.DiagnosisId.UNIT_MASKED;
import static io.etcdagent.protocol.DiagnosisId.UNIT_SETUP_FAILED;
import static io.etcdagent.protocol.DiagnosisId.UNIT_UNUSABLE;
import static io.etcdagent.protocol.DiagnosisId.UNKNOWN_ERROR;
import static io.etcdagent.protocol.DiagnosisId.V2_LEFTOVERS;
import static io.etcdagent.protocol.DiagnosisId.WIPED;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.assessment.UniqueWrites;
import io.etcdagent.daemon.cluster.view.Detail;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.cluster.view.Quorum;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.tls.TlsFailure;
import io.etcdagent.daemon.health.advice.RepairPlanner;
import io.etcdagent.daemon.health.diagnosis.DiskEvidence.DirectoryState;
import io.etcdagent.daemon.host.systemd.OsError;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.operation.preflight.PreflightFinding;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.DiagnosisReport.RecoveryAdvice;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.RepairAction;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

final class FailureMatcherTest {

    private static final String ROLLED_BACK_LINE =
            "panic: tocommit(16152654) is out of range [lastIndex(16061986)]. Was the"
                    + " raft log corrupted, truncated, or lost?";
    private static final long ROLLED_BACK_INDEX = 16_061_986;
    private static final String WIPED_LINE =
            "panic: tocommit(61) is out of range [lastIndex(0)]. Was the raft log corrupted, truncated, or lost?";
    private static final String REMOVED_LINE =
            "2026-11-27 01:00:00.000000 E | etcdserver: the member has been permanently removed from the cluster";
    private static final String BOOTSTRAPPED_LINE =
            "{\"level\":\"fatal\",\"msg\":\"discovery failed\",\"error\":\"member"
                    + " 564a16b01590ef68 has already been bootstrapped\"}";
    private static final String SLOW_LINE =
            "{\"level\":\"warn\",\"msg\":\"apply request took too long\",\"took\":\"231ms\"}";
    private static final String TIMED_OUT_LINE =
            "2026-11-27 01:00:00.000000 E | etcdserver: publish error: etcdserver: request timed out";
    private static final String UNKNOWN_FLAG_LINE = "flag provided but not defined: -enable-v2";
    private static final String CONFIGURING_LINE = "{\"level\":\"info\",\"msg\":\"configuring peer listeners\"}";
    private static final String LOADING_DATA_LINE = "{\"level\":\"info\",\"msg\":\"starting an etcd server\"}";
    private static final String SERVER_START_LINE = "{\"level\":\"info\",\"msg\":\"starting etcd server\"}";
    private static final UnitState RUNNING_UNIT = new UnitState(
            ActiveState.ACTIVE, "running", Optional.of("run"), Optional.empty(), 7, ServiceResult.SUCCESS, 0, 0);

    @Test
    void diagnose_pathWithShellCharacters_quotesPathInCommands() {
        Evidence evidence = EvidenceFixture.crashLooping(3, 2)
                .disk(EvidenceFixture.disk(
                        Path.of("/mnt/etcd $1"), DirectoryState.NOT_EMPTY, 3, OptionalLong.of(100), Long.MAX_VALUE))
                .withLog(CONFIGURING_LINE, LOADING_DATA_LINE, "panic: unrecognized error")
                .evidence();

        String report = EvidenceFixture.diagnose(evidence).reasons().toString();

        assertTrue(report.contains("db check --file '/mnt/etcd $1/member/snap/db'"), report);
        assertTrue(report.contains("Do not delete anything under '/mnt/etcd $1'"), report);
    }

    @Test
    void diagnose_healthyMember_findsNothing() {
        DiagnosisReport diagnosis = assertFindings(List.of(), healthy().withLog("ready to serve client requests"));

        assertTrue(diagnosis.healthy());
        assertEquals("m1", diagnosis.memberName());
        assertEquals("8000000000000001", diagnosis.memberId());
        assertEquals("host1", diagnosis.host());
    }

    @Test
    void diagnose_runningMemberDoesNotCatchUp_isStalled() {
        List<DiagnosisId> stalled = List.of(DiagnosisId.MEMBER_STALLED);
        assertFindings(stalled, RecoveryAdvice.OPERATOR_DECISION, failingReads(Duration.ofMinutes(2)));
        assertFindings(stalled, unresponsive(ActiveState.ACTIVATING, Duration.ofMinutes(2)));
    }

    @Test
    void diagnose_memberJustStartedOrPartitionedOrRejectingAgent_isNotStalled() {
        Duration uptime = Duration.ofMinutes(2);
        assertFindings(List.of(), failingReads(Duration.ofSeconds(10)));
        assertFindings(List.of(), failingReads(uptime).cluster(cluster -> cluster.reportsLeader(1, MemberId.NONE)));
        assertFindings(List.of(), unresponsive(ActiveState.ACTIVE, uptime));
    }

    @Test
    void diagnose_duringNextAttempt_knowsHowTheLastOneEnded() {
        EvidenceFixture timedOut = retrying("timeout", Duration.ofSeconds(1));
        assertFindings(List.of(DiagnosisId.START_TIMED_OUT), timedOut);
        assertTrue(timedOut.steps().get(0).text().startsWith("Raise TimeoutStartSec="));
        assertFindings(List.of(DiagnosisId.KILLED), retrying("oom-kill", Duration.ofSeconds(1)));
    }

    @Test
    void diagnose_stallOutlastsStartTimeout_warnsOfWritesBeforeRecover() {
        Recommendation stalled = FailureMatcher.recommend(
                retrying("timeout", Duration.ofSeconds(15)).evidence(), true);
        assertEquals(Optional.of(DiagnosisId.MEMBER_STALLED), stalled.localCause());
        assertTrue(stalled.writesAtStake().orElseThrow().text().contains("etcd-agentctl keys --file"));
    }

    @Test
    void diagnose_startTimesOutForLackOfQuorum_doesNotBlameTheTimeout() {
        EvidenceFixture waiting = retrying("timeout", Duration.ofSeconds(1))
                .cluster(cluster -> cluster.unreachable(2).unreachable(3));
        assertTrue(waiting.steps().get(0).text().startsWith("Bring back"), waiting.steps()::toString);
    }

    private static EvidenceFixture retrying(String lastResult, Duration uptime) {
        Optional<Instant> since = Optional.of(EvidenceFixture.NOW.minus(uptime));
        return EvidenceFixture.down(
                        3,
                        new UnitState(
                                ActiveState.ACTIVATING,
                                "start",
                                Optional.of("run"),
                                since,
                                7,
                                ServiceResult.SUCCESS,
                                0,
                                4))
                .withPreviousLog(
                        "{\"level\":\"info\",\"msg\":\"starting etcd server\"}",
                        "etcd.service: Failed with result '" + lastResult + "'.");
    }

    private static EvidenceFixture unresponsive(ActiveState state, Duration uptime) {
        Optional<Instant> since = Optional.of(EvidenceFixture.NOW.minus(uptime));
        return EvidenceFixture.down(
                3, new UnitState(state, "running", Optional.of("run"), since, 7, ServiceResult.SUCCESS, 0, 0));
    }

    private static EvidenceFixture failingReads(Duration uptime) {
        return unresponsive(ActiveState.ACTIVE, uptime)
                .cluster(cluster -> cluster.reachable(1).readFails(1));
    }

    @Test
    void diagnose_replacedCa_isNotQuorumLoss() {
        assertFindings(
                List.of(CA_NOT_RELOADED),
                healthy()
                        .cluster(cluster -> IntStream.rangeClosed(1, 3)
                                .forEach(member -> cluster.tlsFails(member, TlsFailure.STALE_CA))));
    }

    @ParameterizedTest
    @EnumSource(names = {"UNREACHABLE", "REFUSED", "HOST_NOT_FOUND", "CERTIFICATE_REJECTED"})
    void diagnose_memberIsCutOff_namesConnectionAndOffersNoReplacement(Symptom symptom) {
        DiagnosisReport diagnosis = EvidenceFixture.diagnose(unresponsive(ActiveState.ACTIVATING, Duration.ofMinutes(2))
                .cluster(cluster -> cluster.peerFails(symptom, 2, 3))
                .evidence());

        assertTrue(cause(diagnosis).message().contains("m2, m3"), diagnosis::toString);
        assertEquals(RepairAction.FIX_MANUALLY, diagnosis.action());
        assertFalse(steps(diagnosis).contains("recover"), diagnosis::toString);
    }

    @ParameterizedTest
    @EnumSource(names = {"REFUSED", "NOT_TLS", "NOT_A_PEER_PORT"})
    void diagnose_portOfPeerFails_suspectsAnotherProcessOnlyIfPeerIsSilent(Symptom symptom) {
        EvidenceFixture fixture = EvidenceFixture.of(3).cluster(cluster -> cluster.peerFails(symptom, 3));
        String whileResponding = steps(EvidenceFixture.diagnose(fixture.evidence()));
        fixture.cluster(cluster -> cluster.unreachable(3, Liveness.ALIVE));
        String whileSilent = steps(EvidenceFixture.diagnose(fixture.evidence()));

        assertFalse(whileResponding.contains("process"), whileResponding);
        assertTrue(whileSilent.contains("process"), whileSilent);
    }

    @Test
    void diagnose_diskHangs_offersNoReplacement() {
        DiagnosisReport diagnosis = assertFindings(
                List.of(DiagnosisId.DISK_HUNG),
                failingReads(Duration.ofMinutes(2))
                        .cluster(cluster -> cluster.finding(Finding.of(Symptom.DISK_HUNG, ClusterFixture.id(1)))));

        assertFalse(steps(diagnosis).contains("recover"), diagnosis::toString);
    }

    @Test
    void diagnose_slowDisk_movesLeadershipOnlyFromLeader() {
        Finding slowLeader = Finding.of(Symptom.SLOW_DISK, ClusterFixture.id(1), new Detail.Millis(700));
        Finding slowFollower = Finding.of(Symptom.SLOW_DISK, ClusterFixture.id(2), new Detail.Millis(700));

        List<NextStep> steps =
                EvidenceFixture.planFor(ClusterFixture.of(3).finding(slowLeader).finding(slowFollower));
        assertTrue(steps.get(0).text().endsWith("move-leader 8000000000000003"), steps::toString);
        // Any of the members may be the leader by the time the command is run.
        assertEquals(3, steps.get(0).text().split("://", -1).length - 1, steps::toString);
        assertFalse(EvidenceFixture.planFor(ClusterFixture.of(3).finding(slowFollower))
                .toString()
                .contains("move-leader"));
    }

    @Test
    void diagnose_lostWrites_suggestsAcceptCommand() {
        Reason cause = cause(assertFindings(
                List.of(LOST_WRITES),
                healthy().cluster(cluster -> cluster.rolledBack(1).lostWrites("Writes were lost."))));

        assertTrue(cause.next().get(0).text().contains("etcd-agentctl accept-rollback"), cause::toString);
    }

    @Test
    void diagnose_rollbackPanic_recommendsRecovery() {
        Reason cause = assertRecoverable(
                List.of(ROLLED_BACK),
                crashLooping(3, 2)
                        .walEndingAt(ROLLED_BACK_INDEX)
                        .withLog(SLOW_LINE, ROLLED_BACK_LINE, "goroutine 1 [running]:"));

        assertEquals(ROLLED_BACK_LINE, cause.logLine());
        assertTrue(cause.message().contains("of m1 was"), cause.message());
        assertTrue(cause.next().toString().contains("etcd-agentctl recover"), cause::toString);
        assertTrue(String.valueOf(cause.caution()).contains("--force-new-cluster"), cause.caution());
    }

    @Test
    void diagnose_rollbackPanicButCompleteWal_isRuledOut() {
        EvidenceFixture fixture = crashLooping(3, 2).walEndingAt(16_152_654).withLog(ROLLED_BACK_LINE);

        assertFindings(List.of(UNKNOWN_ERROR), fixture);
    }

    /** etcd logs nothing if systemd cannot set up its process, so the diagnosis relies on the exit status. */
    @Test
    void diagnose_unitSetupFailure_namesSetting() {
        Reason cause = cause(assertFindings(List.of(UNIT_SETUP_FAILED), crashLooping(3, 200)));

        String reasons = cause.details().toString();
        assertTrue(reasons.matches(".*etcd.service.*WorkingDirectory=.*mkdir /var/lib/etcd-data.*"), reasons);
        assertFindings(List.of(UNIT_SETUP_FAILED), crashLooping(3, 238));
    }

    @Test
    void diagnose_unknownPanic_isReportedOnlyWithoutKnownCause() {
        String panic = "panic: unrecognized error";
        EvidenceFixture fixture = crashLooping(3, 2)
                .withLog(
                        panic,
                        "",
                        "goroutine 1 [running]:",
                        "go.etcd.io/etcd/embed.StartEtcd(0xc000234000)",
                        "go.etcd.io/etcd/embed/etcd.go:217 +0xdd8",
                        "main.main()",
                        "\tgo.etcd.io/etcd/main.go:28 +0x17");

        assertEquals(
                List.of(panic), assertFindings(List.of(UNKNOWN_ERROR), fixture).logTail());
        assertFindings(
                List.of(PORT_IN_USE),
                crashLooping(3, 1).withLog("panic: listen tcp 10.0.0.1:2380: bind: address already in use"));
    }

    @Test
    void diagnose_healthyMember_rulesOutOldLogLines() {
        DiagnosisReport diagnosis =
                assertFindings(List.of(), healthy().withLog(SLOW_LINE, BOOTSTRAPPED_LINE, TIMED_OUT_LINE));

        assertTrue(diagnosis.healthy());
    }

    @Test
    void diagnose_autoRestart_usesPreviousInvocation() {
        assertFindings(
                List.of(ROLLED_BACK), crashLooping(3, 2).withLog("starting").withPreviousLog(ROLLED_BACK_LINE));
    }

    @Test
    void diagnose_emptyWal_isWipedOnlyWithoutSnapshot() {
        assertRecoverable(List.of(WIPED), crashLooping(3, 2).walEndingAt(0).withLog(WIPED_LINE));
        DiskEvidence unreadWal = disk(DirectoryState.NOT_EMPTY, 1, OptionalLong.empty(), 50_000_000_000L);
        assertFindings(
                List.of(WIPED),
                RecoveryAdvice.OPERATOR_DECISION,
                crashLooping(3, 2).disk(unreadWal).withLog(WIPED_LINE));

        DiagnosisReport diagnosis =
                assertFindings(List.of(CHANGED_SINCE_EXIT), crashLooping(3, 2).withLog(WIPED_LINE));
        assertFalse(diagnosis.healthy());
    }

    @ParameterizedTest
    @EnumSource(names = {"EMPTY", "MISSING"})
    void diagnose_knownMemberWithoutData_isWiped(DirectoryState state) {
        Reason cause = assertRecoverable(List.of(WIPED), crashLooping(3, 1).disk(diskWithoutData(state)));

        assertTrue(cause.next().get(0).text().contains("etcd-agentctl recover"));
    }

    @Test
    void diagnose_wipedMemberInRestartLoopWithoutQuorum_suggestsStop() {
        String stop = "systemctl stop etcd.service --job-mode=ignore-requirements";
        for (Consumer<ClusterFixture> outage :
                List.<Consumer<ClusterFixture>>of(FailureMatcherTest::loseQuorum, ClusterFixture::noMemberList)) {
            assertTrue(wipedMemberSteps(crashLooping(3, 1).cluster(outage)).contains(stop));
            assertFalse(wipedMemberSteps(down(EvidenceFixture.STOPPED).cluster(outage))
                    .contains(stop));
        }
        assertFalse(wipedMemberSteps(crashLooping(3, 1)).contains(stop));
    }

    private static String wipedMemberSteps(EvidenceFixture fixture) {
        return steps(EvidenceFixture.diagnose(fixture.disk(diskWithoutData(DirectoryState.EMPTY))
                .withLog(BOOTSTRAPPED_LINE)
                .evidence()));
    }

    @ParameterizedTest
    @EnumSource(names = {"EMPTY", "MISSING", "NOT_EMPTY"})
    void diagnose_wipedMember_neverSuggestsStart(DirectoryState state) {
        for (boolean quorum : List.of(true, false)) {
            for (EvidenceFixture fixture : List.of(
                    down(EvidenceFixture.STOPPED),
                    down(EvidenceFixture.STOPPED).stoppedForMaintenance(),
                    down(failed("signal", 9)),
                    down(failed("timeout", 0)),
                    down(failed("start-limit-hit", 1)),
                    down(failed("exit-code", 200)),
                    crashLooping(3, 1).withLog(BOOTSTRAPPED_LINE),
                    crashLooping(3, 2).withLog(UNKNOWN_FLAG_LINE))) {
                if (!quorum) {
                    fixture.cluster(FailureMatcherTest::loseQuorum);
                }
                Evidence evidence = fixture.disk(diskWithoutData(state)).evidence();
                DiagnosisReport diagnosis = EvidenceFixture.diagnose(evidence);

                // Only what systemd or etcd has stated goes first.
                Reason wiped = diagnosis.reasons().stream()
                        .dropWhile(
                                finding -> finding.is(DiagnosisId.UNIT_SETUP_FAILED) || finding.is(SETTINGS_REJECTED))
                        .findFirst()
                        .orElseThrow();
                assertEquals(WIPED.wireName(), wiped.id(), diagnosis::toString);
                assertEquals(RecoveryAdvice.RECOMMENDED, wiped.recovery());
                assertTrue(FailureMatcher.assess(evidence).cause().endsWith("The data of m1 is missing."));
                assertFalse(steps(diagnosis).matches("(?s).*ctl start.*"), diagnosis::toString);
                assertEquals(quorum, steps(diagnosis).contains("etcd-agentctl recover"), diagnosis::toString);
            }
        }
    }

    @Test
    void diagnose_unknownHostWithoutData_doesNotSuggestStartCommand() {
        EvidenceFixture fixture = down(EvidenceFixture.STOPPED)
                .disk(diskWithoutData(DirectoryState.EMPTY))
                .cluster(cluster -> cluster.noMemberList().local(Optional.empty()));

        assertFalse(steps(assertFindings(List.of(STOPPED), fixture)).contains("etcd-agentctl start"));
        assertTrue(steps(assertFindings(List.of(STOPPED), down(EvidenceFixture.STOPPED)))
                .contains("etcd-agentctl start"));
    }

    @Test
    void diagnose_agentRetryingStart_doesNotSuggestStart() {
        assertFalse(steps(assertFindings(
                        List.of(SETTINGS_REJECTED),
                        crashLooping(3, 2).restarting().withLog(UNKNOWN_FLAG_LINE)))
                .contains("etcd-agentctl start"));
    }

    private static void loseQuorum(ClusterFixture cluster) {
        cluster.unreachable(2).readFails(3).listAge(Duration.ofSeconds(9));
    }

    private static String steps(DiagnosisReport diagnosis) {
        return diagnosis.reasons().stream()
                .flatMap(finding -> finding.next().stream())
                .map(NextStep::text)
                .collect(Collectors.joining("\n"));
    }

    @Test
    void diagnose_unreachableMembers_doNotProveQuorumLoss() {
        for (Liveness liveness : List.of(Liveness.ALIVE, Liveness.UNKNOWN)) {
            EvidenceFixture fixture = healthy()
                    .withLog(TIMED_OUT_LINE)
                    .cluster(cluster -> cluster.unreachable(1, liveness)
                            .unreachable(2, liveness)
                            .unreachable(3));
            assertEquals(Quorum.UNREACHABLE, fixture.assess().cluster().quorum());
            assertEquals(
                    RepairAction.DIAGNOSE,
                    assertFindings(List.of(NO_QUORUM), fixture).action());
        }
        assertEquals(
                Quorum.UNREACHABLE,
                healthy()
                        .cluster(cluster -> cluster.readFails(1).readFails(2).readFails(3))
                        .assess()
                        .cluster()
                        .quorum());
    }

    @Test
    void diagnose_agentCannotAsk_saysWhatToConfigure() {
        for (Consumer<ClusterFixture> obstacle : List.<Consumer<ClusterFixture>>of(
                cluster -> cluster.noMemberList().local(Optional.empty()),
                cluster -> IntStream.rangeClosed(1, 3)
                        .forEach(member -> cluster.tlsFails(member, TlsFailure.CLIENT_REJECTED)))) {
            DiagnosisReport diagnosis =
                    EvidenceFixture.diagnose(healthy().cluster(obstacle).evidence());
            Reason inferred = diagnosis.reasons().get(cause(diagnosis).is(DiagnosisId.TLS_REJECTED) ? 1 : 0);
            assertTrue(inferred.is(QUORUM_UNKNOWN), diagnosis::toString);
            assertEquals("etcd-agent --check-config", diagnosis.next().get(0).command());
            assertFalse(steps(diagnosis).matches("(?s).*ctl (join|rebuild|recover).*"), diagnosis::toString);
        }
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                UNKNOWN_FLAG_LINE,
                "/bin/bash: line 1: /usr/local/bin/etcd: No such file or directory",
                "2026-12-25 20:56:39.089448 I | etcdmain: etcd Version: 3.4.23\n2026-12-25 20:56:39.089841 C | etcdmain: unrecognized error",
                CONFIGURING_LINE + "\n{\"level\":\"fatal\",\"msg\":\"unrecognized error\"}",
                CONFIGURING_LINE + "\npanic: unrecognized error"
            })
    void diagnose_exitBeforeDataOpened_isSettingsRejected(String log) {
        String[] lines = log.split("\n", -1);

        Reason cause = assertFindings(
                List.of(SETTINGS_REJECTED),
                RecoveryAdvice.NOT_RECOMMENDED,
                crashLooping(3, 1).withLog(lines));

        assertEquals(EtcdLog.parseLine(lines[lines.length - 1]).quote(), cause.logLine());
    }

    @Test
    void diagnose_unknownCrash_dependsOnStartupStage() {
        assertFindings(
                List.of(CRASHED_LOADING_DATA),
                RecoveryAdvice.OPERATOR_DECISION,
                crashLooping(3, 2).withLog(CONFIGURING_LINE, LOADING_DATA_LINE, "panic: unrecognized error"));
        assertFindings(
                List.of(UNKNOWN_ERROR),
                crashLooping(3, 2)
                        .withLog(CONFIGURING_LINE, LOADING_DATA_LINE, SERVER_START_LINE, "panic: unrecognized error"));
        assertFindings(
                List.of(UNKNOWN_ERROR),
                crashLooping(3, 1).withLog("{\"level\":\"fatal\",\"msg\":\"unrecognized error\"}"));
    }

    @Test
    void diagnose_badSettingAndLostDisk_reportsBoth() {
        assertFindings(
                List.of(SETTINGS_REJECTED, WIPED),
                crashLooping(3, 2).disk(diskWithoutData(DirectoryState.EMPTY)).withLog(UNKNOWN_FLAG_LINE));
    }

    @Test
    void diagnose_uncreatableDataDirectory_doesNotSuggestChown() {
        String line =
                "2026-12-25 20:56:39.089841 C | etcdmain: cannot access data directory: mkdir m1.etcd: permission denied";
        EvidenceFixture fixture = crashLooping(3, 1)
                .disk(diskWithoutData(DirectoryState.MISSING))
                .withLog(CONFIGURING_LINE, LOADING_DATA_LINE, line);
        assertFindings(List.of(DATA_DIR_MISSING, WIPED), fixture);

        DiagnosisReport diagnosis = assertFindings(List.of(DATA_DIR_NOT_SET), fixture.setting("data-dir", ""));

        assertEquals(
                diagnosis,
                EvidenceFixture.diagnose(
                        fixture.preflight(PreflightFinding.Kind.NO_DATA).evidence()));
        assertTrue(steps(diagnosis).contains("ETCD_DATA_DIR"));
        assertFalse(steps(diagnosis).matches("(?s).*(chown|ctl start).*"));
    }

    @Test
    void diagnose_v2Data_suggestsPreviousVersion() {
        DiagnosisReport diagnosis = assertFindings(
                List.of(V2_LEFTOVERS),
                crashLooping(3, 2)
                        .withLog(
                                CONFIGURING_LINE,
                                LOADING_DATA_LINE,
                                SERVER_START_LINE,
                                "panic: detected disallowed v2 WAL for stage"));

        assertEquals(RecoveryAdvice.NOT_RECOMMENDED, cause(diagnosis).recovery());
        assertInOrder(steps(diagnosis), "Reinstall the previous", "etcd-agentctl start");
        assertFalse(steps(diagnosis).matches("(?s).*(etcdutl|recover).*"));
    }

    @Test
    void diagnose_stoppedUnit_saysWhy() {
        UnitState inactive = ClusterFixture.unit(UnitState.ActiveState.INACTIVE, Optional.empty());
        List<DiagnosisId> stopped = List.of(DiagnosisId.STOPPED);

        DiagnosisReport byHand = assertFindings(stopped, EvidenceFixture.down(3, inactive));
        DiagnosisReport disabled =
                assertFindings(stopped, EvidenceFixture.down(3, inactive).missedStart(OsError.NOT_ENABLED));
        DiagnosisReport enabled =
                assertFindings(stopped, EvidenceFixture.down(3, inactive).missedStart(OsError.NOT_STARTED));

        assertEquals(
                "m1 is down because etcd.service was stopped externally.",
                cause(byHand).message());
        assertEquals(
                "m1 is down because etcd.service is not enabled, and has not run since the boot.",
                cause(disabled).message());
        assertEquals(
                "m1 is down because etcd.service has not been started since the boot.",
                cause(enabled).message());
        assertInOrder(steps(disabled), "systemctl enable", "&& etcd-agentctl start");
        assertFalse((steps(byHand) + steps(enabled)).contains("enable"));
    }

    @Test
    void diagnose_ignoresLinesBeforeRestartOrMemberChange() {
        assertFindings(
                List.of(SETTINGS_REJECTED),
                crashLooping(3, 2)
                        .withLog(
                                CONFIGURING_LINE,
                                LOADING_DATA_LINE,
                                SERVER_START_LINE,
                                ROLLED_BACK_LINE,
                                UNKNOWN_FLAG_LINE));
        assertFindings(
                List.of(SETTINGS_REJECTED),
                crashLooping(3, 2).withPreviousLog(ROLLED_BACK_LINE).withLog(UNKNOWN_FLAG_LINE));
        assertFindings(
                List.of(),
                crashLooping(3, 1)
                        .withPreviousLog(CONFIGURING_LINE, "bind: address already in use")
                        .withLog(CONFIGURING_LINE, LOADING_DATA_LINE));

        String mismatchLine = "request cluster ID mismatch";
        String memberAddedLine = "{\"level\":\"info\",\"msg\":\"added member\"}";
        assertFindings(
                List.of(CLUSTER_ID_MISMATCH),
                healthy()
                        .cluster(cluster -> cluster.unreachable(3, Liveness.ALIVE))
                        .withLog(memberAddedLine, mismatchLine));
        assertFindings(
                List.of(),
                healthy()
                        .cluster(cluster -> cluster.unreachable(3, Liveness.ALIVE))
                        .withLog(mismatchLine, memberAddedLine));
    }

    @Test
    void diagnose_stalePeerErrors_doNotHideQuorumLoss() {
        EvidenceFixture survivor = healthy()
                .cluster(cluster ->
                        cluster.readFails(1).unreachable(2).unreachable(3).alarmsUnavailable())
                .withLog("request cluster ID mismatch", "alarm CORRUPT raised by peer 1", SLOW_LINE);

        assertFindings(List.of(NO_QUORUM), survivor);
        assertFindings(
                List.of(),
                healthy().cluster(cluster -> cluster.unreachable(3)).withLog("remote error: tls: bad certificate"));
    }

    /** By default, etcd 3.4 logs bare messages under systemd. */
    @Test
    void diagnose_bareMessages_detectsStartupStage() {
        String versionLine = "etcd Version: 3.4.23";
        String exitLine = "etcd.service: Failed with result 'exit-code'.";
        assertEquals(
                "unrecognized error",
                cause(assertFindings(
                                List.of(SETTINGS_REJECTED),
                                crashLooping(3, 1).withLog(versionLine, "unrecognized error", exitLine)))
                        .logLine());
        assertFindings(
                List.of(UNKNOWN_ERROR), crashLooping(3, 1).withLog(versionLine, "name = m1", "unrecognized error"));
        assertFindings(
                List.of(CRASHED_LOADING_DATA),
                crashLooping(3, 2).withLog(versionLine, "name = m1", "panic: unrecognized error"));
        assertFindings(
                List.of(UNKNOWN_ERROR),
                crashLooping(3, 1)
                        .withLog(
                                Collections.nCopies(50, "the end of a long log").toArray(String[]::new)));
        assertFindings(
                List.of(),
                healthy()
                        .cluster(cluster -> cluster.unreachable(3, Liveness.ALIVE))
                        .withLog("request cluster ID mismatch", "removed member 7 from cluster 8"));
    }

    @Test
    void nextSteps_resolveRecoveryBlockersFirst() {
        assertInOrder(
                stepsForLostDisk(cluster -> cluster.alarm(2, "NOSPACE")),
                "ETCDCTL_ENDPOINTS=",
                "etcdctl member remove " + ClusterFixture.id(1).hex());
        assertInOrder(
                stepsForLostDisk(cluster -> cluster.alarm(0, "CORRUPT")), "hashkv", "alarm disarm", "ctl recover");
        assertInOrder(
                stepsForLostDisk(cluster -> cluster.unstarted(4, true)),
                "etcd-agentctl remove " + ClusterFixture.id(4).hex());
    }

    @Test
    void nextSteps_lostDiskAndRollback_avoidDeadlock() {
        assertTrue(stepsForLostDisk(cluster -> cluster.rolledBack(3)).contains("etcd-agentctl accept-rollback"));

        String steps = steps(assertFindings(
                List.of(ROLLED_BACK),
                down(RUNNING_UNIT)
                        .cluster(cluster -> cluster.reachable(1).rolledBack(1).unreachable(3))));
        assertTrue(steps.contains("etcd-agentctl accept-rollback"), steps);
        assertFalse(steps.contains("systemctl stop"), "the quorum depends on this member");
    }

    private static String stepsForLostDisk(Consumer<ClusterFixture> secondProblem) {
        EvidenceFixture fixture = down(EvidenceFixture.STOPPED)
                .disk(diskWithoutData(DirectoryState.EMPTY))
                .cluster(secondProblem);
        return NextStep.join(cause(EvidenceFixture.diagnose(fixture.evidence())).next());
    }

    private static void assertInOrder(String text, String... parts) {
        int index = 0;
        for (String part : parts) {
            index = text.indexOf(part, index);
            assertTrue(index >= 0, () -> part + " is missing or out of order in: " + text);
        }
    }

    @Test
    void diagnose_panicWithMissingOrWrongData_isNotRollback() {
        EvidenceFixture emptyDisk =
                crashLooping(3, 2).disk(diskWithoutData(DirectoryState.EMPTY)).withLog(ROLLED_BACK_LINE);
        assertFindings(List.of(WIPED), emptyDisk);

        String mismatchLine = "2026-11-27 00:57:49.172878 E | rafthttp: streaming request ignored (ID mismatch got"
                + " e60c2dacf6237ebd want 49518cbdcf640e60)";
        assertFindings(
                List.of(MEMBER_ID_MISMATCH),
                RecoveryAdvice.OPERATOR_DECISION,
                crashLooping(3, 2).withLog(mismatchLine, ROLLED_BACK_LINE));
    }

    @Test
    void diagnose_unknownDiskState_requiresOperatorDecision() {
        EvidenceFixture unknownDisk = crashLooping(3, 2).diskUnknown().withLog(ROLLED_BACK_LINE);

        Reason cause = assertFindings(List.of(ROLLED_BACK), RecoveryAdvice.OPERATOR_DECISION, unknownDisk);

        assertTrue(cause.details().toString().contains("Unconfirmed: "), cause::toString);
    }

    @Test
    void diagnose_removal_requiresQuorumConfirmation() {
        assertRecoverable(
                List.of(REMOVED),
                crashLooping(3, 0).cluster(cluster -> cluster.removed(1)).withLog(REMOVED_LINE));
        assertRecoverable(List.of(REMOVED), crashLooping(3, 0).cluster(cluster -> cluster.removed(1)));
        assertFindings(
                List.of(), crashLooping(3, 0).withLog(REMOVED_LINE, "{\"level\":\"info\",\"msg\":\"removed member\"}"));
        assertFindings(List.of(), crashLooping(3, 0).withLog(REMOVED_LINE));
        assertFindings(
                List.of(REMOVED),
                RecoveryAdvice.OPERATOR_DECISION,
                crashLooping(3, 0)
                        .cluster(cluster -> cluster.removed(1).listAge(Duration.ofMinutes(5)))
                        .withLog(REMOVED_LINE));
    }

    @Test
    void diagnose_removedMember_requiresOperatorDecisionIfWritesMayBeLost() {
        EvidenceFixture removed = crashLooping(3, 0).cluster(cluster -> cluster.removed(1));

        assertFindings(
                List.of(REMOVED), RecoveryAdvice.OPERATOR_DECISION, removed.uniqueWrites(UniqueWrites.Level.POSSIBLE));
        assertRecoverable(List.of(REMOVED), removed.uniqueWrites(UniqueWrites.Level.NONE));
    }

    /** A removed member exits with status 0, so its unit looks stopped unless systemd restarts it. */
    @Test
    void diagnose_removedMember_isNotReportedAsStopped() {
        assertFindings(
                List.of(REMOVED),
                down(EvidenceFixture.STOPPED)
                        .cluster(cluster -> cluster.removed(1))
                        .withLog(REMOVED_LINE));
    }

    @Test
    void diagnose_alreadyBootstrapped_recommendsRecovery() {
        assertRecoverable(
                List.of(WIPED),
                crashLooping(3, 1)
                        .disk(diskWithoutData(DirectoryState.NOT_EMPTY))
                        .withLog(BOOTSTRAPPED_LINE));
        // The volume has been mounted since the line was logged.
        assertFindings(List.of(CHANGED_SINCE_EXIT), crashLooping(3, 1).withLog(BOOTSTRAPPED_LINE));
    }

    @Test
    void nextSteps_noQuorum_suggestOtherMembersBeforeRebuild() {
        DiagnosisReport diagnosis = assertFindings(
                List.of(ROLLED_BACK, NO_QUORUM),
                crashLooping(3, 2)
                        .cluster(cluster -> cluster.unreachable(2).readFails(3).listAge(RepairPlanner.MIN_OUTAGE))
                        .walEndingAt(ROLLED_BACK_INDEX)
                        .withLog(ROLLED_BACK_LINE));

        assertInOrder(
                cause(diagnosis).next().toString(),
                "Bring back m2",
                "etcd-agentctl health",
                "etcd-agentctl rebuild --dry-run");
    }

    @Test
    void nextSteps_singleMember_suggestBackupRestore() {
        Reason cause = cause(assertFindings(
                List.of(ROLLED_BACK, NO_QUORUM),
                crashLooping(1, 2).walEndingAt(ROLLED_BACK_INDEX).withLog(ROLLED_BACK_LINE)));

        assertTrue(cause.next().toString().contains("etcd-agentctl restore "), cause::toString);
    }

    @Test
    void diagnose_quorumLoss_needsNoLogLine() {
        DiagnosisReport diagnosis = assertFindings(
                List.of(NO_QUORUM),
                healthy().cluster(cluster -> cluster.readFails(1).unreachable(2).unreachable(3)));

        assertTrue(cause(diagnosis).details().toString().contains("m2 is down"), diagnosis::toString);
        assertFalse(diagnosis.healthy());
    }

    @Test
    void diagnose_unitDown_reportsUnitState() {
        assertFindings(
                List.of(STOPPED_FOR_MAINTENANCE),
                RecoveryAdvice.NOT_RECOMMENDED,
                down(EvidenceFixture.STOPPED).stoppedForMaintenance());
        assertFindings(List.of(STOPPED), down(EvidenceFixture.STOPPED));
        assertFindings(List.of(KILLED), down(failed("signal", 9)));
        assertFindings(List.of(KILLED), down(failed("oom-kill", 9)));
        assertFindings(List.of(), down(failed("signal", 6)));
        assertFindings(List.of(START_TIMED_OUT), down(failed("timeout", 0)));
        assertFindings(List.of(START_LIMIT), down(failed("start-limit-hit", 1)));
        assertFindings(List.of(UNIT_MASKED), down(EvidenceFixture.STOPPED).unitError(UnitException.Kind.MASKED));
        assertFindings(List.of(UNIT_UNUSABLE), down(EvidenceFixture.STOPPED).unitError(UnitException.Kind.NOT_FOUND));
        assertFindings(List.of(UNIT_UNUSABLE), down(EvidenceFixture.STOPPED).unitError(UnitException.Kind.LOAD_FAILED));
        assertFindings(List.of(), down(EvidenceFixture.STOPPED).unitError(UnitException.Kind.OTHER));
    }

    @Test
    void diagnose_alarm_isReportedOnlyWhileActive() {
        String line = "2026-11-27 00:59:40.457281 W | etcdserver: alarm NOSPACE raised by peer 4e91fe4fadad35e";

        assertFindings(List.of(NO_SPACE), healthy().cluster(cluster -> cluster.alarm(2, "NOSPACE")));
        assertFindings(
                List.of(NO_SPACE),
                healthy().cluster(ClusterFixture::alarmsUnavailable).withLog(line));
        assertFindings(List.of(), healthy().withLog(line));
        Reason corruptAlarm =
                cause(assertFindings(List.of(CORRUPT), healthy().cluster(cluster -> cluster.alarm(0, "CORRUPT"))));
        assertTrue(corruptAlarm.details().toString().contains("does not report which member"), corruptAlarm::toString);
    }

    @Test
    void diagnose_otherClusterAtEndpoint_isReported() {
        EvidenceFixture strayMember =
                healthy().cluster(cluster -> cluster.servedBy(ClusterFixture.id(9), new ClusterId(5)));
        assertTrue(steps(assertFindings(List.of(STRAY_MEMBER), strayMember)).contains("etcd-agentctl join"));

        // If the recorded cluster has no quorum, the local data may be the only usable copy.
        DiagnosisReport diagnosis = EvidenceFixture.diagnose(
                strayMember.cluster(FailureMatcherTest::loseQuorum).evidence());
        assertEquals(CLUSTER_ID_MISMATCH.wireName(), cause(diagnosis).id());
    }

    @Test
    void diagnose_expiredCertificate_needsNoLogLine() {
        assertFindings(List.of(CERTIFICATE_EXPIRED), healthy().certificate(EvidenceFixture.NOW.minusSeconds(1)));
        assertFindings(List.of(), healthy().certificate(EvidenceFixture.NOW.plusSeconds(9)));
    }

    @Test
    void diagnose_rollbackOfRunningMember_isReported() {
        Reason cause = assertRecoverable(List.of(ROLLED_BACK), healthy().cluster(cluster -> cluster.rolledBack(1)));

        assertNull(cause.logLine());
        assertTrue(cause.details().contains("m1 was rolled back."), cause::toString);
        // Another member's rollback is reported by its own agent.
        assertFindings(List.of(), healthy().cluster(cluster -> cluster.rolledBack(2)));
    }

    @Test
    void diagnose_implausibleClaim_doesNotHideRealRollback() {
        assertRecoverable(
                List.of(ROLLED_BACK),
                crashLooping(3, 2)
                        .cluster(cluster -> cluster.rollbackClaimed(1, Long.MAX_VALUE))
                        .walEndingAt(ROLLED_BACK_INDEX)
                        .withLog(ROLLED_BACK_LINE));
    }

    @Test
    void diagnose_unreadableWal_isNotRollback() {
        assertFindings(List.of(), crashLooping(3, 1).highWaterMark(7, 900));
        assertFindings(List.of(DATA_UNREADABLE), crashLooping(3, 1).disk(diskWithoutData(DirectoryState.UNREADABLE)));
    }

    @Test
    void diagnose_fullDisk_doesNotRecommendRecovery() {
        assertFindings(
                List.of(DISK_FULL),
                RecoveryAdvice.NOT_RECOMMENDED,
                crashLooping(3, 1)
                        .disk(disk(DirectoryState.NOT_EMPTY, 3, OptionalLong.of(100), 1_000_000))
                        .withLog("etcdserver: write /var/lib/etcd/member/snap/db: no space left on device"));
    }

    @Test
    void diagnose_unknownCause_includesLogTail() {
        String[] lines = IntStream.rangeClosed(1, 30)
                .mapToObj(number -> "2026-11-27 01:00:00.000000 I | line " + number)
                .toArray(String[]::new);

        DiagnosisReport diagnosis = assertFindings(List.of(), crashLooping(3, 1).withLog(lines));

        assertFalse(diagnosis.healthy());
        assertEquals(20, diagnosis.logTail().size());
        assertTrue(diagnosis.logTail().get(19).endsWith("line 30"));
        assertTrue(diagnosis.summary().contains("etcd.service is activating (auto-restart)"), diagnosis.summary());
    }

    @Test
    void diagnose_unstartedMember_isReported() {
        assertFindings(List.of(MEMBER_NOT_STARTED), healthy().cluster(cluster -> cluster.unstarted(4, false)));
    }

    @Test
    void diagnose_hostileLogLine_isSanitizedAndTruncated() {
        String hostileLine = "\u001b[2J\u202e\ud83d\ude00" + "x".repeat(800) + ROLLED_BACK_LINE + "y".repeat(800);

        DiagnosisReport diagnosis =
                assertFindings(List.of(ROLLED_BACK), crashLooping(3, 2).withLog(hostileLine));

        String quotedLine = Objects.requireNonNull(cause(diagnosis).logLine());
        assertTrue(quotedLine.contains("tocommit(16152654) is out of range [lastIndex(16061986)]"), quotedLine);
        assertTrue(quotedLine.length() < 500, quotedLine);
        String lastLine = diagnosis.logTail().get(0);
        assertTrue(lastLine.startsWith("?[2J??xxx"), lastLine);
        assertTrue(lastLine.length() < 500, lastLine);
    }

    private static EvidenceFixture healthy() {
        return EvidenceFixture.of(3);
    }

    private static EvidenceFixture down(UnitState unit) {
        return EvidenceFixture.down(3, unit);
    }

    private static UnitState failed(String result, int status) {
        return unit(ActiveState.FAILED, "failed", result, status, 0);
    }

    private static Reason cause(DiagnosisReport diagnosis) {
        return diagnosis.reasons().get(0);
    }

    /** Asserts the exact findings, most severe first. */
    private static DiagnosisReport assertFindings(List<DiagnosisId> ids, EvidenceFixture fixture) {
        DiagnosisReport diagnosis = EvidenceFixture.diagnose(fixture.evidence());
        assertEquals(
                wireNames(ids), diagnosis.reasons().stream().map(Reason::id).toList(), diagnosis::toString);
        return diagnosis;
    }

    private static Reason assertFindings(List<DiagnosisId> ids, RecoveryAdvice recovery, EvidenceFixture fixture) {
        Reason cause = cause(assertFindings(ids, fixture));
        assertEquals(recovery, cause.recovery(), cause::toString);
        return cause;
    }

    private static Reason assertRecoverable(List<DiagnosisId> ids, EvidenceFixture fixture) {
        return assertFindings(ids, RecoveryAdvice.RECOMMENDED, fixture);
    }

    private static List<String> wireNames(List<DiagnosisId> ids) {
        return ids.stream().map(DiagnosisId::wireName).toList();
    }
}
