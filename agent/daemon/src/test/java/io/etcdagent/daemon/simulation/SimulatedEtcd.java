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
import io.etcdagent.daemon.simulation.KeyStore.Refused;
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
 * <p>What the members have agreed on exists only once, in {@link KeyStore} and in the fields of this class. Each member
 * only knows how far it has followed, and which leader it has. A request is answered if a leader with a quorum stands
 * behind the member that was asked. It is then carried out at a single moment, so reads are linearizable.
 */
final class SimulatedEtcd {

    static final ClusterId CLUSTER = new ClusterId(0xe7cdL);

    /** How long it takes to replace a lost leader: etcd's election timeout of one second, and up to twice that. */
    private static final Duration ELECTION = Duration.ofSeconds(1);

    private static final Duration HEARTBEAT = Duration.ofMillis(100);

    private static final Duration LONGEST_BOOT = Duration.ofSeconds(3);

    private static final Duration EXPIRED_LEASES_EVERY = Duration.ofMillis(500);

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
        private int run;

        private int starts = 1;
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

        int run() {
            return run;
        }

        /** How often it was started. */
        int starts() {
            return starts;
        }

        /** How it last ended: 0, or the number of the signal. */
        int exitStatus() {
            return exitStatus;
        }

        /** Whether it accepts connections, and takes part in elections. */
        boolean listens() {
            return phase == Phase.JOINING || phase == Phase.READY;
        }

        /** Whether it answers clients at all. */
        boolean answers() {
            return phase == Phase.READY;
        }

        /** Whether it hears from a leader, which may have lost its quorum. */
        boolean hearsLeader() {
            return answers() && leaderOf(this).isPresent();
        }

        /** Whether a quorum stands behind an answer that it gives now. */
        boolean hasQuorum() {
            return answers()
                    && leaderOf(this).filter(SimulatedEtcd.this::hasQuorum).isPresent();
        }

