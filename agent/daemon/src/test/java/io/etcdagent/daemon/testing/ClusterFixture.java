package io.etcdagent.daemon.testing;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.ClusterMismatch;
import io.etcdagent.daemon.cluster.view.ClusterView.DataLoss;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.view.ConfiguredMember;
import io.etcdagent.daemon.cluster.view.Detail;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Findings;
import io.etcdagent.daemon.cluster.view.HealthCheck;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Claim;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Mark;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.etcd.tls.TlsFailure;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.host.spelling.UnitSpelling;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.operation.gates.GateInput;
import io.etcdagent.daemon.operation.gates.StopGates.LockState;
import io.etcdagent.daemon.operation.gates.StopGates.RecordState;
import io.etcdagent.daemon.recover.RecoverGates;
import io.etcdagent.daemon.recover.RecoverGates.DataState;
import io.etcdagent.protocol.HealthReport.MemberHealth;
import io.etcdagent.protocol.HealthReport.MemberVerdict;
import io.soabase.recordbuilder.core.RecordBuilder;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.IntStream;

/**
 * Builds observations of a cluster of members m1, m2, ... from the perspective of m1. Initially all gates pass, and
 * each method changes one aspect. Member IDs have the top bit set, to catch code that treats them as signed.
 */
@RecordBuilder.Include(MemberStatus.class)
public final class ClusterFixture {

    public static final ClusterId CLUSTER_ID = new ClusterId(0xcdf8181182ce1aL);
    public static final long COMMIT_INDEX = 50_000;
    public static final Spelling SPELLING = new UnitSpelling("etcd-main.service");

    /** A member and the status that it reports. */
    private static final class MemberState {

        private final Member member;
        private final MemberStatusBuilder status;
        private boolean unreachable;
        private Liveness liveness = Liveness.DEAD;
        private Optional<TlsFailure> tlsFailure = Optional.empty();
        private boolean deniesAccess;
        private boolean readFails;
        private boolean probed = true;

        private MemberState(Member member, MemberId leader) {
            this.member = member;
            this.status = status(member.id()).leader(leader).learner(member.learner());
        }

        private MemberObservation toObservation() {
            if (!member.isStarted()) {
                return Observations.observationOf(
                        member, Optional.empty(), Optional.empty(), Optional.empty(), Optional.empty());
            }
            MemberStatus reported = status.revision(status.raftAppliedIndex()).build();
            return new MemberObservation(
                    member,
                    member.clientUrls().stream().findFirst(),
                    Optional.of(reported).filter(ignored -> !unreachable),
                    Optional.of("timed out").filter(ignored -> readFails && !unreachable),
                    Optional.of("refused").filter(ignored -> unreachable),
                    unreachable ? liveness : Liveness.ALIVE,
                    tlsFailure.filter(ignored -> unreachable),
                    unreachable && (tlsFailure.isPresent() || deniesAccess));
        }
    }

    private final MemberId leader;
    private final Map<MemberId, MemberState> members = new LinkedHashMap<>();
    private final Map<MemberId, String> rolledBack = new LinkedHashMap<>();
    private final Map<MemberId, Claim> rollbackClaims = new LinkedHashMap<>();
    private final List<Finding> findings = new ArrayList<>();
    private final Map<MemberId, Duration> absent = new LinkedHashMap<>();
    private final List<Alarm> alarms = new ArrayList<>();
    private Optional<String> alarmsFailure = Optional.empty();
    private List<ClusterView.OtherCluster> otherClusters = List.of();
    private Optional<String> lostWrites = Optional.empty();
    private Optional<MemberId> local = Optional.of(id(1));
    private Set<MemberId> foreignAddresses = Set.of();
    private boolean hasMemberList = true;
    private boolean bootstrapping;
    private Duration listAge = Duration.ZERO;
    private Optional<ClusterMismatch> clusterMismatch = Optional.empty();
    private Optional<UnitState> unit = Optional.of(unit(UnitState.ActiveState.ACTIVE, Optional.of("run-2")));
    private LockState lock = new LockState.Held(Duration.ofSeconds(20), Duration.ofSeconds(10));
    private RecordState record = new RecordState.None();
    private Optional<ConfiguredMember> configured = Optional.of(configured("m1", Optional.of(id(1)), peerUrl(1)));
    private Optional<MemberId> expectedMember = Optional.of(id(1));
    private boolean allowOutage;
    private Duration settle = Duration.ZERO;
    private long observedAt;
    private RecoverGates.JoinSupport joinSupport =
            new RecoverGates.JoinSupport.Supported(Path.of("/usr/bin/etcd"), false);
    private DataState data = new DataState.Movable(List.of(Path.of("/data/member")), 10L << 30, 1L << 30);

