package io.etcdagent.simulation.etcd;

import io.etcdagent.daemon.etcd.client.EtcdException.Kind;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.client.Transaction.Write;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.KvHash;
import io.etcdagent.daemon.etcd.model.LeaseId;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.simulation.etcd.SimulatedKeyStore.Usage;
import io.etcdagent.simulation.kernel.Scheduler;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/** Handles key-value, lease and maintenance requests on a ready member. Each request executes atomically. */
public record EtcdServer(EtcdNode node, Scheduler scheduler, Raft raft) {

    EtcdData data() {
        return node.runningData();
    }

    public boolean isLearner() {
        return data().membership()
                .find(data().memberId())
                .filter(Member::learner)
                .isPresent();
    }

    /** Returns the leader once it can commit a request and this member has caught up with it. */
    Leader awaitQuorum() throws StalledException {
        if (!node.hasQuorum()) {
            throw new StalledException();
        }
        Leader leader = node.leader().orElseThrow();
        if (data().log() != leader.node().runningData().log()) {
            leader.replicate();
        }
        return leader;
    }

    /** Returns a leader that may have lost its quorum. */
    Leader awaitLeader() throws StalledException {
        return node.leader().filter(leader -> leader.reaches(node)).orElseThrow(StalledException::new);
    }

    MemberStatus status() {
        EtcdData data = data();
        Optional<Leader> leader = node.leader();
        // A follower learns of a commit only with the next heartbeat.
        boolean behind = leader.isPresent()
                && leader.get().node() != node
                && scheduler.nanos() - leader.get().lastCommitNanos() < Raft.HEARTBEAT_INTERVAL.toNanos()
                && scheduler.random().nextBoolean();
        long index = behind ? data.lastIndex() - 1 : data.lastIndex();
        Stream<String> errors = Stream.concat(
                leader.isEmpty() ? Stream.of("etcdserver: no leader") : Stream.of(),
                data.alarms().stream()
                        .map(alarm -> "memberID:"
                                + Long.toUnsignedString(alarm.member().value()) + " alarm:" + alarm.kind() + " "));
        return new MemberStatus(
                data.clusterId(),
                data.memberId(),
                node.settings().version().toString(),
                leader.map(Leader::id).orElse(MemberId.NONE),
                isLearner(),
                data.lastTerm(),
                index,
                index,
                data.revision(),
                data.dbSize(),
                data.dbSizeInUse(),
                errors.toList(),
                false);
    }

    // Keys

    /** Returns the keys for a linearizable read. */
    SimulatedKeyStore read() throws RejectedException, StalledException {
        Leader leader = awaitLeader();
        // A member whose log has diverged serves its own data, as long as it has applied the leader's commit index.
        boolean servesDivergedData = !leader.replicatesTo(node)
                && leader.canCommit()
                && data().membership().isVoter(data().memberId())
                && data().lastIndex() >= leader.node().runningData().lastIndex();
        if (!servesDivergedData) {
            awaitQuorum();
        }
        return readLocally();
    }

    SimulatedKeyStore readLocally() throws RejectedException {
        requireIntactData();
        return data().state().keys();
    }

    /** During a NOSPACE alarm, etcd rejects any transaction with a put, even if its comparisons would fail. */
    Transaction.Outcome commit(Transaction transaction) throws RejectedException, StalledException {
        Leader leader = awaitQuorum();
        requireIntactData();
        boolean hasPut =
                transaction.writes().stream().anyMatch(write -> write.value().isPresent());
        if (hasPut) {
            requireSpace(leader);
        }
        ClusterState state = leader.state();
        boolean succeeded = transaction.comparisons().stream().allMatch(state.keys()::matches);
        if (succeeded) {
            for (Write write : transaction.writes()) {
                if (write.lease() != 0 && !state.leases().containsKey(write.lease())) {
                    throw new RejectedException(Kind.NOT_FOUND, "requested lease not found");
                }
            }
            state = state.withKeys(state.keys().write(transaction.writes()));
        }
        leader.commit(state, true);
        if (hasPut) {
            checkQuotas(leader);
        }
        return new Transaction.Outcome(succeeded, state.keys().revision());
    }

