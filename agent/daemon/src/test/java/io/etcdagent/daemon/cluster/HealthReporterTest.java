package io.etcdagent.daemon.cluster;

import static io.etcdagent.daemon.testing.SampleCluster.id;
import static io.etcdagent.protocol.Verdict.DEGRADED;
import static io.etcdagent.protocol.Verdict.HEALTHY;
import static io.etcdagent.protocol.Verdict.UNAVAILABLE;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.HealthReporter.OtherReasons;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.testing.SampleCluster;
import io.etcdagent.daemon.unit.ManualCommands;
import io.etcdagent.daemon.unit.UnitState;
import io.etcdagent.daemon.unit.UnitState.ActiveState;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.ExternalChange;
import io.etcdagent.protocol.HealthReport.ExternalChangeKind;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import io.etcdagent.protocol.HealthReport.MemberVerdict;
import io.etcdagent.protocol.Verdict;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

class HealthReporterTest {

    private static final String M1 = "m1 (8000000000000001)";
    private static final String M2 = "m2 (8000000000000002)";
    private static final String M3 = "m3 (8000000000000003)";
    private static final ClusterId FOREIGN = new ClusterId(0xbad);
    private static final Duration FRESH = Duration.ofSeconds(1);
    private static final NodeIdentity NODE =
            new NodeIdentity("host1", "0.1.0", "etcd.service", "systemd", ManualCommands.systemd("etcd.service"));

    private final HealthReporter reporter = new HealthReporter(NODE, Duration.ofSeconds(30));

    /** The expected verdicts on cluster and node, and one of the reasons. */
    record Case(SampleCluster seen, Verdict cluster, Verdict node, String reason) {
        @Override
        public String toString() {
            return reason;
        }
    }

    private static SampleCluster three() {
        return SampleCluster.of(3);
    }

    private static Case degraded(SampleCluster seen, String reason) {
        return new Case(seen, DEGRADED, HEALTHY, reason);
    }

    static Stream<Case> cases() {
        SampleCluster lost = three().lostWrites("The cluster has lost writes.");
        SampleCluster twoLeaders = three().namesLeader(2, MemberId.NONE).namesLeader(3, id(3));
        SampleCluster learnerServes = SampleCluster.of(1).readFails(1).learner(2);
        return Stream.of(
                degraded(three().silent(2), M2 + " is unreachable: refused."),
                degraded(three().readFails(2), M2 + " fails linearizable reads: timed out."),
                degraded(three().rolledBack(2), M2 + " was rolled back."),
                degraded(three().rolledBack(2).silent(2), M2 + " was rolled back."),
                degraded(three().rolledBack(2).silent(2), M2 + " is unreachable: refused."),
                degraded(three().rolledBack(2), "etcd-agentctl recover"),
                new Case(three().rolledBack(1), DEGRADED, UNAVAILABLE, M1 + " was rolled back"),
                // Nobody knows which member has the last copy of those writes. This node still serves.
                new Case(lost, DEGRADED, DEGRADED, "The cluster has lost writes."),
                new Case(lost, DEGRADED, DEGRADED, "The cluster has lost writes."),
                // One voter that serves reads proves a quorum, whatever this node can reach and its members have
                // forgotten.
                degraded(three().silent(2).silent(3), M2 + " is unreachable: refused."),
                new Case(three().rolledBack(2).silent(1).silent(3), DEGRADED, UNAVAILABLE, M1 + " is unreachable"),
                new Case(
                        three().readFails(1).silent(2).silent(3),
                        UNAVAILABLE,
                        UNAVAILABLE,
                        "None of the 3 voters serves linearizable reads"),
                new Case(learnerServes, UNAVAILABLE, UNAVAILABLE, "None of the 1 voters"),
                degraded(three().alarm(2, "NOSPACE"), "Alarm NOSPACE at " + M2 + "; see: etcd-agentctl alarms."),
                degraded(three().alarmsUnread(), "The alarms could not be read: no healthy member could be asked."),
                degraded(three().alarmsUnread().complains(2, "alarm:NOSPACE"), M2 + " reports errors: alarm:NOSPACE"),
                degraded(
                        SampleCluster.of(2).unstarted(3, false),
                        "(unstarted) (8000000000000003) was added but has not joined yet."),
                degraded(SampleCluster.of(2).learner(3), M3 + " is a learner: it is still joining, and has no vote."),
                degraded(
                        three().runs(3, "3.5.9"),
                        "The members run different versions of etcd: 3.4.23 at " + M1 + ", " + M2 + "; 3.5.9 at " + M3
                                + "."),
                degraded(three().inCluster(3, FOREIGN), M3 + " belongs to another cluster (bad)."),
                degraded(
                        three().answeredBy(3, id(1)),
                        M3 + " is unreachable: member 8000000000000001 responds at its URL."),
                degraded(twoLeaders, "No leader is known to " + M2 + "."),
                degraded(
                        twoLeaders,
                        "The members name different leaders: " + M1 + " is named by " + M1 + "; " + M3 + " is named by "
                                + M3 + "."),
                new Case(
                        three().listAge(Duration.ofSeconds(90)),
                        DEGRADED,
                        DEGRADED,
                        "The member list is not confirmed by a quorum; it is 90 s old."),
                new Case(three().silent(1), DEGRADED, UNAVAILABLE, M1 + " is unreachable: refused."));
    }

