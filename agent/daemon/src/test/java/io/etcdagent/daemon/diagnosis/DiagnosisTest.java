package io.etcdagent.daemon.diagnosis;

import static io.etcdagent.daemon.diagnosis.EvidenceFixture.crashLooping;
import static io.etcdagent.daemon.diagnosis.EvidenceFixture.disk;
import static io.etcdagent.daemon.diagnosis.EvidenceFixture.diskWithoutData;
import static io.etcdagent.daemon.diagnosis.EvidenceFixture.unit;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.Liveness;
import io.etcdagent.daemon.cluster.RollbackDetector;
import io.etcdagent.daemon.diagnosis.DiskEvidence.DirectoryState;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.TlsFailure;
import io.etcdagent.daemon.preflight.PreflightFinding;
import io.etcdagent.daemon.preflight.PreflightReport;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.unit.UnitException;
import io.etcdagent.daemon.unit.UnitState;
import io.etcdagent.daemon.unit.UnitState.ActiveState;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.DiagnosisReport.FindingView;
import io.etcdagent.protocol.DiagnosisReport.RecoveryAdvice;
import io.etcdagent.protocol.DiagnosisReport.RuledOutView;
import java.time.Duration;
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

/** What the diagnosis concludes from the log and from what was seen of the unit, the disk and the cluster. */
final class DiagnosisTest {

    private static final String ROLLED_BACK = "panic: tocommit(16152654) is out of range [lastIndex(16061986)]. Was the"
            + " raft log corrupted, truncated, or lost?";
    private static final String WIPED =
            "panic: tocommit(61) is out of range [lastIndex(0)]. Was the raft log corrupted, truncated, or lost?";
    private static final String REMOVED =
            "2026-11-27 01:00:00.000000 E | etcdserver: the member has been permanently removed from the cluster";
    private static final String BOOTSTRAPPED = "{\"level\":\"fatal\",\"msg\":\"discovery failed\",\"error\":\"member"
            + " 564a16b01590ef68 has already been bootstrapped\"}";
    private static final String SLOW =
            "{\"level\":\"warn\",\"msg\":\"apply request took too long\",\"took\":\"231ms\"}";
    private static final String TIMED_OUT =
            "2026-11-27 01:00:00.000000 E | etcdserver: publish error: etcdserver: request timed out";
    private static final String UNKNOWN_FLAG = "flag provided but not defined: -enable-v2";
    private static final String CONFIGURING_LINE = "{\"level\":\"info\",\"msg\":\"configuring peer listeners\"}";
    private static final String LOADING_DATA_LINE = "{\"level\":\"info\",\"msg\":\"starting an etcd server\"}";
    private static final String SERVER_START_LINE = "{\"level\":\"info\",\"msg\":\"starting etcd server\"}";
    private static final UnitState RUNNING =
            new UnitState(ActiveState.ACTIVE, "running", Optional.of("run"), Optional.empty(), 7, "success", 0, 0);
    private static final UnitState STOPPED = unit(ActiveState.INACTIVE, "dead", "success", 0, 0);

    @Test
    void diagnose_healthyMember_findsNothing() {
        DiagnosisReport diagnosis = assertFindings("", cluster().logged("all is well"));

        assertTrue(diagnosis.healthy());
        assertEquals(List.of(), diagnosis.ruledOut());
        assertEquals("m1", diagnosis.memberName());
        assertEquals("8000000000000001", diagnosis.memberId());
        assertEquals("host1", diagnosis.host());
    }

    @Test
    void diagnose_replacedCa_isNotQuorumLoss() {
        assertFindings(
                "ca-not-reloaded",
                cluster()
                        .cluster(sample -> IntStream.rangeClosed(1, 3)
                                .forEach(member -> sample.tlsFails(member, TlsFailure.STALE_CA))));
    }

