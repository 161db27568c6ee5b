package io.etcdagent.daemon.cluster;

import io.etcdagent.daemon.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.ClusterView.OtherCluster;
import io.etcdagent.daemon.etcd.Alarm;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdConnections;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.daemon.time.Loop;
import io.etcdagent.daemon.time.Time;
import io.etcdagent.protocol.HealthReport.CheckState;
import io.etcdagent.protocol.HealthReport.CheckView;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Looks for other clusters that are served where this node's cluster has its members. After a rebuild there is one
 * until all nodes have joined it. Two clusters that clients write to exist if the old quorum was not gone after all, if two people rebuilt the cluster at the same time, or if one member was restored or forked on its own.
 *
 * <p>Addresses that may not respond are searched on a thread of their own. Each health check then verifies what was
 * found there, and what answered in place of a member.
 */
public final class OtherClusters implements AutoCloseable {

    private static final Logger log = LoggerFactory.getLogger(OtherClusters.class);
    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(2);
    private static final Duration SEARCH_INTERVAL = Duration.ofSeconds(5);

    /** How long an address is left alone after it turned out to be another name for a member of this cluster. */
    private static final Duration ALIAS_MAX_AGE = Duration.ofMinutes(1);

    private final EtcdConnections connections;
    private final Set<URI> peers = ConcurrentHashMap.newKeySet();
    private final Supplier<ClusterView> cluster;
    private final Consumer<MemberList> switchCluster;
    private final Supplier<HealthObservation> observer;
    private final Loop loop;
    private final Time time;

    /** The endpoints of all members that this process has known. A fork drops them from its member list. */
    private final Set<URI> formerMembers = ConcurrentHashMap.newKeySet();

    private final Map<URI, Deadline> aliases = new ConcurrentHashMap<>();

    /** Where the last search found other clusters. */
    private volatile Set<URI> suspects = Set.of();

    /**
     * Does not connect to any member yet.
     *
     * @param peers where the other members in etcd's settings may serve clients
     * @param cluster returns the last view of this node's cluster
     * @param switchCluster moves the agent to another cluster, and returns once the agent has checked that cluster
     * @param observer returns a fresh check of this node's cluster
     */
    public OtherClusters(
            EtcdConnections connections,
            List<URI> peers,
            Supplier<ClusterView> cluster,
            Consumer<MemberList> switchCluster,
            Supplier<HealthObservation> observer,
            Time time) {
        this.connections = connections;
        this.peers.addAll(peers);
        this.cluster = cluster;
        this.switchCluster = switchCluster;
        this.observer = observer;
        this.time = time;
        this.loop = new Loop("other-clusters", this::poll, time);
    }

    public void start() {
        loop.start();
    }

    private Duration poll() {
        scan();
        return SEARCH_INTERVAL;
    }

    /** Asks every possible member that does not serve this node's cluster. As long as all is well, there is none. */
    public Map<URI, MemberList> scan() {
        ClusterView view = cluster.get();
        Set<URI> urls = new LinkedHashSet<>(peers);
        urls.addAll(formerMembers);
        for (MemberObservation observation : view.observations()) {
            observation.endpoint().ifPresent(formerMembers::add);
            if (view.isServing(observation.member())) {
                observation.endpoint().ifPresent(urls::remove);
            } else {
                observation.endpoint().ifPresent(urls::add);
            }
        }
        if (view.isListStale()) {
            // Once the cluster is rebuilt, its member list no longer contains these members.
            view.observations().forEach(observation -> observation.endpoint().ifPresent(peers::add));
            aliases.clear();
        }
        aliases.values().removeIf(Deadline::isExpired);
        urls.removeAll(aliases.keySet());
        Map<URI, MemberList> others = new TreeMap<>();
        search(view, urls).forEach(otherCluster -> others.put(otherCluster.endpoint(), otherCluster.members()));
        suspects = Set.copyOf(others.keySet());
        return others;
    }

