package io.etcdagent.daemon.testing;

import io.etcdagent.daemon.cluster.ClusterView;
import io.etcdagent.daemon.cluster.ClusterView.ClusterMismatch;
import io.etcdagent.daemon.cluster.ClusterView.DataLoss;
import io.etcdagent.daemon.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.HealthObservation;
import io.etcdagent.daemon.cluster.Liveness;
import io.etcdagent.daemon.etcd.Alarm;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.daemon.etcd.TlsFailure;
import io.etcdagent.daemon.gates.ConfiguredMember;
import io.etcdagent.daemon.gates.RecoverGates;
import io.etcdagent.daemon.gates.RecoverGates.DataState;
import io.etcdagent.daemon.gates.RecoverGates.FailureCause;
import io.etcdagent.daemon.gates.StopGates;
import io.etcdagent.daemon.gates.StopGates.LockState;
import io.etcdagent.daemon.gates.StopGates.RecordState;
import io.etcdagent.daemon.unit.ManualCommands;
import io.etcdagent.daemon.unit.UnitState;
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
import java.util.function.Consumer;

/**
 * A cluster of m1, m2, ... as seen from m1, in which every gate is open. Its methods change one fact at a time. Ids
 * have their top bit set, like half of all real ones.
 */
public final class SampleCluster {

    public static final ClusterId CLUSTER = new ClusterId(0xcdf8181182ce1aL);
    public static final long COMMITTED = 50_000;
    public static final ManualCommands BY_HAND = ManualCommands.systemd("etcd-main.service");

    /** A member on the list, and what it answers. */
    private static final class Asked {

        private final Member member;
        private ClusterId cluster = CLUSTER;
        private MemberId answering;
        private String version = "3.4.23";
        private MemberId leader;
        private boolean learner;
        private long committed = COMMITTED;
        private long applied = COMMITTED;
        private long backend = 20480;
        private long inUse = 20480;
        private List<String> errors = List.of();
        private boolean silent;
        private Liveness liveness = Liveness.DEAD;
        private Optional<TlsFailure> tlsFailure = Optional.empty();
        private boolean readFails;
        private boolean asked = true;

        private Asked(Member member, MemberId leader) {
            this.member = member;
            this.leader = leader;
            this.answering = member.id();
            this.learner = member.learner();
        }

        private MemberObservation observed() {
            if (!member.isStarted()) {
                return new MemberObservation(
                        member, Optional.empty(), Optional.empty(), Optional.empty(), Optional.empty());
            }
            MemberStatus status = new MemberStatus(
                    cluster, answering, version, leader, learner, 7, committed, applied, backend, inUse, errors);
            return new MemberObservation(
                    member,
                    Optional.of(member.clientUrls().get(0)),
                    Optional.of(status).filter(any -> !silent),
                    Optional.of("timed out").filter(any -> readFails && !silent),
                    Optional.of("refused").filter(any -> silent),
                    silent ? liveness : Liveness.ALIVE,
                    tlsFailure.filter(any -> silent));
        }
    }

    private final MemberId leader;
    private final Map<MemberId, Asked> members = new LinkedHashMap<>();
    private final Map<MemberId, String> rolledBack = new LinkedHashMap<>();
    private final List<Alarm> alarms = new ArrayList<>();
    private Optional<String> alarmsFailure = Optional.empty();
    private Optional<String> lostWrites = Optional.empty();
    private Optional<MemberId> local = Optional.of(id(1));
    private boolean listKnown = true;
    private Duration listAge = Duration.ZERO;
    private Optional<ClusterMismatch> foreign = Optional.empty();
    private Optional<UnitState> unit = Optional.of(unit(UnitState.ActiveState.ACTIVE, Optional.of("run-2")));
    private LockState lock = new LockState.Held(Duration.ofSeconds(20), Duration.ofSeconds(10));
    private RecordState record = new RecordState.None();
    private Optional<ConfiguredMember> configured = Optional.of(configured("m1", Optional.of(id(1)), peerUrl(1)));
    private Optional<MemberId> expected = Optional.of(id(1));
    private boolean allowOutage;
    private Duration settle = Duration.ZERO;
    private long observedAt;
    private Optional<String> joinObstacle = Optional.empty();
    private DataState data = new DataState.Movable("/data to /data.removed", 10L << 30, 1L << 30, 9L << 30, 2L << 30);
    private FailureCause cause = new FailureCause.RepairedByRecovery("rolled-back", "The disk went back in time.");