    @Test
    void diagnose_lostWrites_suggestsAcceptCommand() {
        FindingView cause = cause(assertFindings(
                "lost-writes", cluster().cluster(sample -> sample.rolledBack(1).lostWrites("Writes were lost."))));

        assertTrue(cause.nextSteps().get(0).contains(RollbackDetector.ACCEPT_COMMAND), cause::toString);
    }

    @Test
    void diagnose_rollbackPanic_recommendsRecovery() {
        FindingView cause = assertRecoverable(
                "rolled-back slow-disk", crashLooping(3, 2).logged(SLOW, ROLLED_BACK, "goroutine 1 [running]:"));

        assertEquals(ROLLED_BACK, cause.evidence());
        assertTrue(cause.diagnosis().contains("m1 (8000000000000001)"), cause.diagnosis());
        assertTrue(cause.nextSteps().toString().contains("etcd-agentctl recover"), cause::toString);
        assertTrue(cause.avoid().contains("--force-new-cluster"), cause.avoid());
    }

    /** etcd itself has not logged a single line. */
    @Test
    void diagnose_unitSetupFailure_namesSetting() {
        FindingView cause = cause(assertFindings("unit-setup-failed", crashLooping(3, 200)));

        String reasons = cause.reasons().toString();
        assertTrue(
                reasons.matches(".*WorkingDirectory= of etcd.service.*install -d -o USER /var/lib/etcd-data.*"),
                reasons);
        assertFindings("unit-setup-failed", crashLooping(3, 238));
    }

    @Test
    void diagnose_unknownPanic_isOnlyAFallback() {
        String panic = "panic: a reason that nobody has written down";
        EvidenceFixture unknown = crashLooping(3, 2)
                .logged(
                        panic,
                        "",
                        "goroutine 1 [running]:",
                        "go.etcd.io/etcd/embed.StartEtcd(0xc000234000)",
                        "go.etcd.io/etcd/embed/etcd.go:217 +0xdd8",
                        "main.main()",
                        "\tgo.etcd.io/etcd/main.go:28 +0x17");

        assertEquals(List.of(panic), assertFindings("unknown-error", unknown).logTail());
        assertFindings(
                "port-in-use",
                crashLooping(3, 1).logged("listen tcp 10.0.0.1:2380: bind: address already in use", panic));
    }

    @Test
    void diagnose_healthyMember_rulesOutOldLogLines() {
        DiagnosisReport diagnosis = assertFindings("", cluster().logged(ROLLED_BACK, SLOW, BOOTSTRAPPED, TIMED_OUT));

        assertTrue(diagnosis.healthy());
        assertRuledOut("wiped rolled-back no-quorum slow-disk", "is healthy now", diagnosis);
    }

    @Test
    void diagnose_autoRestart_usesPreviousInvocation() {
        assertFindings("rolled-back", crashLooping(3, 2).logged("starting").loggedBefore(ROLLED_BACK));
    }

    @Test
    void diagnose_emptyWal_isWipedOnlyWithoutSnapshot() {
        DiskEvidence freshWal = disk(DirectoryState.NOT_EMPTY, 1, OptionalLong.empty(), 50_000_000_000L);
        assertRecoverable("wiped", crashLooping(3, 2).disk(freshWal).logged(WIPED));

        DiagnosisReport contradicted =
                assertFindings("unknown-error", crashLooping(3, 2).logged(WIPED));
        assertRuledOut("wiped", "snapshot at index 100", contradicted);
        assertFalse(contradicted.healthy());
    }

    @ParameterizedTest
    @EnumSource(names = {"EMPTY", "MISSING"})
    void diagnose_knownMemberWithoutData_isWiped(DirectoryState state) {
        FindingView cause = assertRecoverable("wiped", crashLooping(3, 1).disk(diskWithoutData(state)));

        assertTrue(cause.nextSteps().get(0).contains("findmnt --target /var/lib/etcd"));
    }

