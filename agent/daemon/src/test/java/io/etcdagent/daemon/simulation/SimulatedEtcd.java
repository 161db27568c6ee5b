package io.etcdagent.daemon.simulation;

import io.etcdagent.daemon.etcd.Alarm;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdConnections;
import io.etcdagent.daemon.etcd.EtcdException.Kind;
import io.etcdagent.daemon.etcd.KeyValue;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.daemon.etcd.Transaction;
import io.etcdagent.daemon.simulation.SimulatedKeyStore.RejectedException;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * An in-memory etcd cluster with fixed membership and one member per host. It behaves like etcd 3.5 for the calls that
 * restarts need, which {@code SimulatedEtcdIT} verifies against a real etcd.
 *
 * <p>The committed state exists only once, in {@link SimulatedKeyStore} and the fields of this class. A member tracks
 * only its applied index and its leader. A request succeeds if the member is connected to a leader with a quorum, and
 * then executes atomically, so reads are linearizable.
 */
final class SimulatedEtcd {

    static final ClusterId CLUSTER_ID = new ClusterId(0xe7cdL);

    /** An election takes between one and two election timeouts. */
    private static final Duration ELECTION_TIMEOUT = Duration.ofSeconds(1);

    private static final Duration HEARTBEAT_INTERVAL = Duration.ofMillis(100);

    private static final Duration MAX_BOOT_TIME = Duration.ofSeconds(3);

    private static final Duration LEASE_EXPIRY_INTERVAL = Duration.ofMillis(500);

    /** The state of an etcd process. */
    enum Phase {
        DOWN,
        /** Reading its data, not listening yet. */
        BOOTING,
        /** Taking part in elections, not serving clients yet. */
        JOINING,
        READY
    }

    /** The etcd process on one host. */
    final class Node {
        private final String host;
        private final Member member;
        private Phase phase = Phase.READY;
        private int exitStatus;

        /** Incremented at every start and stop. */
        private int epoch;

        private int startCount = 1;
        private MemberId leader = MemberId.NONE;
        private long appliedIndex;

        private Node(String host) {
            this.host = host;
            List<URI> peerUrls = List.of(URI.create("http://" + host + ":2380"));
            // An arbitrary but deterministic ID.
            MemberId id = new MemberId(peerUrls.hashCode() * 31L * 0x9E3779B97F4A7C15L | 1);
            this.member = new Member(id, host, peerUrls, List.of(URI.create("http://" + host + ":2379")), false);
        }

        String host() {
            return host;
        }

        URI endpoint() {
            return member.clientUrls().get(0);
        }

        Phase phase() {
            return phase;
        }

        int epoch() {
            return epoch;
        }

        int startCount() {
            return startCount;
        }

        /** Returns 0, or the signal that last terminated the process. */
        int exitStatus() {
            return exitStatus;
        }

        /** Returns whether the member accepts connections and takes part in elections. */
        boolean isListening() {
            return phase == Phase.JOINING || phase == Phase.READY;
        }

        /** Returns whether the member serves clients. */
        boolean isReady() {
            return phase == Phase.READY;
        }

        /** Returns whether the member is connected to a leader, which may have lost its quorum. */
        boolean isConnectedToLeader() {
            return isReady() && reachableLeader(this).isPresent();
        }

        /** Returns whether the member can serve linearizable requests. */
        boolean hasQuorum() {
            return isReady()
                    && reachableLeader(this)
                            .filter(SimulatedEtcd.this::hasQuorum)
                            .isPresent();
        }

        boolean hasApplied(long minIndex) {
            return appliedIndex >= minIndex;
        }
    }

    private record Lease(Duration timeToLive, long expiresAt) {}

    /** The result of a linearizable read. */
    record Read(long revision, long receivedAtNanos) {}

    private final Scheduler scheduler;
    private final SimulatedKeyStore keys = new SimulatedKeyStore(this::notifyWatches);
    private final Map<String, Node> nodes = new LinkedHashMap<>();
    private final MemberList members;
    private final Map<Long, Lease> leases = new TreeMap<>();
    private final List<Alarm> alarms = new ArrayList<>();
    private final Set<Set<String>> partitions = new HashSet<>();
    private final Map<SimulatedWatch, Node> watches = new LinkedHashMap<>();
    private Optional<Node> leader = Optional.empty();
    private long term = 1;
    private long index = 10;
    private long lastCommitNanos;
    private final Map<String, Read> reads = new HashMap<>();
    private double lossRate;