    private SampleCluster(int size, MemberId leader) {
        this.leader = leader;
        for (int number = 1; number <= size; number++) {
            add(member(number, "m" + number, false));
        }
    }

    private SampleCluster add(Member member) {
        members.put(member.id(), new Asked(member, leader));
        return this;
    }

    /** Changes what a member answers. */
    private SampleCluster answers(int number, Consumer<Asked> change) {
        change.accept(Objects.requireNonNull(members.get(id(number)), () -> "m" + number));
        return this;
    }

    /** All members are healthy, and m1 is the leader. */
    public static SampleCluster of(int size) {
        return led(size, 1);
    }

    /** The cluster has lost m1 for good, m2 is the leader, and every gate before the recovery of m1 is open. */
    public static SampleCluster lost(int size) {
        return led(size, 2).silent(1).unit(Optional.of(unit(UnitState.ActiveState.FAILED, Optional.of("run-2"))));
    }

    /** All members are healthy, and the given one is the leader. */
    public static SampleCluster led(int size, int leader) {
        return new SampleCluster(size, id(leader));
    }

    public static MemberId id(int number) {
        return Seen.id(number);
    }

    public static Member member(int number, String name, boolean learner) {
        return new Member(id(number), name, List.of(peerUrl(number)), List.of(Seen.endpoint(number)), learner);
    }

    public static URI peerUrl(int number) {
        return URI.create("http://127.0.0." + number + ":2380");
    }

    public static ConfiguredMember configured(String name, Optional<MemberId> remembered, URI... peerUrls) {
        return new ConfiguredMember(name, List.of(peerUrls), remembered);
    }

    public static UnitState unit(UnitState.ActiveState state, Optional<String> invocation) {
        return new UnitState(state, "running", invocation, Optional.empty(), 42, "success", 0, 0);
    }

    // ---- what the members answer ----

    /** The member is dead: its host refuses connections. */
    public SampleCluster silent(int number) {
        return silent(number, Liveness.DEAD);
    }

    /** The member returns no status. */
    public SampleCluster silent(int number, Liveness liveness) {
        return answers(number, member -> {
            member.silent = true;
            member.liveness = liveness;
        });
    }

    /** The member is alive, but the TLS handshake with it fails. */
    public SampleCluster tlsFails(int number, TlsFailure reason) {
        return silent(number, Liveness.ALIVE).answers(number, member -> member.tlsFailure = Optional.of(reason));
    }

    /** The member answers, and is healthy. */
    public SampleCluster alive(int number) {
        return answers(number, member -> member.silent = false);
    }

    public SampleCluster readFails(int number) {
        return answers(number, member -> member.readFails = true);
    }

    public SampleCluster notAsked(int number) {
        return answers(number, member -> member.asked = false);
    }

    public SampleCluster saysLearner(int number) {
        return answers(number, member -> member.learner = true);
    }

    public SampleCluster inCluster(int number, ClusterId cluster) {
        return answers(number, member -> member.cluster = cluster);
    }

    public SampleCluster answeredBy(int number, MemberId other) {
        return answers(number, member -> member.answering = other);
    }

    public SampleCluster runs(int number, String version) {
        return answers(number, member -> member.version = version);
    }

    public SampleCluster complains(int number, String error) {
        return answers(number, member -> member.errors = List.of(error));
    }

    public SampleCluster namesLeader(int number, MemberId leader) {
        return answers(number, member -> member.leader = leader);
    }

    public SampleCluster applied(int number, long applied) {
        return answers(number, member -> member.applied = applied);
    }

    /** The size of the member's backend in bytes, and how much of it is in use. */
    public SampleCluster backend(int number, long size, long inUse) {
        return answers(number, member -> {
            member.backend = size;
            member.inUse = inUse;
        });
    }

