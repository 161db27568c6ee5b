package io.etcdagent.simulation.etcd;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.HeldWrite;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.net.PortState;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.kernel.SimulatedTime;
import java.net.URI;
import java.time.Duration;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The etcd processes of all simulated hosts, which can form any number of clusters. They behave like etcd 3.5, which
 * {@code SimulatedEtcdIT} verifies against a real etcd.
 *
 * <p>Each member has its own {@link EtcdData}. A request succeeds if the member is connected to a leader with a quorum,
 * and is then committed and applied atomically on all members that the leader reaches. Entries that were appended but
 * not committed are not simulated.
 */
public final class SimulatedEtcd {

    private static final Duration PORT_LATENCY = Duration.ofMillis(1);

    /** The result of a linearizable read. */
    public record Read(long revision, long receivedAtNanos) {}

    private final Scheduler scheduler;
    private final SimulatedNetwork network;
    private final Raft raft;
    private final SimulatedTime clock;
    private final Map<String, EtcdNode> nodes = new LinkedHashMap<>();
    private final Map<String, Read> reads = new HashMap<>();
    private final SnapshotRegistry snapshots = new SnapshotRegistry();

    /** Creates a network without any process. */
    public SimulatedEtcd(Scheduler scheduler) {
        this.scheduler = scheduler;
        this.network = new SimulatedNetwork(scheduler);
        this.raft = new Raft(scheduler, network);
        this.clock = scheduler.newProcess("etcd");
    }

    /** Creates a running cluster with an elected leader and in-memory data stores. */
    public SimulatedEtcd(Scheduler scheduler, List<String> hosts) {
        this(scheduler);
        hosts.forEach(host -> node(host).configure(NodeSettings.of(host, hosts), new InMemoryDataStore()));
        bootstrap(hosts);
    }

    // Processes

    /** Returns the process of a host's etcd unit. */
    public EtcdNode node(String host) {
        return nodes.computeIfAbsent(host, this::newNode);
    }

    /** Creates an additional process on a host. */
    public EtcdNode newNode(String host) {
        EtcdNode node = new EtcdNode(host, scheduler, network, raft, clock::now);
        network.add(node);
        return node;
    }

    /** Starts the {@linkplain EtcdNode#configure configured} processes and elects their leader, without any delay. */
    public void bootstrap(List<String> hosts) {
        hosts.forEach(host -> node(host).startImmediately());
        raft.converge();
    }

    public void start(String host) {
        node(host).start();
    }

    void stop(String host) {
        node(host).stop();
    }

    public void kill(String host) {
        node(host).kill();
    }

    public URI endpoint(String host) {
        return node(host).endpoint();
    }

    // Clients

    /** Creates the connections of a process on the given host. */
    public EtcdConnections connections(String host, SimulatedTime process) {
        Map<URI, EtcdConnection> connections = new HashMap<>();
        return new EtcdConnections() {
            @Override
            public EtcdConnection get(URI endpoint) {
                return connections.computeIfAbsent(
                        endpoint, url -> new SimulatedConnection(url, host, SimulatedEtcd.this, scheduler, process));
            }

            @Override
            public PortState probePort(URI url, Duration timeout) {
                if (!network.isConnected(host, url.getHost())) {
                    scheduler.sleep(timeout, "probe", url);
                    return PortState.UNKNOWN;
                }
                scheduler.sleep(PORT_LATENCY, "probe", url);
                boolean open = network.findPeerListener(url).isPresent()
                        || network.findClientListener(url).isPresent()
                        || network.nodes().stream()
                                .anyMatch(node -> node.isAwaitingLock()
                                        && (node.settings().peerUrl().equals(url)
                                                || node.endpoint().equals(url)));
                return open ? PortState.OPEN : PortState.REFUSED;
            }

            @Override
            public HeldWrite holdWrite(URI localUrl, Transaction write, Duration timeout) throws EtcdException {
                return SimulatedHeldWrite.begin(get(localUrl), write, timeout);
            }

            @Override
            public void close() {
                // Only watches outlive a call, and they are closed individually.
            }
        };
    }

    public SnapshotRegistry snapshots() {
        return snapshots;
    }

    // Inspection

    /** Returns the host of a leader. It is unique only while there is one cluster. */
    public Optional<String> leader() {
        return raft.leaders().stream().findFirst().map(leader -> leader.node().host());
    }

