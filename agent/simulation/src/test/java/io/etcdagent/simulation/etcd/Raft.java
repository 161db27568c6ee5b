package io.etcdagent.simulation.etcd;

import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.simulation.etcd.EtcdExit.Cause;
import io.etcdagent.simulation.kernel.Scheduler;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/**
 * Elects the leaders of all clusters. Messages are not simulated. Instead, {@link #converge} computes the outcome from
 * each member's own log and member list, so it also models Raft's behavior when a disk has lost entries.
 */
public final class Raft {

    /** An election takes between one and two election timeouts. */
    static final Duration ELECTION_TIMEOUT = Duration.ofSeconds(1);

    public static final Duration HEARTBEAT_INTERVAL = Duration.ofMillis(100);

    private final Scheduler scheduler;
    private final SimulatedNetwork network;
    private Optional<LogEntry> lastCommit = Optional.empty();
    private long changeCount;

    Raft(Scheduler scheduler, SimulatedNetwork network) {
        this.scheduler = scheduler;
        this.network = network;
    }

    /** Returns the entry that was committed last, in any cluster. */
    Optional<LogEntry> lastCommit() {
        return lastCommit;
    }

    long changeCount() {
        return changeCount;
    }

    void onChange() {
        changeCount++;
    }

    void onCommit(LogEntry entry) {
        lastCommit = Optional.of(entry);
    }

    void onListening(EtcdNode node) {
        // With an existing leader, the next heartbeat is enough to join.
        ClusterId cluster = node.runningData().clusterId();
        boolean hasLeader = leaders().stream()
                .anyMatch(leader -> leader.canCommit()
                        && leader.node().runningData().clusterId().equals(cluster));
        convergeAfter(hasLeader ? HEARTBEAT_INTERVAL : ELECTION_TIMEOUT);
    }

    List<Leader> leaders() {
        List<Leader> leaders = new ArrayList<>();
        for (EtcdNode node : network.nodes()) {
            node.leader().filter(leader -> leader.node() == node).ifPresent(leaders::add);
        }
        return leaders;
    }

    /** Must be called after every change to processes, connectivity or membership. */
    void scheduleConvergence() {
        onChange();
        convergeAfter(ELECTION_TIMEOUT);
    }

    /** Schedules {@link #converge} after one to two times the given delay. */
    private void convergeAfter(Duration minDelay) {
        scheduler.schedule(scheduler.randomDuration(minDelay, minDelay.multipliedBy(2)), this::converge);
    }

    /** Replaces the leaders that have lost their quorum, and updates all members that are connected to a leader. */
    void converge() {
        onChange();
        listeningNodes().stream()
                .filter(this::hasDetectedRemoval)
                .toList()
                .forEach(node -> node.exitWith(
                        new EtcdExit(Cause.REMOVED, "the member has been permanently removed from the cluster")));
        for (Leader leader : leaders()) {
            if (leader.isActive()) {
                leader.sendHeartbeats();
            }
            if (leader.isActive() && !leader.hasHeartbeatQuorum()) {
                leader.node().forgetLeader();
            }
        }
        forgetUnreachableLeaders();
        // Every election gives at least one member a leader, which bounds the number of elections.
        for (int round = 0; round < network.nodes().size(); round++) {
            List<EtcdNode> candidates =
                    listeningNodes().stream().filter(this::canWinElection).toList();
            if (candidates.isEmpty()) {
                break;
            }
            elect(candidates.get(scheduler.random().nextInt(candidates.size())));
        }
        leaders().stream().filter(Leader::canCommit).forEach(this::commitPendingEntries);
        for (EtcdNode node : listeningNodes()) {
            if (node.leader().isEmpty()) {
                node.cancelWatches("etcdserver: no leader");
            }
        }
    }

    private List<EtcdNode> listeningNodes() {
        return network.nodes().stream().filter(EtcdNode::isListening).toList();
    }

    /** A member learns of its removal from its own log, or from a peer that rejects its connection. */
    private boolean hasDetectedRemoval(EtcdNode node) {
        EtcdData local = node.runningData();
        return local.removedMembers().contains(local.memberId())
                || network.dialPeers(node).stream()
                        .map(EtcdNode::runningData)
                        .anyMatch(remote -> remote.clusterId().equals(local.clusterId())
                                && remote.removedMembers().contains(local.memberId()));
    }

    private void forgetUnreachableLeaders() {
        for (EtcdNode node : listeningNodes()) {
            if (node.leader().filter(leader -> leader.reaches(node)).isEmpty()) {
                node.forgetLeader();
            }
        }
    }

    /** A member that follows a leader ignores vote requests, as does one with a more recent log. */
    private boolean canWinElection(EtcdNode candidate) {
        EtcdData data = candidate.runningData();
        return candidate.leader().isEmpty()
                && data.lastIndex() > 0
                && data.membership().isVoter(data.memberId())
                && data.membership()
                        .isQuorum(member -> member.id().equals(data.memberId())
                                || network.findPeer(candidate, member.id())
                                        .filter(voter -> voter.leader().isEmpty()
                                                && data.log()
                                                        .isAtLeastAsUpToDateAs(voter.runningData()
                                                                .log()))
                                        .isPresent());
    }

    /** Makes a member the leader of a term that is higher than that of any peer it can reach. */
    void elect(EtcdNode node) {
        long term = node.runningData().term();
        for (Member member : node.runningData().membership().members()) {
            term = Math.max(
                    term,
                    network.findPeer(node, member.id())
                            .map(peer -> peer.runningData().term())
                            .orElse(0L));
        }
        new Leader(node, term + 1, scheduler, network, this).becomeLeader();
        forgetUnreachableLeaders();
    }

    /** Commits the entries that etcd proposes by itself: the first of a term, member attributes and the version. */
    private void commitPendingEntries(Leader leader) {
        if (leader.node().runningData().lastTerm() < leader.term()) {
            leader.commit(leader.state(), false);
        }
        List<EtcdNode> replicas = leader.replicas();
        replicas.stream().filter(node -> !node.isReady()).forEach(node -> publish(node, leader));
        if (replicas.size() == leader.state().membership().members().size()) {
            EtcdVersion version = replicas.stream()
                    .map(node -> Bootstrap.clusterVersionOf(node.settings().version()))
                    .min(Comparator.naturalOrder())
                    .orElseThrow();
            if (leader.state()
                    .version()
                    .filter(current -> current.compareTo(version) >= 0)
                    .isEmpty()) {
                leader.commit(leader.state().withVersion(Optional.of(version)), false);
            }
        }
        // A member detects only now that the cluster was upgraded while it was down.
        replicas.stream()
                .filter(node -> Bootstrap.isTooOld(node.settings(), node.runningData()))
                .toList()
                .forEach(node -> node.exitWith(Bootstrap.INVALID_DOWNGRADE));
    }

    private static void publish(EtcdNode node, Leader leader) {
        Membership membership = leader.state().membership();
        Member member = membership.find(node.runningData().memberId()).orElseThrow();
        NodeSettings settings = node.settings();
        Member published = new Member(
                member.id(), settings.name(), member.peerUrls(), List.of(settings.clientUrl()), member.learner());
        leader.commit(leader.state().withMembership(membership.with(published)), false);
        node.markReady();
    }
}