    /** Creates a running cluster with an elected leader. */
    SimulatedEtcd(Scheduler scheduler, List<String> hosts) {
        this.scheduler = scheduler;
        hosts.forEach(host -> nodes.put(host, new Node(host)));
        members = new MemberList(
                CLUSTER_ID, nodes.values().stream().map(node -> node.member).toList());
        converge();
    }

    // Fault injection and inspection, for scenarios

    /** Creates the connections of a process on the given host. */
    EtcdConnections connections(String host, SimulatedTime process) {
        Map<URI, EtcdConnection> connections = new HashMap<>();
        return new EtcdConnections() {
            @Override
            public EtcdConnection get(URI endpoint) {
                return connections.computeIfAbsent(
                        endpoint,
                        url -> new SimulatedConnection(
                                node(url.getHost()), host, SimulatedEtcd.this, scheduler, process));
            }

            @Override
            public void close() {
                // Only watches outlive a call, and they are closed individually.
            }
        };
    }

    Node node(String host) {
        return Optional.ofNullable(nodes.get(host))
                .orElseThrow(() -> new IllegalArgumentException("unknown host " + host));
    }

    URI endpoint(String host) {
        return node(host).endpoint();
    }

    Optional<String> leader() {
        return leader.map(Node::host);
    }

    /** Returns the latest linearizable read that a host made through a member. */
    Optional<Read> lastRead(String clientHost, String member) {
        return Optional.ofNullable(reads.get(clientHost + " " + member));
    }

    void recordRead(String clientHost, Node member, long revision) {
        reads.put(clientHost + " " + member.host, new Read(revision, scheduler.nanos()));
    }

    /** Returns the committed keys under a prefix, even without a quorum. */
    List<KeyValue> committedKeys(String prefix) {
        return keys.list(prefix);
    }

    /** Starts etcd on a host. It becomes ready after a random delay. */
    void start(String host) {
        Node node = node(host);
        if (node.phase == Phase.DOWN) {
            transition(node, Phase.BOOTING);
            node.startCount++;
            int epoch = node.epoch;
            scheduler.schedule(scheduler.randomLogDuration(MAX_BOOT_TIME), () -> {
                if (node.epoch == epoch) {
                    node.phase = Phase.JOINING;
                    // With an existing leader, the next heartbeat is enough to join.
                    convergeAfter(leader.filter(this::canLead).isPresent() ? HEARTBEAT_INTERVAL : ELECTION_TIMEOUT);
                }
            });
        }
    }

    /** Stops etcd as SIGTERM does: a leader transfers its leadership first. */
    void stop(String host) {
        transition(node(host), Phase.DOWN);
        node(host).exitStatus = 0;
        converge();
    }

    /** Stops etcd as SIGKILL or a power failure does. */
    void kill(String host) {
        transition(node(host), Phase.DOWN);
        node(host).exitStatus = 9;
        scheduleConvergence();
    }

    /** Partitions two hosts from each other. A host can always reach itself. */
    void partition(String first, String second) {
        if (!first.equals(second)) {
            scheduler.record("partition " + first + " from " + second);
            partitions.add(Set.of(first, second));
            scheduleConvergence();
        }
    }

    /** Partitions a host from all others. */
    void isolate(String host) {
        nodes.keySet().forEach(peer -> partition(host, peer));
    }

    void healPartitions() {
        scheduler.record("heal all partitions");
        partitions.clear();
        scheduleConvergence();
    }

    /** Sets the fraction of calls that get no response. Half of those are still executed. */
    void setLossRate(double rate) {
        lossRate = rate;
    }

    /** Forces an election. */
    void changeLeader() {
        leader = Optional.empty();
        converge();
    }

    void raise(Alarm alarm) {
        commit();
        alarms.add(alarm);
    }

