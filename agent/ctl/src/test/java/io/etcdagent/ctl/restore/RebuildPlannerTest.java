package io.etcdagent.ctl.restore;

import static io.etcdagent.ctl.ResponseFixtures.memberHealth;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.ctl.ResponseFixtures;
import io.etcdagent.protocol.FailureTolerance;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.GateView;
import io.etcdagent.protocol.HealthReport;
import io.etcdagent.protocol.HealthReport.ClusterHealth;
import io.etcdagent.protocol.HealthReport.MemberVerdict;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.OperationView.SourceView;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.RestorePreview;
import io.etcdagent.protocol.SourceDetails;
import io.etcdagent.protocol.SourceDetails.SourceCondition;
import io.etcdagent.protocol.Verdict;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class RebuildPlannerTest {

    private record Request(boolean backup, List<String> unreachable) {}

    /** The planner needs only the name of a host. */
    private record NamedHost(String name) implements Host {
        @Override
        public HealthReport health() {
            throw new AssertionError("the planner performs no I/O");
        }

        @Override
        public Copy upload(OperationRequest request) {
            throw new AssertionError("the planner performs no I/O");
        }

        @Override
        public RestorePreview preview(OperationRequest request) {
            throw new AssertionError("the planner performs no I/O");
        }

        @Override
        public OperationView submit(OperationRequest request) {
            throw new AssertionError("the planner performs no I/O");
        }

        @Override
        public OperationView await(OperationView operation) {
            return operation;
        }

        @Override
        public List<NextStep> adapt(List<NextStep> steps) {
            return steps;
        }
    }

    private static final Request FROM_DATA = new Request(false, List.of());
    private static final Request FROM_BACKUP = new Request(true, List.of());

    /** A host whose etcd is down, in the cluster of e1, e2 and e3. */
    private static final class Node {

        private final String name;
        private final long revision;
        private String cluster = "old";
        private List<String> members = List.of("e1", "e2", "e3");
        private boolean serving;
        private boolean moved;
        private @Nullable Long rebuiltFrom;
        private List<GateView> gates = List.of();
        private SourceCondition condition;
        private @Nullable String stoppedFor;
        private String backupDigest = "file";

        Node(String name, long revision) {
            this.name = name;
            this.revision = revision;
            this.condition = revision == 0 ? SourceCondition.MISSING : SourceCondition.INTACT;
        }

        Node serving() {
            serving = true;
            return this;
        }

        Node in(String id, String... names) {
            cluster = id;
            members = List.of(names);
            return this;
        }

        Node rebuiltFrom(long source, String... names) {
            rebuiltFrom = source;
            return in("new", names).serving();
        }

        Node with(GateView gate) {
            gates = List.of(gate);
            condition = gate.is(GateId.INTACT_DATA) ? SourceCondition.CORRUPT : condition;
            return this;
        }

        Candidate toCandidate() {
            HealthReport health = new HealthReport(
                    new ClusterHealth(
                            cluster,
                            serving ? Verdict.HEALTHY : Verdict.UNAVAILABLE,
                            List.of(),
                            serving ? new FailureTolerance(0, 1, 1) : null),
                    members.stream()
                            .map(member -> memberHealth(member, member)
                                    .endpoint(url(member))
                                    .verdict(MemberVerdict.UNHEALTHY)
                                    .version(serving ? "3.5.0" : "")
                                    .build())
                            .toList(),
                    ResponseFixtures.HEALTHY_NODE,
                    null,
                    null);
            SourceDetails details = new SourceDetails(
                    condition,
                    null,
                    revision,
                    null,
                    0,
                    true,
                    stoppedFor,
                    false,
                    revision == 0 ? null : backupDigest,
                    rebuiltFrom == null ? null : "file");
            SourceView data =
                    new SourceView(revision, 0, List.of(url(moved ? "new-" + name : name)), rebuiltFrom, details);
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
                    data,
                    null,
                    null,
                    null,
                    null,
                    null,
                    null);
            return new Candidate(new NamedHost(name), health, dryRun, data);
        }

        private static String url(String member) {
            return "https://" + member + ".example:2379";
        }
    }

    private static String plan(Request request, Node... hosts) {
        List<Obstacle> absent = request.unreachable().stream()
                .map(name -> new Obstacle(new NamedHost(name), Notice.of("Unreachable."), List.of(), true))
                .toList();
        RebuildPlan plan = new RebuildPlanner(
                        Stream.of(hosts).map(Node::toCandidate).toList(),
                        absent,
                        OperationRequest.newCluster(request.backup() ? "b.db" : null))
                .plan();
        if (!plan.obstacles().isEmpty()) {
            return "refused: " + plan.obstacles().get(0).notice().summary();
        }
        return (plan.rebuilt() ? "keep " : "rebuild ")
                + plan.source().orElseThrow().name() + ", join "
                + plan.others().stream().map(Candidate::name).toList() + ", name " + plan.loss();
    }

    private static void assertRefused(String cause, Request request, Node... hosts) {
        String plan = plan(request, hosts);
        assertTrue(plan.startsWith("refused: ") && plan.contains(cause), plan);
    }

    @Test
    void plan_noQuorum_choosesHighestUsableRevision() {
        Node corrupt = new Node("e1", 90).with(GateView.fail(GateId.INTACT_DATA, ""));

        assertEquals(
                "rebuild e3, join [e1, e2], name [e1, e2]",
                plan(FROM_DATA, corrupt, new Node("e2", 40), new Node("e3", 50)));
        assertRefused("No host has usable data", FROM_DATA, corrupt, new Node("e2", 0), new Node("e3", 1));
    }

    @Test
    void plan_newestDataIsBlockedOrUnreadable_refuses() {
        Node blocked = new Node("e2", 60).with(GateView.fail(GateId.DATA_SOURCE, "No space."));
        Node unreadable = new Node("e2", 0);
        unreadable.condition = SourceCondition.UNREADABLE;

        assertRefused("e2 has the newest data", FROM_DATA, new Node("e1", 10), blocked);
        assertRefused("e2 may have the newest data", FROM_DATA, new Node("e1", 10), unreadable);
        assertEquals("rebuild e1, join [e2], name [e2, e3]", plan(FROM_DATA, blocked, new Node("e1", 60)));
    }

    @Test
    void plan_sourceOfEarlierRunIsNotReached_refuses() {
        Node stopped = new Node("e2", 60);
        stopped.stoppedFor = "e1";

        assertRefused("may have a new cluster", FROM_DATA, stopped, new Node("e3", 60));
        assertEquals("rebuild e1, join [e2], name [e2, e3]", plan(FROM_DATA, new Node("e1", 60), stopped));
    }

    @Test
    void plan_restoreWithUnreachableHost_refuses() {
        assertRefused("Unreachable", new Request(true, List.of("e3")), new Node("e1", 7), new Node("e2", 0));
    }

    @Test
    void plan_onlyUnreachableHostMayHaveData_saysWhyItWasNotReached() {
        assertRefused("Unreachable", new Request(false, List.of("e1")), new Node("e2", 0));
    }

    @Test
    void plan_hostsAreUnreachable_namesEachOnce() {
        Request request = new Request(false, List.of("e3.example", "spare"));

        assertEquals(
                "rebuild e1, join [e2], name [e2, e3, spare]", plan(request, new Node("e1", 50), new Node("e2", 0)));
    }

    @Test
    void plan_workingCluster_needsIntactBackupAndEveryRunningHost() {
        Node e1 = new Node("e1", 0).serving();
        Node e2 = new Node("e2", 7).serving();
        Node e3 = new Node("e3", 0).serving();

        assertEquals("rebuild e2, join [e1, e3], name [e1, e2, e3]", plan(FROM_BACKUP, e1, e2, e3));
        assertRefused("has a quorum", FROM_DATA, e1, e2, e3);
        assertRefused("running on e3", FROM_BACKUP, e1, e2);
        assertRefused("different backups", FROM_BACKUP, e1, e2, new Node("e3", 8));
        assertRefused(
                "e3 could not run", FROM_BACKUP, e1, e2, new Node("e3", 0).with(GateView.fail(GateId.PREFLIGHT, "")));
        assertRefused(
                "corrupt", FROM_BACKUP, e1, e2.with(new GateView(GateId.INTACT_DATA, false, true, "", null, true)), e3);
    }

    @Test
    void plan_rebuildHasHappened_onlyJoins() {
        Node e1 = new Node("e1", 7).rebuiltFrom(7, "e1", "e2");
        Node e2 = new Node("e2", 0).rebuiltFrom(7, "e1", "e2");

        assertEquals("keep e1, join [e3], name [e3]", plan(FROM_DATA, new Node("e3", 99), e1, e2));
        assertEquals("keep e1, join [e3], name [e3]", plan(FROM_BACKUP, new Node("e3", 0), e1, e2));
        assertEquals("keep e1, join [], name []", plan(FROM_DATA, e1, e2));
    }

    @Test
    void plan_rebuildAtNewAddresses_joinsOnlyHostsThatWereStoppedForIt() {
        Node e1 = new Node("e1", 7).rebuiltFrom(7, "e1");
        e1.moved = true;
        Node e2 = new Node("e2", 7);
        assertRefused("different clusters", FROM_DATA, e1, e2);

        e2.stoppedFor = "e1";
        assertEquals("keep e1, join [e2], name [e2]", plan(FROM_DATA, e1, e2));
    }

    @Test
    void plan_restoreIsFinished_restoresAgain() {
        Node e1 = new Node("e1", 7).rebuiltFrom(7, "e1", "e2");
        Node e2 = new Node("e2", 0).rebuiltFrom(7, "e1", "e2");
        Node hasLeft = new Node("e3", 0).in("new", "e1", "e2");
        Node stoppedByNextRestore = new Node("e2", 0).in("new", "e1", "e2");
        stoppedByNextRestore.stoppedFor = "e1";

        assertEquals("rebuild e1, join [e2], name [e1, e2]", plan(FROM_BACKUP, e1, e2));
        assertEquals("rebuild e1, join [e2, e3], name [e1, e2, e3]", plan(FROM_BACKUP, e1, e2, hasLeft));
        assertEquals("rebuild e1, join [e2], name [e1, e2]", plan(FROM_BACKUP, e1, stoppedByNextRestore));
    }

    @Test
    void plan_otherFileOfSameRevision_doesNotCompleteUnfinishedRestore() {
        Node e1 = new Node("e1", 7).rebuiltFrom(7, "e1");
        e1.backupDigest = "other";

        assertRefused("different clusters", FROM_BACKUP, e1, new Node("e2", 0));
    }

    @Test
    void plan_differentClusters_refuses() {
        Node rebuilt = new Node("e1", 7).rebuiltFrom(7, "e1");
        Node stranger = new Node("x1", 5).in("other", "x1", "x2");

        assertRefused("different clusters", FROM_DATA, new Node("e1", 9), stranger);
        assertRefused("different clusters", FROM_BACKUP, rebuilt, stranger);
        assertRefused("different clusters", FROM_DATA, rebuilt, new Node("e2", 9).serving());
        assertRefused("different clusters", FROM_BACKUP, new Node("e1", 7).in("new", "e1"), new Node("e2", 0));
    }
}
