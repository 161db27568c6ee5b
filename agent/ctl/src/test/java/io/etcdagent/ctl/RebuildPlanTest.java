package io.etcdagent.ctl;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.ctl.RebuildPlan.Candidate;
import io.etcdagent.ctl.RebuildPlan.Request;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.ClusterHealth;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import io.etcdagent.protocol.HealthReport.MemberVerdict;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.OperationView.SourceView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.Verdict;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class RebuildPlanTest {

    private static final Request FROM_DATA = new Request(false, Optional.empty(), List.of());
    private static final Request FROM_BACKUP = new Request(true, Optional.empty(), List.of());

    /** A host whose etcd is down, in the cluster of e1, e2 and e3. */
    private static final class Host {

        private final String name;
        private final long revision;
        private String cluster = "old";
        private List<String> members = List.of("e1", "e2", "e3");
        private boolean serving;
        private @Nullable Long rebuiltFrom;
        private List<GateView> gates = List.of();

        Host(String name, long revision) {
            this.name = name;
            this.revision = revision;
        }

        Host serving() {
            serving = true;
            return this;
        }

        Host in(String id, String... names) {
            cluster = id;
            members = List.of(names);
            return this;
        }

        Host rebuiltFrom(long source, String... names) {
            rebuiltFrom = source;
            return in("new", names).serving();
        }

        Host with(GateView gate) {
            gates = List.of(gate);
            return this;
        }

        Candidate toCandidate() {
            HealthReport health = new HealthReport(
                    new ClusterHealth(cluster, serving ? Verdict.HEALTHY : Verdict.UNAVAILABLE, List.of(), null),
                    members.stream()
                            .map(member -> new MemberHealth(
                                    member,
                                    member,
                                    url(member),
                                    MemberVerdict.UNHEALTHY,
                                    false,
                                    false,
                                    0,
                                    0,
                                    0,
                                    0,
                                    serving ? "3.5.0" : "",
                                    null))
                            .toList(),
                    ResponseFixtures.HEALTHY_NODE,
                    null,
                    null);
            SourceView data = new SourceView(revision, 0, List.of(url(name)), rebuiltFrom);
            OperationView dryRun = new OperationView(
                    "op",
                    OperationKind.REBUILD,
                    name,
                    name,
                    OperationState.REFUSED,
                    Phase.CHECK,
                    "",
                    "",
                    "",
                    "",
                    null,
                    gates,
                    null,
                    null,
                    null,
                    false,
                    data);
            return new Candidate(RemoteStepsTest.host(name), health, dryRun, data);
        }

        private static String url(String member) {
            return "https://" + member + ".example:2379";
        }
    }

    private static String plan(Request request, Host... hosts) {
        try {
            RebuildPlan plan =
                    RebuildPlan.of(Stream.of(hosts).map(Host::toCandidate).toList(), request);
            return (plan.rebuilt() ? "keep " : "rebuild ") + plan.source().name() + ", join "
                    + plan.others().stream().map(Candidate::name).toList() + ", name " + plan.loss();
        } catch (RebuildPlan.RefusedException e) {
            return "refused: " + e.getMessage();
        }
    }

    private static void assertRefused(String cause, Request request, Host... hosts) {
        String plan = plan(request, hosts);
        assertTrue(plan.startsWith("refused: ") && plan.contains(cause), plan);
    }

    @Test
    void of_noQuorum_choosesHighestUsableRevision() {
        Host corrupt = new Host("e1", 90).with(GateView.fail(GateId.INTACT_DATA, ""));

        assertEquals(
                "rebuild e3, join [e1, e2], name [e1, e2]",
                plan(FROM_DATA, corrupt, new Host("e2", 40), new Host("e3", 50)));
        assertRefused("No host has usable data", FROM_DATA, corrupt, new Host("e2", 0), new Host("e3", 1));
    }

    @Test
    void of_hostsAreUnreachable_namesEachOnce() {
        Request request = new Request(false, Optional.empty(), List.of("e3.example", "spare"));

        assertEquals(
                "rebuild e1, join [e2], name [e2, e3, spare]", plan(request, new Host("e1", 50), new Host("e2", 0)));
    }

    @Test
    void of_workingCluster_needsIntactBackupAndEveryRunningHost() {
        Host e1 = new Host("e1", 0).serving();
        Host e2 = new Host("e2", 7).serving();
        Host e3 = new Host("e3", 0).serving();

        assertEquals("rebuild e2, join [e1, e3], name [e1, e2, e3]", plan(FROM_BACKUP, e1, e2, e3));
        assertRefused("has a quorum", FROM_DATA, e1, e2, e3);
        assertRefused("running on e3", FROM_BACKUP, e1, e2);
        assertRefused("different backups", FROM_BACKUP, e1, e2, new Host("e3", 8));
        assertRefused(
                "e3 could not run", FROM_BACKUP, e1, e2, new Host("e3", 0).with(GateView.fail(GateId.PREFLIGHT, "")));
        assertRefused(
                "corrupt", FROM_BACKUP, e1, e2.with(new GateView(GateId.INTACT_DATA, false, true, "", null, true)), e3);
    }

    @Test
    void of_rebuildHasHappened_onlyJoins() {
        Host e1 = new Host("e1", 7).rebuiltFrom(7, "e1", "e2");
        Host e2 = new Host("e2", 0).rebuiltFrom(7, "e1", "e2");

        assertEquals("keep e1, join [e3], name [e3]", plan(FROM_DATA, new Host("e3", 99), e1, e2));
        assertEquals("keep e1, join [e3], name [e3]", plan(FROM_BACKUP, new Host("e3", 0), e1, e2));
        assertEquals("keep e1, join [], name []", plan(FROM_BACKUP, e1, e2));
    }

    @Test
    void of_otherBackupOrClusterIsNamed_rebuildsAgain() {
        Host e2 = new Host("e2", 0).rebuiltFrom(7, "e1", "e2");
        String again = "rebuild e1, join [e2], name [e1, e2]";

        assertEquals(again, plan(FROM_BACKUP, new Host("e1", 8).rebuiltFrom(7, "e1", "e2"), e2));
        assertEquals(
                again,
                plan(
                        new Request(true, Optional.of("new"), List.of()),
                        new Host("e1", 7).rebuiltFrom(7, "e1", "e2"),
                        e2));
    }

    @Test
    void of_differentClusters_refuses() {
        Host rebuilt = new Host("e1", 7).rebuiltFrom(7, "e1");
        Host stranger = new Host("x1", 5).in("other", "x1", "x2");

        assertRefused("different clusters", FROM_DATA, new Host("e1", 9), stranger);
        assertRefused("different clusters", FROM_BACKUP, rebuilt, stranger);
        assertRefused("different clusters", FROM_DATA, rebuilt, new Host("e2", 9).serving());
        assertRefused("different clusters", FROM_BACKUP, new Host("e1", 7).in("new", "e1"), new Host("e2", 0));
    }
}