    @ParameterizedTest
    @MethodSource("cases")
    void whatIsNotAsItShouldBeIsToldWithItsVerdicts(Case given) {
        HealthReport report = reporter.report(given.seen().seen(), FRESH, OtherReasons.NONE);
        assertEquals(given.cluster(), report.cluster().verdict());
        assertEquals(given.node(), report.node().verdict(), report.node()::toString);
        assertEquals(
                given.node() == UNAVAILABLE,
                report.node().reasons().stream().anyMatch(reason -> reason.startsWith(M1 + " ")),
                report.node()::toString);
        assertTrue(
                report.cluster().reasons().stream().anyMatch(reason -> reason.contains(given.reason())),
                report.cluster()::toString);
    }

    @Test
    void whereAllIsWellThereIsNoReason() {
        HealthReport report = reporter.report(three().seen(), FRESH, OtherReasons.NONE);
        assertEquals(HEALTHY, report.cluster().verdict());
        assertEquals(List.of(), report.cluster().reasons());
        assertEquals(HEALTHY, report.node().verdict());
        assertEquals(List.of(), report.node().reasons());
        assertEquals("m1", report.node().memberName());
        assertEquals(SampleCluster.CLUSTER.hex(), report.cluster().id());
        assertEquals(
                List.of(true, false, false),
                report.members().stream().map(MemberHealth::leader).toList());
    }

    @Test
    void eachMemberHasItsOwnVerdict() {
        SampleCluster seen = SampleCluster.of(4)
                .readFails(2)
                .silent(3)
                .rolledBack(4)
                .unstarted(5, false)
                .learner(6);
        assertEquals(
                List.of(
                        MemberVerdict.HEALTHY,
                        MemberVerdict.UNHEALTHY,
                        MemberVerdict.UNREACHABLE,
                        MemberVerdict.ROLLED_BACK,
                        MemberVerdict.UNSTARTED,
                        MemberVerdict.HEALTHY),
                verdicts(seen));
        assertEquals(
                List.of(MemberVerdict.UNHEALTHY), verdicts(SampleCluster.of(1).lostWrites("All is lost.")));
    }

    private List<MemberVerdict> verdicts(SampleCluster seen) {
        return reporter.report(seen.seen(), FRESH, OtherReasons.NONE).members().stream()
                .map(MemberHealth::verdict)
                .toList();
    }

    @Test
    void withoutAMemberListNothingIsAvailableAndTheUnitOfThisNodeIsWhereToLook() {
        HealthReport report = reporter.report(
                HealthObservation.blind(Instant.EPOCH, 0, "it has not looked"), FRESH, OtherReasons.NONE);
        assertEquals(UNAVAILABLE, report.cluster().verdict());
        assertTrue(report.cluster().reasons().get(0).contains("See: systemctl status etcd.service;"));
        assertEquals(UNAVAILABLE, report.node().verdict());
        assertEquals(List.of(), report.members());
        assertEquals("unknown", report.node().unit().activeState());
    }