    @ParameterizedTest
    @EnumSource(names = {"EMPTY", "MISSING", "NOT_EMPTY"})
    void diagnose_wipedMember_neverSuggestsStart(DirectoryState state) {
        for (boolean quorum : List.of(true, false)) {
            for (EvidenceFixture fixture : List.of(
                    down(STOPPED),
                    down(STOPPED).stoppedForMaintenance(),
                    down(failed("signal", 9)),
                    down(failed("timeout", 0)),
                    down(failed("start-limit-hit", 1)),
                    down(failed("exit-code", 200)),
                    crashLooping(3, 1).logged(BOOTSTRAPPED),
                    crashLooping(3, 2).logged(UNKNOWN_FLAG))) {
                if (!quorum) {
                    fixture.cluster(DiagnosisTest::loseQuorum);
                }
                DiagnosisReport diagnosis =
                        Diagnosis.of(fixture.disk(diskWithoutData(state)).evidence());

                assertEquals("wiped", cause(diagnosis).id(), diagnosis::toString);
                assertEquals(RecoveryAdvice.RECOMMENDED, cause(diagnosis).recovery());
                assertFalse(steps(diagnosis).matches("(?s).*ctl start.*"), diagnosis::toString);
                assertEquals(!quorum, steps(diagnosis).contains("etcd-agentctl rebuild"), diagnosis::toString);
            }
        }
    }

    @Test
    void diagnose_unknownHostWithoutData_omitsAgentStart() {
        EvidenceFixture unknown = down(STOPPED)
                .disk(diskWithoutData(DirectoryState.EMPTY))
                .cluster(cluster -> cluster.noMemberList().local(Optional.empty()));

        assertFalse(steps(assertFindings("stopped", unknown)).contains("etcd-agentctl start"));
        assertTrue(steps(assertFindings("stopped", down(STOPPED))).contains("etcd-agentctl start"));
    }

    @Test
    void diagnose_agentRetryingStart_omitsStart() {
        assertFalse(steps(assertFindings(
                        "settings-rejected", crashLooping(3, 2).restarting().logged(UNKNOWN_FLAG)))
                .contains("etcd-agentctl start"));
    }

    private static void loseQuorum(ClusterFixture cluster) {
        cluster.unreachable(2).readFails(3).listAge(Duration.ofSeconds(9));
    }

    private static String steps(DiagnosisReport diagnosis) {
        return diagnosis.findings().stream()
                .flatMap(finding -> finding.nextSteps().stream())
                .collect(Collectors.joining("\n"));
    }