        /** Whether it has applied everything that was committed up to this index. */
        boolean hasApplied(long upTo) {
            return applied >= upTo;
        }
    }

    private record Lease(Duration timeToLive, long expiresAt) {}

    /** The revision that a read returned, and when. */
    record Read(long revision, long heardAt) {}

    private final Scheduler scheduler;
    private final KeyStore keys = new KeyStore(this::tellWatches);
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
    private double lostCalls;

    /** A running cluster with a leader, and with one member on each of these hosts. */
    SimulatedEtcd(Scheduler scheduler, List<String> hosts) {
        this.scheduler = scheduler;
        hosts.forEach(host -> nodes.put(host, new Node(host)));
        members = new MemberList(
                CLUSTER, nodes.values().stream().map(node -> node.member).toList());
        settle();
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
    Optional<Read> lastRead(String by, String member) {
        return Optional.ofNullable(reads.get(by + " " + member));
    }

    void noteRead(String by, Node member, long revision) {
        reads.put(by + " " + member.host, new Read(revision, scheduler.nanos()));
    }

    /** The present keys, whether or not anybody can read them. */
    List<KeyValue> stored(String prefix) {
        return keys.list(prefix);
    }

    /** Starts etcd on a host. It becomes ready after a while. */
    void start(String host) {
        Node node = node(host);
        if (node.phase == Phase.DOWN) {
            enter(node, Phase.BOOTING);
            node.starts++;
            int run = node.run;
            scheduler.after(scheduler.upTo(LONGEST_BOOT), () -> {
                if (node.run == run) {
                    node.phase = Phase.JOINING;
                    // If there is a leader, the member hears from it soon.
                    settleAfter(leader.filter(this::canLead).isPresent() ? HEARTBEAT : ELECTION);
                }
            });
        }
    }

    /** Ends etcd on a host as SIGTERM does: a leader first hands over its leadership. */
    void stop(String host) {
        enter(node(host), Phase.DOWN);
        node(host).exitStatus = 0;
        settle();
    }

    /** Ends etcd on a host as SIGKILL or a power cut does. */
    void kill(String host) {
        enter(node(host), Phase.DOWN);
        node(host).exitStatus = 9;
        settleSoon();
    }

    /** Cuts the link between two hosts, in both directions. A host always reaches itself. */
    void cut(String one, String other) {
        if (!one.equals(other)) {
            scheduler.note("cuts " + one + " from " + other);
            cutLinks.add(Set.of(one, other));
            settleSoon();
        }
    }

    /** Cuts a host off from all others. */
    void isolate(String host) {
        nodes.keySet().forEach(other -> cut(host, other));
    }

    /** Repairs all links. */
    void mendLinks() {
        scheduler.note("mends all links");
        cutLinks.clear();
        settleSoon();
    }

    /** From now on, this share of all calls gets no answer. Half of them are carried out all the same. */
    void loseCalls(double share) {
        lostCalls = share;
    }

    /** Makes another member the leader, if any can lead. */
    void changeLeader() {
        leader = Optional.empty();
        settle();
    }

    void raise(Alarm alarm) {
        commit();
        alarms.add(alarm);
    }

    /** Ends a lease now, as if it was revoked or has expired. */
    void expire(long lease) {
        if (leases.remove(lease) != null) {
            commit();
            keys.deleteKeysOf(lease);
        }
    }

    // Members and their leader.

    private void enter(Node node, Phase phase) {
        scheduler.note("etcd on " + node.host + " is " + phase);
        node.phase = phase;
        node.run++;
        node.leader = MemberId.NONE;
    }

    private void settleSoon() {
        settleAfter(ELECTION);
    }

    /** After this time, or up to twice as much. */
    private void settleAfter(Duration least) {
        scheduler.after(scheduler.between(least, least.multipliedBy(2)), this::settle);
    }

    /**
     * Elects a leader if the last one has lost its quorum, and informs all members that can hear it. Must be called
     * some time after any change that could affect this.
     */
    private void settle() {
        if (leader.filter(this::canLead).isEmpty()) {
            List<Node> candidates =
                    nodes.values().stream().filter(this::canLead).toList();
            leader = candidates.isEmpty()
                    ? Optional.empty()
                    : Optional.of(candidates.get(scheduler.random().nextInt(candidates.size())));
            leader.ifPresent(this::beginTerm);
        }
        for (Node node : nodes.values()) {
            Optional<Node> heard = leader.filter(leads -> node.listens() && linked(node, leads));
            node.leader = heard.map(leads -> leads.member.id()).orElse(MemberId.NONE);
            if (heard.isPresent() && node.phase == Phase.JOINING) {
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

    private void beginTerm(Node elected) {
        scheduler.note(elected.host + " leads");
        term++;
        index++;
        // Nobody knows how old a lease is, so each gets its full time again (lease/lessor.go, Promote).
        leases.replaceAll((id, lease) -> renewed(lease.timeToLive(), ELECTION));
    }

    /** A member that lacks a committed entry gets no votes: in any quorum, one member has that entry. */
    private boolean canLead(Node node) {
        return node.listens()
                && hasQuorum(node)
                && nodes.values().stream().noneMatch(other -> other.applied > node.applied);
    }

    private boolean hasQuorum(Node node) {
        int following = 0;
        for (Node other : nodes.values()) {
            following += other.listens() && linked(node, other) ? 1 : 0;
        }
        return following >= members.quorum();
    }

    private Optional<Node> leaderOf(Node node) {
        return leader.filter(leads -> leads.member.id().equals(node.leader) && leads.listens() && linked(node, leads));
    }

    private boolean linked(Node one, Node other) {
        return linked(one.host, other.host);
    }

    boolean linked(String one, String other) {
        return cutLinks.isEmpty() || one.equals(other) || !cutLinks.contains(Set.of(one, other));
    }

    /** Adds an entry to the log, which a quorum has at once. */
    private void commit() {
        index++;
        committedAt = scheduler.nanos();
        replicate();
    }

    private void replicate() {
        for (Node node : nodes.values()) {
            if (node.listens() && leader.filter(leads -> linked(node, leads)).isPresent()) {
                node.applied = index;
            }
        }
    }

    // For connections. A request that needs a quorum gets here only if there is one.

    /** Whether the next call gets lost. */
    boolean losesCall() {
        return lostCalls > 0 && scheduler.random().nextDouble() < lostCalls;
    }

    KeyStore keys() {
        return keys;
    }

    MemberList members() {
        return members;
    }

    MemberStatus status(Node node) {
        MemberId id = node.member.id();
        // A follower learns with the next heartbeat that an entry is committed.
        boolean behind = !node.leader.equals(id)
                && scheduler.nanos() - committedAt < HEARTBEAT.toNanos()
                && scheduler.random().nextBoolean();
        long applied = behind ? node.applied - 1 : node.applied;
        Stream<String> errors = Stream.concat(
                node.leader.isNone() ? Stream.of("etcdserver: no leader") : Stream.of(),
                alarms.stream().map(alarm -> "alarm:" + alarm.kind()));
        return new MemberStatus(
                CLUSTER, id, "3.5.16", node.leader, false, term, applied, applied, 20_480, 20_480, errors.toList());
    }

    List<Alarm> alarms() {
        commit();
        return List.copyOf(alarms);
    }

    /** Without space, etcd rejects even a transaction that would not reach its put. */
    Transaction.Outcome commit(Transaction transaction) throws Refused {
        if (transaction.writes().stream().anyMatch(write -> write.value().isPresent())) {
            requireSpace();
        }
        commit();
        return keys.commit(transaction, leases::containsKey);
    }

    private void requireSpace() throws Refused {
        if (alarms.stream().anyMatch(alarm -> alarm.kind().equals("NOSPACE"))) {
            throw new Refused(Kind.NO_SPACE, "mvcc: database space exceeded");
        }
    }

    long grant(Duration timeToLive) throws Refused {
        requireSpace();
        commit();
        long id = scheduler.random().nextLong() >>> 1 | 1;
        leases.put(id, renewed(timeToLive, Duration.ZERO));
        expireInTime(id, timeToLive);
        return id;
    }

    private Lease renewed(Duration timeToLive, Duration more) {
        return new Lease(timeToLive, scheduler.later(timeToLive.plus(more)));
    }

    /** etcd looks for expired leases twice a second; only a leader with a quorum can end one. */
    private void expireInTime(long id, Duration left) {
        scheduler.after(left.plus(scheduler.between(Duration.ZERO, EXPIRED_LEASES_EVERY)), () -> {
            Lease lease = leases.get(id);
            if (lease != null) {
                Duration more = Duration.ofNanos(lease.expiresAt() - scheduler.nanos());
                if (more.isNegative() && leader.filter(this::hasQuorum).isPresent()) {
                    scheduler.note("a lease expires: " + Long.toHexString(id));
                    expire(id);
                } else {
                    expireInTime(id, more.isNegative() ? EXPIRED_LEASES_EVERY : more);
                }
            }
        });
    }

    /**
     * Needs only a leader. If the leader has no quorum, this has no effect, because the next one starts each lease
     * again.
     */
    Duration keepAlive(long id) throws Refused {
        Lease lease = leases.get(id);
        if (lease == null || lease.expiresAt() <= scheduler.nanos()) {
            throw new Refused(Kind.NOT_FOUND, "requested lease not found");
        }
        leases.put(id, renewed(lease.timeToLive(), Duration.ZERO));
        return lease.timeToLive();
    }

    List<Long> leases() {
        return List.copyOf(leases.keySet());
    }

    void moveLeader(Node from, MemberId to) throws Refused {
        if (!from.leader.equals(from.member.id())) {
            throw new Refused(Kind.REFUSED, "not leader");
        }
        Node next = nodes.values().stream()
                .filter(node -> node.member.id().equals(to))
                .findFirst()
                .orElseThrow();
        if (!canLead(next) || !linked(from, next)) {
            throw new Refused(Kind.TIMEOUT, "request timed out, leader transfer took too long");
        }
        leader = Optional.of(next);
        beginTerm(next);
        settle();
    }

    void add(SimulatedWatch watch, Node member) throws Refused {
        if (member.leader.isNone()) {
            throw new Refused(Kind.REFUSED, "no leader");
        }
        watches.put(watch, member);
    }

    void remove(SimulatedWatch watch) {
        watches.remove(watch);
    }

    private void tellWatches(List<String> changed) {
        watches.keySet().forEach(watch -> watch.tell(changed, index));
    }
}