    @Test
    void whatIsOldIsStaleAndItsAgeIsTold() {
        HealthObservation check = three().seen();
        assertFalse(reporter.report(check, Duration.ofSeconds(30), OtherReasons.NONE)
                .node()
                .stale());
        HealthReport old = reporter.report(check, Duration.ofSeconds(31), OtherReasons.NONE);
        assertTrue(old.node().stale());
        assertEquals(31_000, old.node().ageMillis());
        assertEquals(DEGRADED, old.node().verdict());

        HealthObservation withOldList = three().listAge(Duration.ofSeconds(90)).seen();
        assertFalse(
                reporter.report(withOldList, FRESH, OtherReasons.NONE).node().stale(), "the checks are not stuck");
        assertTrue(reporter.members(withOldList, FRESH).stale());
        assertEquals(91_000, reporter.members(withOldList, FRESH).ageMillis());
    }

    @Test
    void whatIsWrongWithThisNodeAloneIsToldOfItAlone() {
        UnitState failed =
                new UnitState(ActiveState.FAILED, "failed", Optional.empty(), Optional.empty(), 0, "exit-code", 1, 0);
        assertNode(
                DEGRADED,
                "etcd.service is failed (failed), result exit-code; see: journalctl -u etcd.service -n 50",
                three().unit(Optional.of(failed)));
        assertNode(
                DEGRADED,
                "The state of etcd.service could not be read: systemctl did not answer within 5 s",
                three().unit(Optional.empty()));
        assertNode(
                UNAVAILABLE,
                "The local member 8000000000000001 is not on the member list of cluster",
                three().removed(1));
    }

    private void assertNode(Verdict verdict, String reason, SampleCluster seen) {
        HealthReport report = reporter.report(seen.seen(), FRESH, OtherReasons.NONE);
        assertEquals(HEALTHY, report.cluster().verdict(), report.cluster()::toString);
        assertEquals(verdict, report.node().verdict());
        assertEquals(1, report.node().reasons().size(), report.node()::toString);
        assertTrue(report.node().reasons().get(0).startsWith(reason), report.node()::toString);
    }

    @Test
    void whatNoLookShowsIsAReasonTooAndMakesNothingBetter() {
        OtherReasons others = new OtherReasons(Optional.of("m2 is kept down."), List.of("The disk is full."));
        HealthReport well = reporter.report(three().seen(), FRESH, others);
        assertEquals(DEGRADED, well.cluster().verdict());
        assertEquals(List.of("m2 is kept down."), well.cluster().reasons());
        assertEquals(DEGRADED, well.node().verdict());
        assertEquals(List.of("The disk is full."), well.node().reasons());

        HealthObservation nothing = HealthObservation.blind(Instant.EPOCH, 0, "it has not looked");
        for (HealthObservation seen :
                List.of(three().readFails(1).silent(2).silent(3).seen(), nothing)) {
            HealthReport sick = reporter.report(seen, FRESH, others);
            assertEquals(UNAVAILABLE, sick.cluster().verdict());
            assertTrue(sick.cluster().reasons().contains("m2 is kept down."), sick.cluster()::toString);
            assertEquals(UNAVAILABLE, sick.node().verdict());
            assertTrue(sick.node().reasons().contains("The disk is full."), sick.node()::toString);
        }
    }

    @Test
    void aMemberOfAnotherClusterInPlaceOfTheLocalOneMakesTheNodeUnavailableAndIsTold() {
        HealthReport report = reporter.report(three().servedBy(id(9), FOREIGN).seen(), FRESH, OtherReasons.NONE);
        String own = SampleCluster.CLUSTER.hex();
        assertEquals(UNAVAILABLE, report.node().verdict());
        assertEquals(DEGRADED, report.cluster().verdict());
        assertEquals(id(1).hex(), report.node().memberId());
        assertEquals(own, report.cluster().id());
        assertTrue(report.node().reasons().get(0).contains(RollbackDetector.ACCEPT), report.node()::toString);
    }

    @Test
    void aForeignChangeIsToldAndIsNoReasonWhenEtcdIsWell() {
        ExternalChange change = new ExternalChange(ExternalChangeKind.RESTARTED, "now", "by hand");
        HealthObservation well = three().seen();
        HealthReport report = reporter.report(
                new HealthObservation(well.cluster(), well.unit(), well.unitFailure(), well.at(), Optional.of(change)),
                FRESH,
                OtherReasons.NONE);
        assertEquals(change, report.node().externalChange());
        assertEquals(HEALTHY, report.node().verdict());
        assertEquals(HEALTHY, report.cluster().verdict());
    }
}
