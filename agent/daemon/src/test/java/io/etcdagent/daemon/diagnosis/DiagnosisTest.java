package io.etcdagent.daemon.diagnosis;

import static io.etcdagent.daemon.diagnosis.TestEvidence.bare;
import static io.etcdagent.daemon.diagnosis.TestEvidence.disk;
import static io.etcdagent.daemon.diagnosis.TestEvidence.ended;
import static io.etcdagent.daemon.diagnosis.TestEvidence.unit;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.Liveness;
import io.etcdagent.daemon.cluster.RollbackDetector;
import io.etcdagent.daemon.diagnosis.DiskEvidence.State;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.TlsFailure;
import io.etcdagent.daemon.preflight.PreflightFinding;
import io.etcdagent.daemon.preflight.PreflightReport;
import io.etcdagent.daemon.testing.SampleCluster;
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
    private static final String BEGINS = "{\"level\":\"info\",\"msg\":\"configuring peer listeners\"}";
    private static final String OPENS_DATA = "{\"level\":\"info\",\"msg\":\"starting an etcd server\"}";
    private static final String RUNS = "{\"level\":\"info\",\"msg\":\"starting etcd server\"}";
    private static final UnitState RUNNING =
            new UnitState(ActiveState.ACTIVE, "running", Optional.of("run"), Optional.empty(), 7, "success", 0, 0);
    private static final UnitState STOPPED = unit(ActiveState.INACTIVE, "dead", "success", 0, 0);

    @Test
    void nothingIsWrongWhereAllIsWell() {
        DiagnosisReport diagnosis = assertFound("", cluster().logged("all is well"));

        assertTrue(diagnosis.healthy());
        assertEquals(List.of(), diagnosis.ruledOut());
        assertEquals("m1", diagnosis.memberName());
        assertEquals("8000000000000001", diagnosis.memberId());
        assertEquals("host1", diagnosis.host());
    }

    @Test
    void aReplacedCaIsNotALostQuorum() {
        assertFound(
                "ca-not-reloaded",
                cluster()
                        .cluster(sample -> IntStream.rangeClosed(1, 3)
                                .forEach(member -> sample.tlsFails(member, TlsFailure.STALE_CA))));
    }

    @Test
    void lostWritesNameTheCommandThatAcceptsThem() {
        FindingView cause = cause(assertFound(
                "lost-writes", cluster().cluster(sample -> sample.rolledBack(1).lostWrites("Writes were lost."))));

        assertTrue(cause.nextSteps().get(0).contains(RollbackDetector.ACCEPT_COMMAND), cause::toString);
    }

    @Test
    void aPanicAfterADiskThatWentBackInTimeIsMendedByRecovery() {
        FindingView cause =
                assertMends("rolled-back slow-disk", ended(3, 2).logged(SLOW, ROLLED_BACK, "goroutine 1 [running]:"));

        assertEquals(ROLLED_BACK, cause.evidence());
        assertTrue(cause.diagnosis().contains("m1 (8000000000000001)"), cause.diagnosis());
        assertTrue(cause.nextSteps().toString().contains("etcd-agentctl recover"), cause::toString);
        assertTrue(cause.avoid().contains("--force-new-cluster"), cause.avoid());
    }

    /** etcd itself has not logged a single line. */
    @Test
    void whatSystemdCouldNotSetUpIsNamed() {
        FindingView cause = cause(assertFound("unit-setup-failed", ended(3, 200)));

        String reasons = cause.reasons().toString();
        assertTrue(
                reasons.matches(".*WorkingDirectory= of etcd.service.*install -d -o USER /var/lib/etcd-data.*"),
                reasons);
        assertFound("unit-setup-failed", ended(3, 238));
    }

    @Test
    void etcdsOwnWordsAreToldOnlyWhereNobodyHasBetterOnes() {
        String panic = "panic: a reason that nobody has written down";
        TestEvidence unknown = ended(3, 2)
                .logged(
                        panic,
                        "",
                        "goroutine 1 [running]:",
                        "go.etcd.io/etcd/embed.StartEtcd(0xc000234000)",
                        "go.etcd.io/etcd/embed/etcd.go:217 +0xdd8",
                        "main.main()",
                        "\tgo.etcd.io/etcd/main.go:28 +0x17");

        assertEquals(List.of(panic), assertFound("unknown-error", unknown).logTail());
        assertFound("port-in-use", ended(3, 1).logged("listen tcp 10.0.0.1:2380: bind: address already in use", panic));
    }

    @Test
    void aMemberThatRunsWellIsNotDiagnosedByWhatItLoggedBefore() {
        DiagnosisReport diagnosis = assertFound("", cluster().logged(ROLLED_BACK, SLOW, BOOTSTRAPPED, TIMED_OUT));

        assertTrue(diagnosis.healthy());
        assertRuledOut("wiped rolled-back no-quorum slow-disk", "is healthy now", diagnosis);
    }

    @Test
    void theLinesOfTheRunBeforeCountToo() {
        assertFound("rolled-back", ended(3, 2).logged("starting").loggedBefore(ROLLED_BACK));
    }

    @Test
    void anEmptyLogIsAWipedDirectoryOnlyWithoutASnapshotOfAnEarlierLife() {
        DiskEvidence begun = disk(State.HOLDS_FILES, 1, OptionalLong.empty(), 50_000_000_000L);
        assertMends("wiped", ended(3, 2).disk(begun).logged(WIPED));

        DiagnosisReport contradicted = assertFound("unknown-error", ended(3, 2).logged(WIPED));
        assertRuledOut("wiped", "snapshot at index 100", contradicted);
        assertFalse(contradicted.healthy());
    }

    @ParameterizedTest
    @EnumSource(names = {"EMPTY", "MISSING"})
    void anEmptyDirectoryOfAKnownMemberIsProofWithoutALine(State state) {
        FindingView cause = assertMends("wiped", ended(3, 1).disk(bare(state)));

        assertTrue(cause.nextSteps().get(0).contains("findmnt --target /var/lib/etcd"));
    }

    @ParameterizedTest
    @EnumSource(names = {"EMPTY", "MISSING", "HOLDS_FILES"})
    void aMemberWithoutDataIsWipedAndNeverToldToStartHoweverItWentDown(State state) {
        for (boolean quorum : List.of(true, false)) {
            for (TestEvidence situation : List.of(
                    down(STOPPED),
                    down(STOPPED).keptDown(),
                    down(failed("signal", 9)),
                    down(failed("timeout", 0)),
                    down(failed("start-limit-hit", 1)),
                    down(failed("exit-code", 200)),
                    ended(3, 1).logged(BOOTSTRAPPED),
                    ended(3, 2).logged(UNKNOWN_FLAG))) {
                if (!quorum) {
                    situation.cluster(DiagnosisTest::loseQuorum);
                }
                DiagnosisReport diagnosis =
                        Diagnosis.of(situation.disk(bare(state)).evidence());

                assertEquals("wiped", cause(diagnosis).id(), diagnosis::toString);
                assertEquals(RecoveryAdvice.RECOMMENDED, cause(diagnosis).recovery());
                assertFalse(steps(diagnosis).matches("(?s).*ctl start.*"), diagnosis::toString);
                assertEquals(!quorum, steps(diagnosis).contains("etcd-agentctl rebuild"), diagnosis::toString);
            }
        }
    }

    @Test
    void aHostWithoutDataThatTheAgentNeverKnewIsNotToldToStartThroughTheAgent() {
        TestEvidence unknown = down(STOPPED)
                .disk(bare(State.EMPTY))
                .cluster(cluster -> cluster.noList().local(Optional.empty()));

        assertFalse(steps(assertFound("stopped", unknown)).contains("etcd-agentctl start"));
        assertTrue(steps(assertFound("stopped", down(STOPPED))).contains("etcd-agentctl start"));
    }

    @Test
    void noStartIsAdvisedWhileTheAgentItselfKeepsStartingEtcd() {
        assertFalse(
                steps(assertFound("settings-rejected", ended(3, 2).restarting().logged(UNKNOWN_FLAG)))
                        .contains("etcd-agentctl start"));
    }

    private static void loseQuorum(SampleCluster cluster) {
        cluster.silent(2).readFails(3).listAge(Duration.ofSeconds(9));
    }

    private static String steps(DiagnosisReport diagnosis) {
        return diagnosis.findings().stream()
                .flatMap(finding -> finding.nextSteps().stream())
                .collect(Collectors.joining("\n"));
    }

    @Test
    void membersThatRejectTheAgentOrCannotBeReachedDoNotProveALostQuorum() {
        for (Liveness liveness : List.of(Liveness.ALIVE, Liveness.UNKNOWN)) {
            assertFound(
                    "quorum-unknown",
                    cluster()
                            .logged(TIMED_OUT)
                            .cluster(cluster -> cluster.silent(1, liveness)
                                    .silent(2, liveness)
                                    .silent(3)));
        }
        // A refused login: they return their status, with a leader, but no key.
        assertFound(
                "quorum-unknown",
                cluster().cluster(cluster -> cluster.readFails(1).readFails(2).readFails(3)));
        assertFound(
                "no-quorum",
                cluster()
                        .cluster(cluster -> cluster.readFails(1)
                                .namesLeader(1, MemberId.NONE)
                                .silent(2, Liveness.UNKNOWN)
                                .silent(3, Liveness.UNKNOWN)));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                UNKNOWN_FLAG,
                "/bin/bash: line 1: /usr/local/bin/etcd: No such file or directory",
                "2026-12-25 20:56:39.089448 I | etcdmain: etcd Version: 3.4.23\n2026-12-25 20:56:39.089841 C | etcdmain: new words",
                BEGINS + "\n{\"level\":\"fatal\",\"msg\":\"new words\"}",
                BEGINS + "\npanic: new words"
            })
    void anyExitBeforeTheDataIsOpenedIsBlamedOnSettingsOrHostAndQuoted(String log) {
        String[] lines = log.split("\n", -1);

        FindingView cause = assertFound(
                "settings-rejected", RecoveryAdvice.NOT_RECOMMENDED, ended(3, 1).logged(lines));

        assertEquals(lines[lines.length - 1], cause.evidence());
    }

    @Test
    void aCrashWhileLoadingPointsToTheDataAndAnExitAtAnUnknownStageToNothing() {
        assertFound(
                "crashed-loading-data",
                RecoveryAdvice.OPERATOR_DECISION,
                ended(3, 2).logged(BEGINS, OPENS_DATA, "panic: new words"));
        assertFound("unknown-error", ended(3, 2).logged(BEGINS, OPENS_DATA, RUNS, "panic: new words"));
        assertFound("unknown-error", ended(3, 1).logged("{\"level\":\"fatal\",\"msg\":\"new words\"}"));
    }

    @Test
    void aBadSettingIsReportedBesideALostDisk() {
        assertFound(
                "wiped settings-rejected", ended(3, 2).disk(bare(State.EMPTY)).logged(UNKNOWN_FLAG));
    }

    @Test
    void aDataDirectoryThatCannotBeCreatedIsNotToBeGivenAway() {
        String line =
                "2026-12-25 20:56:39.089841 C | etcdmain: cannot access data directory: mkdir m1.etcd: permission denied";
        TestEvidence situation = ended(3, 1).disk(bare(State.MISSING)).logged(BEGINS, OPENS_DATA, line);
        assertFound("wiped data-dir-missing", situation);

        DiagnosisReport diagnosis = assertFound("data-dir-not-set", situation.setting("data-dir", ""));

        assertEquals(
                diagnosis,
                NextStartDiagnosis.add(
                        diagnosis,
                        PreflightReport.of(
                                new PreflightFinding(PreflightFinding.Kind.NO_DATA, "No data.", "Recover it"))));
        assertTrue(steps(diagnosis).contains("ETCD_DATA_DIR"));
        assertFalse(steps(diagnosis).matches("(?s).*(chown|ctl start).*"));
    }

    @Test
    void v2DataEndsTheRolloutFirstAndIsNoMatterForRecovery() {
        DiagnosisReport diagnosis = assertFound(
                "v2-leftovers",
                ended(3, 2).logged(BEGINS, OPENS_DATA, RUNS, "panic: detected disallowed v2 WAL for stage"));

        assertEquals(RecoveryAdvice.NOT_RECOMMENDED, cause(diagnosis).recovery());
        assertInOrder(steps(diagnosis), "etcd-agentctl rollout abort", "etcd-agentctl start");
        assertFalse(steps(diagnosis).matches("(?s).*(etcdutl|recover).*"));
    }

    @Test
    void linesFromBeforeALaterStartOrAMembershipChangeAreNoEvidence() {
        assertFound("settings-rejected", ended(3, 2).logged(BEGINS, OPENS_DATA, RUNS, ROLLED_BACK, UNKNOWN_FLAG));
        assertFound("settings-rejected", ended(3, 2).loggedBefore(ROLLED_BACK).logged(UNKNOWN_FLAG));
        assertFound(
                "",
                ended(3, 1).loggedBefore(BEGINS, "bind: address already in use").logged(BEGINS, OPENS_DATA));

        String mismatch = "request cluster ID mismatch";
        String added = "{\"level\":\"info\",\"msg\":\"added member\"}";
        assertFound(
                "cluster-id-mismatch",
                cluster().cluster(cluster -> cluster.silent(3, Liveness.ALIVE)).logged(added, mismatch));
        assertFound(
                "",
                cluster().cluster(cluster -> cluster.silent(3, Liveness.ALIVE)).logged(mismatch, added));
    }

    @Test
    void oldLinesAboutOtherMembersDoNotHideALostQuorum() {
        TestEvidence survivor = cluster()
                .cluster(cluster -> cluster.readFails(1).silent(2).silent(3).alarmsUnread())
                .logged("request cluster ID mismatch", "alarm CORRUPT raised by peer 1", SLOW);

        assertFound("no-quorum", survivor);
        assertFound("", cluster().cluster(cluster -> cluster.silent(3)).logged("remote error: tls: bad certificate"));
    }

    /** That is how 3.4 logs under systemd by default. */
    @Test
    void messagesWithoutALevelShowHowFarEtcdGot() {
        String begins = "etcd Version: 3.4.23";
        String exited = "etcd.service: Failed with result 'exit-code'.";
        assertEquals(
                "new words",
                cause(assertFound("settings-rejected", ended(3, 1).logged(begins, "new words", exited)))
                        .evidence());
        assertFound("unknown-error", ended(3, 1).logged(begins, "name = m1", "new words"));
        assertFound("crashed-loading-data", ended(3, 2).logged(begins, "name = m1", "panic: new words"));
        assertFound(
                "unknown-error",
                ended(3, 1)
                        .logged(Collections.nCopies(50, "the end of a long log").toArray(String[]::new)));
        assertFound(
                "",
                cluster()
                        .cluster(cluster -> cluster.silent(3, Liveness.ALIVE))
                        .logged("request cluster ID mismatch", "removed member 7 from cluster 8"));
    }

    @Test
    void whatBlocksARecoveryIsResolvedFirst() {
        String remove = "etcdctl member remove ";
        assertInOrder(
                stepsForLostDisk(cluster -> cluster.alarm(2, "NOSPACE")),
                remove + SampleCluster.id(1).hex(),
                "alarms clear",
                "ctl recover");
        assertInOrder(
                stepsForLostDisk(cluster -> cluster.alarm(0, "CORRUPT")), "hashkv", "alarm disarm", "ctl recover");
        assertInOrder(
                stepsForLostDisk(cluster -> cluster.unstarted(4, true)),
                "ETCDCTL_ENDPOINTS=",
                remove + SampleCluster.id(4).hex(),
                "ctl recover");
    }

    @Test
    void aLostDiskAndARolledBackMemberDoNotWaitForEachOther() {
        assertTrue(stepsForLostDisk(cluster -> cluster.rolledBack(3)).contains(RollbackDetector.ACCEPT_COMMAND));

        String steps = steps(assertFound(
                "rolled-back",
                down(RUNNING).cluster(cluster -> cluster.alive(1).rolledBack(1).silent(3))));
        assertTrue(steps.contains(RollbackDetector.ACCEPT_COMMAND), steps);
        assertFalse(steps.contains("systemctl stop"), "the quorum depends on this member");
    }

    private static String stepsForLostDisk(Consumer<SampleCluster> secondProblem) {
        TestEvidence situation = down(STOPPED).disk(bare(State.EMPTY)).cluster(secondProblem);
        return String.join("\n", cause(Diagnosis.of(situation.evidence())).nextSteps());
    }

    private static void assertInOrder(String text, String... parts) {
        int index = 0;
        for (String part : parts) {
            index = text.indexOf(part, index);
            assertTrue(index >= 0, () -> part + " is missing or too early in: " + text);
        }
    }

    @Test
    void aPanicIsNoRolledBackDiskWhereTheDataIsGoneOrOfAnotherMember() {
        TestEvidence gone = ended(3, 2).disk(bare(State.EMPTY)).logged(ROLLED_BACK);
        assertRuledOut("rolled-back", "is empty", assertFound("wiped", gone));

        String mismatch = "2026-11-27 00:57:49.172878 E | rafthttp: streaming request ignored (ID mismatch got"
                + " e60c2dacf6237ebd want 49518cbdcf640e60)";
        assertFound(
                "member-id-mismatch",
                RecoveryAdvice.OPERATOR_DECISION,
                ended(3, 2).logged(mismatch, ROLLED_BACK));
    }

    @Test
    void whatIsNotKnownKeepsRecoveryFromActingByItself() {
        TestEvidence unseen = ended(3, 2).diskUnknown().logged(ROLLED_BACK);

        FindingView cause = assertFound("rolled-back", RecoveryAdvice.OPERATOR_DECISION, unseen);

        assertTrue(cause.reasons().toString().contains("Not known: "), cause::toString);
    }

    @Test
    void aMemberIsRemovedOnlyIfAQuorumSaysSo() {
        assertMends("removed", ended(3, 0).cluster(seen -> seen.removed(1)).logged(REMOVED));
        assertMends("removed", ended(3, 0).cluster(seen -> seen.removed(1)));
        assertRuledOut(
                "removed",
                "is on the member list",
                assertFound("", ended(3, 0).logged(REMOVED, "{\"level\":\"info\",\"msg\":\"removed member\"}")));
        assertRuledOut(
                "removed", "is on the member list", assertFound("", ended(3, 0).logged(REMOVED)));
        assertFound(
                "removed",
                RecoveryAdvice.OPERATOR_DECISION,
                ended(3, 0)
                        .cluster(seen -> seen.removed(1).listAge(Duration.ofMinutes(5)))
                        .logged(REMOVED));
    }

    /** etcd exits with status 0. If nobody starts it again, the unit looks as if it had been stopped. */
    @Test
    void theCauseComesBeforeWhatFollowsFromIt() {
        assertFound("removed", down(STOPPED).cluster(seen -> seen.removed(1)).logged(REMOVED));
    }

    @Test
    void aMemberStartedAsNewIsMended() {
        assertMends("wiped", ended(3, 1).disk(bare(State.HOLDS_FILES)).logged(BOOTSTRAPPED));
        // Its volume has been mounted since.
        assertRuledOut(
                "wiped",
                "snapshot at index 100",
                Diagnosis.of(ended(3, 1).logged(BOOTSTRAPPED).evidence()));
    }

    @Test
    void withoutAQuorumOfTheOthersTheOthersComeFirst() {
        DiagnosisReport diagnosis = assertFound(
                "rolled-back no-quorum",
                ended(3, 2).cluster(seen -> seen.silent(2).readFails(3)).logged(ROLLED_BACK));

        assertInOrder(
                cause(diagnosis).nextSteps().toString(), "etcd-agentctl rebuild --dry-run", "etcd-agentctl recover");
    }

    @Test
    void theOnlyMemberIsLeftToAHuman() {
        FindingView cause =
                cause(assertFound("rolled-back no-quorum", ended(1, 2).logged(ROLLED_BACK)));

        assertTrue(cause.nextSteps().toString().contains("etcd-agentctl rebuild --backup"), cause::toString);
    }

    @Test
    void noQuorumIsToldByWhoAnswersAndNotByALine() {
        DiagnosisReport diagnosis = assertFound(
                "no-quorum",
                cluster().cluster(seen -> seen.readFails(1).silent(2).silent(3)));

        assertTrue(
                cause(diagnosis).reasons().toString().contains("m2 (8000000000000002) is down"), diagnosis::toString);
        assertFalse(diagnosis.healthy());
    }

    @Test
    void howTheUnitCameToBeDownIsTold() {
        assertFound(
                "stopped-for-maintenance",
                RecoveryAdvice.NOT_RECOMMENDED,
                down(STOPPED).keptDown());
        assertFound("stopped", down(STOPPED));
        assertFound("killed", down(failed("signal", 9)));
        assertFound("killed", down(failed("oom-kill", 9)));
        assertFound("", down(failed("signal", 6)));
        assertFound("start-timed-out", down(failed("timeout", 0)));
        assertFound("start-limit", down(failed("start-limit-hit", 1)));
        assertFound("unit-masked", down(STOPPED).noUnit("etcd.service is masked, so it could not be started"));
        assertFound("unit-unusable", down(STOPPED).noUnit("systemd has no unit etcd.service: name the one"));
    }

    @Test
    void alarmsAreToldAsLongAsTheyStand() {
        String line = "2026-11-27 00:59:40.457281 W | etcdserver: alarm NOSPACE raised by peer 4e91fe4fadad35e";

        assertFound("no-space", cluster().cluster(seen -> seen.alarm(2, "NOSPACE")));
        assertFound("no-space", cluster().cluster(SampleCluster::alarmsUnread).logged(line));
        assertRuledOut(
                "no-space",
                "The alarm NOSPACE is not active now.",
                assertFound("", cluster().logged(line)));
        FindingView corrupt = cause(assertFound("corrupt", cluster().cluster(seen -> seen.alarm(0, "CORRUPT"))));
        assertTrue(corrupt.reasons().toString().contains("does not say which one"), corrupt::toString);
    }

    @Test
    void anotherClusterAtTheEndpointIsTold() {
        TestEvidence stray = cluster().cluster(seen -> seen.servedBy(SampleCluster.id(9), new ClusterId(5)));
        assertTrue(steps(assertFound("stray-member", stray)).contains("recover --override data-unusable"));

        // Without a quorum of the recorded cluster, this host may be the one to keep.
        DiagnosisReport undecided =
                Diagnosis.of(stray.cluster(DiagnosisTest::loseQuorum).evidence());
        assertEquals("cluster-id-mismatch", cause(undecided).id());
    }

    @Test
    void anExpiredCertificateIsToldBeforeAnybodyComplains() {
        assertFound("certificate-expired", cluster().certificate(TestEvidence.NOW.minusSeconds(1)));
        assertFound("", cluster().certificate(TestEvidence.NOW.plusSeconds(9)));
    }

    @Test
    void aRollbackThatEtcdDoesNotNoticeIsToldAlthoughEtcdRuns() {
        FindingView cause = assertMends("rolled-back", cluster().cluster(seen -> seen.rolledBack(1)));

        assertNull(cause.evidence());
        assertTrue(cause.reasons().contains("m1 (8000000000000001) was rolled back."), cause::toString);
        // Another member's rollback is reported by its own agent.
        assertFound("", cluster().cluster(seen -> seen.rolledBack(2)));
    }

    @Test
    void aLogThatCouldNotBeReadProvesNothing() {
        assertFound("", ended(3, 1).mark(7, 900));
        assertFound("data-unreadable", ended(3, 1).disk(bare(State.UNREADABLE)));
    }

    @Test
    void aFullDiskIsNoMatterForRecovery() {
        assertFound(
                "disk-full",
                RecoveryAdvice.NOT_RECOMMENDED,
                ended(3, 1)
                        .disk(disk(State.HOLDS_FILES, 3, OptionalLong.of(100), 1_000_000))
                        .logged("etcdserver: write /var/lib/etcd/member/snap/db: no space left on device"));
    }

    @Test
    void whatNobodyKnowsIsToldWithTheLastTenLines() {
        String[] lines = IntStream.rangeClosed(1, 30)
                .mapToObj(number -> "2026-11-27 01:00:00.000000 I | line " + number)
                .toArray(String[]::new);

        DiagnosisReport diagnosis = assertFound("", ended(3, 1).logged(lines));

        assertFalse(diagnosis.healthy());
        assertEquals(20, diagnosis.logTail().size());
        assertTrue(diagnosis.logTail().get(19).endsWith("line 30"));
        assertTrue(diagnosis.summary().contains("etcd.service is activating (auto-restart)"), diagnosis.summary());
    }

    @Test
    void aMemberThatWasAddedAndNeverJoinedIsTold() {
        assertFound("member-not-started", cluster().cluster(seen -> seen.unstarted(4, false)));
    }

    @Test
    void aQuotedLineObeysNoTerminalAndKeepsWhatTells() {
        String evil = "\u001b[2J\u202e\ud83d\ude00" + "x".repeat(3000) + ROLLED_BACK + "y".repeat(3000);

        DiagnosisReport diagnosis = assertFound("rolled-back", ended(3, 2).logged(evil));

        String quoted = Objects.requireNonNull(cause(diagnosis).evidence());
        assertTrue(quoted.contains("tocommit(16152654) is out of range [lastIndex(16061986)]"), quoted);
        assertTrue(quoted.length() < 500, quoted);
        String last = diagnosis.logTail().get(0);
        assertTrue(last.startsWith("?[2J??xxx"), last);
        assertTrue(last.length() < 500, last);
    }

    /** Three members, all healthy. */
    private static TestEvidence cluster() {
        return TestEvidence.of(3);
    }

    private static TestEvidence down(UnitState unit) {
        return TestEvidence.down(3, unit);
    }

    private static UnitState failed(String result, int status) {
        return unit(ActiveState.FAILED, "failed", result, status, 0);
    }

    private static FindingView cause(DiagnosisReport diagnosis) {
        return diagnosis.findings().get(0);
    }

    /** Exactly these failures must be found, the most severe first. */
    private static DiagnosisReport assertFound(String ids, TestEvidence seen) {
        DiagnosisReport diagnosis = Diagnosis.of(seen.evidence());
        assertEquals(
                ids,
                diagnosis.findings().stream().map(FindingView::id).collect(Collectors.joining(" ")),
                diagnosis::toString);
        return diagnosis;
    }

    private static FindingView assertFound(String ids, RecoveryAdvice recovery, TestEvidence seen) {
        FindingView cause = cause(assertFound(ids, seen));
        assertEquals(recovery, cause.recovery(), cause::toString);
        return cause;
    }

    private static FindingView assertMends(String ids, TestEvidence seen) {
        return assertFound(ids, RecoveryAdvice.RECOMMENDED, seen);
    }

    private static void assertRuledOut(String ids, String why, DiagnosisReport diagnosis) {
        assertEquals(ids, diagnosis.ruledOut().stream().map(RuledOutView::id).collect(Collectors.joining(" ")));
        String reason = diagnosis.ruledOut().get(0).reason();
        assertTrue(reason.contains(why), reason);
    }
}
