package io.etcdagent.daemon.health.report;

import static io.etcdagent.daemon.testing.ClusterFixture.id;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.view.ConfigItem;
import io.etcdagent.daemon.cluster.view.Detail;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.cluster.view.Rank;
import io.etcdagent.daemon.cluster.view.Rejection;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.health.advice.FindingSteps;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.Step;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;

/** Tests which cause leads, which evidence joins it, and what is left out. The local member is m1. */
class ConcernsTest {
    private static final Finding.Source REPORTED =
            new Finding.Source(Optional.of(Duration.ofSeconds(4)), false, Optional.empty());

    private static Finding connection(Symptom symptom, int from, int to) {
        return Finding.of(symptom, id(from), List.of(id(to)), new Detail.Port(2380, false));
    }

    private static Finding change(int member, String flag) {
        return Finding.of(Symptom.CHANGED, id(member), Detail.Suspicion.SUSPECT)
                .withClues(
                        new Finding.Clues(List.of(ConfigItem.setting(flag)), List.of("It differs."), Optional.empty()));
    }

    private static Concerns.Inputs diagnosed(DiagnosisId id, boolean suspectsChange) {
        Concern diagnosis = Concern.of(id, Rank.Harm.OUTAGE, "Diagnosed.").about(List.of(id(1)));
        return new Concerns.Inputs(Optional.empty(), List.of(), List.of(diagnosis), Optional.empty(), suspectsChange);
    }

    private static List<Reason> problems(ClusterFixture fixture, Concerns.Inputs additional) {
        return TestReports.of(fixture.check(), Duration.ZERO, additional).reasons().stream()
                .filter(reason -> reason.impact() == Reason.Impact.PROBLEM)
                .toList();
    }

    private static void assertProblems(List<Reason> problems, String... parts) {
        assertEquals(parts.length, problems.size(), problems::toString);
        for (int i = 0; i < parts.length; i++) {
            assertTrue(problems.get(i).message().contains(parts[i]), problems::toString);
        }
    }

    @ParameterizedTest
    @EnumSource(names = {"NO_RESPONSE", "UNREACHABLE", "REFUSED", "CERTIFICATE_UNUSABLE"})
    void report_limitAndFailedProbes_showsOnlyTheLimit(Symptom probe) {
        for (ClusterFixture fixture :
                List.of(ClusterFixture.of(3), ClusterFixture.of(3).unreachable(3, Liveness.ALIVE))) {
            fixture.finding(connection(probe, 1, 3))
                    .finding(connection(probe, 2, 3).from(REPORTED))
                    .finding(Finding.of(Symptom.OPEN_FILES, id(3)).from(REPORTED));

            assertProblems(problems(fixture, TestReports.NONE), "m3 is out of file descriptors");
            assertEquals(Symptom.OPEN_FILES, fixture.findings().all().get(0).symptom());
        }
    }

    @Test
    void report_statedFaultOfServingMember_followsMemberThatIsDown() {
        ClusterFixture fixture = ClusterFixture.of(3).unreachable(2).peerFails(Symptom.CERTIFICATE_NAMES, 3);

        assertProblems(problems(fixture, TestReports.NONE), "m2 is unreachable", "certificate of m3");
    }

    @Test
    void report_alarm_precedesMemberThatIsDown() {
        ClusterFixture fixture = ClusterFixture.of(3).unreachable(2).alarm(1, "NOSPACE");

        assertProblems(problems(fixture, TestReports.NONE), "NOSPACE", "m2 is unreachable");
    }

    @Test
    void report_peerStatesWhyItRejects_joinsTheCause() {
        Finding rejection = Finding.of(
                        Symptom.REJECTS_CONNECTIONS,
                        id(1),
                        new Detail.Rejections(9, Rejection.NAME, Optional.of("10.0.0.103")))
                .withClues(new Finding.Clues(List.of(), List.of(), Optional.of("rejected connection")));
        ClusterFixture fixture = ClusterFixture.of(3)
                .disconnected(2, 3, 2)
                .finding(rejection)
                .finding(connection(Symptom.CERTIFICATE_REJECTED, 3, 1).from(REPORTED));

        List<Reason> problems = problems(fixture, TestReports.NONE);

        assertProblems(problems, "certificate of m3 is rejected", "they come from 10.0.0.103");
        assertEquals("rejected connection", problems.get(0).logLine());
    }

