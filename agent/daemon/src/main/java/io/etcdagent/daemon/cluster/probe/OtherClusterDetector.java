package io.etcdagent.daemon.cluster.probe;

import io.etcdagent.daemon.cluster.probe.MemberCache.PersistedMembers;
import io.etcdagent.daemon.cluster.view.ClusterSentences;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.view.ClusterView.OtherCluster;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.etcd.net.PortState;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Loop;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.HealthReport.CheckView;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Detects other clusters at the addresses of this cluster's members. A second cluster is expected after a rebuild,
 * until all nodes have joined it. A split brain arises if the old quorum returns after a rebuild, if the cluster is
 * rebuilt twice concurrently, or if a single member is restored or forked.
 *
 * <p>The addresses are scanned on a dedicated thread, because the requests may time out. Each health check then
 * verifies the results of that scan and any unexpected responses from members' endpoints.
 */
public final class OtherClusterDetector implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(OtherClusterDetector.class);
    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(2);
    private static final Duration PORT_TIMEOUT = Duration.ofMillis(500);
    private static final Duration SCAN_INTERVAL = Duration.ofSeconds(5);

    /** How long to skip an address that turned out to be an alias of a member of this cluster. */
    private static final Duration ALIAS_MAX_AGE = Duration.ofMinutes(1);

    private final EtcdConnections connections;
    private final List<URI> configuredPeers;
    private final Set<URI> peers = ConcurrentHashMap.newKeySet();
    private final Supplier<ClusterView> cluster;
    private final Consumer<Optional<PersistedMembers>> switchCluster;
    private final Function<MemberList, ClusterView> probe;
    private final Loop loop;
    private final Time time;

    /**
     * The endpoints of all members seen since the agent started. A fork removes the other members from its member list.
     */
    private final Set<URI> knownEndpoints = ConcurrentHashMap.newKeySet();

    /** All members seen since the agent started. The cluster may be rebuilt from a member that a fork has removed. */
    private final Map<MemberId, Member> knownMembers = new ConcurrentHashMap<>();

    private final Map<URI, Deadline> aliases = new ConcurrentHashMap<>();

    /** The endpoints at which the last scan found other clusters. */
    private volatile Set<URI> suspectEndpoints = Set.of();

    private final AtomicBoolean forgetRequested = new AtomicBoolean();

    /**
     * Creates a detector.
     *
     * @param peers the guessed client URLs of the other members in etcd's configuration
     * @param cluster supplies the latest view of this node's cluster
     * @param switchCluster switches the agent to another cluster, and blocks until that cluster has been checked
     * @param probe observes the members of any cluster
     */
    public OtherClusterDetector(
            EtcdConnections connections,
            List<URI> peers,
            Supplier<ClusterView> cluster,
            Consumer<Optional<PersistedMembers>> switchCluster,
            Function<MemberList, ClusterView> probe,
            Time time) {
        this.connections = connections;
        this.configuredPeers = List.copyOf(peers);
        this.peers.addAll(peers);
        this.cluster = cluster;
        this.switchCluster = switchCluster;
        this.probe = probe;
        this.time = time;
        this.loop = new Loop("other-clusters", this::poll, time);
    }

    public void start() {
        loop.start();
    }

    /**
     * Switches the agent to a cluster, or to none. If that is unrelated to the observed members, they are forgotten, so
     * that their cluster is not reported as a split brain or a rebuild.
     */
    public void moveTo(Optional<PersistedMembers> members) {
        boolean related = members.filter(list -> list.toMemberList().isRebuiltFrom(knownMembers.values()))
                .isPresent();
        switchCluster.accept(members);
        if (!related) {
            forgetRequested.set(true);
            clearHistory();
        }
    }

    private void clearHistory() {
        peers.retainAll(configuredPeers);
        knownEndpoints.clear();
        knownMembers.clear();
        suspectEndpoints = Set.of();
    }

    private Duration poll() {
        scan();
        return SCAN_INTERVAL;
    }

    /** Queries all candidate endpoints that are not serving this cluster. A healthy cluster has no such endpoints. */
    public Map<URI, MemberList> scan() {
        if (forgetRequested.getAndSet(false)) {
            // A scan that was in progress during the request may have added members of the previous cluster again.
            clearHistory();
        }
        ClusterView view = cluster.get();
        Set<URI> urls = new LinkedHashSet<>(peers);
        urls.addAll(knownEndpoints);
        for (MemberObservation observation : view.observations()) {
            observation.endpoint().ifPresent(knownEndpoints::add);
            knownMembers.put(observation.id(), observation.member());
            if (view.isServing(observation.member())) {
                observation.endpoint().ifPresent(urls::remove);
            } else {
                observation.endpoint().ifPresent(urls::add);
            }
        }
        if (view.isListUnconfirmed()) {
            // Once the cluster is rebuilt, its member list no longer contains these members.
            view.observations().forEach(observation -> observation.endpoint().ifPresent(peers::add));
            aliases.clear();
        }
        aliases.values().removeIf(Deadline::isExpired);
        urls.removeAll(aliases.keySet());
        Map<URI, MemberList> others = new TreeMap<>();
        search(view, urls).forEach(otherCluster -> others.put(otherCluster.endpoint(), otherCluster.members()));
        suspectEndpoints = Set.copyOf(others.keySet());
        return others;
    }

    /**
     * Returns the clusters that a rebuild would compete with. An agent without a member list cannot tell which cluster
     * is its own, so every live cluster at a configured peer counts.
     */
    public Map<URI, MemberList> findCompetingClusters() {
        if (cluster.get().members().isPresent()) {
            return scan();
        }
        Map<URI, MemberList> clusters = new TreeMap<>();
        for (URI url : configuredPeers) {
            try {
                clusters.put(url, fetchConfirmedList(url));
            } catch (EtcdException e) {
                log.debug("No live cluster found at {}: {}", url, e.getMessage());
            }
        }
        return clusters;
    }

    /** Returns the view with any other live clusters added. Makes no requests unless another cluster is suspected. */
    public ClusterView annotate(ClusterView view) {
        Optional<ClusterId> clusterId = view.clusterId();
        Set<URI> urls = new TreeSet<>(suspectEndpoints);
        for (MemberObservation observation : view.observations()) {
            // If voters serve reads but the list is unconfirmed, they returned different lists. The probe does not
            // count a forked member as healthy.
            boolean disagrees = view.isListUnconfirmed()
                    && (observation.isHealthy()
                            || (observation.status().isPresent()
                                    && !view.servingVoters().isEmpty()))
                    && !observation.member().learner();
            URI url = observation.endpoint().orElse(null);
            if (url != null
                    && (disagrees || (observation.status().isEmpty() && isServedByOtherCluster(url, clusterId)))) {
                urls.add(url);
            }
        }
        return view.withOtherClusters(search(view, urls));
    }

    private boolean isServedByOtherCluster(URI url, Optional<ClusterId> expectedId) {
        Optional<ClusterId> actualId = connections.get(url).cachedClusterId();
        return actualId.isPresent() && !actualId.equals(expectedId);
    }

    private List<OtherCluster> search(ClusterView view, Set<URI> urls) {
        MemberList currentList = view.members().orElse(null);
        if (currentList == null) {
            return List.of();
        }
        List<OtherCluster> others = new ArrayList<>();
        for (URI url : urls) {
            try {
                MemberList list = connections.get(url).members(CALL_TIMEOUT);
                if (list.equals(currentList)) {
                    if (!view.isListUnconfirmed() && !isEndpoint(view, url)) {
                        aliases.put(url, time.after(ALIAS_MAX_AGE));
                    }
                    continue;
                }
                // Throws if the member has no quorum, in which case it is not a live cluster.
                list = fetchConfirmedList(url);
                boolean hasKnownMember = list.isRebuiltFrom(knownMembers.values());
                boolean isOther = list.clusterId().equals(currentList.clusterId())
                        ? isFork(view, url, list)
                        : peers.contains(url) || isEndpoint(view, url) || hasKnownMember;
                if (isOther) {
                    // Several voters could not have a quorum unless one of them accepted peers.
                    boolean joinable =
                            list.voters().size() > 1 || !list.voters().stream().allMatch(this::refusesPeers);
                    others.add(new OtherCluster(url, list, hasKnownMember, joinable, readAlarms(view, url)));
                }
            } catch (EtcdException e) {
                log.debug("No other cluster found at {}: {}", url, e.getMessage());
            }
        }
        return List.copyOf(others);
    }

    private List<Alarm> readAlarms(ClusterView view, URI url) {
        try {
            return view.clusterMismatch().isPresent() ? connections.get(url).alarms(CALL_TIMEOUT) : List.of();
        } catch (EtcdException e) {
            log.debug("Cannot read the alarms at {}: {}", url, e.getMessage());
            return List.of();
        }
    }

    /** Returns whether a joining member could not connect to this one, whose established connections may still work. */
    public boolean refusesPeers(Member member) {
        return member.peerUrls().stream()
                .allMatch(url -> connections.probePort(url, PORT_TIMEOUT) == PortState.REFUSED);
    }

    /** Returns whether some process, on whatever host, accepts connections at one of the member's peer URLs. */
    public boolean acceptsPeers(Member member) {
        return member.peerUrls().stream().anyMatch(url -> connections.probePort(url, PORT_TIMEOUT) == PortState.OPEN);
    }

    private static boolean isEndpoint(ClusterView view, URI url) {
        return view.observations().stream()
                .anyMatch(observation -> url.equals(observation.endpoint().orElse(null)));
    }

    private MemberList fetchConfirmedList(URI url) throws EtcdException {
        EtcdConnection connection = connections.get(url);
        connection.linearizableRead(CALL_TIMEOUT);
        return connection.members(CALL_TIMEOUT);
    }

    /**
     * Returns whether the cluster at the URL, which has the same cluster ID, is a fork. Its member list is read both
     * before and after this cluster's list, so a concurrent membership change is not mistaken for a fork.
     */
    private boolean isFork(ClusterView view, URI url, MemberList list) throws EtcdException {
        MemberList currentList = view.members().orElseThrow();
        if (list.equals(currentList) || followsServingVoter(view, url)) {
            return false;
        }
        if (view.servingVoters().isEmpty()) {
            // If the URL is a member's endpoint, this is not a fork but the same cluster, which has regained its quorum
            // since the check.
            return !isEndpoint(view, url);
        }
        for (URI endpoint : view.servingEndpoints()) {
            // A member's URLs may have been updated since the check.
            MemberList ownList = fetchConfirmedList(endpoint);
            if (ownList.clusterId().equals(list.clusterId())
                    && ids(ownList).equals(ids(currentList))
                    && !ownList.equals(list)) {
                return fetchConfirmedList(url).equals(list);
            }
        }
        return false;
    }

    private static List<MemberId> ids(MemberList list) {
        return list.members().stream().map(Member::id).toList();
    }

    /**
     * Returns whether the URL belongs to an unhealthy member whose leader serves this cluster. A follower whose log has
     * diverged answers reads and may list other members, but accepts no writes of its own.
     */
    private static boolean followsServingVoter(ClusterView view, URI url) {
        return view.observations().stream()
                .filter(observation -> url.equals(observation.endpoint().orElse(null)) && !observation.isHealthy())
                .flatMap(observation -> observation.status().stream())
                .anyMatch(status ->
                        view.find(status.leader()).filter(view::isServing).isPresent());
    }

    /** Returns the IDs and URLs of the given clusters. */
    public static String describe(Map<URI, MemberList> others) {
        return others.entrySet().stream()
                .map(entry -> new OtherCluster(entry.getKey(), entry.getValue()).describe())
                .collect(Collectors.joining(", "));
    }

    /** Observes another cluster without switching to it. */
    public ClusterView preview(MemberList otherCluster) {
        return probe.apply(otherCluster);
    }

    /** Switches the agent to the successor of its cluster, whose addresses are still scanned. */
    public void switchTo(MemberList members) {
        switchCluster.accept(
                Optional.of(PersistedMembers.of(members, cluster.get().localId(), time.now())));
    }

    /** Returns the health check that reports other clusters, or empty if there are none. */
    public Optional<CheckView> check() {
        ClusterView view = cluster.get();
        return ClusterSentences.describeOtherClusters(view)
                .map(conflict -> new CheckView(
                        "other-cluster",
                        view.isSplit() ? CheckState.CRITICAL : CheckState.WARNING,
                        conflict,
                        (double) view.otherClusters().size(),
                        null,
                        "count",
                        "With two live clusters, writes to the one that is eventually discarded are lost.",
                        List.of()));
    }

    @Override
    public void close() {
        loop.close();
    }
}
