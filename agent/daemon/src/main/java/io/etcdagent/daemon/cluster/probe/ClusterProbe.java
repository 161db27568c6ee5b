package io.etcdagent.daemon.cluster.probe;

import io.etcdagent.daemon.cluster.assessment.StoredMembers;
import io.etcdagent.daemon.cluster.assessment.StoredMembers.StoredCluster;
import io.etcdagent.daemon.cluster.probe.MemberCache.PersistedMembers;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.ClusterMismatch;
import io.etcdagent.daemon.cluster.view.ClusterView.DataLoss;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.view.ConfiguredMember;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.etcd.net.PortState;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.settings.PeerUrlChange;
import io.etcdagent.daemon.etcd.tls.TlsFailure;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Time;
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
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Queries all members directly and in parallel, within {@link #PROBE_TIMEOUT}. The local member is queried at the local
 * endpoint, regardless of the URLs it advertises, unless it turns out to run on another host. Responses from a different cluster than the cached one are reported
 * and otherwise ignored.
 *
 * <p>Not thread-safe, except for {@link #preview} and {@link #reset}.
 */
public final class ClusterProbe {

    private static final Logger log = LoggerFactory.getLogger(ClusterProbe.class);

    /**
     * Timeout of one call to one member, shared among its client URLs. Twice etcd's default election timeout, so that
     * an election is not mistaken for an outage.
     */
    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(2);

    /** Connect timeout for probing the ports of an unresponsive member. */
    private static final Duration PORT_TIMEOUT = Duration.ofMillis(500);

    /**
     * The age assumed for a member list that this agent has never seen confirmed. It is a lower bound, because nobody
     * installs the agent in the first minute of an outage.
     */
    private static final Duration STORED_LIST_AGE = Duration.ofMinutes(1);

    private static final String OTHER_LIST = "it serves a different member list";

    /** Timeout of a whole probe. Members that do not respond in time are reported as unreachable. */
    static final Duration PROBE_TIMEOUT = Duration.ofSeconds(6);

    /**
     * A member to query.
     *
     * @param expectedId the member that must respond, or empty to accept any member
     * @param endpoints the URLs to try, in order
     */
    record ProbeTarget(Optional<MemberId> expectedId, List<URI> endpoints) {

        private static ProbeTarget of(Member member) {
            return new ProbeTarget(Optional.of(member.id()), member.clientUrls());
        }

        private static ProbeTarget anyMemberAt(URI endpoint) {
            return new ProbeTarget(Optional.empty(), List.of(endpoint));
        }

        private ProbeResponse findResponse(Map<ProbeTarget, ProbeResponse> responses) {
            return responses.getOrDefault(this, noResponse(Optional.of("not probed")));
        }

        private ProbeResponse noResponse(Optional<String> reason) {
            return noResponse(reason, Optional.empty(), false, Set.of());
        }

        private ProbeResponse noResponse(
                Optional<String> reason, Optional<TlsFailure> tlsFailure, boolean rejected, Set<URI> misdirected) {
            return new ProbeResponse(
                    endpoints.stream().findFirst(),
                    Optional.empty(),
                    Optional.empty(),
                    reason,
                    Optional.empty(),
                    tlsFailure,
                    rejected,
                    misdirected);
        }
    }

    /**
     * The response of one member. See {@link MemberObservation} for the remaining components.
     *
     * @param list the member list, requested after the linearizable read
     * @param misdirected the endpoints that are served by a different member of the same cluster, such as
     *     {@code localhost}
     */
    record ProbeResponse(
            Optional<URI> endpoint,
            Optional<MemberStatus> status,
            Optional<String> readFailure,
            Optional<String> statusFailure,
            Optional<MemberList> list,
            Optional<TlsFailure> tlsFailure,
            boolean rejected,
            Set<URI> misdirected) {

        private MemberObservation toObservation(Member member) {
            Liveness liveness = status.isPresent() || rejected ? Liveness.ALIVE : Liveness.UNKNOWN;
            return new MemberObservation(
                    member, endpoint, status, readFailure, statusFailure, liveness, tlsFailure, rejected);
        }

        /**
         * Returns the member list if it was preceded by a successful linearizable read. The member had then applied all
         * committed membership changes, so the list is confirmed by a quorum. The separate read is needed because etcd
         * before 3.5 has no linearizable member list request.
         */
        Optional<MemberList> confirmedList() {
            boolean readSucceeded =
                    readFailure.isEmpty() && status.isPresent() && !status.get().learner();
            return readSucceeded ? list : Optional.empty();
        }

        /**
         * Returns whether this member has a quorum of its own, without the other. A membership change during the probe
         * also makes the lists differ, but leaves both with the same leader.
         */
        private boolean isForkedFrom(ProbeResponse other) {
            return confirmedList().isPresent()
                    && other.confirmedList().isPresent()
                    && list.orElseThrow()
                            .find(other.status.orElseThrow().memberId())
                            .isEmpty()
                    && !status.orElseThrow()
                            .leader()
                            .equals(other.status.orElseThrow().leader());
        }
    }

    private record AlarmsResult(List<Alarm> active, Optional<String> failure) {}

    private final EtcdConnections connections;
    private final Supplier<URI> localEndpointSource;
    private final Supplier<Optional<LocalMember>> settings;
    private final AddressProbe addresses;
    private final MemberCache cache;
    private final ExecutorService executor;
    private final Time time;
    private final Function<ClusterId, DataLoss> dataLoss;
    private final StoredMembers storedMembers = new StoredMembers();

    /** The local member's client URL. It must not change during a probe: responses are looked up by endpoint. */
    private URI localEndpoint;

    private @Nullable ClusterView lastView;

    /** The cluster switch to apply to the cache at the next probe, if any. */
    private final AtomicReference<Optional<Runnable>> pendingSwitch = new AtomicReference<>(Optional.empty());

    /**
     * Creates a probe.
     *
     * @param localEndpointSource returns the current client URL of the local member
     * @param settings returns etcd's current settings without blocking, or empty if they are unavailable
     * @param executor needs one thread per member, so that a hung member does not delay the others
     */
    public ClusterProbe(
            EtcdConnections connections,
            Supplier<URI> localEndpointSource,
            Supplier<Optional<LocalMember>> settings,
            AddressProbe addresses,
            MemberCache cache,
            ExecutorService executor,
            Time time,
            Function<ClusterId, DataLoss> dataLoss) {
        this.connections = connections;
        this.localEndpointSource = localEndpointSource;
        this.localEndpoint = localEndpointSource.get();
        this.settings = settings;
        this.addresses = addresses;
        this.cache = cache;
        this.executor = executor;
        this.time = time;
        this.dataLoss = dataLoss;
    }

    /**
     * Replaces the cached cluster and local member ID at the next probe, or clears both if {@code members} is empty.
     * Thread-safe.
     */
    public void reset(Optional<PersistedMembers> members) {
        pendingSwitch.set(Optional.of(() -> cache.reset(members)));
    }

    /**
     * Probes all members with a single status call each, as long as the cluster is healthy. If all members report the
     * same leader and term as in the last probe, the quorum has been intact since then, because a leader that loses its
     * quorum steps down and its followers then report no leader.
     *
     * @return empty if the cluster was unhealthy or has changed, which requires a full probe
     */
    public Optional<ClusterView> observeRoutine() throws InterruptedException {
        return lastView != null && lastView.isFullyHealthy() && localEndpoint.equals(localEndpointSource.get())
                ? refreshStatuses(lastView)
                : Optional.empty();
    }

    /** Probes any confirmed member list at its advertised URLs, without switching to it. No member counts as local. */
    public ClusterView preview(MemberList list) {
        Deadline deadline = time.after(PROBE_TIMEOUT);
        List<MemberObservation> observations = new ArrayList<>();
        Set<MemberId> foreignAddresses = Set.of();
        try {
            foreignAddresses = findForeignAddresses(list.members());
            Map<ProbeTarget, ProbeResponse> responses = queryAll(
                    Optional.of(list.clusterId()), list.members().stream().map(ProbeTarget::of), deadline);
            // A member that was forked off still responds with the expected IDs.
            responses.replaceAll(
                    (target, response) -> response.confirmedList().orElse(list).equals(list)
                            ? response
                            : target.noResponse(Optional.of(OTHER_LIST)));
            for (Member member : list.members()) {
                observations.add(ProbeTarget.of(member).findResponse(responses).toObservation(member));
            }
            probePorts(observations, ProbeTarget::of, responses, deadline);
            addConnectedElsewhere(foreignAddresses, list.members(), observations);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        AlarmsResult alarms = readAlarms(observations, true, deadline);
        return ClusterView.builder()
                .members(Optional.of(list))
                .foreignAddresses(Set.copyOf(foreignAddresses))
                .observations(List.copyOf(observations))
                .alarms(alarms.active())
                .alarmsFailure(alarms.failure())
                .observedAtNanos(time.nanos())
                .build();
    }

    /** Returns the previous view with new statuses, or empty if a status is missing or has changed. */
    private Optional<ClusterView> refreshStatuses(ClusterView previous) throws InterruptedException {
        Map<MemberObservation, MemberStatus> statuses = ParallelCalls.run(
                executor,
                PROBE_TIMEOUT,
                previous.observations(),
                member -> () -> connections.get(member.endpoint().orElseThrow()).status(CALL_TIMEOUT));
        List<MemberObservation> refreshed = new ArrayList<>();
        for (MemberObservation observation : previous.observations()) {
            MemberStatus status = statuses.get(observation);
            if (status == null || !status.isUnchangedSince(observation.status().orElseThrow())) {
                // The caller falls back to a full probe, which reports the cause.
                return Optional.empty();
            }
            refreshed.add(observation.withStatus(status));
        }
        previous.members().ifPresent(cache::updateList);
        return Optional.of(previous.with(copy ->
                copy.observations(refreshed).observedAtNanos(time.nanos()).dataLoss(findDataLoss(previous.members()))));
    }

    private DataLoss findDataLoss(Optional<MemberList> list) {
        return list.map(MemberList::clusterId).map(dataLoss).orElse(DataLoss.NONE);
    }

    /**
     * Probes all members.
     *
     * @param unit the current state of the unit, or empty if it could not be read
     * @param forDecision if false, skips the alarms if the statuses show that there are none. Every alarm request
     *     appends a Raft entry, so polling the alarms would cause constant writes on an idle cluster
     */
    public ClusterView observe(Optional<UnitState> unit, boolean forDecision) throws InterruptedException {
        pendingSwitch.getAndSet(Optional.empty()).ifPresent(Runnable::run);
        localEndpoint = localEndpointSource.get();
        Deadline deadline = time.after(PROBE_TIMEOUT);
        ProbeTarget localTarget = localTarget();
        Map<ProbeTarget, ProbeResponse> responses = queryAll(
                cache.clusterId(), Stream.concat(Stream.of(localTarget), remoteTargets(cache.list())), deadline);
        Optional<ClusterMismatch> mismatch = detectMismatch(localTarget.findResponse(responses));
        if (mismatch.isPresent()) {
            // Discard the response, because it describes a different cluster.
            String reason = "member " + mismatch.get().member().hex() + " of another cluster ("
                    + mismatch.get().actualCluster().hex() + ") responds at the local endpoint";
            responses.put(localTarget, localTarget.noResponse(Optional.of(reason)));
        }
        ProbeResponse localResponse = localTarget.findResponse(responses);
        localResponse.status().map(MemberStatus::memberId).ifPresent(cache::updateLocalId);

        queryReplacements(responses, deadline);
        Optional<MemberList> bestList = selectMemberList(localResponse, responses.values());
        Optional<MemberList> reportedList = bestList.isPresent() ? bestList : queryBootstrapPeers(deadline);
        Optional<StoredCluster> stored = reportedList.isPresent() ? Optional.empty() : readStoredMembers();
        Optional<MemberList> list =
                stored.isPresent() ? queryStoredMembers(stored.get(), unit, responses) : reportedList;
        if (reportedList.isEmpty()) {
            deadline = time.after(PROBE_TIMEOUT);
        }
        List<Member> candidates = list.isPresent() ? findCandidates(list.get(), cache.claimedId()) : List.of();
        Set<MemberId> foreignAddresses = findForeignAddresses(candidates);
        cache.updateCopy(cache.claimedId().filter(foreignAddresses::contains).isPresent()
                && isCopy(list.orElseThrow(), localResponse.status().isPresent(), unit, deadline));
        // Query any members that were added since the list was cached.
        Stream<ProbeTarget> added = remoteTargets(list).filter(target -> !responses.containsKey(target));
        responses.putAll(queryAll(cache.clusterId(), added, deadline));

        boolean confirmed = list.isPresent() && isConfirmed(list.get(), responses.values());
        if (confirmed || (reportedList.isPresent() && cache.list().isEmpty())) {
            cache.updateList(list.get());
        }
        List<MemberObservation> observations = new ArrayList<>();
        for (Member member : list.map(MemberList::members).orElse(List.of())) {
            ProbeResponse response = targetFor(member).findResponse(responses);
            MemberObservation observation = response.toObservation(member);
            boolean forked = responses.values().stream().anyMatch(response::isForkedFrom);
            observations.add(
                    forked && !response.list().equals(list) ? observation.withReadFailure(OTHER_LIST) : observation);
        }
        for (MemberObservation observation : List.copyOf(observations)) {
            if (observation.isHealthy() && observation.isLeader()) {
                rejectDivergedFollowers(observation, observations, deadline);
            }
        }
        AlarmsResult alarms = list.isPresent()
                ? readAlarms(observations, forDecision, deadline)
                : new AlarmsResult(List.of(), localResponse.statusFailure());
        probePorts(observations, this::targetFor, responses, deadline);
        if (forDecision) {
            addConnectedElsewhere(foreignAddresses, candidates, observations);
        }
        ClusterView view = ClusterView.builder()
                .members(list)
                .listAge(confirmed ? Duration.ZERO : cache.list().isPresent() ? cache.listAge() : STORED_LIST_AGE)
                .listAgeAtStart(confirmed ? Duration.ZERO : cache.listAgeAtStart())
                .quorumSeen(confirmed || cache.isConfirmedSinceStart())
                .missingInitialPeers(list.isPresent() ? List.of() : findMissingInitialPeers(time.after(CALL_TIMEOUT)))
                .bootstrapping(stored.filter(StoredCluster::blank).isPresent() && isSilent(responses))
                .localId(cache.localId())
                .originalId(cache.originalId())
                .foreignAddresses(Set.copyOf(foreignAddresses))
                .observations(List.copyOf(observations))
                .alarms(alarms.active())
                .alarmsFailure(alarms.failure())
                .observedAtNanos(time.nanos())
                .clusterMismatch(mismatch)
                .dataLoss(findDataLoss(list))
                .build();
        lastView = view;
        return view;
    }

    /**
     * Records a read failure for each follower whose committed entries are missing from the leader's log. This happens
     * if the disks of a majority were rolled back. Such a follower ignores the leader's entries (handleAppendEntries in
     * etcd-io/raft), and answers linearizable reads from its own data until the leader's commit index exceeds its own.
     */
    private void rejectDivergedFollowers(
            MemberObservation leader, List<MemberObservation> observations, Deadline deadline) {
        MemberStatus firstStatus = leader.status().orElseThrow();
        if (observations.stream().noneMatch(observation -> contradicts(observation, firstStatus))) {
            return;
        }
        try {
            // The members were queried in parallel, so the leader's status may be older than a follower's. Query it
            // again.
            EtcdConnection connection = connections.get(leader.endpoint().orElseThrow());
            connection.linearizableRead(deadline.remainingAtMost(CALL_TIMEOUT));
            MemberStatus status = connection.status(deadline.remainingAtMost(CALL_TIMEOUT));
            observations.replaceAll(
                    observation -> contradicts(observation, firstStatus) && contradicts(observation, status)
                            ? observation.withReadFailure("its log has diverged from the leader's log")
                            : observation);
        } catch (EtcdException e) {
            log.debug("Cannot read the position of {}: {}", leader.member().label(), e.getMessage());
        }
    }

    private static boolean contradicts(MemberObservation follower, MemberStatus leaderStatus) {
        return follower.status()
                .filter(status -> status.hasEntriesMissingFrom(leaderStatus))
                .isPresent();
    }

    private Optional<ConfiguredMember> configuredMember() {
        return settings.get().map(member -> ConfiguredMember.of(member, Optional.empty()));
    }

    /** Returns the members that this host could be taken for. */
    private List<Member> findCandidates(MemberList list, Optional<MemberId> claimedId) {
        Optional<Member> claimed = claimedId.flatMap(list::find);
        Optional<ConfiguredMember> configured = configuredMember();
        return list.members().stream()
                .filter(member -> claimed.orElse(member).equals(member)
                        || configured
                                .filter(local -> local.sharesPeerUrl(member))
                                .isPresent())
                .toList();
    }

    private Set<MemberId> findForeignAddresses(List<Member> candidates) throws InterruptedException {
        Set<MemberId> foreign = new HashSet<>();
        for (Member member : candidates) {
            // A clone's /etc/hosts may still resolve the original's name to a loopback address.
            boolean contradicted = settings.get()
                    .flatMap(local -> PeerUrlChange.find(member, local.settings()))
                    .filter(PeerUrlChange::changesHost)
                    .isPresent();
            if (contradicted || !addresses.isLocal(member.peerUrls())) {
                foreign.add(member.id());
            }
        }
        return foreign;
    }

    private void addConnectedElsewhere(
            Set<MemberId> foreign, List<Member> candidates, List<MemberObservation> observations)
            throws InterruptedException {
        for (MemberObservation observation : observations) {
            Member member = observation.member();
            if (candidates.contains(member)
                    && !foreign.contains(member.id())
                    && addresses.isConnectedElsewhere(observation, observations)) {
                foreign.add(member.id());
            }
        }
    }

    /**
     * Returns whether the member that this agent takes for its own, and whose peer address this host lacks, belongs to
     * another host. The address is also missing after a move, and behind NAT.
     *
     * @param responded whether the member has responded at the local endpoint, which may be the original's
     */
    private boolean isCopy(MemberList currentList, boolean responded, Optional<UnitState> unit, Deadline deadline)
            throws InterruptedException {
        MemberId id = cache.claimedId().orElseThrow();
        Optional<ConfiguredMember> configured = configuredMember();
        boolean unlisted = configured
                .filter(local -> local.hasUnlistedPeerUrl(currentList))
                .isPresent();
        if (cache.originalId().isPresent()) {
            // The original may be down, so the result stands until the local unit runs the member at its peer URL.
            return !responded || unit.filter(UnitState::isActive).isEmpty() || unlisted;
        }
        // A running copy publishes its own name and client URLs, which the cached list does not show yet.
        MemberList previousList =
                cache.list().filter(list -> list.find(id).isPresent()).orElse(currentList);
        ProbeTarget listed = ProbeTarget.of(previousList.find(id).orElseThrow());
        if (unlisted && configured.orElseThrow().isStrangerTo(previousList)) {
            return !responded || responds(listed, deadline);
        }
        if (unit.filter(state -> state.isDown() || state.isAutoRestarting()).isEmpty()) {
            return false;
        }
        // The peer URL is the only part of the entry that a copy cannot have overwritten while it was running.
        if (unlisted
                && !responded
                && probeLiveness(currentList.find(id).orElseThrow().peerUrls(), deadline) == Liveness.ALIVE) {
            return true;
        }
        if (!responds(listed, deadline)) {
            return false;
        }
        // Behind NAT, etcd may have started since the unit was read, or may have outlived it.
        return !responds(localTarget(), deadline) || !addresses.isLocal(List.of(localEndpoint));
    }

    /** Returns whether the target responds to a new query, whatever it has answered before in this probe. */
    private boolean responds(ProbeTarget target, Deadline deadline) throws InterruptedException {
        Map<ProbeTarget, ProbeResponse> responses = queryAll(cache.clusterId(), Stream.of(target), deadline);
        return target.findResponse(responses).status().isPresent();
    }

    private ProbeTarget localTarget() {
        return ProbeTarget.anyMemberAt(localEndpoint);
    }

    private ProbeTarget targetFor(Member member) {
        return isLocal(member) ? localTarget() : ProbeTarget.of(member);
    }

    /**
     * Updates the liveness of unresponsive members by probing their ports in parallel. An etcd that starts without a
     * quorum listens on its ports but does not serve clients.
     */
    private void probePorts(
            List<MemberObservation> observations,
            Function<Member, ProbeTarget> targets,
            Map<ProbeTarget, ProbeResponse> responses,
            Deadline deadline)
            throws InterruptedException {
        List<MemberObservation> unreachable = observations.stream()
                .filter(observation -> observation.liveness() == Liveness.UNKNOWN)
                .toList();
        Map<MemberObservation, Liveness> results =
                ParallelCalls.run(executor, deadline.remaining(), unreachable, observation -> {
                    ProbeTarget target = targets.apply(observation.member());
                    Set<URI> misdirected = target.findResponse(responses).misdirected();
                    List<URI> urls = Stream.concat(
                                    observation.member().peerUrls().stream(), target.endpoints().stream())
                            .filter(url -> !misdirected.contains(url))
                            .toList();
                    return () -> probeLiveness(urls, deadline);
                });
        observations.replaceAll(member -> member.withLiveness(results.getOrDefault(member, member.liveness())));
    }

    private Liveness probeLiveness(List<URI> urls, Deadline deadline) {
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
        return member.id().equals(cache.localId().orElse(null));
    }

    private Stream<ProbeTarget> remoteTargets(Optional<MemberList> list) {
        return list.map(MemberList::members).orElse(List.of()).stream()
                .filter(member -> !isLocal(member))
                .map(ProbeTarget::of);
    }

    /**
     * Returns the best available member list. The order of preference is a list confirmed by a quorum, the local
     * member's list, and the cached list. An unconfirmed list from a remote member comes last, because that member may
     * have been partitioned for a long time.
     */
    private Optional<MemberList> selectMemberList(ProbeResponse localResponse, Collection<ProbeResponse> responses) {
        return confirmedLists(responses)
                .findFirst()
                .or(localResponse::list)
                .or(cache::list)
                .or(() -> responses.stream()
                        .flatMap(response -> response.list().stream())
                        .findFirst());
    }

    /** Returns whether at least one list was confirmed and all confirmed lists equal the given one. */
    private static boolean isConfirmed(MemberList list, Collection<ProbeResponse> responses) {
        return confirmedLists(responses).collect(Collectors.toSet()).equals(Set.of(list));
    }

    private static Stream<MemberList> confirmedLists(Collection<ProbeResponse> responses) {
        return responses.stream().flatMap(response -> response.confirmedList().stream());
    }

    /**
     * Queries the members that respond in place of the listed ones, unless a listed member has confirmed a list. All
     * listed members may have been replaced while this host was down, or since its disk image was taken.
     */
    private void queryReplacements(Map<ProbeTarget, ProbeResponse> responses, Deadline deadline)
            throws InterruptedException {
        if (confirmedLists(responses.values()).findAny().isPresent()) {
            return;
        }
        Stream<ProbeTarget> replacements = responses.values().stream()
                .flatMap(response -> response.misdirected().stream())
                .map(ProbeTarget::anyMemberAt);
        queryAll(cache.clusterId(), replacements, deadline).forEach((target, response) -> {
            if (response.confirmedList().map(MemberList::clusterId).equals(cache.clusterId())) {
                responses.putIfAbsent(target, response);
            }
        });
    }

    /**
     * Fetches the member list from the peers in initial-cluster, and derives the local member ID from it. That serves an agent
     * that has never reached the local member, or whose member is a learner, which serves no list. The setting has only peer
     * URLs, so the client URLs are guessed. A list is accepted only if it has one of those peer URLs, or this host's.
     */
    private Optional<MemberList> queryBootstrapPeers(Deadline deadline) throws InterruptedException {
        LocalMember local = settings.get().orElse(null);
        if (local == null) {
            return Optional.empty();
        }
        ConfiguredMember configured = ConfiguredMember.of(local, Optional.empty());
        Stream<ProbeTarget> peers =
                local.guessPeerClientUrls(localEndpoint).stream().map(ProbeTarget::anyMemberAt);
        Map<ProbeTarget, ProbeResponse> responses = queryAll(cache.clusterId(), peers, deadline);
        Optional<MemberList> confirmedList = confirmedLists(responses.values())
                .filter(list -> list.members().stream()
                        .flatMap(member -> member.peerUrls().stream())
                        .anyMatch(url -> local.initialPeers().containsKey(url)
                                || (local.peerUrls().contains(url)
                                        && !EtcdSettings.isLoopbackOrWildcard(List.of(url)))))
                .findFirst();
        confirmedList.ifPresent(list -> {
            cache.updateList(list);
            // Nothing has responded here, so the settings have to stand in for that.
            configured
                    .findIn(list)
                    .entry()
                    .filter(Member::isStarted)
                    .map(Member::id)
                    .ifPresent(cache::updateLocalId);
        });
        return confirmedList;
    }

    private Optional<ClusterMismatch> detectMismatch(ProbeResponse response) {
        MemberStatus status = response.status().orElse(null);
        if (status == null
                || cache.clusterId()
                        .filter(id -> !id.equals(status.clusterId()))
                        .isEmpty()) {
            return Optional.empty();
        }
        List<URI> listedUrls = response.list()
                .flatMap(list -> list.find(status.memberId()))
                .filter(entry -> configuredMember()
                        .filter(local -> !local.sharesPeerUrl(entry))
                        .isPresent())
                .map(Member::peerUrls)
                .orElse(List.of());
        return Optional.of(new ClusterMismatch(
                cache.clusterId().orElseThrow(), status.memberId(), status.clusterId(), cache.file(), listedUrls));
    }

    private Optional<StoredCluster> readStoredMembers() throws InterruptedException {
        LocalMember local = settings.get().orElse(null);
        if (local == null) {
            return Optional.empty();
        }
        return ParallelCalls.run(
                        executor, CALL_TIMEOUT, List.of(localEndpoint), url -> () -> storedMembers.read(local, url))
                .getOrDefault(localEndpoint, Optional.empty());
    }

    private static boolean isSilent(Map<ProbeTarget, ProbeResponse> responses) {
        return responses.values().stream()
                .allMatch(response -> response.status().isEmpty());
    }

    /**
     * Returns the members in etcd's data, or the list that one of them confirms. The stored list is never cached,
     * because the data may be replaced before the agent has seen any cluster. If a majority runs and none of it
     * responds, the client URLs were probably guessed from a wrong endpoint. The list is then used only if the local
     * etcd is known not to be ready.
     */
    private Optional<MemberList> queryStoredMembers(
            StoredCluster stored, Optional<UnitState> unit, Map<ProbeTarget, ProbeResponse> responses)
            throws InterruptedException {
        MemberList list = stored.members();
        Stream<ProbeTarget> peers = remoteTargets(Optional.of(list.without(stored.owner())))
                .filter(target -> !responses.containsKey(target));
        responses.putAll(queryAll(Optional.of(list.clusterId()), peers, time.after(CALL_TIMEOUT)));
        boolean notReady =
                stored.blank() || unit.filter(UnitState::isAwaitingReadiness).isPresent();
        if (!notReady
                && isSilent(responses)
                && list.voters().stream()
                                .filter(voter ->
                                        probeLiveness(voter.peerUrls(), time.after(PORT_TIMEOUT)) == Liveness.ALIVE)
                                .count()
                        >= list.quorum()) {
            return Optional.empty();
        }
        cache.updateLocalId(stored.owner());
        return confirmedLists(responses.values()).findFirst().or(() -> Optional.of(list));
    }

    /** Computes {@link ClusterView#missingInitialPeers}. */
    private List<String> findMissingInitialPeers(Deadline deadline) {
        Map<String, List<URI>> peers = new TreeMap<>();
        settings.get()
                .map(LocalMember::initialPeers)
                .orElse(Map.of())
                .forEach((url, name) ->
                        peers.computeIfAbsent(name, key -> new ArrayList<>()).add(url));
        List<String> missing = peers.entrySet().stream()
                .filter(peer -> probeLiveness(peer.getValue(), deadline) != Liveness.ALIVE)
                .map(Map.Entry::getKey)
                .toList();
        return 2 * missing.size() > peers.size() ? missing : List.of();
    }

    /** Queries the targets in parallel, and returns the responses in that order, in a modifiable map. */
    private Map<ProbeTarget, ProbeResponse> queryAll(
            Optional<ClusterId> expectedCluster, Stream<ProbeTarget> targets, Deadline deadline)
            throws InterruptedException {
        List<ProbeTarget> pending = targets.distinct().toList();

        List<Callable<ProbeResponse>> calls = pending.stream()
                .<Callable<ProbeResponse>>map(target -> () -> query(target, expectedCluster, deadline))
                .toList();
        List<Future<ProbeResponse>> futures =
                executor.invokeAll(calls, deadline.remaining().toNanos(), TimeUnit.NANOSECONDS);
        Map<ProbeTarget, ProbeResponse> responses = new LinkedHashMap<>();
        for (int i = 0; i < pending.size(); i++) {
            responses.put(pending.get(i), awaitResponse(pending.get(i), futures.get(i)));
        }
        return responses;
    }

    private static ProbeResponse awaitResponse(ProbeTarget target, Future<ProbeResponse> future)
            throws InterruptedException {
        try {
            return future.get();
        } catch (CancellationException e) {
            return target.noResponse(Optional.of("timed out"));
        } catch (ExecutionException e) {
            // Failed calls are reported in the response, so an exception indicates a bug. Keep the other members'
            // responses.
            log.error("Unexpected error while querying {}", target.endpoints(), e.getCause());
            return target.noResponse(Optional.of("internal error: " + e.getCause()));
        }
    }

    /**
     * Tries each endpoint until the expected member responds. Responses from other members are ignored, because members
     * may advertise host-relative addresses such as {@code localhost}.
     *
     * @param expectedCluster the cluster that the member must belong to, or empty if none is cached
     */
    ProbeResponse query(ProbeTarget target, Optional<ClusterId> expectedCluster, Deadline deadline) {
        if (target.endpoints().isEmpty()) {
            return target.noResponse(Optional.empty());
        }
        Duration endpointTimeout = CALL_TIMEOUT.dividedBy(target.endpoints().size());
        List<String> failures = new ArrayList<>();
        Optional<TlsFailure> tlsFailure = Optional.empty();
        boolean rejected = false;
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
                if (status.clusterId().equals(expectedCluster.orElse(null))) {
                    misdirected.add(endpoint);
                }
            } catch (EtcdException e) {
                failures.add(e.getMessage());
                tlsFailure = tlsFailure.or(e::tlsFailure);
                rejected |= tlsFailure.isPresent() || e.kind() == EtcdException.Kind.PERMISSION_DENIED;
                // A member that the agent is unable to ask must not be taken for one that is down.
                rejected |= e.isClientFault()
                        && connections.probePort(endpoint, deadline.remainingAtMost(PORT_TIMEOUT)) == PortState.OPEN;
            }
        }
        return target.noResponse(Optional.of(String.join("; ", failures)), tlsFailure, rejected, misdirected);
    }

    /** Describes the responding member if it is not the expected one. */
    private static Optional<String> describeUnexpectedMember(
            MemberId expectedId, Optional<ClusterId> expectedCluster, MemberStatus status) {
        if (expectedCluster.isPresent() && !expectedCluster.get().equals(status.clusterId())) {
            return Optional.of("member " + status.memberId().hex() + " of another cluster ("
                    + status.clusterId().hex() + ")");
        }
        return expectedId.equals(status.memberId())
                ? Optional.empty()
                : Optional.of("member " + status.memberId().hex());
    }

    /** Performs a linearizable read and then fetches the member list. The read must come first to confirm the list. */
    private static ProbeResponse queryDetails(EtcdConnection connection, MemberStatus status, Deadline deadline) {
        Optional<String> readFailure = Optional.empty();
        Optional<MemberList> list = Optional.empty();
        // A learner rejects both requests.
        if (!status.learner()) {
            try {
                connection.linearizableRead(deadline.remainingAtMost(CALL_TIMEOUT));
            } catch (EtcdException e) {
                readFailure = Optional.of(e.getMessage());
            }
            try {
                // etcd may have restarted with different data between the calls.
                list = Optional.of(connection.members(deadline.remainingAtMost(CALL_TIMEOUT)))
                        .filter(memberList -> memberList.clusterId().equals(status.clusterId()));
            } catch (EtcdException e) {
                log.warn("Cannot read the member list from {}: {}", connection.endpoint(), e.getMessage());
            }
        }
        return new ProbeResponse(
                Optional.of(connection.endpoint()),
                Optional.of(status),
                readFailure,
                Optional.empty(),
                list,
                Optional.empty(),
                false,
                Set.of());
    }

    /**
     * Reads the alarms from the first healthy voter that responds. Requires a quorum.
     *
     * @param force whether to read the alarms even if the statuses show that there are none
     */
    private AlarmsResult readAlarms(List<MemberObservation> observations, boolean force, Deadline deadline) {
        boolean alarmFree = observations.stream()
                .allMatch(observation -> observation.isHealthy()
                        && observation.status().orElseThrow().confirmsNoAlarms());
        if (alarmFree && !force) {
            return new AlarmsResult(List.of(), Optional.empty());
        }
        String failure = "no healthy member is available";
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
