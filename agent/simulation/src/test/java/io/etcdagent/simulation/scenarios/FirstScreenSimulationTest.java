package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.api.http.Caller;
import io.etcdagent.daemon.api.http.Role;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.health.advice.RepairPlanner;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.Reason.Impact;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutRequest;
import io.etcdagent.protocol.RolloutView;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.simulation.host.SimulatedAgent;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.kernel.Statistics.Outcome;
import io.etcdagent.simulation.operator.Shell;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests what {@code health} alone says during an incident: its causes without their consequences, and its steps. */
@Tag("ci")
class FirstScreenSimulationTest {

    private static final class Cluster {
        private final RepairFixture fixture;
        private final Shell shell;
        private final SimulatedHost host1;
        private final SimulatedHost host2;
        private final SimulatedHost host3;

        private Cluster(Scheduler scheduler) {
            fixture = new RepairFixture(scheduler, 3);
            shell = new Shell(scheduler, fixture.etcd, (host, command) -> outcome -> {});
            host1 = fixture.hosts.get(0);
            host2 = fixture.hosts.get(1);
            host3 = fixture.hosts.get(2);
        }

        private HealthReport health(SimulatedHost host) {
            return shell.health(host).orElseThrow();
        }

        private void sleep(Duration duration) {
            fixture.scheduler.sleep(duration, "let the incident last");
        }

        private void removeHost3() {
            shell.run(
                    host1,
                    "etcdctl member remove "
                            + host3.data().orElseThrow().memberId().hex());
            fixture.settle();
        }

        /** Installs the agent anew, without anything that it has saved. */
        private void reinstallAgent(SimulatedHost host) {
            host.powerOff();
            SimulatedHost.DiskImage image = host.saveDiskImage();
            host.wipeDisk();
            host.restoreDataVolume(image);
            host.powerOn();
            fixture.settle();
        }
    }

    private static List<String> messages(HealthReport report, Impact impact) {
        return report.reasons().stream()
                .filter(reason -> reason.impact() == impact)
                .map(Reason::message)
                .toList();
    }

    private static List<String> commands(HealthReport report) {
        return report.next().stream()
                .map(NextStep::command)
                .filter(Objects::nonNull)
                .toList();
    }

    @Test
    void remove_leaveOfOldHost_isNotForHostThatAnswers() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.host3.unit().stopManually();
            cluster.sleep(Duration.ofMinutes(1));

            List<NextStep> steps = cluster.shell
                    .run(cluster.host1, "etcd-agentctl remove host3 --yes")
                    .steps();

