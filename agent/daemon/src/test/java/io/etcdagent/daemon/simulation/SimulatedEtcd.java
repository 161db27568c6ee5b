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
 * An etcd cluster in memory, with one member on each simulated host. For agents that restart members, it behaves like
 * etcd 3.5: {@code SimulatedEtcdIT} compares it with a real one. No members are added or removed.
 *
 * <p>What the members have agreed on exists only once, in {@link SimulatedKeyStore} and in the fields of this class. Each member
 * only knows how far it has followed, and which leader it has. A request is answered if a leader with a quorum stands
 * behind the member that was asked. It is then carried out at a single moment, so reads are linearizable.
 */
final class SimulatedEtcd {

    static final ClusterId CLUSTER_ID = new ClusterId(0xe7cdL);

    /** How long it takes to replace a lost leader: etcd's election timeout of one second, and up to twice that. */
    private static final Duration ELECTION_TIMEOUT = Duration.ofSeconds(1);

    private static final Duration HEARTBEAT_INTERVAL = Duration.ofMillis(100);

    private static final Duration MAX_BOOT_TIME = Duration.ofSeconds(3);

    private static final Duration LEASE_EXPIRY_INTERVAL = Duration.ofMillis(500);

    /** The state of the etcd on a host. */
    enum Phase {
        DOWN,
        /** It reads its files, and does not talk to anybody yet. */
        BOOTING,
        /** It takes part in elections. Clients have to wait until it has joined. */
        JOINING,
        READY
    }

    /** The etcd on one host. */
    final class Node {
        private final String host;
        private final Member member;
        private Phase phase = Phase.READY;
        private int exitStatus;

        /** Counts its starts and ends. */
        private int epoch;

        private int startCount = 1;
        private MemberId leader = MemberId.NONE;
        private long applied;

        private Node(String host) {
            this.host = host;
            List<URI> peerUrls = List.of(URI.create("http://" + host + ":2380"));
            // Any number, but the same in each run.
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

        /** How often it was started. */
        int startCount() {
            return startCount;
        }

        /** How it last ended: 0, or the number of the signal. */
        int exitStatus() {
            return exitStatus;
        }

        /** Whether it accepts connections, and takes part in elections. */
        boolean isListening() {
            return phase == Phase.JOINING || phase == Phase.READY;
        }

        /** Whether it answers clients at all. */
        boolean isReady() {
            return phase == Phase.READY;
        }

        /** Whether it hears from a leader, which may have lost its quorum. */
        boolean isConnectedToLeader() {
            return isReady() && reachableLeader(this).isPresent();
        }

        /** Whether a quorum stands behind an answer that it gives now. */
        boolean hasQuorum() {
            return isReady()
                    && reachableLeader(this)
                            .filter(SimulatedEtcd.this::hasQuorum)
                            .isPresent();
        }

        /** Whether it has applied everything that was committed up to this index. */
        boolean hasApplied(long minIndex) {
            return applied >= minIndex;
        }
    }

    private record Lease(Duration timeToLive, long expiresAt) {}

    /** The revision that a read returned, and when. */
    record Read(long revision, long receivedAtNanos) {}

    private final Scheduler scheduler;
    private final SimulatedKeyStore keys = new SimulatedKeyStore(this::notifyWatches);
    private final Map<String, Node> nodes = new LinkedHashMap<>();
    private final MemberList members;
    private final Map<Long, Lease> leases = new TreeMap<>();
    private final List<Alarm> alarms = new ArrayList<>();
    private final Set<Set<String>> cutLinks = new HashSet<>();
    private final Map<SimulatedWatch, Node> watches = new LinkedHashMap<>();
    private Optional<Node> leader = Optional.empty();
    private long term = 1;
    private long index = 10;
    private long committedAt;
    private final Map<String, Read> reads = new HashMap<>();
    private double lossRate;

    /** A running cluster with a leader, and with one member on each of these hosts. */
    SimulatedEtcd(Scheduler scheduler, List<String> hosts) {
        this.scheduler = scheduler;
        hosts.forEach(host -> nodes.put(host, new Node(host)));
        members = new MemberList(
                CLUSTER_ID, nodes.values().stream().map(node -> node.member).toList());
        converge();
    }

    // What a story does to the cluster, and sees of it.

