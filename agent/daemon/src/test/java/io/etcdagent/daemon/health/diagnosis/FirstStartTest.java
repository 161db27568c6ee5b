package io.etcdagent.daemon.health.diagnosis;

import static io.etcdagent.daemon.health.diagnosis.EvidenceFixture.STOPPED;
import static io.etcdagent.daemon.health.diagnosis.EvidenceFixture.WAITING;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.cluster.assessment.FirstStart;
import io.etcdagent.daemon.cluster.assessment.LocalData;
import io.etcdagent.daemon.cluster.view.ConfigItem;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.operation.preflight.PreflightFinding;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.NextStep;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests how a first start is told from a loss of data, and what is advised for it. */
final class FirstStartTest {

    private static final UnitState FAILED = EvidenceFixture.unit(ActiveState.FAILED, "failed", "exit-code", 1, 0);
    private static final LocalData FOREIGN =
            new LocalData(LocalData.State.PRESENT, Optional.of(new ClusterId(5)), Optional.of(new MemberId(6)));

    private static final String WRONG_NAME =
            "couldn't find local name \"m1.test\" in the initial cluster configuration";
    private static final String WRONG_URL =
            "--initial-cluster has m1=http://a:1 but missing from --initial-advertise-peer-urls=http://b:1";
    private static final String WRONG_ID = "request cluster ID mismatch (got 51e51db10d25ae1e want c1b5988db80bdd39)";
    private static final String SETTINGS = "systemctl cat etcd.service";
    private static final String START = "systemctl start --no-block etcd.service";

    private static EvidenceFixture withoutData(UnitState unit) {
        return EvidenceFixture.down(3, unit)
                .blankData(LocalData.NONE)
                .preflight(PreflightFinding.Kind.NO_DATA)
                .setting(
                        "initial-cluster",
                        "m1=http://127.0.0.1:2380,m2=http://127.0.0.2:2380,m3=http://127.0.0.3:2380");
    }

    private static EvidenceFixture newMember(UnitState unit) {
        return withoutData(unit).cluster(cluster -> cluster.neverJoined(1).local(Optional.empty()));
    }

    private static EvidenceFixture newCluster(UnitState unit) {
        return EvidenceFixture.down(3, unit).blankData(EvidenceFixture.PRESENT).cluster(ClusterFixture::bootstrapping);
    }

    private static EvidenceFixture noCluster() {
        return withoutData(FAILED).cluster(cluster -> cluster.noMemberList().local(Optional.empty()));
    }

    private static List<String> commands(EvidenceFixture fixture) {
        return fixture.steps().stream()
                .map(NextStep::command)
                .filter(Objects::nonNull)
                .toList();
    }

    @Test
    void wrongNameOrPeerUrl_isCorrectedAndStarted() {
        for (EvidenceFixture fixture : List.of(
                newMember(FAILED).setting("name", "m1.test").withLog(WRONG_NAME),
                newMember(FAILED).setting("name", "m2").withLog(WRONG_URL),
                newMember(FAILED)
                        .setting("initial-advertise-peer-urls", "http://localhost:2380")
                        .withLog(WRONG_URL),
                newMember(FAILED)
                        .setting("initial-advertise-peer-urls", "http://127.0.0.2:2380")
                        .cluster(cluster -> cluster.foreignAddress(2))
                        .withLog(WRONG_URL))) {
            Assessment state = fixture.assess();

            assertEquals(FirstStart.CONFIRMED, state.firstStart());
            assertEquals(Optional.of(ClusterFixture.id(1)), state.member().map(Member::id));
            assertTrue(state.cause().contains(" is not in "), state.cause());
            assertEquals(List.of(SETTINGS, START), commands(fixture));
        }
    }

    @Test
    void anySignOfEarlierUse_isNoFirstStart() {
        Map.of(
                        "published client URLs",
                        withoutData(FAILED).withLog(WRONG_NAME),
                        "the name of a new member",
                        withoutData(FAILED)
                                .setting("name", "m3")
                                .cluster(cluster -> cluster.neverJoined(3).local(Optional.empty())),
                        "a mark",
                        newMember(FAILED).highWaterMark(2, 9),
                        "a stale list",
                        newMember(FAILED).cluster(cluster -> cluster.listAge(Duration.ofSeconds(1))),
                        "a log",
                        newMember(FAILED).walEndingAt(9),
                        "a cached list",
                        withoutData(FAILED)
                                .cluster(cluster -> cluster.unreachable(2).unreachable(3)),
                        "a peer's word",
                        noCluster().withLog("member 8e9e05c52164694d has already been bootstrapped"),
                        "a volume",
                        noCluster().preflight(PreflightFinding.Kind.VOLUME_NOT_MOUNTED),
                        "an inhibitor",
                        noCluster().preflight(PreflightFinding.Kind.START_BLOCKED),
                        "a cluster to join",
                        noCluster().setting("initial-cluster-state", "existing"))
                .forEach((sign, fixture) ->
                        assertEquals(FirstStart.NO, fixture.assess().firstStart(), sign));
    }

