package io.etcdagent.simulation.etcd;

import io.etcdagent.daemon.etcd.client.EtcdConnection.LeaseInfo;
import io.etcdagent.daemon.etcd.client.EtcdException.Kind;
import io.etcdagent.daemon.etcd.model.LeaseId;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.simulation.etcd.EtcdExit.Cause;
import io.etcdagent.simulation.kernel.Scheduler;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/** The leader of one term and its in-memory state, namely follower progress and lease deadlines. */
public final class Leader {

    private static final Duration LEASE_EXPIRY_INTERVAL = Duration.ofMillis(500);

    private final EtcdNode node;
    private final MemberId id;
    private final long term;
    private final Scheduler scheduler;
    private final SimulatedNetwork network;
    private final Raft raft;

    /** The processes that have received a heartbeat, including the leader itself. */
    private final Map<MemberId, EtcdNode> followers = new LinkedHashMap<>();

    /**
     * The followers with committed entries that the leader lacks. This is possible only after a disk rollback. They
     * acknowledge heartbeats, but accept no entries.
     */
    private final Set<MemberId> diverged = new HashSet<>();

    /** The last index that each member has acknowledged. It is kept while the member is down. */
    private final Map<MemberId, Long> matchIndexes = new HashMap<>();

    private final Map<Long, Long> leaseDeadlines = new HashMap<>();
    private long lastCommitNanos;

    Leader(EtcdNode node, long term, Scheduler scheduler, SimulatedNetwork network, Raft raft) {
        this.node = node;
        this.id = node.runningData().memberId();
        this.term = term;
        this.scheduler = scheduler;
        this.network = network;
        this.raft = raft;
    }

    void becomeLeader() {
        scheduler.record(node.host() + " elected leader");
        node.follow(this);
        followers.put(id, node);
        // As in etcd's Lessor.Promote, a new leader resets every lease to its full TTL.
        state().leases().forEach((lease, timeToLive) -> trackLease(lease, timeToLive.plus(Raft.ELECTION_TIMEOUT)));
        sendHeartbeats();
    }

    public EtcdNode node() {
        return node;
    }

    MemberId id() {
        return id;
    }

    long term() {
        return term;
    }

    long lastCommitNanos() {
        return lastCommitNanos;
    }

    /** Returns the latest committed state. The leader must be {@linkplain #isActive active}. */
    public ClusterState state() {
        return node.runningData().state();
    }

    boolean isActive() {
        return node.follows(this);
    }

    /** Returns whether a process receives this leader's heartbeats. */
    boolean reaches(EtcdNode follower) {
        return isActive() && follower.follows(this) && network.isConnected(node.host(), follower.host());
    }

    /** Returns whether a process receives this leader's entries. */
    boolean replicatesTo(EtcdNode follower) {
        return reaches(follower) && isReplicatedTo(follower.runningData().memberId());
    }

    private boolean isReplicatedTo(MemberId member) {
        EtcdNode follower = followers.get(member);
        return follower != null
                && reaches(follower)
                && !diverged.contains(member)
                && state().membership().find(member).isPresent();
    }

    /** Returns the processes that receive this leader's entries, including its own. */
    List<EtcdNode> replicas() {
        return followers.values().stream().filter(this::replicatesTo).toList();
    }

    boolean canCommit() {
        return isActive()
                && state().membership().isVoter(id)
                && state().membership().isQuorum(member -> isReplicatedTo(member.id()));
    }

    /** Returns whether a quorum responds to heartbeats. Otherwise the leader steps down. */
    boolean hasHeartbeatQuorum() {
        return state().membership()
                .isQuorum(member -> followers.containsKey(member.id()) && reaches(followers.get(member.id())));
    }

    long matchIndex(MemberId member) {
        return matchIndexes.getOrDefault(member, 0L);
    }

    /** Contacts all members, and brings those that respond up to date. A response with a higher term ends the term. */
    void sendHeartbeats() {
        for (Member member : state().membership().members()) {
            Optional<EtcdNode> peer = network.findPeer(node, member.id());
            if (peer.isPresent() && peer.get().runningData().term() > term) {
                node.advanceTerm(peer.get().runningData().term());
                node.forgetLeader();
                return;
            }
            peer.filter(follower -> !follower.follows(this)).ifPresent(follower -> addFollower(member.id(), follower));
        }
        replicate();
    }