    /** The connections of a process on a host. */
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
                // Between two calls only watches are open, and they are closed one by one.
            }
        };
    }

    Node node(String host) {
        return Optional.ofNullable(nodes.get(host)).orElseThrow(() -> new IllegalArgumentException("no host " + host));
    }

    URI endpoint(String host) {
        return node(host).endpoint();
    }

    Optional<String> leader() {
        return leader.map(Node::host);
    }

    /** The last linearizable read that a process on one host made through a member. */
    Optional<Read> lastRead(String clientHost, String member) {
        return Optional.ofNullable(reads.get(clientHost + " " + member));
    }

    void recordRead(String clientHost, Node member, long revision) {
        reads.put(clientHost + " " + member.host, new Read(revision, scheduler.nanos()));
    }

    /** The present keys, whether or not anybody can read them. */
    List<KeyValue> stored(String prefix) {
        return keys.list(prefix);
    }

    /** Starts etcd on a host. It becomes ready after a while. */
    void start(String host) {
        Node node = node(host);
        if (node.phase == Phase.DOWN) {
            transition(node, Phase.BOOTING);
            node.startCount++;
            int epoch = node.epoch;
            scheduler.schedule(scheduler.randomLogDuration(MAX_BOOT_TIME), () -> {
                if (node.epoch == epoch) {
                    node.phase = Phase.JOINING;
                    // If there is a leader, the member hears from it soon.
                    convergeAfter(leader.filter(this::canLead).isPresent() ? HEARTBEAT_INTERVAL : ELECTION_TIMEOUT);
                }
            });
        }
    }

    /** Ends etcd on a host as SIGTERM does: a leader first hands over its leadership. */
    void stop(String host) {
        transition(node(host), Phase.DOWN);
        node(host).exitStatus = 0;
        converge();
    }

    /** Ends etcd on a host as SIGKILL or a power cut does. */
    void kill(String host) {
        transition(node(host), Phase.DOWN);
        node(host).exitStatus = 9;
        scheduleConvergence();
    }

    /** Cuts the link between two hosts, in both directions. A host always reaches itself. */
    void partition(String first, String second) {
        if (!first.equals(second)) {
            scheduler.record("cuts " + first + " from " + second);
            cutLinks.add(Set.of(first, second));
            scheduleConvergence();
        }
    }

    /** Cuts a host off from all others. */
    void isolate(String host) {
        nodes.keySet().forEach(peer -> partition(host, peer));
    }

    /** Repairs all links. */
    void healPartitions() {
        scheduler.record("mends all links");
        cutLinks.clear();
        scheduleConvergence();
    }

    /** From now on, this share of all calls gets no answer. Half of them are carried out all the same. */
    void setLossRate(double rate) {
        lossRate = rate;
    }

    /** Makes another member the leader, if any can lead. */
    void changeLeader() {
        leader = Optional.empty();
        converge();
    }

    void raise(Alarm alarm) {
        commit();
        alarms.add(alarm);
    }

    /** Ends a lease now, as if it was revoked or has expired. */
    void expire(long lease) {
        if (leases.remove(lease) != null) {
            commit();
            keys.deleteLeaseKeys(lease);
        }
    }

    // Members and their leader.

    private void transition(Node node, Phase phase) {
        scheduler.record("etcd on " + node.host + " is " + phase);
        node.phase = phase;
        node.epoch++;
        node.leader = MemberId.NONE;
    }

    private void scheduleConvergence() {
        convergeAfter(ELECTION_TIMEOUT);
    }

    /** After this time, or up to twice as much. */
    private void convergeAfter(Duration minDelay) {
        scheduler.schedule(scheduler.randomDuration(minDelay, minDelay.multipliedBy(2)), this::converge);
    }

    /**
     * Elects a leader if the last one has lost its quorum, and informs all members that can hear it. Must be called
     * some time after any change that could affect this.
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

    private void startTerm(Node elected) {
        scheduler.record(elected.host + " leads");
        term++;
        index++;
        // Nobody knows how old a lease is, so each gets its full time again (lease/lessor.go, Promote).
        leases.replaceAll((id, lease) -> newLease(lease.timeToLive(), ELECTION_TIMEOUT));
    }

    /** A member that lacks a committed entry gets no votes: in any quorum, one member has that entry. */
    private boolean canLead(Node node) {
        return node.isListening()
                && hasQuorum(node)
                && nodes.values().stream().noneMatch(peer -> peer.applied > node.applied);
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
        return cutLinks.isEmpty() || first.equals(second) || !cutLinks.contains(Set.of(first, second));
    }

    /** Adds an entry to the log, which a quorum has at once. */
    private void commit() {
        index++;
        committedAt = scheduler.nanos();
        replicate();
    }

    private void replicate() {
        for (Node node : nodes.values()) {
            if (node.isListening()
                    && leader.filter(current -> isConnected(node, current)).isPresent()) {
                node.applied = index;
            }
        }
    }

    // For connections. A request that needs a quorum gets here only if there is one.

    /** Whether the next call gets lost. */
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
        // A follower learns with the next heartbeat that an entry is committed.
        boolean behind = !node.leader.equals(id)
                && scheduler.nanos() - committedAt < HEARTBEAT_INTERVAL.toNanos()
                && scheduler.random().nextBoolean();
        long applied = behind ? node.applied - 1 : node.applied;
        Stream<String> errors = Stream.concat(
                node.leader.isNone() ? Stream.of("etcdserver: no leader") : Stream.of(),
                alarms.stream().map(alarm -> "alarm:" + alarm.kind()));
        return new MemberStatus(
                CLUSTER_ID, id, "3.5.16", node.leader, false, term, applied, applied, 20_480, 20_480, errors.toList());
    }

    List<Alarm> alarms() {
        commit();
        return List.copyOf(alarms);
    }

    /** Without space, etcd rejects even a transaction that would not reach its put. */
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

    /** etcd looks for expired leases twice a second; only a leader with a quorum can end one. */
    private void scheduleExpiry(long id, Duration delay) {
        scheduler.schedule(delay.plus(scheduler.randomDuration(Duration.ZERO, LEASE_EXPIRY_INTERVAL)), () -> {
            Lease lease = leases.get(id);
            if (lease != null) {
                Duration remaining = Duration.ofNanos(lease.expiresAt() - scheduler.nanos());
                if (remaining.isNegative() && leader.filter(this::hasQuorum).isPresent()) {
                    scheduler.record("a lease expires: " + Long.toHexString(id));
                    expire(id);
                } else {
                    scheduleExpiry(id, remaining.isNegative() ? LEASE_EXPIRY_INTERVAL : remaining);
                }
            }
        });
    }

    /**
     * Needs only a leader. If the leader has no quorum, this has no effect, because the next one starts each lease
     * again.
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
            throw new RejectedException(Kind.REFUSED, "no leader");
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