    /** Expires or revokes a lease immediately. */
    void expire(long lease) {
        if (leases.remove(lease) != null) {
            commit();
            keys.deleteLeaseKeys(lease);
        }
    }

    // Elections and replication

    private void transition(Node node, Phase phase) {
        scheduler.record("etcd on " + node.host + " is " + phase);
        node.phase = phase;
        node.epoch++;
        node.leader = MemberId.NONE;
    }

    private void scheduleConvergence() {
        convergeAfter(ELECTION_TIMEOUT);
    }

    /** Schedules {@link #converge} after one to two times the given delay. */
    private void convergeAfter(Duration minDelay) {
        scheduler.schedule(scheduler.randomDuration(minDelay, minDelay.multipliedBy(2)), this::converge);
    }

    /**
     * Elects a leader if the current one has lost its quorum, and updates all members connected to it. Must be
     * scheduled after every change to processes or connectivity.
     */
    private void converge() {
        if (leader.filter(this::canLead).isEmpty()) {
            List<Node> candidates =
                    nodes.values().stream().filter(this::canLead).toList();
            leader = candidates.isEmpty()
                    ? Optional.empty()
                    : Optional.of(candidates.get(scheduler.random().nextInt(candidates.size())));
            leader.ifPresent(this::startTerm);
        }
        for (Node node : nodes.values()) {
            Optional<Node> visibleLeader = leader.filter(current -> node.isListening() && isConnected(node, current));
            node.leader = visibleLeader.map(current -> current.member.id()).orElse(MemberId.NONE);
            if (visibleLeader.isPresent() && node.phase == Phase.JOINING) {
                node.phase = Phase.READY;
                // The member publishes its client URLs in the log.
                index++;
            }
        }
        if (leader.isPresent()) {
            replicate();
        }
        watches.forEach((watch, member) -> {
            if (member.leader.isNone()) {
                watch.cancel("etcdserver: no leader");
            }
        });
    }

    private void startTerm(Node newLeader) {
        scheduler.record(newLeader.host + " elected leader");
        term++;
        index++;
        // As in etcd's Lessor.Promote, a new leader resets every lease to its full TTL.
        leases.replaceAll((id, lease) -> newLease(lease.timeToLive(), ELECTION_TIMEOUT));
    }

    /** A member that lacks a committed entry cannot win an election, because every quorum contains that entry. */
    private boolean canLead(Node node) {
        return node.isListening()
                && hasQuorum(node)
                && nodes.values().stream().noneMatch(peer -> peer.appliedIndex > node.appliedIndex);
    }

    private boolean hasQuorum(Node node) {
        int voters = 0;
        for (Node peer : nodes.values()) {
            voters += peer.isListening() && isConnected(node, peer) ? 1 : 0;
        }
        return voters >= members.quorum();
    }

    private Optional<Node> reachableLeader(Node node) {
        return leader.filter(current ->
                current.member.id().equals(node.leader) && current.isListening() && isConnected(node, current));
    }

    private boolean isConnected(Node first, Node second) {
        return isConnected(first.host, second.host);
    }

    boolean isConnected(String first, String second) {
        return partitions.isEmpty() || first.equals(second) || !partitions.contains(Set.of(first, second));
    }

    /** Appends an entry to the log and replicates it immediately. */
    private void commit() {
        index++;
        lastCommitNanos = scheduler.nanos();
        replicate();
    }

    private void replicate() {
        for (Node node : nodes.values()) {
            if (node.isListening()
                    && leader.filter(current -> isConnected(node, current)).isPresent()) {
                node.appliedIndex = index;
            }
        }
    }

    // Request handlers for SimulatedConnection, which checks for a quorum before it calls them

    boolean shouldLoseCall() {
        return lossRate > 0 && scheduler.random().nextDouble() < lossRate;
    }

    SimulatedKeyStore keys() {
        return keys;
    }

    MemberList members() {
        return members;
    }