    /** Executes a put for {@code SimulatedClients}, and returns its log entry. */
    public LogEntry putForClient(int id, Write write, Usage padding) throws RejectedException, StalledException {
        Leader leader = awaitQuorum();
        requireIntactData();
        requireSpace(leader);
        SimulatedKeyStore keys = leader.state().keys().write(List.of(write)).asClientWrite(id, padding);
        LogEntry entry = leader.commit(leader.state().withKeys(keys), true);
        checkQuotas(leader);
        return entry;
    }

    private void requireIntactData() throws RejectedException {
        if (data().state().hasAlarm(ClusterState.CORRUPT)) {
            throw RejectedException.refused("corrupt cluster");
        }
    }

    private void requireSpace(Leader leader) throws RejectedException {
        checkQuota(node, leader);
        if (leader.state().hasAlarm(ClusterState.NOSPACE)) {
            throw new RejectedException(Kind.NO_SPACE, "mvcc: database space exceeded");
        }
    }

    /** Every member checks its own quota when it applies a put, and raises the alarm for the whole cluster. */
    private static void checkQuotas(Leader leader) {
        leader.replicas().forEach(replica -> checkQuota(replica, leader));
    }

    private static void checkQuota(EtcdNode member, Leader leader) {
        if (member.exceedsQuota()) {
            leader.commit(
                    leader.state().withAlarm(new Alarm(member.runningData().memberId(), ClusterState.NOSPACE)), false);
        }
    }

    void compact(long revision) throws RejectedException, StalledException {
        Leader leader = awaitQuorum();
        requireIntactData();
        requireRevision(revision, revision <= data().compactRevision());
        leader.commit(leader.state().compactedTo(revision), false);
    }

    KvHash hashKv(long requestedRevision) throws RejectedException {
        long revision = requestedRevision == 0 ? data().revision() : requestedRevision;
        requireRevision(revision, revision < data().compactRevision());
        return new KvHash(
                Integer.toUnsignedLong(data().state().keys().at(revision).hash()), data().compactRevision(), revision);
    }

    private void requireRevision(long revision, boolean compacted) throws RejectedException {
        if (compacted) {
            throw new RejectedException(Kind.COMPACTED, "mvcc: required revision has been compacted");
        }
        if (revision > data().revision()) {
            throw RejectedException.refused("mvcc: required revision is a future revision");
        }
    }

    // Leases

    LeaseId grantLease(Duration timeToLive) throws RejectedException, StalledException {
        Leader leader = awaitQuorum();
        requireIntactData();
        requireSpace(leader);
        return new LeaseId(leader.grantLease(timeToLive));
    }

    void revokeLease(LeaseId lease) throws RejectedException, StalledException {
        Leader leader = awaitQuorum();
        requireIntactData();
        leader.revokeLease(lease.value());
    }

    // Maintenance

    /** Returns the active alarms. As in etcd, this request goes through the Raft log. */
    List<Alarm> alarms() throws StalledException {
        Leader leader = awaitQuorum();
        return leader.commit(leader.state(), false).state().alarms();
    }

    void disarm(Alarm alarm) throws StalledException {
        Leader leader = awaitQuorum();
        leader.commit(leader.state().withoutAlarm(alarm), false);
    }

    void moveLeader(MemberId target) throws RejectedException, StalledException {
        Leader leader = node.leader()
                .filter(current -> current.node() == node)
                .orElseThrow(() -> RejectedException.refused("not leader"));
        if (target.equals(leader.id())) {
            return;
        }
        if (!data().membership().isVoter(target)) {
            throw RejectedException.refused("bad leader transferee");
        }
        EtcdNode transferee = awaitQuorum().replicas().stream()
                .filter(replica -> replica.runningData().memberId().equals(target))
                .findFirst()
                .orElseThrow(StalledException::new);
        leader.replicate();
        raft.elect(transferee);
        raft.converge();
    }
}