    private void addFollower(MemberId member, EtcdNode follower) {
        // After a rollback, two leaders can have the same term. Neither steps down.
        if (follower.leader()
                .filter(other -> other.term == term && other.reaches(follower))
                .isPresent()) {
            return;
        }
        LogEntry log = follower.runningData().log();
        if (matchIndex(member) > log.index()) {
            follower.advanceTerm(term);
            follower.exitWith(new EtcdExit(
                    Cause.LOG_BEHIND,
                    "tocommit(" + matchIndex(member) + ") is out of range [lastIndex(" + log.index()
                            + ")]. Was the raft log corrupted, truncated, or lost?"));
            return;
        }
        follower.follow(this);
        // The same process may have run as another member before.
        followers.values().remove(follower);
        followers.put(member, follower);
        if (log.isPrefixOf(node.runningData().log())) {
            diverged.remove(member);
        } else {
            scheduler.record("the log of " + follower.host() + " has diverged from that of " + node.host());
            diverged.add(member);
        }
    }

    /** Sends the missing entries to all followers. */
    void replicate() {
        replicate(node.runningData().log());
    }

    private void replicate(LogEntry entry) {
        // The replicas are listed first, because a member still receives the entry that removes it.
        for (EtcdNode replica : replicas()) {
            replica.append(entry);
            matchIndexes.put(replica.runningData().memberId(), entry.index());
        }
    }

    /**
     * Appends an entry and replicates it immediately. The caller must have checked {@link #canCommit}.
     *
     * @param isWrite whether the request is of a type that can change keys
     */
    public LogEntry commit(ClusterState newState, boolean isWrite) {
        if (newState.membership().members().size()
                < state().membership().members().size()) {
            replicas().stream()
                    .filter(replica -> newState.membership()
                            .find(replica.runningData().memberId())
                            .isEmpty())
                    .forEach(EtcdNode::announceRemoval);
        }
        LogEntry entry = node.runningData().log().append(term, newState, isWrite);
        replicate(entry);
        lastCommitNanos = scheduler.nanos();
        raft.onCommit(entry);
        return entry;
    }

    // Leases

    long grantLease(Duration timeToLive) {
        long lease = scheduler.random().nextLong() >>> 1 | 1;
        commit(state().withLease(lease, timeToLive), false);
        trackLease(lease, timeToLive);
        return lease;
    }

    /** Renews a lease. A renewal without a quorum is harmless, because the next leader resets all leases. */
    Duration keepAlive(long lease) throws RejectedException {
        Duration timeToLive = describeLease(new LeaseId(lease)).granted();
        leaseDeadlines.put(lease, scheduler.deadlineAfter(timeToLive));
        return timeToLive;
    }

    /** Like etcd, counts whole seconds. */
    LeaseInfo describeLease(LeaseId lease) throws RejectedException {
        Duration timeToLive = state().leases().get(lease.value());
        long remainingNanos = leaseDeadlines.getOrDefault(lease.value(), 0L) - scheduler.nanos();
        if (timeToLive == null || remainingNanos <= 0) {
            throw new RejectedException(Kind.NOT_FOUND, "requested lease not found");
        }
        Duration remaining = Duration.ofSeconds(Duration.ofNanos(remainingNanos).toSeconds());
        return new LeaseInfo(lease, timeToLive, remaining, List.of(), /* keysIncluded= */ false);
    }

    void revokeLease(long lease) {
        if (state().leases().containsKey(lease)) {
            leaseDeadlines.remove(lease);
            commit(state().withoutLease(lease), true);
        }
    }

    private void trackLease(long lease, Duration remaining) {
        leaseDeadlines.put(lease, scheduler.deadlineAfter(remaining));
        scheduleExpiry(lease, remaining);
    }

    /** etcd checks for expired leases twice a second, and only a leader with a quorum can revoke them. */
    private void scheduleExpiry(long lease, Duration delay) {
        scheduler.schedule(delay.plus(scheduler.randomDuration(Duration.ZERO, LEASE_EXPIRY_INTERVAL)), () -> {
            Long deadline = leaseDeadlines.get(lease);
            if (deadline != null && isActive()) {
                Duration remaining = Duration.ofNanos(deadline - scheduler.nanos());
                if (remaining.isNegative() && canCommit()) {
                    scheduler.record("lease expired: " + Long.toHexString(lease));
                    revokeLease(lease);
                } else {
                    scheduleExpiry(lease, remaining.isNegative() ? LEASE_EXPIRY_INTERVAL : remaining);
                }
            }
        });
    }
}