    MemberStatus status(Node node) {
        MemberId id = node.member.id();
        // A follower learns of a commit only with the next heartbeat.
        boolean behind = !node.leader.equals(id)
                && scheduler.nanos() - lastCommitNanos < HEARTBEAT_INTERVAL.toNanos()
                && scheduler.random().nextBoolean();
        long appliedIndex = behind ? node.appliedIndex - 1 : node.appliedIndex;
        Stream<String> errors = Stream.concat(
                node.leader.isNone() ? Stream.of("etcdserver: no leader") : Stream.of(),
                alarms.stream().map(alarm -> "alarm:" + alarm.kind()));
        return new MemberStatus(
                CLUSTER_ID,
                id,
                "3.5.16",
                node.leader,
                false,
                term,
                appliedIndex,
                appliedIndex,
                20_480,
                20_480,
                errors.toList());
    }

    List<Alarm> alarms() {
        commit();
        return List.copyOf(alarms);
    }

    /** During a NOSPACE alarm, etcd rejects any transaction with a put, even if its comparisons would fail. */
    Transaction.Outcome commit(Transaction transaction) throws RejectedException {
        if (transaction.writes().stream().anyMatch(write -> write.value().isPresent())) {
            requireSpace();
        }
        commit();
        return keys.commit(transaction, leases::containsKey);
    }

    private void requireSpace() throws RejectedException {
        if (alarms.stream().anyMatch(alarm -> alarm.kind().equals("NOSPACE"))) {
            throw new RejectedException(Kind.NO_SPACE, "mvcc: database space exceeded");
        }
    }

    long grant(Duration timeToLive) throws RejectedException {
        requireSpace();
        commit();
        long id = scheduler.random().nextLong() >>> 1 | 1;
        leases.put(id, newLease(timeToLive, Duration.ZERO));
        scheduleExpiry(id, timeToLive);
        return id;
    }

    private Lease newLease(Duration timeToLive, Duration extension) {
        return new Lease(timeToLive, scheduler.deadlineAfter(timeToLive.plus(extension)));
    }

    /** etcd checks for expired leases twice a second, and only a leader with a quorum can revoke them. */
    private void scheduleExpiry(long id, Duration delay) {
        scheduler.schedule(delay.plus(scheduler.randomDuration(Duration.ZERO, LEASE_EXPIRY_INTERVAL)), () -> {
            Lease lease = leases.get(id);
            if (lease != null) {
                Duration remaining = Duration.ofNanos(lease.expiresAt() - scheduler.nanos());
                if (remaining.isNegative() && leader.filter(this::hasQuorum).isPresent()) {
                    scheduler.record("lease expired: " + Long.toHexString(id));
                    expire(id);
                } else {
                    scheduleExpiry(id, remaining.isNegative() ? LEASE_EXPIRY_INTERVAL : remaining);
                }
            }
        });
    }

    /**
     * Requires a leader but no quorum. A renewal without a quorum is harmless, because the next leader resets all
     * leases.
     */
    Duration keepAlive(long id) throws RejectedException {
        Lease lease = leases.get(id);
        if (lease == null || lease.expiresAt() <= scheduler.nanos()) {
            throw new RejectedException(Kind.NOT_FOUND, "requested lease not found");
        }
        leases.put(id, newLease(lease.timeToLive(), Duration.ZERO));
        return lease.timeToLive();
    }

    List<Long> leases() {
        return List.copyOf(leases.keySet());
    }

    void moveLeader(Node from, MemberId to) throws RejectedException {
        if (!from.leader.equals(from.member.id())) {
            throw new RejectedException(Kind.REFUSED, "not leader");
        }
        Node next = nodes.values().stream()
                .filter(node -> node.member.id().equals(to))
                .findFirst()
                .orElseThrow();
        if (!canLead(next) || !isConnected(from, next)) {
            throw new RejectedException(Kind.TIMEOUT, "request timed out, leader transfer took too long");
        }
        leader = Optional.of(next);
        startTerm(next);
        converge();
    }

    void addWatch(SimulatedWatch watch, Node member) throws RejectedException {
        if (member.leader.isNone()) {
            throw new RejectedException(Kind.NO_LEADER, "no leader");
        }
        watches.put(watch, member);
    }

    void removeWatch(SimulatedWatch watch) {
        watches.remove(watch);
    }

    private void notifyWatches(List<String> changedKeys) {
        watches.keySet().forEach(watch -> watch.enqueue(changedKeys, index));
    }
}