    private ClusterFixture(int size, MemberId leader) {
        this.leader = leader;
        for (int number = 1; number <= size; number++) {
            add(member(number, "m" + number, false));
        }
    }

    private ClusterFixture add(Member member) {
        members.put(member.id(), new MemberState(member, leader));
        return this;
    }

    private ClusterFixture updateMember(int number, Consumer<MemberState> change) {
        change.accept(Objects.requireNonNull(members.get(id(number)), () -> "m" + number));
        return this;
    }

    /** Returns a healthy cluster whose leader is m1. */
    public static ClusterFixture of(int size) {
        return withLeader(size, 1);
    }

    /** Returns a cluster in which m1 has failed permanently, m2 is the leader, and all gates for recovering m1 pass. */
    public static ClusterFixture withFailedLocalMember(int size) {
        return withLeader(size, 2)
                .unreachable(1)
                .unit(Optional.of(unit(UnitState.ActiveState.FAILED, Optional.of("run-2"))));
    }

    /** Returns a healthy cluster with the given leader. */
    public static ClusterFixture withLeader(int size, int leader) {
        return new ClusterFixture(size, id(leader));
    }

    public static MemberId id(int number) {
        return Observations.id(number);
    }

    public static Member member(int number, String name, boolean learner) {
        return new Member(id(number), name, List.of(peerUrl(number)), List.of(Observations.endpoint(number)), learner);
    }

    /** Starts the status of a healthy voter that has caught up, and is its own leader. */
    public static MemberStatusBuilder status(MemberId member) {
        return MemberStatusBuilder.builder()
                .clusterId(CLUSTER_ID)
                .memberId(member)
                .version("3.4.23")
                .leader(member)
                .raftTerm(7)
                .raftIndex(COMMIT_INDEX)
                .raftAppliedIndex(COMMIT_INDEX)
                .revision(COMMIT_INDEX)
                .dbSize(20480)
                .dbSizeInUse(20480)
                .errors(List.of());
    }

    /** Returns the entry of a healthy leader in a health report. */
    public static MemberHealth healthyLeader(int number) {
        return new MemberHealth(
                id(number).hex(),
                "m" + number,
                null,
                MemberVerdict.HEALTHY,
                true,
                false,
                100,
                90,
                9,
                8,
                "3.5.9",
                null,
                null);
    }

    public static URI peerUrl(int number) {
        return URI.create("http://127.0.0." + number + ":2380");
    }

    public static ConfiguredMember configured(String name, Optional<MemberId> lastKnownId, URI... peerUrls) {
        return new ConfiguredMember(name, List.of(peerUrls), lastKnownId);
    }

    public static UnitState unit(UnitState.ActiveState state, Optional<String> invocation) {
        return new UnitState(state, "running", invocation, Optional.empty(), 42, ServiceResult.SUCCESS, 0, 0);
    }

    // Member status

    /** Makes the member refuse connections. */
    public ClusterFixture unreachable(int number) {
        return unreachable(number, Liveness.DEAD);
    }

    /** Makes the member's status request fail. */
    public ClusterFixture unreachable(int number, Liveness liveness) {
        return updateMember(number, member -> {
            member.unreachable = true;
            member.liveness = liveness;
        });
    }

    /** Makes the TLS handshake with the member fail, which proves that it is alive. */
    public ClusterFixture tlsFails(int number, TlsFailure reason) {
        return unreachable(number, Liveness.ALIVE)
                .updateMember(number, member -> member.tlsFailure = Optional.of(reason));
    }

    /** Makes the member reject the agent's credentials, which proves that it is alive. */
    public ClusterFixture deniesAccess(int number) {
        return unreachable(number, Liveness.ALIVE).updateMember(number, member -> member.deniesAccess = true);
    }

    public ClusterFixture reachable(int number) {
        return updateMember(number, member -> member.unreachable = false);
    }

    public ClusterFixture readFails(int number) {
        return updateMember(number, member -> member.readFails = true);
    }

    public ClusterFixture notProbed(int number) {
        return updateMember(number, member -> member.probed = false);
    }

    public ClusterFixture reportsLearner(int number) {
        return updateMember(number, member -> member.status.learner(true));
    }