    @Test
    void diagnose_unreachableMembers_doNotProveQuorumLoss() {
        for (Liveness liveness : List.of(Liveness.ALIVE, Liveness.UNKNOWN)) {
            assertFindings(
                    "quorum-unknown",
                    cluster()
                            .logged(TIMED_OUT)
                            .cluster(cluster -> cluster.unreachable(1, liveness)
                                    .unreachable(2, liveness)
                                    .unreachable(3)));
        }
        // A refused login: they return their status, with a leader, but no key.
        assertFindings(
                "quorum-unknown",
                cluster().cluster(cluster -> cluster.readFails(1).readFails(2).readFails(3)));
        assertFindings(
                "no-quorum",
                cluster()
                        .cluster(cluster -> cluster.readFails(1)
                                .reportsLeader(1, MemberId.NONE)
                                .unreachable(2, Liveness.UNKNOWN)
                                .unreachable(3, Liveness.UNKNOWN)));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                UNKNOWN_FLAG,
                "/bin/bash: line 1: /usr/local/bin/etcd: No such file or directory",
                "2026-12-25 20:56:39.089448 I | etcdmain: etcd Version: 3.4.23\n2026-12-25 20:56:39.089841 C | etcdmain: new words",
                CONFIGURING_LINE + "\n{\"level\":\"fatal\",\"msg\":\"new words\"}",
                CONFIGURING_LINE + "\npanic: new words"
            })
    void diagnose_exitBeforeDataOpened_isSettingsRejected(String log) {
        String[] lines = log.split("\n", -1);

        FindingView cause = assertFindings(
                "settings-rejected",
                RecoveryAdvice.NOT_RECOMMENDED,
                crashLooping(3, 1).logged(lines));

        assertEquals(lines[lines.length - 1], cause.evidence());
    }

    @Test
    void diagnose_unknownCrash_dependsOnStartupStage() {
        assertFindings(
                "crashed-loading-data",
                RecoveryAdvice.OPERATOR_DECISION,
                crashLooping(3, 2).logged(CONFIGURING_LINE, LOADING_DATA_LINE, "panic: new words"));
        assertFindings(
                "unknown-error",
                crashLooping(3, 2).logged(CONFIGURING_LINE, LOADING_DATA_LINE, SERVER_START_LINE, "panic: new words"));
        assertFindings("unknown-error", crashLooping(3, 1).logged("{\"level\":\"fatal\",\"msg\":\"new words\"}"));
    }

    @Test
    void diagnose_badSettingAndLostDisk_reportsBoth() {
        assertFindings(
                "wiped settings-rejected",
                crashLooping(3, 2).disk(diskWithoutData(DirectoryState.EMPTY)).logged(UNKNOWN_FLAG));
    }

    @Test
    void diagnose_uncreatableDataDirectory_omitsChown() {
        String line =
                "2026-12-25 20:56:39.089841 C | etcdmain: cannot access data directory: mkdir m1.etcd: permission denied";
        EvidenceFixture fixture = crashLooping(3, 1)
                .disk(diskWithoutData(DirectoryState.MISSING))
                .logged(CONFIGURING_LINE, LOADING_DATA_LINE, line);
        assertFindings("wiped data-dir-missing", fixture);

        DiagnosisReport diagnosis = assertFindings("data-dir-not-set", fixture.setting("data-dir", ""));

        assertEquals(
                diagnosis,
                NextStartDiagnosis.merge(
                        diagnosis,
                        PreflightReport.of(
                                new PreflightFinding(PreflightFinding.Kind.NO_DATA, "No data.", "Recover it"))));
        assertTrue(steps(diagnosis).contains("ETCD_DATA_DIR"));
        assertFalse(steps(diagnosis).matches("(?s).*(chown|ctl start).*"));
    }

    @Test
    void diagnose_v2Data_suggestsAbortingRollout() {
        DiagnosisReport diagnosis = assertFindings(
                "v2-leftovers",
                crashLooping(3, 2)
                        .logged(
                                CONFIGURING_LINE,
                                LOADING_DATA_LINE,
                                SERVER_START_LINE,
                                "panic: detected disallowed v2 WAL for stage"));

        assertEquals(RecoveryAdvice.NOT_RECOMMENDED, cause(diagnosis).recovery());
        assertInOrder(steps(diagnosis), "etcd-agentctl rollout abort", "etcd-agentctl start");
        assertFalse(steps(diagnosis).matches("(?s).*(etcdutl|recover).*"));
    }

    @Test
    void diagnose_ignoresLinesBeforeRestartOrMemberChange() {
        assertFindings(
                "settings-rejected",
                crashLooping(3, 2)
                        .logged(CONFIGURING_LINE, LOADING_DATA_LINE, SERVER_START_LINE, ROLLED_BACK, UNKNOWN_FLAG));
        assertFindings(
                "settings-rejected",
                crashLooping(3, 2).loggedBefore(ROLLED_BACK).logged(UNKNOWN_FLAG));
        assertFindings(
                "",
                crashLooping(3, 1)
                        .loggedBefore(CONFIGURING_LINE, "bind: address already in use")
                        .logged(CONFIGURING_LINE, LOADING_DATA_LINE));

        String mismatch = "request cluster ID mismatch";
        String added = "{\"level\":\"info\",\"msg\":\"added member\"}";
        assertFindings(
                "cluster-id-mismatch",
                cluster()
                        .cluster(cluster -> cluster.unreachable(3, Liveness.ALIVE))
                        .logged(added, mismatch));
        assertFindings(
                "",
                cluster()
                        .cluster(cluster -> cluster.unreachable(3, Liveness.ALIVE))
                        .logged(mismatch, added));
    }

    @Test
    void diagnose_stalePeerErrors_doNotHideQuorumLoss() {
        EvidenceFixture survivor = cluster()
                .cluster(cluster ->
                        cluster.readFails(1).unreachable(2).unreachable(3).alarmsUnavailable())
                .logged("request cluster ID mismatch", "alarm CORRUPT raised by peer 1", SLOW);

        assertFindings("no-quorum", survivor);
        assertFindings(
                "", cluster().cluster(cluster -> cluster.unreachable(3)).logged("remote error: tls: bad certificate"));
    }

    /** That is how 3.4 logs under systemd by default. */
    @Test
    void diagnose_bareMessages_detectsStartupStage() {
        String versionLine = "etcd Version: 3.4.23";
        String exited = "etcd.service: Failed with result 'exit-code'.";
        assertEquals(
                "new words",
                cause(assertFindings("settings-rejected", crashLooping(3, 1).logged(versionLine, "new words", exited)))
                        .evidence());
        assertFindings("unknown-error", crashLooping(3, 1).logged(versionLine, "name = m1", "new words"));
        assertFindings("crashed-loading-data", crashLooping(3, 2).logged(versionLine, "name = m1", "panic: new words"));
        assertFindings(
                "unknown-error",
                crashLooping(3, 1)
                        .logged(Collections.nCopies(50, "the end of a long log").toArray(String[]::new)));
        assertFindings(
                "",
                cluster()
                        .cluster(cluster -> cluster.unreachable(3, Liveness.ALIVE))
                        .logged("request cluster ID mismatch", "removed member 7 from cluster 8"));
    }

    @Test
    void nextSteps_resolveRecoveryBlockersFirst() {
        String remove = "etcdctl member remove ";
        assertInOrder(
                stepsForLostDisk(cluster -> cluster.alarm(2, "NOSPACE")),
                remove + ClusterFixture.id(1).hex(),
                "alarms clear",
                "ctl recover");
        assertInOrder(
                stepsForLostDisk(cluster -> cluster.alarm(0, "CORRUPT")), "hashkv", "alarm disarm", "ctl recover");
        assertInOrder(
                stepsForLostDisk(cluster -> cluster.unstarted(4, true)),
                "ETCDCTL_ENDPOINTS=",
                remove + ClusterFixture.id(4).hex(),
                "ctl recover");
    }

    @Test
    void nextSteps_lostDiskAndRollback_avoidDeadlock() {
        assertTrue(stepsForLostDisk(cluster -> cluster.rolledBack(3)).contains(RollbackDetector.ACCEPT_COMMAND));

        String steps = steps(assertFindings(
                "rolled-back",
                down(RUNNING)
                        .cluster(cluster -> cluster.reachable(1).rolledBack(1).unreachable(3))));
        assertTrue(steps.contains(RollbackDetector.ACCEPT_COMMAND), steps);
        assertFalse(steps.contains("systemctl stop"), "the quorum depends on this member");
    }

    private static String stepsForLostDisk(Consumer<ClusterFixture> secondProblem) {
        EvidenceFixture fixture =
                down(STOPPED).disk(diskWithoutData(DirectoryState.EMPTY)).cluster(secondProblem);
        return String.join("\n", cause(Diagnosis.of(fixture.evidence())).nextSteps());
    }

    private static void assertInOrder(String text, String... parts) {
        int index = 0;
        for (String part : parts) {
            index = text.indexOf(part, index);
            assertTrue(index >= 0, () -> part + " is missing or too early in: " + text);
        }
    }

    @Test
    void diagnose_panicWithMissingOrWrongData_isNotRollback() {
        EvidenceFixture emptyDisk =
                crashLooping(3, 2).disk(diskWithoutData(DirectoryState.EMPTY)).logged(ROLLED_BACK);
        assertRuledOut("rolled-back", "is empty", assertFindings("wiped", emptyDisk));

        String mismatch = "2026-11-27 00:57:49.172878 E | rafthttp: streaming request ignored (ID mismatch got"
                + " e60c2dacf6237ebd want 49518cbdcf640e60)";
        assertFindings(
                "member-id-mismatch",
                RecoveryAdvice.OPERATOR_DECISION,
                crashLooping(3, 2).logged(mismatch, ROLLED_BACK));
    }

    @Test
    void diagnose_unknownDiskState_requiresOperatorDecision() {
        EvidenceFixture unknownDisk = crashLooping(3, 2).diskUnknown().logged(ROLLED_BACK);

        FindingView cause = assertFindings("rolled-back", RecoveryAdvice.OPERATOR_DECISION, unknownDisk);

        assertTrue(cause.reasons().toString().contains("Not known: "), cause::toString);
    }

    @Test
    void diagnose_removal_requiresQuorumConfirmation() {
        assertRecoverable(
                "removed",
                crashLooping(3, 0).cluster(cluster -> cluster.removed(1)).logged(REMOVED));
        assertRecoverable("removed", crashLooping(3, 0).cluster(cluster -> cluster.removed(1)));
        assertRuledOut(
                "removed",
                "is on the member list",
                assertFindings(
                        "", crashLooping(3, 0).logged(REMOVED, "{\"level\":\"info\",\"msg\":\"removed member\"}")));
        assertRuledOut(
                "removed",
                "is on the member list",
                assertFindings("", crashLooping(3, 0).logged(REMOVED)));
        assertFindings(
                "removed",
                RecoveryAdvice.OPERATOR_DECISION,
                crashLooping(3, 0)
                        .cluster(cluster -> cluster.removed(1).listAge(Duration.ofMinutes(5)))
                        .logged(REMOVED));
    }

    /** etcd exits with status 0. If nobody starts it again, the unit looks as if it had been stopped. */
    @Test
    void diagnose_removedMember_isNotReportedAsStopped() {
        assertFindings(
                "removed", down(STOPPED).cluster(cluster -> cluster.removed(1)).logged(REMOVED));
    }

    @Test
    void diagnose_alreadyBootstrapped_recommendsRecovery() {
        assertRecoverable(
                "wiped",
                crashLooping(3, 1)
                        .disk(diskWithoutData(DirectoryState.NOT_EMPTY))
                        .logged(BOOTSTRAPPED));
        // Its volume has been mounted since.
        assertRuledOut(
                "wiped",
                "snapshot at index 100",
                Diagnosis.of(crashLooping(3, 1).logged(BOOTSTRAPPED).evidence()));
    }

    @Test
    void nextSteps_noQuorum_suggestRebuildBeforeRecover() {
        DiagnosisReport diagnosis = assertFindings(
                "rolled-back no-quorum",
                crashLooping(3, 2)
                        .cluster(cluster -> cluster.unreachable(2).readFails(3))
                        .logged(ROLLED_BACK));

        assertInOrder(
                cause(diagnosis).nextSteps().toString(), "etcd-agentctl rebuild --dry-run", "etcd-agentctl recover");
    }

    @Test
    void nextSteps_singleMember_suggestBackupRestore() {
        FindingView cause =
                cause(assertFindings("rolled-back no-quorum", crashLooping(1, 2).logged(ROLLED_BACK)));

        assertTrue(cause.nextSteps().toString().contains("etcd-agentctl rebuild --backup"), cause::toString);
    }

    @Test
    void diagnose_quorumLoss_needsNoLogLine() {
        DiagnosisReport diagnosis = assertFindings(
                "no-quorum",
                cluster().cluster(cluster -> cluster.readFails(1).unreachable(2).unreachable(3)));

        assertTrue(
                cause(diagnosis).reasons().toString().contains("m2 (8000000000000002) is down"), diagnosis::toString);
        assertFalse(diagnosis.healthy());
    }

    @Test
    void diagnose_unitDown_reportsUnitState() {
        assertFindings(
                "stopped-for-maintenance",
                RecoveryAdvice.NOT_RECOMMENDED,
                down(STOPPED).stoppedForMaintenance());
        assertFindings("stopped", down(STOPPED));
        assertFindings("killed", down(failed("signal", 9)));
        assertFindings("killed", down(failed("oom-kill", 9)));
        assertFindings("", down(failed("signal", 6)));
        assertFindings("start-timed-out", down(failed("timeout", 0)));
        assertFindings("start-limit", down(failed("start-limit-hit", 1)));
        assertFindings("unit-masked", down(STOPPED).unitError(UnitException.Kind.MASKED));
        assertFindings("unit-unusable", down(STOPPED).unitError(UnitException.Kind.NOT_FOUND));
        assertFindings("unit-unusable", down(STOPPED).unitError(UnitException.Kind.LOAD_FAILED));
        assertFindings("", down(STOPPED).unitError(UnitException.Kind.OTHER));
    }

    @Test
    void diagnose_alarm_isReportedOnlyWhileActive() {
        String line = "2026-11-27 00:59:40.457281 W | etcdserver: alarm NOSPACE raised by peer 4e91fe4fadad35e";

        assertFindings("no-space", cluster().cluster(cluster -> cluster.alarm(2, "NOSPACE")));
        assertFindings(
                "no-space", cluster().cluster(ClusterFixture::alarmsUnavailable).logged(line));
        assertRuledOut(
                "no-space",
                "The alarm NOSPACE is not active now.",
                assertFindings("", cluster().logged(line)));
        FindingView corrupt =
                cause(assertFindings("corrupt", cluster().cluster(cluster -> cluster.alarm(0, "CORRUPT"))));
        assertTrue(corrupt.reasons().toString().contains("does not say which one"), corrupt::toString);
    }

    @Test
    void diagnose_otherClusterAtEndpoint_isReported() {
        EvidenceFixture stray = cluster().cluster(cluster -> cluster.servedBy(ClusterFixture.id(9), new ClusterId(5)));
        assertTrue(steps(assertFindings("stray-member", stray)).contains("recover --override data-unusable"));

        // Without a quorum of the recorded cluster, this host may be the one to keep.
        DiagnosisReport undecided =
                Diagnosis.of(stray.cluster(DiagnosisTest::loseQuorum).evidence());
        assertEquals("cluster-id-mismatch", cause(undecided).id());
    }

    @Test
    void diagnose_expiredCertificate_needsNoLogLine() {
        assertFindings("certificate-expired", cluster().certificate(EvidenceFixture.NOW.minusSeconds(1)));
        assertFindings("", cluster().certificate(EvidenceFixture.NOW.plusSeconds(9)));
    }

    @Test
    void diagnose_rollbackOfRunningMember_isReported() {
        FindingView cause = assertRecoverable("rolled-back", cluster().cluster(cluster -> cluster.rolledBack(1)));

        assertNull(cause.evidence());
        assertTrue(cause.reasons().contains("m1 (8000000000000001) was rolled back."), cause::toString);
        // Another member's rollback is reported by its own agent.
        assertFindings("", cluster().cluster(cluster -> cluster.rolledBack(2)));
    }

    @Test
    void diagnose_unreadableWal_isNotRollback() {
        assertFindings("", crashLooping(3, 1).mark(7, 900));
        assertFindings("data-unreadable", crashLooping(3, 1).disk(diskWithoutData(DirectoryState.UNREADABLE)));
    }

    @Test
    void diagnose_fullDisk_doesNotRecommendRecovery() {
        assertFindings(
                "disk-full",
                RecoveryAdvice.NOT_RECOMMENDED,
                crashLooping(3, 1)
                        .disk(disk(DirectoryState.NOT_EMPTY, 3, OptionalLong.of(100), 1_000_000))
                        .logged("etcdserver: write /var/lib/etcd/member/snap/db: no space left on device"));
    }

    @Test
    void diagnose_unknownCause_includesLogTail() {
        String[] lines = IntStream.rangeClosed(1, 30)
                .mapToObj(number -> "2026-11-27 01:00:00.000000 I | line " + number)
                .toArray(String[]::new);

        DiagnosisReport diagnosis = assertFindings("", crashLooping(3, 1).logged(lines));

        assertFalse(diagnosis.healthy());
        assertEquals(20, diagnosis.logTail().size());
        assertTrue(diagnosis.logTail().get(19).endsWith("line 30"));
        assertTrue(diagnosis.summary().contains("etcd.service is activating (auto-restart)"), diagnosis.summary());
    }

    @Test
    void diagnose_unstartedMember_isReported() {
        assertFindings("member-not-started", cluster().cluster(cluster -> cluster.unstarted(4, false)));
    }

    @Test
    void diagnose_hostileLogLine_isSanitizedAndTruncated() {
        String hostileLine = "\u001b[2J\u202e\ud83d\ude00" + "x".repeat(3000) + ROLLED_BACK + "y".repeat(3000);

        DiagnosisReport diagnosis =
                assertFindings("rolled-back", crashLooping(3, 2).logged(hostileLine));

        String quoted = Objects.requireNonNull(cause(diagnosis).evidence());
        assertTrue(quoted.contains("tocommit(16152654) is out of range [lastIndex(16061986)]"), quoted);
        assertTrue(quoted.length() < 500, quoted);
        String last = diagnosis.logTail().get(0);
        assertTrue(last.startsWith("?[2J??xxx"), last);
        assertTrue(last.length() < 500, last);
    }

    /** Three members, all healthy. */
    private static EvidenceFixture cluster() {
        return EvidenceFixture.of(3);
    }

    private static EvidenceFixture down(UnitState unit) {
        return EvidenceFixture.down(3, unit);
    }

    private static UnitState failed(String result, int status) {
        return unit(ActiveState.FAILED, "failed", result, status, 0);
    }

    private static FindingView cause(DiagnosisReport diagnosis) {
        return diagnosis.findings().get(0);
    }

    /** Exactly these failures must be found, the most severe first. */
    private static DiagnosisReport assertFindings(String ids, EvidenceFixture fixture) {
        DiagnosisReport diagnosis = Diagnosis.of(fixture.evidence());
        assertEquals(
                ids,
                diagnosis.findings().stream().map(FindingView::id).collect(Collectors.joining(" ")),
                diagnosis::toString);
        return diagnosis;
    }

    private static FindingView assertFindings(String ids, RecoveryAdvice recovery, EvidenceFixture fixture) {
        FindingView cause = cause(assertFindings(ids, fixture));
        assertEquals(recovery, cause.recovery(), cause::toString);
        return cause;
    }

    private static FindingView assertRecoverable(String ids, EvidenceFixture fixture) {
        return assertFindings(ids, RecoveryAdvice.RECOMMENDED, fixture);
    }

    private static void assertRuledOut(String ids, String expectedReason, DiagnosisReport diagnosis) {
        assertEquals(ids, diagnosis.ruledOut().stream().map(RuledOutView::id).collect(Collectors.joining(" ")));
        String reason = diagnosis.ruledOut().get(0).reason();
        assertTrue(reason.contains(expectedReason), reason);
    }
}