            NextStep leave = steps.get(steps.size() - 1);
            assertEquals("etcd-agentctl leave", leave.command());
            assertNotNull(leave.target(), leave::text);
        });
    }

    @Test
    void rolloutWithoutAgent_startsAgentOnThatHost() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.host3.powerOff();
            cluster.sleep(Duration.ofMinutes(2));
            RolloutRequest request = RolloutRequest.of(RolloutKind.RESTART).withDryRun(true);

            RolloutView plan = cluster.host1
                    .call(api -> api.rollouts().startRollout(request, Optional.empty(), new Caller("op", Role.OPERATE)))
                    .orElseThrow();

            String steps = NextStep.join(
                    plan.gates().stream().flatMap(gate -> gate.next().stream()).toList());
            assertTrue(steps.contains("run on host3: systemctl start etcd-agent"), steps);
        });
    }

    @Test
    @Tag("sample")
    void twoHostsAreGone_namesThemAndOffersOnlyLaterADryRun() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.host2.powerOff();
            cluster.host3.powerOff();
            cluster.sleep(Duration.ofSeconds(10));

            HealthReport early = cluster.health(cluster.host1);
            assertEquals(
                    List.of(
                            "This host reaches no quorum, because host2 and host3 do not respond. Their ports cannot be reached: their hosts are down or cut off from this one."),
                    messages(early, Impact.PROBLEM));
            assertTrue(early.next().get(0).text().startsWith("Bring back host2 or host3"), early::toString);
            assertEquals(List.of("etcd-agentctl health"), commands(early));

            cluster.sleep(RepairPlanner.MIN_OUTAGE);
            assertEquals(
                    List.of("etcd-agentctl health", "etcd-agentctl rebuild --dry-run"),
                    commands(cluster.health(cluster.host1)));
        });
    }

    @Test
    void survivorWasRebootedRecently_theHostWithOnlyABackupPointsToIt() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            assertEquals(
                    Outcome.SUCCEEDED,
                    cluster.shell.run(cluster.host1, "etcd-agentctl backup now").outcome());
            cluster.host2.powerOff();
            cluster.host3.powerOff();
            cluster.host1.unit().stopManually();
            cluster.host1.wipeData();
            cluster.sleep(RepairPlanner.MIN_OUTAGE);
            cluster.host2.powerOn();
            cluster.sleep(Duration.ofSeconds(20));

            List<NextStep> steps = cluster.health(cluster.host1).next();

            assertTrue(
                    steps.get(steps.size() - 1).text().endsWith("run on host2: etcd-agentctl rebuild --dry-run"),
                    steps::toString);
        });
    }

    @Test
    void agentIsInstalledDuringOutage_knowsTheClusterFromItsData() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.host2.powerOff();
            cluster.host3.powerOff();
            cluster.reinstallAgent(cluster.host1);

            HealthReport report = cluster.health(cluster.host1);

            assertEquals(Verdict.UNAVAILABLE, report.cluster().verdict(), report::toString);
            assertEquals(3, report.members().size());
            assertEquals(
                    List.of(
                            "This host reaches no quorum, because host2 and host3 do not respond. Their ports cannot be reached: their hosts are down or cut off from this one."),
                    messages(report, Impact.PROBLEM));
            assertTrue(commands(report).contains("etcd-agentctl rebuild --dry-run"), report::toString);
        });
    }

    @Test
    void agentIsInstalledDuringOutageWithoutData_knowsThePeersFromItsSettings() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.fixture.hosts.forEach(SimulatedHost::powerOff);
            cluster.host1.wipeDisk();
            cluster.host1.unit().setEnabled(false);
            cluster.host1.powerOn();
            cluster.fixture.settle();

            HealthReport report = cluster.health(cluster.host1);

            assertEquals(Verdict.UNAVAILABLE, report.cluster().verdict(), report::toString);
            assertEquals(
                    "This host reaches no quorum, because host2 and host3 do not respond.",
                    report.reasons().get(0).message());
            assertTrue(report.next().get(0).text().startsWith("Bring back host2 or host3"), report::toString);
        });
    }

    @Test
    void localMemberIsStoppedWithoutQuorum_showsTheDiagnosisAndItsStep() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.host2.unit().stopManually();
            cluster.host3.unit().stopManually();
            cluster.fixture.settle();

            HealthReport report = cluster.health(cluster.host3);

            assertTrue(report.reasons().get(0).local(), report::toString);
            assertTrue(report.reasons().get(1).is(DiagnosisId.NO_QUORUM), report::toString);
            assertEquals(2, messages(report, Impact.PROBLEM).size(), report::toString);
            assertEquals("etcd-agentctl start", commands(report).get(0));
        });
    }

    @Test
    void twoMembersWereStoppedBesideTheirAgents_neitherPointsToTheOther() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.host2.unit().stopManually();
            cluster.host3.unit().stopManually();
            cluster.fixture.settle();

            for (SimulatedHost host : List.of(cluster.host2, cluster.host3)) {
                assertEquals(
                        "To start the member: etcd-agentctl start",
                        NextStep.join(cluster.health(host).next()));
            }
        });
    }

    @Test
    void memberDoesNotComeBackFromRestart_isRestartingOnNoHost() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.host3.unit().beforeStop(() -> cluster.host3.wipeData());
            cluster.fixture.submit(cluster.host3, OperationRequest.of(OperationKind.RESTART));
            cluster.fixture.awaitIdle(cluster.host3);

            for (SimulatedHost host : cluster.fixture.hosts) {
                String messages = messages(cluster.health(host), Impact.PROBLEM).toString();
                assertTrue(messages.contains("host3 has not finished its restart"), messages);
            }
        });
    }

    @Test
    void quorumIsLostAfterCauseWasPublished_advisesNoReplacement() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            for (SimulatedHost host : List.of(cluster.host3, cluster.host2)) {
                host.unit().stopManually();
                host.wipeData();
                cluster.sleep(Duration.ofSeconds(25));
            }

            HealthReport report = cluster.health(cluster.host2);

            assertTrue(report.reasons().get(0).is(DiagnosisId.WIPED), report::toString);
            assertTrue(report.reasons().get(1).is(DiagnosisId.NO_QUORUM), report::toString);
            assertEquals(List.of("etcd-agentctl health"), commands(report));
        });
    }

    @Test
    void memberIsRemoved_theOthersWarnUntilItsHostHasLeft() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.removeHost3();
            cluster.sleep(Duration.ofMinutes(1));

            HealthReport report = cluster.health(cluster.host1);
            assertEquals(Verdict.HEALTHY, report.verdict(), report::toString);
            assertTrue(
                    messages(report, Impact.WARNING)
                            .get(0)
                            .startsWith(
                                    "host3 is not a member, and its etcd is down because its data belongs to a removed member"),
                    report::toString);

            assertEquals(
                    Outcome.SUCCEEDED,
                    cluster.shell
                            .run(cluster.host3, "etcd-agentctl leave --yes")
                            .outcome());
            cluster.sleep(Duration.ofMinutes(1));
            assertEquals(
                    List.of("The cluster has only two voters."),
                    messages(cluster.health(cluster.host1), Impact.WARNING));
        });
    }

    @ParameterizedTest
    @ValueSource(strings = {"http://HOST:2379", "https://HOST:2380", "http://localhost:2380"})
    void memberIsAddedAgainWithWrongPeerUrl_itsHostHasThatEntryRemoved(String url) {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.removeHost3();
            URI wrong = URI.create(url.replace(
                    "HOST", cluster.host3.unit().settings().peerUrl().getHost()));
            cluster.fixture
                    .etcd
                    .connections("host1", scheduler.newProcess("etcdctl"))
                    .get(cluster.host1.agentEndpoint())
                    .addMember(List.of(wrong), false, Duration.ofSeconds(5));
            cluster.sleep(Duration.ofMinutes(1));

            NextStep step = cluster.health(cluster.host3).next().get(0);

            assertTrue(step.text().startsWith("No host can join with the peer URL " + wrong), step::toString);
            assertEquals(
                    Outcome.SUCCEEDED,
                    cluster.shell.run(cluster.host1, step.command() + " --yes").outcome());
            cluster.fixture.settle();
            assertEquals(
                    "etcd-agentctl recover",
                    commands(cluster.health(cluster.host3)).get(0));
        });
    }

    @Test
    void memberIsAddedAgainWithOldData_theOthersNameItAndItsStep() {
        Scheduler.runMany(2, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.removeHost3();
            cluster.fixture
                    .etcd
                    .connections("host1", scheduler.newProcess("etcdctl"))
                    .get(cluster.host1.agentEndpoint())
                    .addMember(List.of(cluster.host3.unit().settings().peerUrl()), false, Duration.ofSeconds(5));
            cluster.sleep(Duration.ofMinutes(1));

            HealthReport report = cluster.health(cluster.host1);

            assertTrue(
                    report.reasons().get(0).message().startsWith("host3 is down because its data belongs to"),
                    report::toString);
            assertEquals(
                    "To replace the member (no data is deleted), run on host3: etcd-agentctl recover",
                    report.next().get(0).text());
            assertEquals(
                    Outcome.SUCCEEDED,
                    cluster.shell.run(cluster.host3, "etcd-agentctl recover").outcome());
            cluster.fixture.settle();
            assertEquals(List.of(), cluster.health(cluster.host1).reasons());
        });
    }

    @Test
    void warningOfOneHost_isWrittenOnceShownByOthersAndExpiresWithItsAgent() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            EtcdConnection etcd = cluster.fixture
                    .etcd
                    .connections("host1", scheduler.newProcess("etcdctl"))
                    .get(cluster.host1.agentEndpoint());
            String agents = SimulatedAgent.KEYS.agents();
            assertEquals(List.of(), cluster.health(cluster.host1).reasons());
            cluster.host3.unit().setEnabled(false);
            cluster.sleep(Duration.ofMinutes(6));

            HealthReport report = cluster.health(cluster.host1);
            assertEquals(Verdict.HEALTHY, report.verdict());
            assertEquals(List.of("etcd will not start at boot on host3."), messages(report, Impact.WARNING));
            String key = agents + cluster.host3.data().orElseThrow().memberId().hex();
            KeyValue registration = etcd.get(key, Duration.ofSeconds(5)).orElseThrow();
            cluster.sleep(Duration.ofMinutes(6));
            assertEquals(Optional.of(registration), etcd.get(key, Duration.ofSeconds(5)));

            cluster.host3.crash(Duration.ofHours(1));
            cluster.sleep(Duration.ofMinutes(1));
            assertEquals(
                    List.of("The agent is not running on host3."),
                    messages(cluster.health(cluster.host1), Impact.WARNING));
        });
    }
}