    @Test
    void report_rejectedClient_joinsNoUnrelatedCause() {
        Finding rejection = Finding.of(
                Symptom.REJECTS_CONNECTIONS, id(1), new Detail.Rejections(9, Rejection.EXPIRED, Optional.empty()));

        assertProblems(problems(ClusterFixture.of(3).finding(rejection), TestReports.NONE));
        assertProblems(
                problems(ClusterFixture.of(3).unreachable(3).finding(rejection), TestReports.NONE),
                "m3 is unreachable");
    }

    @Test
    void report_change_leadsOnlyIfSuspectedOfInferredCause() {
        ClusterFixture fixture = ClusterFixture.withFailedLocalMember(3).finding(change(1, "data-dir"));

        assertProblems(problems(fixture, diagnosed(DiagnosisId.WIPED, true)), "Changed on m1", "Diagnosed");
        assertProblems(problems(fixture, diagnosed(DiagnosisId.WIPED, false)), "Diagnosed", "Changed on m1");
        assertProblems(problems(fixture, diagnosed(DiagnosisId.DATA_DIR_MISSING, true)), "Diagnosed", "Changed on m1");
    }

    @Test
    void report_tooFewVotersRun_onlyOwnCausePrecedesThat() {
        ClusterFixture down = ClusterFixture.withFailedLocalMember(3)
                .unreachable(2)
                .unreachable(3)
                .listAge(Duration.ofMinutes(1));
        ClusterFixture slow = ClusterFixture.of(3)
                .readFails(1)
                .unreachable(2)
                .unreachable(3)
                .finding(Finding.of(Symptom.SLOW_DISK, id(1), new Detail.Millis(300)));

        assertProblems(problems(down, diagnosed(DiagnosisId.PORT_IN_USE, false)), "Diagnosed", "no quorum");
        assertProblems(problems(down, diagnosed(DiagnosisId.WIPED, false)), "Diagnosed", "no quorum");
        assertProblems(problems(slow, TestReports.NONE), "no quorum", "is slow");
    }

    @Test
    void report_runningVotersCannotConnect_leadsWithThat() {
        ClusterFixture fixture =
                ClusterFixture.of(3).readFails(1).readFails(2).readFails(3).peerFails(Symptom.UNREACHABLE, 2, 3);

        assertProblems(problems(fixture, TestReports.NONE), "do not get through");
    }

    @ParameterizedTest
    @CsvSource({"UNREACHABLE, true", "REFUSED, true", "NO_RESPONSE, false"})
    void steps_failedConnection_blameFirewallOnlyWithoutTcp(Symptom symptom, boolean blames) {
        List<Step> steps = FindingSteps.of(
                connection(symptom, 1, 3),
                ClusterFixture.of(3).findings(),
                ClusterFixture.SPELLING.supervisor(),
                Optional.empty());

        assertEquals(blames, steps.toString().contains("firewall"), steps::toString);
    }

    @Test
    void report_warningThatAProblemSays_isNotRepeated() {
        ClusterFixture fixture = ClusterFixture.of(3).finding(Finding.of(Symptom.OPEN_FILES, id(2)));
        List<Concern> warnings = Stream.of(id(2), id(3))
                .map(member -> Concern.of(DiagnosisId.OPEN_FILES, Rank.Harm.NONE, "Many.")
                        .about(List.of(member)))
                .toList();
        HealthReport report = TestReports.of(
                fixture.check(),
                Duration.ZERO,
                new Concerns.Inputs(Optional.empty(), warnings, List.of(), Optional.empty(), false));
        assertEquals(
                List.of(List.of(id(3).hex())),
                report.reasons().stream()
                        .filter(reason -> reason.is(Reason.Impact.WARNING))
                        .map(Reason::memberIds)
                        .toList());
    }
}