    public ClusterFixture inCluster(int number, ClusterId cluster) {
        return updateMember(number, member -> member.status.clusterId(cluster));
    }

    public ClusterFixture reportsMemberId(int number, MemberId memberId) {
        return updateMember(number, member -> member.status.memberId(memberId));
    }

    public ClusterFixture downgradeEnabled(int number) {
        return updateMember(number, member -> member.status.downgradeEnabled(true));
    }

    public ClusterFixture version(int number, String version) {
        return updateMember(number, member -> member.status.version(version));
    }

    public ClusterFixture reportsError(int number, String error) {
        return updateMember(number, member -> member.status.errors(List.of(error)));
    }

    public ClusterFixture reportsLeader(int number, MemberId leader) {
        return updateMember(number, member -> member.status.leader(leader));
    }

    public ClusterFixture applied(int number, long applied) {
        return updateMember(number, member -> member.status.raftAppliedIndex(applied));
    }

    /** Sets the total and used size of the member's database file, in bytes. */
    public ClusterFixture dbSize(int number, long size, long dbSizeInUse) {
        return updateMember(number, member -> member.status.dbSize(size).dbSizeInUse(dbSizeInUse));
    }

    /** Sets the commit index and applied index of all members. */
    public ClusterFixture committed(long index) {
        members.values().forEach(member -> member.status.raftIndex(index).raftAppliedIndex(index));
        return this;
    }

    // Membership

    public ClusterFixture unstarted(int number, boolean learner) {
        return add(member(number, "", learner));
    }

    /** Makes the member an initial one that has never published its client URLs. */
    public ClusterFixture neverJoined(int number) {
        return add(new Member(id(number), "m" + number, List.of(peerUrl(number)), List.of(), false))
                .unreachable(number);
    }

    /** Makes all members wait for their first election. */
    public ClusterFixture bootstrapping() {
        bootstrapping = true;
        IntStream.rangeClosed(1, members.size()).forEach(number -> unreachable(number, Liveness.ALIVE));
        return listAge(Duration.ofMinutes(1));
    }

    public ClusterFixture voter(int number, String name) {
        return add(member(number, name, false));
    }

    public ClusterFixture learner(int number) {
        return add(member(number, "m" + number, true));
    }

    public ClusterFixture removed(int number) {
        members.remove(id(number));
        return this;
    }

    public ClusterFixture noMemberList() {
        hasMemberList = false;
        return this;
    }

    public ClusterFixture listAge(Duration age) {
        listAge = age;
        return this;
    }

    public ClusterFixture local(Optional<MemberId> id) {
        local = id;
        return this;
    }

    /** Makes a member of another cluster respond at the local endpoint instead of m1. */
    public ClusterFixture servedBy(MemberId memberId, ClusterId cluster) {
        clusterMismatch = Optional.of(
                new ClusterMismatch(CLUSTER_ID, memberId, cluster, Path.of("/state/members.json"), List.of()));
        return unreachable(1);
    }

    // Cluster state

    /** Marks the member as rolled back without changing its status. */
    public ClusterFixture rolledBack(int number) {
        rolledBack.put(id(number), member(number, "m" + number, false).label() + " was rolled back");
        return this;
    }

    /** Adds a rollback whose only evidence is a high-water mark in etcd with the given index. */
    public ClusterFixture rollbackClaimed(int number, long index) {
        rollbackClaims.put(
                id(number),
                new Claim(new Mark(1, index, ""), "/high-water/" + id(number).hex()));
        return rolledBack(number);
    }

    /** Marks the member as flapping without changing its status. */
    public ClusterFixture flapping(int number) {
        return finding(Finding.of(Symptom.FLAPPING, id(number), new Detail.Count(4)));
    }

    /** Makes the etcd at one or both ends report the link between two members as lost. */
    public ClusterFixture disconnected(int first, int second, int reportingEnds) {
        return finding(Finding.of(
                Symptom.DISCONNECTED, id(first), List.of(id(second)), new Detail.ReportingEnds(reportingEnds)));
    }

    /** Makes new connections from m1 to the peer ports of these members fail. */
    public ClusterFixture peerFails(Symptom symptom, int... numbers) {
        return finding(Finding.of(
                symptom,
                id(1),
                IntStream.of(numbers).mapToObj(ClusterFixture::id).toList(),
                new Detail.Port(2380, /* client= */ false)));
    }

    public ClusterFixture finding(Finding finding) {
        findings.add(finding);
        return this;
    }