    @Test
    void othersWereRestored_isNotStarted() {
        // The fixture's revision is its applied index.
        EvidenceFixture fixture =
                newMember(STOPPED).cluster(cluster -> cluster.applied(2, ClusterFixture.COMMIT_INDEX + 1));

        assertEquals(FirstStart.NO, fixture.assess().firstStart());
        assertFalse(commands(fixture).contains(START));
    }

    @Test
    void bootstrap_isLeftToTheOperator() {
        EvidenceFixture confirmed = newMember(STOPPED);
        for (EvidenceFixture fixture : List.of(noCluster().withLog(WRONG_NAME), newCluster(STOPPED), confirmed)) {
            assertEquals(
                    fixture.equals(confirmed) ? FirstStart.CONFIRMED : FirstStart.PRESUMED,
                    fixture.assess().firstStart());
            assertEquals(
                    List.of(NextStep.Condition.OTHER),
                    fixture.steps().stream()
                            .filter(step -> step.text().contains(START))
                            .map(NextStep::condition)
                            .toList());
            assertFalse(commands(fixture).toString().contains("etcd-agentctl"));
        }
    }

    @Test
    void clusterIdsDiffer_movesNothingWhileEtcdRuns() {
        for (EvidenceFixture fixture : List.of(
                newCluster(WAITING).withLog(WRONG_ID), newMember(WAITING).blankData(FOREIGN))) {
            assertTrue(
                    fixture.assess().cause().contains("ETCD_INITIAL_CLUSTER_TOKEN"),
                    fixture.assess().cause());
            assertEquals(
                    List.of(
                            SETTINGS,
                            "systemctl stop etcd.service --job-mode=ignore-requirements && etcd-agentctl health"),
                    commands(fixture));
        }
    }

    @Test
    void stoppedMember_movesOnlyDataWithAnotherClusterId() {
        String steps = commands(newMember(STOPPED).blankData(FOREIGN).setting("wal-dir", "/wal/etcd"))
                .toString();

        assertTrue(
                steps.matches(".*uname.* -newermt .* mv -T /var/lib/etcd/member \\S+ && mv -T /wal/etcd \\S+ && "
                        + START + "]"),
                steps);
        assertEquals(List.of(START), commands(newMember(STOPPED).blankData(EvidenceFixture.PRESENT)));
    }

    @Test
    void listWithoutPeers_isNotStarted() {
        assertEquals(
                List.of(SETTINGS), commands(newMember(STOPPED).setting("initial-cluster", "m1=http://127.0.0.1:2380")));
    }

    @Test
    void versionIsTooOld_isNotBlamedOnTheState() {
        for (EvidenceFixture fixture : List.of(
                newMember(FAILED).withLog("cluster cannot be downgraded"),
                EvidenceFixture.down(3, FAILED)
                        .setting("initial-cluster-state", "existing")
                        .withLog("cluster cannot be downgraded"))) {
            assertEquals(
                    Optional.of(DiagnosisId.VERSION_TOO_OLD), fixture.assess().failure());
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"cannot fetch cluster info from peer urls", "incompatible with current running cluster"})
    void stateIsExisting_namesThatSetting(String error) {
        EvidenceFixture fixture =
                newMember(FAILED).setting("initial-cluster-state", "existing").withLog(error);

        assertEquals(
                List.of(ConfigItem.setting("initial-cluster-state")),
                fixture.assess().settingsInError());
        assertEquals(List.of(SETTINGS, START), commands(fixture));
    }

    @Test
    void hostWasNeverAdded_isJoined() {
        EvidenceFixture fixture = withoutData(FAILED)
                .cluster(cluster -> cluster.removed(1).local(Optional.empty()))
                .withLog("error validating peerURLs x: member count is unequal");

        assertTrue(commands(fixture).get(0).startsWith("etcd-agentctl join"), fixture.steps()::toString);
    }

    @Test
    void invalidCertificate_isFixedFirst() {
        EvidenceFixture fixture = newCluster(WAITING)
                .preflight(PreflightFinding.Kind.INVALID_CERTIFICATE)
                .cluster(cluster -> cluster.peerFails(Symptom.CERTIFICATE_NAMES, 2, 3));

        assertEquals("Fix it", fixture.steps().get(0).purpose());
    }

    @Test
    void otherMemberIsSilent_suspectsItsAddress() {
        EvidenceFixture fixture =
                EvidenceFixture.of(3).cluster(cluster -> cluster.neverJoined(4).unreachable(4, Liveness.UNKNOWN));

        assertEquals(FirstStart.NO, fixture.assess().firstStart());
        assertTrue(fixture.steps().get(0).text().contains("ETCD_INITIAL_CLUSTER"));
    }
}