    /** Adds the other clusters that are live now to a check. Makes no call as long as nothing points to one. */
    public ClusterView annotate(ClusterView view) {
        Optional<ClusterId> clusterId = view.members().map(MemberList::clusterId);
        Set<URI> urls = new TreeSet<>(suspects);
        for (MemberObservation observation : view.observations()) {
            // Members that serve reads, and yet confirm no list, disagree about it.
            boolean disagrees = view.isListStale()
                    && observation.isHealthy()
                    && !observation.member().learner();
            observation
                    .endpoint()
                    .filter(url -> disagrees
                            || (observation.status().isEmpty()
                                    && connections
                                            .get(url)
                                            .cachedClusterId()
                                            .filter(id -> !clusterId.equals(Optional.of(id)))
                                            .isPresent()))
                    .ifPresent(urls::add);
        }
        return view.withOtherClusters(search(view, urls));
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
                    if (!view.isListStale() && !isEndpoint(view, url)) {
                        aliases.put(url, time.after(ALIAS_MAX_AGE));
                    }
                    continue;
                }
                // A member without a quorum does not serve a cluster: it is only what is left of one.
                list = confirmedList(url);
                boolean isOther = list.clusterId().equals(currentList.clusterId())
                        ? isFork(view, url, list)
                        : peers.contains(url) || isEndpoint(view, url) || isRebuiltFrom(currentList, list);
                if (isOther) {
                    others.add(new OtherCluster(url, list));
                }
            } catch (EtcdException e) {
                log.debug("no other cluster is served at {}: {}", url, e.getMessage());
            }
        }
        return List.copyOf(others);
    }

    private static boolean isEndpoint(ClusterView view, URI url) {
        return view.observations().stream()
                .anyMatch(observation -> observation.endpoint().equals(Optional.of(url)));
    }

    private MemberList confirmedList(URI url) throws EtcdException {
        EtcdConnection member = connections.get(url);
        member.linearizableRead(CALL_TIMEOUT);
        return member.members(CALL_TIMEOUT);
    }

    /**
     * Whether a cluster with this cluster's ID is a second one. One cluster cannot have one list before and after it
     * has another, so a change of the membership between two calls is not mistaken for a fork.
     */
    private boolean isFork(ClusterView view, URI url, MemberList list) throws EtcdException {
        MemberList currentList = view.members().orElseThrow();
        if (list.equals(currentList)) {
            return false;
        }
        if (view.servingVoters().isEmpty()) {
            // At a member's endpoint, this is the cluster itself, which has regained its quorum since the check.
            return !isEndpoint(view, url);
        }
        for (Member voter : view.servingVoters()) {
            URI endpoint = view.observation(voter.id())
                    .flatMap(MemberObservation::endpoint)
                    .orElseThrow();
            if (confirmedList(endpoint).equals(currentList)) {
                return confirmedList(url).equals(list);
            }
        }
        return false;
    }

    /** What the other clusters in a view mean, and what to do; empty if there are none. */
    public static Optional<Conflict> conflict(ClusterView view, String unit) {
        if (view.otherClusters().isEmpty()) {
            return Optional.empty();
        }
        MemberList currentList = view.members().orElseThrow();
        String others = view.otherClusters().stream()
                .collect(Collectors.toMap(
                        OtherCluster::members, OtherCluster::describe, (first, next) -> first, LinkedHashMap::new))
                .values()
                .stream()
                .collect(Collectors.joining(", "));
        if (!view.isSplit()) {
            return Optional.of(new Conflict(
                    "This node's cluster has no quorum, but another one is live: " + others + ".",
                    view.clusterMismatch().isPresent()
                            ? "If the cluster was restored or recreated on purpose: " + RollbackDetector.ACCEPT_COMMAND
                                    + ". Otherwise stop etcd here, then start it on the other hosts"
                            : "If the cluster was rebuilt there, let this node join it: " + joinCommand(unit)));
        }
        boolean hasQuorum = !view.servingVoters().isEmpty();
        String cause = "Two clusters are live and accept writes: " + (hasQuorum ? "this one, and " : "") + others + ".";
        if (hasQuorum && view.clusterMismatch().isPresent()) {
            return Optional.of(new Conflict(
                    cause,
                    "This host is the stray one: the other members still have their quorum. On this host: "
                            + rejoinCommand(unit)));
        }
        // A member that was restored by hand has etcd's default name. A rebuilt cluster may well be the one to keep.
        boolean othersAreStray = hasQuorum
                && view.otherClusters().stream()
                        .allMatch(otherCluster -> isEndpoint(view, otherCluster.endpoint())
                                && !isRebuiltFrom(currentList, otherCluster.members()));
        if (othersAreStray) {
            return Optional.of(new Conflict(
                    cause, "Leave this member running. On the host of the other cluster: " + rejoinCommand(unit)));
        }
        return Optional.of(new Conflict(
                cause,
                "Decide which cluster to give up; its writes are lost. Stop etcd on all of its hosts, then run on"
                        + " each of them, one at a time: " + rejoinCommand(unit)
                        + ". If a host has left this cluster permanently, remove it from"
                        + " ETCD_INITIAL_CLUSTER, then: systemctl restart etcd-agent"));
    }

    /** The live cluster that has replaced the one in this view, if that one has no quorum. */
    public static Optional<OtherCluster> successor(ClusterView view) {
        if (view.members().isEmpty() || !view.servingVoters().isEmpty()) {
            return Optional.empty();
        }
        MemberList members = view.members().get();
        return view.otherClusters().stream()
                .filter(otherCluster -> !otherCluster.members().clusterId().equals(members.clusterId())
                        && isRebuiltFrom(members, otherCluster.members()))
                .findFirst();
    }

    /** What a node runs to join a cluster that was rebuilt on another node, whatever data it has. */
    public static String joinCommand(String unit) {
        return "systemctl stop " + unit + "; etcd-agentctl recover --yes";
    }

    /** What a node runs whose etcd serves a cluster that is to be given up. Its data is moved aside. */
    static String rejoinCommand(String unit) {
        return joinCommand(unit) + " --override data-unusable --reason 'two clusters'";
    }

    /** Other live clusters in a sentence, and what to do about them. */
    public record Conflict(String cause, String remedy) {}

    /** Describes the clusters, each with the URL where it is served. */
    public static String describe(Map<URI, MemberList> others) {
        return others.entrySet().stream()
                .map(otherCluster ->
                        "cluster " + otherCluster.getValue().clusterId().hex() + " at " + otherCluster.getKey())
                .collect(Collectors.joining(", "));
    }

    /** Moves the agent to the cluster that its own was rebuilt as, because an operator wants its member to join. */
    public void followRebuiltCluster() {
        findRebuiltCluster().ifPresent(otherCluster -> {
            log.warn(
                    "this node's cluster has no quorum, and was rebuilt as cluster {}",
                    otherCluster.clusterId().hex());
            moveTo(otherCluster);
        });
    }

    /** The cluster that this node's own was rebuilt as, if its own has no quorum and there is exactly one. */
    public Optional<MemberList> findRebuiltCluster() {
        ClusterView view = observer.get().cluster();
        if (!view.isListStale()) {
            return Optional.empty();
        }
        List<MemberList> candidates = scan().values().stream()
                .filter(otherCluster -> view.members()
                        .filter(original -> isRebuiltFrom(original, otherCluster))
                        .isPresent())
                .toList();
        return candidates.stream().map(MemberList::clusterId).distinct().count() == 1
                ? Optional.of(candidates.get(0))
                : Optional.empty();
    }

    /**
     * Whether the other cluster was rebuilt from the earlier one: a rebuild keeps the name and the URLs of its member.
     * If a host was given away, an unrelated cluster may be served there, which this node must not join.
     */
    private static boolean isRebuiltFrom(MemberList original, MemberList otherCluster) {
        return otherCluster.members().stream()
                .anyMatch(member -> original.members().stream()
                        .anyMatch(originalMember -> originalMember.name().equals(member.name())
                                && originalMember.peerUrls().equals(member.peerUrls())));
    }

    /** Observes another cluster as if this agent belonged to it, without moving the agent there. */
    public ClusterView preview(MemberList otherCluster) {
        List<MemberObservation> observations = otherCluster.members().stream()
                .map(member -> observe(member, otherCluster.clusterId()))
                .toList();
        List<Alarm> alarms = List.of();
        Optional<String> alarmsFailure = Optional.of("no healthy member could be asked");
        Optional<URI> endpoint = observations.stream()
                .filter(observation ->
                        observation.isHealthy() && !observation.member().learner())
                .findFirst()
                .flatMap(MemberObservation::endpoint);
        try {
            if (endpoint.isPresent()) {
                alarms = connections.get(endpoint.get()).alarms(CALL_TIMEOUT);
                alarmsFailure = Optional.empty();
            }
        } catch (EtcdException e) {
            alarmsFailure = Optional.of(e.getMessage());
        }
        ClusterView view = cluster.get();
        return new ClusterView(
                Optional.of(otherCluster),
                Duration.ZERO,
                view.localId(),
                observations,
                alarms,
                alarmsFailure,
                view.observedAtNanos());
    }

    private MemberObservation observe(Member member, ClusterId clusterId) {
        String failure = "it has no client URL at which it responds";
        for (URI url : member.clientUrls()) {
            try {
                EtcdConnection connection = connections.get(url);
                MemberStatus status = connection.status(CALL_TIMEOUT);
                if (status.memberId().equals(member.id()) && status.clusterId().equals(clusterId)) {
                    if (!status.learner()) {
                        connection.linearizableRead(CALL_TIMEOUT);
                    }
                    return new MemberObservation(
                            member, Optional.of(url), Optional.of(status), Optional.empty(), Optional.empty());
                }
            } catch (EtcdException e) {
                failure = e.getMessage();
            }
        }
        return new MemberObservation(
                member,
                member.clientUrls().stream().findFirst(),
                Optional.empty(),
                Optional.empty(),
                Optional.of(failure));
    }

    /** Moves the agent to that cluster, whatever it has recorded. */
    public void moveTo(MemberList members) {
        switchCluster.accept(members);
    }

    /** The health check that reports other clusters to operators; empty if there are none. */
    public Optional<CheckView> check(String unit) {
        ClusterView view = cluster.get();
        return conflict(view, unit)
                .map(conflict -> new CheckView(
                        "other-cluster",
                        view.isSplit() ? CheckState.CRITICAL : CheckState.WARNING,
                        conflict.cause(),
                        (double) view.otherClusters().size(),
                        null,
                        "count",
                        "Clients that write to two clusters lose what they write to the one that goes.",
                        conflict.remedy()));
    }

    @Override
    public void close() {
        loop.close();
    }
}