    /** All members have committed and applied this many entries. */
    public SampleCluster committed(long index) {
        members.values().forEach(member -> {
            member.committed = index;
            member.applied = index;
        });
        return this;
    }

    // ---- the member list ----

    public SampleCluster unstarted(int number, boolean learner) {
        return add(member(number, "", learner));
    }

    public SampleCluster voter(int number, String name) {
        return add(member(number, name, false));
    }

    public SampleCluster learner(int number) {
        return add(member(number, "m" + number, true));
    }

    /** The member was removed from the list. */
    public SampleCluster removed(int number) {
        members.remove(id(number));
        return this;
    }

    public SampleCluster noList() {
        listKnown = false;
        return this;
    }

    public SampleCluster listAge(Duration age) {
        listAge = age;
        return this;
    }

    public SampleCluster local(Optional<MemberId> id) {
        local = id;
        return this;
    }

    /** A member of that cluster answers at the local endpoint instead of m1. */
    public SampleCluster servedBy(MemberId other, ClusterId cluster) {
        foreign = Optional.of(new ClusterMismatch(CLUSTER, other, cluster, Path.of("/state/members.json")));
        return silent(1);
    }

    // ---- what is known of the cluster ----

    /** The member still answers as before. */
    public SampleCluster rolledBack(int number) {
        rolledBack.put(id(number), member(number, "m" + number, false).label() + " was rolled back");
        return this;
    }

    public SampleCluster lostWrites(String words) {
        lostWrites = Optional.of(words);
        return this;
    }

    /** Raised by that member, or by none in particular if the number is 0. */
    public SampleCluster alarm(int number, String kind) {
        alarms.add(new Alarm(number == 0 ? MemberId.NONE : id(number), kind));
        return this;
    }

    public SampleCluster alarmsUnread() {
        alarmsFailure = Optional.of("no healthy member could be asked");
        return this;
    }

    /** By the monotonic clock. */
    public SampleCluster observedAt(long nanos) {
        observedAt = nanos;
        return this;
    }

    // ---- what else the gates use ----

    public SampleCluster unit(Optional<UnitState> state) {
        unit = state;
        return this;
    }

    public SampleCluster lock(LockState state) {
        lock = state;
        return this;
    }

    public SampleCluster record(RecordState state) {
        record = state;
        return this;
    }

    public SampleCluster configured(Optional<ConfiguredMember> member) {
        configured = member;
        return this;
    }

    public SampleCluster expected(Optional<MemberId> member) {
        expected = member;
        return this;
    }

    public SampleCluster joinObstacle(String why) {
        joinObstacle = Optional.of(why);
        return this;
    }

    public SampleCluster data(DataState state) {
        data = state;
        return this;
    }

    public SampleCluster cause(FailureCause found) {
        cause = found;
        return this;
    }

    public SampleCluster allowOutage() {
        allowOutage = true;
        return this;
    }

    /** How long the member must have been healthy. */
    public SampleCluster settle(Duration time) {
        settle = time;
        return this;
    }

    public Duration settle() {
        return settle;
    }

    /** What the start gates use. */
    public HealthObservation seen() {
        Optional<String> unitFailure =
                unit.isPresent() ? Optional.empty() : Optional.of("systemctl did not answer within 5 s");
        return new HealthObservation(cluster(), unit, unitFailure, Instant.EPOCH);
    }

    public StopGates.StopContext stop() {
        return new StopGates.StopContext(seen(), lock, record, configured, expected, allowOutage, BY_HAND);
    }

    public RecoverGates.RecoverContext recover() {
        return new RecoverGates.RecoverContext(seen(), lock, record, configured, joinObstacle, data, cause, BY_HAND);
    }

    public ClusterView cluster() {
        List<Member> list = members.values().stream().map(each -> each.member).toList();
        return new ClusterView(
                Optional.of(new MemberList(CLUSTER, list)).filter(any -> listKnown),
                listAge,
                local,
                members.values().stream()
                        .filter(each -> listKnown && each.asked)
                        .map(Asked::observed)
                        .toList(),
                alarms,
                alarmsFailure,
                observedAt,
                foreign,
                new DataLoss(rolledBack, lostWrites));
    }
}