    /** Returns the clusters that can commit a write now. */
    public List<ServingCluster> servingClusters() {
        return servingLeaders()
                .map(leader -> new ServingCluster(
                        leader.node().runningData(),
                        leader.node().host(),
                        leader.replicas().stream().map(EtcdNode::host).toList()))
                .toList();
    }

    private Stream<Leader> servingLeaders() {
        return raft.leaders().stream().filter(leader -> leader.node().hasQuorum());
    }

    /** Returns a number that increases whenever a process, its data or the network changes. */
    public long changeCount() {
        return raft.changeCount();
    }

    /**
     * Returns the keys under a prefix as of the latest commit in any cluster, even if that cluster has since lost
     * quorum.
     */
    public List<KeyValue> committedKeys(String prefix) {
        return raft.lastCommit().map(entry -> entry.state().keys().list(prefix)).orElse(List.of());
    }

    /** Returns the leases as of the latest commit in any cluster. */
    public List<Long> leases() {
        return raft.lastCommit()
                .map(entry -> List.copyOf(entry.state().leases().keySet()))
                .orElse(List.of());
    }

    /** Returns the members that have a peer URL in their member list and can reach its host. */
    Set<MemberId> dialers(URI peerUrl) {
        return network.nodes().stream()
                .filter(node -> node.isListening() && network.isConnected(node.host(), peerUrl.getHost()))
                .filter(node -> !node.settings().peerUrl().equals(peerUrl))
                .map(EtcdNode::runningData)
                .filter(data -> data.membership().findByPeerUrl(peerUrl).isPresent())
                .map(EtcdData::memberId)
                .collect(Collectors.toCollection(TreeSet::new));
    }

    /** Returns the latest linearizable read that a host made through the member on another host. */
    public Optional<Read> lastRead(String clientHost, String memberHost) {
        return Optional.ofNullable(reads.get(clientHost + " " + memberHost));
    }

    boolean isConnected(String first, String second) {
        return network.isConnected(first, second);
    }

    // Faults

    /** Partitions two hosts from each other. A host can always reach itself. */
    public void partition(String first, String second) {
        if (!first.equals(second)) {
            scheduler.record("partition " + first + " from " + second);
            network.partition(first, second);
            raft.scheduleConvergence();
        }
    }

    /** Partitions a host from all others. */
    public void isolate(String host) {
        nodes.keySet().forEach(peer -> partition(host, peer));
    }

    public void healPartitions() {
        scheduler.record("heal all partitions");
        network.healPartitions();
        raft.scheduleConvergence();
    }

    /** Sets whether a host drops all packets instead of refusing connections. The caller must kill its processes. */
    public void setPoweredOff(String host, boolean poweredOff) {
        network.setPoweredOff(host, poweredOff);
        raft.scheduleConvergence();
    }

    /** Sets how all members treat the clients on a host. */
    public void setAccess(String clientHost, ClientAccess access) {
        scheduler.record("the access of " + clientHost + " is " + access);
        network.setAccess(clientHost, access);
    }

    /** Sets the fraction of calls that get no response. Half of those are still executed. */
    public void setLossRate(double rate) {
        network.setLossRate(rate);
    }

    /** Forces an election in every cluster. */
    public void changeLeader() {
        raft.leaders().forEach(leader -> leader.node().forgetLeader());
        raft.converge();
    }

    /** Raises an alarm as soon as a cluster can commit it. */
    public void raise(Alarm alarm) {
        servingLeaders()
                .findFirst()
                .ifPresentOrElse(
                        leader -> leader.commit(leader.state().withAlarm(alarm), false),
                        () -> scheduler.schedule(Raft.ELECTION_TIMEOUT, () -> raise(alarm)));
    }

    /** Expires a lease immediately, provided that its cluster has a quorum. */
    public void expire(long lease) {
        servingLeaders().toList().forEach(leader -> leader.revokeLease(lease));
    }

    // For SimulatedConnection and SimulatedClients

    public SimulatedNetwork network() {
        return network;
    }

    public EtcdServer server(EtcdNode node) {
        return new EtcdServer(node, scheduler, raft);
    }

    byte[] encodeSnapshot(EtcdData data) {
        return snapshots.encode(data);
    }

    void recordRead(String clientHost, String memberHost, long revision) {
        reads.put(clientHost + " " + memberHost, new Read(revision, scheduler.nanos()));
    }
}
