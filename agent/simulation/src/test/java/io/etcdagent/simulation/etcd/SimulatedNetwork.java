package io.etcdagent.simulation.etcd;

import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.simulation.kernel.Scheduler;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;

/** The hosts' network: which etcd processes listen where, and which hosts can reach each other. */
public final class SimulatedNetwork {

    private final Scheduler scheduler;
    private final List<EtcdNode> nodes = new ArrayList<>();
    private final Set<Set<String>> partitions = new HashSet<>();
    private final Map<Set<String>, Long> healedAtNanos = new HashMap<>();
    private final Set<String> poweredOffHosts = new HashSet<>();
    private final Map<String, ClientAccess> access = new HashMap<>();
    private final Set<String> outdatedPeerStatus = new HashSet<>();
    private long failedProbes;
    private boolean hidesPeerMetrics;
    private double lossRate;

    SimulatedNetwork(Scheduler scheduler) {
        this.scheduler = scheduler;
    }

    void add(EtcdNode node) {
        nodes.add(node);
    }

    /** Returns all processes, whether or not they are running, in a deterministic order. */
    public List<EtcdNode> nodes() {
        return Collections.unmodifiableList(nodes);
    }

    void partition(String first, String second) {
        partitions.add(Set.of(first, second));
    }

    void healPartitions() {
        partitions.forEach(pair -> healedAtNanos.put(pair, scheduler.nanos()));
        partitions.clear();
    }

    void setPoweredOff(String host, boolean poweredOff) {
        if (poweredOff) {
            poweredOffHosts.add(host);
        } else {
            poweredOffHosts.remove(host);
        }
    }

    void setAccess(String clientHost, ClientAccess clientAccess) {
        access.put(clientHost, clientAccess);
    }

    ClientAccess access(String clientHost) {
        return access.getOrDefault(clientHost, ClientAccess.GRANTED);
    }

    /** Makes the etcd on a host consider all peers inactive, although it is connected to them. */
    public void outdatePeerStatus(String host) {
        outdatedPeerStatus.add(host);
    }

    /** Counts the probes that each etcd repeats during a fault of 15 s which leaves its connections intact. */
    public void failProbes() {
        failedProbes += 6;
    }

    /** Keeps etcd from reporting lost links, as in the first seconds after their loss. */
    public void hidePeerMetrics() {
        hidesPeerMetrics = true;
    }

    /** Returns the samples about the peers. Two probers count every 30 s while they succeed, and else every 5 s. */
    String peerMetrics(EtcdNode node) {
        StringBuilder samples = new StringBuilder();
        for (Member peer : node.runningData().membership().members()) {
            boolean connected = findPeer(node, peer.id()).isPresent();
            if (!hidesPeerMetrics
                    && !peer.id().equals(node.runningData().memberId())
                    && (!connected || outdatedPeerStatus.contains(node.host()))) {
                long probes =
                        failedProbes + 2 * (Duration.ofNanos(scheduler.nanos()).toSeconds() / (connected ? 30 : 5));
                samples.append("\netcd_network_peer_round_trip_time_seconds_count{To=\""
                        + peer.id().hex() + "\"} " + probes);
            }
            // The counter of a link without traffic is left out, which shows no growth either.
            if (findPeer(node, peer.id())
                    .filter(sender -> isLeader(node) || isLeader(sender) || !sender.hasQuorum())
                    .isPresent()) {
                samples.append("\netcd_network_peer_received_bytes_total{From=\""
                        + peer.id().hex() + "\"} " + scheduler.nanos());
            }
        }
        return samples.toString();
    }

    private static boolean isLeader(EtcdNode node) {
        return node.leader().filter(leader -> leader.node() == node).isPresent();
    }

    void setLossRate(double rate) {
        lossRate = rate;
    }

    /** Returns whether every call of the clients on one host reaches a member on the other, and is authorized. */
    public boolean isReliable(String clientHost, String memberHost) {
        return lossRate == 0 && access(clientHost) == ClientAccess.GRANTED && isConnected(clientHost, memberHost);
    }

    boolean shouldLoseCall() {
        return lossRate > 0 && scheduler.random().nextDouble() < lossRate;
    }

    /** Returns whether packets get from one host to the other. A host can always reach itself. */
    boolean isConnected(String first, String second) {
        return first.equals(second)
                || (!poweredOffHosts.contains(first)
                        && !poweredOffHosts.contains(second)
                        && (partitions.isEmpty() || !partitions.contains(Set.of(first, second))));
    }

    Optional<EtcdNode> findPeerListener(URI url) {
        return findListener(node -> node.settings().peerUrl().equals(url));
    }

    Optional<EtcdNode> findClientListener(URI url) {
        return findListener(node ->
                node.settings().servesClients() && node.settings().clientUrl().equals(url));
    }

    private Optional<EtcdNode> findListener(Predicate<EtcdNode> condition) {
        for (EtcdNode node : nodes) {
            if (node.isListening() && condition.test(node)) {
                return Optional.of(node);
            }
        }
        return Optional.empty();
    }

    /** Returns the process that accepts a connection to a peer URL. It may belong to any cluster. */
    Optional<EtcdNode> dial(EtcdNode from, URI peerUrl) {
        return findPeerListener(peerUrl).filter(to -> to != from && isConnected(from.host(), to.host()));
    }

    /** Returns the processes at the peer URLs in a process's member list. */
    List<EtcdNode> dialPeers(EtcdNode from) {
        return from.runningData().membership().members().stream()
                .flatMap(member -> dial(from, member.peerUrls().get(0)).stream())
                .toList();
    }

    /**
     * Returns the process with which a member exchanges Raft messages for a peer ID. It is enough that one of the two
     * knows the other's URL, because a connection carries messages in both directions.
     */
    Optional<EtcdNode> findPeer(EtcdNode from, MemberId id) {
        EtcdData local = from.runningData();
        return findListener(to -> {
            EtcdData remote = to.runningData();
            return to != from
                    && remote.memberId().equals(id)
                    && remote.clusterId().equals(local.clusterId())
                    && !remote.removedMembers().contains(local.memberId())
                    && isConnected(from.host(), to.host())
                    && (hasPeerUrlOf(from, to) || hasPeerUrlOf(to, from));
        });
    }

    private static boolean hasPeerUrlOf(EtcdNode from, EtcdNode to) {
        return from.runningData()
                .membership()
                .find(to.runningData().memberId())
                .filter(member -> member.peerUrls().contains(to.settings().peerUrl()))
                .isPresent();
    }

    /** Returns whether a member has been connected to a peer without interruption for the given time. */
    boolean hasBeenConnected(EtcdNode from, MemberId id, Duration duration) {
        long limitNanos = scheduler.nanos() - duration.toNanos();
        return findPeer(from, id)
                .filter(to -> Math.max(from.listeningSinceNanos(), to.listeningSinceNanos()) <= limitNanos)
                .filter(to -> from.host().equals(to.host())
                        || healedAtNanos.getOrDefault(Set.of(from.host(), to.host()), Long.MIN_VALUE) <= limitNanos)
                .isPresent();
    }
}