    /** Makes the member's host unreachable for an hour. */
    public ClusterFixture absent(int number) {
        absent.put(id(number), Duration.ofHours(1));
        return unreachable(number, Liveness.UNKNOWN);
    }

    /** Makes the given cluster live at the address of one of its members. */
    public ClusterFixture otherCluster(int number, MemberList other) {
        otherClusters = List.of(new ClusterView.OtherCluster(Observations.endpoint(number), other));
        return this;
    }

    public ClusterFixture lostWrites(String message) {
        lostWrites = Optional.of(message);
        return this;
    }

    /** Adds an alarm for the member, or for no particular member if {@code number} is 0. */
    public ClusterFixture alarm(int number, String kind) {
        alarms.add(new Alarm(number == 0 ? MemberId.NONE : id(number), kind));
        return this;
    }

    public ClusterFixture alarmsUnavailable() {
        alarmsFailure = Optional.of("no healthy member is available");
        return this;
    }

    /** Sets the time of the observation on the monotonic clock. */
    public ClusterFixture observedAt(long nanos) {
        observedAt = nanos;
        return this;
    }

    // Other gate inputs

    public ClusterFixture unit(Optional<UnitState> state) {
        unit = state;
        return this;
    }

    public ClusterFixture lock(LockState state) {
        lock = state;
        return this;
    }

    public ClusterFixture record(RecordState state) {
        record = state;
        return this;
    }

    public ClusterFixture configured(Optional<ConfiguredMember> member) {
        configured = member;
        return this;
    }

    public ClusterFixture expectedMember(Optional<MemberId> member) {
        expectedMember = member;
        return this;
    }

    public ClusterFixture joinSupport(RecoverGates.JoinSupport support) {
        joinSupport = support;
        return this;
    }

    public ClusterFixture data(DataState state) {
        data = state;
        return this;
    }

    public ClusterFixture allowOutage() {
        allowOutage = true;
        return this;
    }

    /** Sets how long the member must have been healthy. */
    public ClusterFixture settle(Duration duration) {
        settle = duration;
        return this;
    }

    public Duration settle() {
        return settle;
    }

    /** Takes the member's peer address away from the local host. */
    public ClusterFixture foreignAddress(int member) {
        foreignAddresses = Set.of(Observations.id(member));
        return this;
    }

    public HealthObservation observation() {
        Optional<UnitException> unitFailure =
                unit.isPresent() ? Optional.empty() : Optional.of(new UnitException("systemctl timed out after 5 s"));
        return new HealthObservation(cluster(), unit, unitFailure, Instant.EPOCH);
    }

    /** Returns the measurements with the conclusions and the published findings. */
    public Findings findings() {
        return findings(cluster());
    }

    public Findings findings(ClusterView view) {
        return Findings.of(view)
                .with(findings.stream().filter(finding -> !isMeasured(finding)).toList());
    }

    private static boolean isMeasured(Finding finding) {
        return !finding.isReported() && finding.symptom() != Symptom.CHANGED;
    }

    public HealthCheck check() {
        return new HealthCheck(observation(), findings());
    }

    public GateInput stopContext() {
        return new GateInput(
                observation(), findings().lostFiles(), lock, record, configured, expectedMember, allowOutage, SPELLING);
    }

    public RecoverGates.RecoverContext recoverContext() {
        return new RecoverGates.RecoverContext(observation(), lock, record, configured, joinSupport, data, SPELLING);
    }

    public ClusterView cluster() {
        List<Member> list = members.values().stream().map(state -> state.member).toList();
        return ClusterView.builder()
                .members(Optional.of(new MemberList(CLUSTER_ID, list)).filter(ignored -> hasMemberList))
                .listAge(listAge)
                .localId(local)
                .foreignAddresses(foreignAddresses)
                .observations(members.values().stream()
                        .filter(state -> hasMemberList && state.probed)
                        .map(MemberState::toObservation)
                        .toList())
                .alarms(alarms)
                .alarmsFailure(alarmsFailure)
                .observedAtNanos(observedAt)
                .clusterMismatch(clusterMismatch)
                .dataLoss(new DataLoss(rolledBack, rollbackClaims, lostWrites, Optional.empty(), List.of()))
                .otherClusters(otherClusters)
                .ownFindings(
                        findings.stream().filter(ClusterFixture::isMeasured).toList())
                .absences(absent)
                .bootstrapping(bootstrapping)
                .build();
    }
}
