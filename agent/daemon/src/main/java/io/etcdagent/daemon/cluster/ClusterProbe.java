package io.etcdagent.daemon.cluster;

import io.etcdagent.daemon.cluster.ClusterView.ClusterMismatch;
import io.etcdagent.daemon.cluster.ClusterView.DataLoss;
import io.etcdagent.daemon.cluster.ClusterView.MemberObservation;
import io.etcdagent.daemon.etcd.Alarm;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdConnections;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.daemon.etcd.PortState;
import io.etcdagent.daemon.etcd.TlsFailure;
import io.etcdagent.daemon.time.Deadline;
import io.etcdagent.daemon.time.Time;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Asks every member directly, all in parallel, for no longer than {@link #PROBE_TIMEOUT}. It asks the local member at the local
 * endpoint, whatever that member advertises, and the others at their client URLs. If a member of another cluster than
 * the recorded one answers, the probe reports that and otherwise ignores the answer.
 *
 * <p>Not thread-safe, except {@link #moveTo}.
 */
public final class ClusterProbe {

    private static final Logger log = LoggerFactory.getLogger(ClusterProbe.class);

    /**
     * How long one call to one member may take; its client URLs share this time. It is twice etcd's default election
     * timeout, so that an election does not look like an outage.
     */
    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(2);

    /** How long a connection attempt to a port of a member that did not respond may take. */
    private static final Duration PORT_TIMEOUT = Duration.ofMillis(500);

    /** How long a probe of all members may take. A member that has not answered by then counts as unreachable. */
    static final Duration PROBE_TIMEOUT = Duration.ofSeconds(6);

    /**
     * The members to ask for a member list while this agent has never reached its own member, for example because it
     * was installed after that member had failed. etcd's settings name the other members only by their peer URLs. The
     * agent guesses that they serve clients on the same port as the local member. It accepts a member list from there
     * only if the list contains one of those peer URLs.
     *
     * @param localName etcd's {@code --name} on this node
     * @param localPeerUrls the peer URLs of this node
     * @param peerUrls the peer URLs of all members, according to the settings of this node
     * @param clientUrls the URLs where the other members may serve clients
     */
    public record BootstrapPeers(String localName, List<URI> localPeerUrls, List<URI> peerUrls, List<URI> clientUrls) {

        /** No other members are known. */
        public static final BootstrapPeers NONE = new BootstrapPeers("", List.of(), List.of(), List.of());

        /** Whether the list belongs to the cluster in the settings: one of the other members must be in both. */
        private boolean matches(MemberList list) {
            return list.members().stream()
                    .filter(member -> !isLocal(member))
                    .anyMatch(member -> member.peerUrls().stream().anyMatch(peerUrls::contains));
        }

        /** Whether this is this node's own entry: both its name and its peer URL match. */
        private boolean isLocal(Member member) {
            return member.name().equals(localName) && member.peerUrls().stream().anyMatch(localPeerUrls::contains);
        }
    }

    /**
     * A member to ask.
     *
     * @param expectedId the member that must answer; empty if any member may
     * @param endpoints tried one after the other
     */
    record ProbeTarget(Optional<MemberId> expectedId, List<URI> endpoints) {

        private static ProbeTarget of(Member member) {
            return new ProbeTarget(Optional.of(member.id()), member.clientUrls());
        }

        private ProbeResponse responseFrom(Map<ProbeTarget, ProbeResponse> responses) {
            return responses.getOrDefault(this, noResponse(Optional.of("not probed")));
        }

        private ProbeResponse noResponse(Optional<String> reason) {
            return noResponse(reason, Optional.empty(), Set.of());
        }

        private ProbeResponse noResponse(
                Optional<String> reason, Optional<TlsFailure> tlsFailure, Set<URI> misdirected) {
            return new ProbeResponse(
                    endpoints.stream().findFirst(),
                    Optional.empty(),
                    Optional.empty(),
                    reason,
                    Optional.empty(),
                    tlsFailure,
                    misdirected);
        }
    }

    /**
     * The answer of one member. The other fields are the same as in {@link MemberObservation}.
     *
     * @param list the member list that this member returned after the linearizable read
     * @param misdirected the endpoints that lead to another member of the same cluster, as {@code localhost} may
     */
    record ProbeResponse(
            Optional<URI> endpoint,
            Optional<MemberStatus> status,
            Optional<String> readFailure,
            Optional<String> statusFailure,
            Optional<MemberList> list,
            Optional<TlsFailure> tlsFailure,
            Set<URI> misdirected) {

        private MemberObservation toObservation(Member member) {
            Liveness liveness = status.isPresent() || tlsFailure.isPresent() ? Liveness.ALIVE : Liveness.UNKNOWN;
            return new MemberObservation(member, endpoint, status, readFailure, statusFailure, liveness, tlsFailure);
        }

        /**
         * The list, if the member served a linearizable read before it. By then it had applied everything that was
         * committed before the read, including membership changes, so a quorum stands behind the list. The separate
         * read is necessary because etcd before 3.5 has no linearizable request for the member list.
         */
        Optional<MemberList> confirmedList() {
            boolean readSucceeded = readFailure.isEmpty()
                    && status.filter(memberStatus -> !memberStatus.learner()).isPresent();
            return readSucceeded ? list : Optional.empty();
        }
    }

    private record AlarmsResult(List<Alarm> active, Optional<String> failure) {}

    private final EtcdConnections connections;
    private final URI localEndpoint;
    private final MemberCache cache;
    private final ExecutorService executor;
    private final Time time;
    private final Supplier<DataLoss> dataLoss;
    private final BootstrapPeers bootstrapPeers;

    private Optional<ClusterView> lastView = Optional.empty();

    /** The cluster that this agent belongs to from the next probe on; empty for no change. */
    private final AtomicReference<Optional<MemberList>> pendingMove = new AtomicReference<>(Optional.empty());

    /**
     * Does not connect to any member yet.
     *
     * @param localEndpoint where the local member serves clients, according to its own configuration
     * @param executor runs the calls; it needs one thread per member, or a member that hangs delays the others
     * @param dataLoss returns the known losses of data
     * @param bootstrapPeers the members to ask while no member list is known
     */
    public ClusterProbe(
            EtcdConnections connections,
            URI localEndpoint,
            MemberCache cache,
            ExecutorService executor,
            Time time,
            Supplier<DataLoss> dataLoss,
            BootstrapPeers bootstrapPeers) {
        this.connections = connections;
        this.localEndpoint = localEndpoint;
        this.cache = cache;
        this.executor = executor;
        this.time = time;
        this.dataLoss = dataLoss;
        this.bootstrapPeers = bootstrapPeers;
    }

    /** From the next probe on, the agent belongs to the cluster of these members, whatever is recorded. Thread-safe. */
    public void moveTo(MemberList members) {
        pendingMove.set(Optional.of(members));
    }

    /** Probes all members now, and always asks for the alarms. For decisions. */
    public ClusterView observe() throws InterruptedException {
        return probe(true);
    }

    /**
     * Probes all members now, but asks for the alarms only if the members' statuses do not exclude them. For display.
     * etcd writes a log entry for every request for alarms, and an idle cluster should not have to do that every few
     * seconds.
     */
    public ClusterView observeForDisplay() throws InterruptedException {
        return probe(false);
    }

    /**
     * Probes all members now, with only one call to each as long as nothing is wrong. If all members report the same
     * leader and term as in the last probe, a quorum has followed that leader ever since: a leader without a quorum
     * steps down, and its followers then report no leader. This keeps the load on an idle cluster low.
     */
    public ClusterView observeRoutine() throws InterruptedException {
        Optional<ClusterView> unchanged = lastView.isPresent() && lastView.get().isFullyHealthy()
                ? refreshStatuses(lastView.get())
                : Optional.empty();
        return unchanged.isPresent() ? unchanged.get() : observeForDisplay();
    }

    /** The last view with new statuses; empty if a status is missing or shows a change. */
    private Optional<ClusterView> refreshStatuses(ClusterView previous) throws InterruptedException {
        List<Callable<MemberStatus>> calls = previous.observations().stream()
                .<Callable<MemberStatus>>map(observation -> () ->
                        connections.get(observation.endpoint().orElseThrow()).status(CALL_TIMEOUT))
                .toList();
        List<Future<MemberStatus>> futures = executor.invokeAll(calls, PROBE_TIMEOUT.toNanos(), TimeUnit.NANOSECONDS);
        List<MemberObservation> refreshed = new ArrayList<>();
        for (MemberObservation observation : previous.observations()) {
            try {
                MemberStatus status = futures.get(refreshed.size()).get();
                if (!status.isUnchangedSince(observation.status().orElseThrow())) {
                    return Optional.empty();
                }
                refreshed.add(observation.withStatus(status));
            } catch (ExecutionException | CancellationException e) {
                // The caller probes again at once, and that probe reports the reason.
                return Optional.empty();
            }
        }
        return Optional.of(previous.withStatus(refreshed, time.nanos(), dataLoss.get()));
    }

    private ClusterView probe(boolean withAlarms) throws InterruptedException {
        pendingMove.getAndSet(Optional.empty()).ifPresent(cache::moveTo);
        Deadline deadline = time.after(PROBE_TIMEOUT);
        ProbeTarget localTarget = localTarget();
        Map<ProbeTarget, ProbeResponse> responses = new LinkedHashMap<>();
        queryAll(Stream.concat(Stream.of(localTarget), remoteTargets(cache.list())), responses, deadline);
        Optional<ClusterMismatch> mismatch =
                localTarget.responseFrom(responses).status().flatMap(this::detectMismatch);
        // A member of another cluster must not speak for ours, so only the fact that it answered is kept.
        mismatch.ifPresent(clusterMismatch -> responses.put(
                localTarget,
                localTarget.noResponse(
                        Optional.of("member " + clusterMismatch.member().hex() + " of another cluster ("
                                + clusterMismatch.actualCluster().hex() + ") responds at the local endpoint"))));
        ProbeResponse localResponse = localTarget.responseFrom(responses);
        localResponse.status().map(MemberStatus::memberId).ifPresent(cache::updateLocalId);

        Optional<MemberList> bestList = selectMemberList(localResponse, responses.values());
        Optional<MemberList> list = bestList.isPresent() ? bestList : queryBootstrapPeers(deadline);
        // The members may have changed since. Usually they have not, and then this asks nobody.
        queryAll(remoteTargets(list), responses, deadline);

        boolean confirmed = list.filter(candidate -> isConfirmed(candidate, responses.values()))
                .isPresent();
        if (list.isPresent() && (confirmed || cache.list().isEmpty())) {
            cache.updateList(list.get());
        }
        List<MemberObservation> observations = new ArrayList<>();
        for (Member member : list.map(MemberList::members).orElse(List.of())) {
            observations.add(targetFor(member).responseFrom(responses).toObservation(member));
        }
        AlarmsResult alarms = list.isPresent()
                ? readAlarms(observations, withAlarms, deadline)
                : new AlarmsResult(List.of(), localResponse.statusFailure());
        probePorts(observations, responses, deadline);
        ClusterView view = new ClusterView(
                list,
                confirmed ? Duration.ZERO : cache.listAge(),
                cache.localId(),
                List.copyOf(observations),
                alarms.active(),
                alarms.failure(),
                time.nanos(),
                mismatch,
                dataLoss.get());
        lastView = Optional.of(view);
        return view;
    }

    private ProbeTarget localTarget() {
        return new ProbeTarget(Optional.empty(), List.of(localEndpoint));
    }

    private ProbeTarget targetFor(Member member) {
        return isLocal(member) ? localTarget() : ProbeTarget.of(member);
    }

    /**
     * Determines the liveness of the members that did not respond, in parallel, and updates their observations. An etcd
     * that starts without a quorum listens, but serves no client.
     */
    private void probePorts(
            List<MemberObservation> observations, Map<ProbeTarget, ProbeResponse> responses, Deadline deadline)
            throws InterruptedException {
        List<MemberObservation> unreachable = observations.stream()
                .filter(observation -> observation.liveness() == Liveness.UNKNOWN)
                .toList();
        if (unreachable.isEmpty()) {
            return;
        }
        List<Callable<Liveness>> probes = new ArrayList<>();
        for (MemberObservation observation : unreachable) {
            ProbeTarget target = targetFor(observation.member());
            Set<URI> misdirected = target.responseFrom(responses).misdirected();
            List<URI> urls = Stream.concat(observation.member().peerUrls().stream(), target.endpoints().stream())
                    .filter(url -> !misdirected.contains(url))
                    .toList();
            probes.add(() -> liveness(urls, deadline));
        }
        List<Future<Liveness>> results =
                executor.invokeAll(probes, deadline.remaining().toNanos(), TimeUnit.NANOSECONDS);
        for (int i = 0; i < unreachable.size(); i++) {
            MemberObservation observation = unreachable.get(i);
            try {
                observations.set(
                        observations.indexOf(observation),
                        observation.withStatus(results.get(i).get()));
            } catch (ExecutionException | CancellationException e) {
                log.debug("Cannot probe the ports of {}", observation.member().label(), e);
            }
        }
    }

    private Liveness liveness(List<URI> urls, Deadline deadline) {
        boolean allRefused = !urls.isEmpty();
        for (URI url : urls) {
            PortState state = connections.probePort(url, deadline.remainingAtMost(PORT_TIMEOUT));
            if (state == PortState.OPEN) {
                return Liveness.ALIVE;
            }
            allRefused &= state == PortState.REFUSED;
        }
        return allRefused ? Liveness.DEAD : Liveness.UNKNOWN;
    }

    private boolean isLocal(Member member) {
        return cache.localId().equals(Optional.of(member.id()));
    }

    /** All members except the local one, which is asked at the local endpoint. */
    private Stream<ProbeTarget> remoteTargets(Optional<MemberList> list) {
        return list.map(MemberList::members).orElse(List.of()).stream()
                .filter(member -> !isLocal(member))
                .map(ProbeTarget::of);
    }

    /**
     * The best member list available. A list that a quorum confirmed comes first, then the local member's list, then
     * the remembered one. The list of another member comes last, because that member may have been cut off for a long
     * time.
     */
    private Optional<MemberList> selectMemberList(ProbeResponse localResponse, Collection<ProbeResponse> responses) {
        return Stream.of(
                        responses.stream().map(ProbeResponse::confirmedList),
                        Stream.of(localResponse.list(), cache.list()),
                        responses.stream().map(ProbeResponse::list))
                .flatMap(lists -> lists)
                .flatMap(Optional::stream)
                .findFirst();
    }

    /** Whether there are confirmed lists, and all of them are equal to this one. */
    private static boolean isConfirmed(MemberList list, Collection<ProbeResponse> responses) {
        Set<MemberList> confirmed = responses.stream()
                .map(ProbeResponse::confirmedList)
                .flatMap(Optional::stream)
                .collect(Collectors.toSet());
        return confirmed.equals(Set.of(list));
    }

    /**
     * Asks the members that etcd's settings name, because no member list is known. Their list also shows which member
     * is this node's.
     */
    private Optional<MemberList> queryBootstrapPeers(Deadline deadline) throws InterruptedException {
        Map<ProbeTarget, ProbeResponse> responses = new LinkedHashMap<>();
        queryAll(
                bootstrapPeers.clientUrls().stream().map(url -> new ProbeTarget(Optional.empty(), List.of(url))),
                responses,
                deadline);
        Optional<MemberList> confirmedList = responses.values().stream()
                .map(ProbeResponse::confirmedList)
                .flatMap(Optional::stream)
                .filter(bootstrapPeers::matches)
                .findFirst();
        confirmedList.ifPresent(list -> {
            cache.updateList(list);
            list.members().stream()
                    .filter(bootstrapPeers::isLocal)
                    .map(Member::id)
                    .findFirst()
                    .ifPresent(cache::updateLocalId);
        });
        return confirmedList;
    }

    private Optional<ClusterMismatch> detectMismatch(MemberStatus status) {
        return cache.clusterId()
                .filter(expectedId -> !expectedId.equals(status.clusterId()))
                .map(expectedId ->
                        new ClusterMismatch(expectedId, status.memberId(), status.clusterId(), cache.file()));
    }

    /** Asks all members that have not been asked yet, in parallel. */
    private void queryAll(Stream<ProbeTarget> targets, Map<ProbeTarget, ProbeResponse> responses, Deadline deadline)
            throws InterruptedException {
        List<ProbeTarget> pending = targets.filter(target -> !responses.containsKey(target))
                .distinct()
                .toList();
        Optional<ClusterId> expectedCluster = cache.clusterId();
        List<Callable<ProbeResponse>> calls = pending.stream()
                .<Callable<ProbeResponse>>map(target -> () -> queryAll(target, expectedCluster, deadline))
                .toList();
        List<Future<ProbeResponse>> futures =
                executor.invokeAll(calls, deadline.remaining().toNanos(), TimeUnit.NANOSECONDS);
        for (int i = 0; i < pending.size(); i++) {
            responses.put(pending.get(i), awaitResponse(pending.get(i), futures.get(i)));
        }
    }

    private static ProbeResponse awaitResponse(ProbeTarget target, Future<ProbeResponse> future)
            throws InterruptedException {
        try {
            return future.get();
        } catch (CancellationException e) {
            return target.noResponse(Optional.of("timed out"));
        } catch (ExecutionException e) {
            // A failed call is part of the answer, so this is a defect. The answers of the other members still count.
            log.error("Asking {} failed", target.endpoints(), e.getCause());
            return target.noResponse(Optional.of("internal error: " + e.getCause()));
        }
    }

    /**
     * Tries one endpoint after the other until the member answers. Several members may advertise an address that means
     * something else on this host, such as {@code localhost}, so an answer counts only if it comes from the expected
     * member.
     *
     * @param expectedCluster the cluster that an expected member must belong to; empty while none is recorded
     */
    ProbeResponse queryAll(ProbeTarget target, Optional<ClusterId> expectedCluster, Deadline deadline) {
        if (target.endpoints().isEmpty()) {
            return target.noResponse(Optional.empty());
        }
        Duration endpointTimeout = CALL_TIMEOUT.dividedBy(target.endpoints().size());
        List<String> failures = new ArrayList<>();
        Optional<TlsFailure> tlsFailure = Optional.empty();
        Set<URI> misdirected = new HashSet<>();
        for (URI endpoint : target.endpoints()) {
            try {
                EtcdConnection connection = connections.get(endpoint);
                MemberStatus status = connection.status(deadline.remainingAtMost(endpointTimeout));
                Optional<String> unexpectedMember =
                        target.expectedId().flatMap(id -> describeUnexpectedMember(id, expectedCluster, status));
                if (unexpectedMember.isEmpty()) {
                    return queryDetails(connection, status, deadline);
                }
                failures.add(unexpectedMember.get() + " responds at " + endpoint);
                if (expectedCluster.equals(Optional.of(status.clusterId()))) {
                    misdirected.add(endpoint);
                }
            } catch (EtcdException e) {
                failures.add(e.getMessage());
                tlsFailure = tlsFailure.or(e::tlsFailure);
            }
        }
        return target.noResponse(Optional.of(String.join("; ", failures)), tlsFailure, misdirected);
    }

    /** Describes the member that answers instead of the expected one; empty if the expected one answers. */
    private static Optional<String> describeUnexpectedMember(
            MemberId expectedId, Optional<ClusterId> expectedCluster, MemberStatus status) {
        if (expectedCluster
                .filter(cluster -> !cluster.equals(status.clusterId()))
                .isPresent()) {
            return Optional.of("member " + status.memberId().hex() + " of another cluster ("
                    + status.clusterId().hex() + ")");
        }
        return expectedId.equals(status.memberId())
                ? Optional.empty()
                : Optional.of("member " + status.memberId().hex());
    }

    /**
     * Asks a member for everything except its status. The order matters: the list is certain only if a linearizable
     * read comes between the status and the member list.
     */
    private static ProbeResponse queryDetails(EtcdConnection connection, MemberStatus status, Deadline deadline) {
        Optional<String> readFailure = Optional.empty();
        // A learner rejects linearizable reads, but its member list is still useful.
        if (!status.learner()) {
            try {
                connection.linearizableRead(deadline.remainingAtMost(CALL_TIMEOUT));
            } catch (EtcdException e) {
                readFailure = Optional.of(e.getMessage());
            }
        }
        Optional<MemberList> list = Optional.empty();
        try {
            // etcd may have been restarted with other data between the two calls.
            list = Optional.of(connection.members(deadline.remainingAtMost(CALL_TIMEOUT)))
                    .filter(memberList -> memberList.clusterId().equals(status.clusterId()));
        } catch (EtcdException e) {
            log.warn("{} returned its status, but no member list: {}", connection.endpoint(), e.getMessage());
        }
        return new ProbeResponse(
                Optional.of(connection.endpoint()),
                Optional.of(status),
                readFailure,
                Optional.empty(),
                list,
                Optional.empty(),
                Set.of());
    }

    /**
     * Asks one healthy member after the other until one answers. Only a member with a quorum can.
     *
     * @param force asks even if the members' statuses exclude alarms
     */
    private AlarmsResult readAlarms(List<MemberObservation> observations, boolean force, Deadline deadline) {
        boolean noAlarmsPossible = observations.stream()
                .allMatch(observation -> observation.isHealthy()
                        && observation.status().orElseThrow().isKnownAlarmFree());
        if (noAlarmsPossible && !force) {
            return new AlarmsResult(List.of(), Optional.empty());
        }
        String failure = "no healthy member could be asked";
        for (MemberObservation observation : observations) {
            if (deadline.isExpired()
                    || !observation.isHealthy()
                    || observation.status().orElseThrow().learner()) {
                continue;
            }
            try {
                EtcdConnection connection =
                        connections.get(observation.endpoint().orElseThrow());
                return new AlarmsResult(connection.alarms(deadline.remainingAtMost(CALL_TIMEOUT)), Optional.empty());
            } catch (EtcdException e) {
                failure = observation.member().label() + ": " + e.getMessage();
            }
        }
        return new AlarmsResult(List.of(), Optional.of(failure));
    }
}
