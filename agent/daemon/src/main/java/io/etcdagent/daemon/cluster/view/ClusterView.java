package io.etcdagent.daemon.cluster.view;

import io.etcdagent.daemon.cluster.view.HighWaterMarks.Marks;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.daemon.etcd.model.UrlHost;
import io.etcdagent.daemon.etcd.tls.TlsFailure;
import io.etcdagent.protocol.DiagnosisId;
import io.soabase.recordbuilder.core.RecordBuilder;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Stream;

/**
 * What this agent has measured of the cluster, by querying all members directly. Gates decide on this. What the agent has
 * concluded from it, and what the other agents have published, is in {@link Findings}.
 *
 * @param members the latest known member list, which always belongs to the cached cluster if a cluster is cached
 * @param listAge the time since a quorum last confirmed the list. Zero if it was confirmed during this probe, or if all
 *     members have reported the same leader and term since the confirmation
 * @param listAgeAtStart the part of {@code listAge} that had passed when the agent started
 * @param quorumSeen whether a quorum has confirmed the list since the agent started
 * @param localId the member that last responded at the local endpoint, unless it belongs to a different cluster or has
 *     since been found on another host. {@link HostIdentity} also considers etcd's settings and data
 * @param originalId the member that would be {@code localId}, had it not been found on another host
 * @param foreignAddresses see {@link #hasForeignAddress}
 * @param observations one observation per member
 * @param alarms the active alarms, or empty if {@code alarmsFailure} is present
 * @param alarmsFailure the error from reading the alarms
 * @param quotas the quotas that the members run with, as far as they tell. Read only during NOSPACE
 * @param observedAtNanos the time of the probe, from {@link System#nanoTime}
 * @param clusterMismatch present if the local endpoint is served by a different cluster, whose responses are discarded
 * @param marks the log positions that the members are known to have reached
 * @param otherClusters other clusters that are live at the addresses of current or former members
 * @param ownFindings what this agent has measured to be wrong with the members, in the order of their {@link Rank}
 * @param absences the members whose host may be permanently lost, with the time since they were last known to be alive
 * @param missingInitialPeers without a member list, the names in initial-cluster whose peer port is not open, provided
 *     that the others are no quorum
 * @param bootstrapping whether this agent has never reached a member, and has the list from local data that ends before
 *     the first election
 */
@RecordBuilder
@RecordBuilder.Options(
        defaultNotNull = true,
        addStaticBuilder = false,
        enableGetters = false,
        enableWither = false,
        publicBuilderConstructors = true)
public record ClusterView(
        Optional<MemberList> members,
        Duration listAge,
        Duration listAgeAtStart,
        boolean quorumSeen,
        Optional<MemberId> localId,
        Optional<MemberId> originalId,
        Set<MemberId> foreignAddresses,
        List<MemberObservation> observations,
        List<Alarm> alarms,
        Optional<String> alarmsFailure,
        Map<MemberId, Quota> quotas,
        long observedAtNanos,
        Optional<ClusterMismatch> clusterMismatch,
        DataLoss dataLoss,
        Marks marks,
        List<OtherCluster> otherClusters,
        List<Finding> ownFindings,
        Map<MemberId, Duration> absences,
        List<String> missingInitialPeers,
        boolean bootstrapping) {

    /**
     * The maximum lag of a member that has caught up, in Raft entries. Statuses are read milliseconds apart and a busy
     * cluster commits about 10,000 entries per second, so a lag of a few hundred is noise. etcd starts to reject requests
     * at a lag of 5000 (maxGapBetweenApplyAndCommitIndex in v3_server.go).
     */
    public static final long MAX_LAG = 1000;

    public ClusterView {
        if (ownFindings.stream().anyMatch(Finding::isReported)) {
            throw new IllegalArgumentException("Another agent's finding is no measurement");
        }
    }

    /** Returns a builder for a view that is initially empty. */
    public static ClusterViewBuilder builder() {
        return new RankingBuilder()
                .listAge(Duration.ZERO)
                .listAgeAtStart(Duration.ZERO)
                .foreignAddresses(Set.of())
                .observations(List.of())
                .alarms(List.of())
                .quotas(Map.of())
                .dataLoss(DataLoss.NONE)
                .marks(Marks.NONE)
                .otherClusters(List.of())
                .ownFindings(List.of())
                .absences(Map.of())
                .missingInitialPeers(List.of());
    }

    /** Returns a copy with the given changes. */
    public ClusterView with(Consumer<ClusterViewBuilder> changes) {
        ClusterViewBuilder copy = ClusterViewBuilder.builder(this);
        changes.accept(copy);
        return copy.build().ranked();
    }

    /**
     * Another cluster that has a quorum. A fork created with {@code --force-new-cluster} has the same cluster ID.
     *
     * @param hasKnownMember whether it contains a known current or former member of this agent's cluster
     * @param joinable false if the peer URLs of all its voters refuse connections
     * @param alarms its alarms, which are read only while another cluster responds at the local endpoint
     */
    public record OtherCluster(
            URI endpoint, MemberList members, boolean hasKnownMember, boolean joinable, List<Alarm> alarms) {

        public OtherCluster(URI endpoint, MemberList members) {
            this(endpoint, members, false, true, List.of());
        }

        public String describe() {
            return "cluster " + members.clusterId().hex() + " at " + endpoint;
        }
    }

    /**
     * The loss of data that was known to be durable. Detection relies on previous checks and etcd's log, because a
     * rolled-back member is indistinguishable from a healthy member once it has caught up.
     *
     * @param members a description of each rollback, as a sentence that names the member and has no final period
     * @param claims the rollbacks among {@code members} whose only evidence is a record in etcd
     * @param cluster a description of the acknowledged writes that the cluster has lost, if any
     * @param lostWrites the positions that {@code cluster} describes
     * @param unsupportedKeys the high-water records that a newer agent may have written. They could report a loss in a
     *     format that this agent does not support
     */
    public record DataLoss(
            Map<MemberId, String> members,
            Map<MemberId, HighWaterMarks.Claim> claims,
            Optional<String> cluster,
            Optional<HighWaterMarks.Loss> lostWrites,
            List<String> unsupportedKeys) {

        public static final DataLoss NONE =
                new DataLoss(Map.of(), Map.of(), Optional.empty(), Optional.empty(), List.of());

        /** Returns a message that describes the first unsupported key, if any. */
        public Optional<String> describeUnsupportedKey() {
            return unsupportedKeys.stream()
                    .findFirst()
                    .map(key -> "Cannot determine whether a member was rolled back: " + key
                            + " is malformed or was written by a newer etcd-agent.");
        }
    }

    /**
     * The result of querying one member.
     *
     * @param endpoint the client URL that responded, or the first client URL if none responded. Empty if the member has
     *     no client URL
     * @param status the member's status, or empty if it did not respond
     * @param readFailure the error from the linearizable read. Empty if the read succeeded or was skipped, as it is for
     *     learners and unstarted members
     * @param statusFailure the error from the status call. Empty if it succeeded or the member has no endpoint
     * @param tlsFailure present if the status call failed in the TLS handshake
     * @param rejectsAgent whether the status call failed in the TLS handshake, or for lack of valid credentials or usable TLS files
     */
    public record MemberObservation(
            Member member,
            Optional<URI> endpoint,
            Optional<MemberStatus> status,
            Optional<String> readFailure,
            Optional<String> statusFailure,
            Liveness liveness,
            Optional<TlsFailure> tlsFailure,
            boolean rejectsAgent) {

        public MemberId id() {
            return member.id();
        }

        /** Returns whether the member has joined, responds and, if it is a voter, serves linearizable reads. */
        public boolean isHealthy() {
            return member.isStarted() && status.isPresent() && readFailure.isEmpty();
        }

        /** Returns whether the member follows a leader, or rejects this agent, which etcd does only once it is ready. */
        public boolean isReady() {
            return rejectsAgent
                    || status.filter(value -> !value.leader().isNone()).isPresent();
        }

        public boolean isLeader() {
            return status.isPresent() && status.get().isLeader();
        }

        public MemberObservation withStatus(MemberStatus newStatus) {
            return new MemberObservation(
                    member,
                    endpoint,
                    Optional.of(newStatus),
                    readFailure,
                    statusFailure,
                    liveness,
                    tlsFailure,
                    rejectsAgent);
        }

        public MemberObservation withReadFailure(String reason) {
            return new MemberObservation(
                    member, endpoint, status, Optional.of(reason), statusFailure, liveness, tlsFailure, rejectsAgent);
        }

        public MemberObservation withLiveness(Liveness newLiveness) {
            return new MemberObservation(
                    member, endpoint, status, readFailure, statusFailure, newLiveness, tlsFailure, rejectsAgent);
        }
    }

    /**
     * The local endpoint is served by a member of a different cluster, because etcd was started with different data or
     * the endpoint is misconfigured. The agent never treats that member as the local member.
     *
     * @param cacheFile the file that records the expected cluster
     * @param peerUrls the peer URLs of that member in its own list, if they differ from the configured ones
     */
    public record ClusterMismatch(
            ClusterId expectedCluster, MemberId member, ClusterId actualCluster, Path cacheFile, List<URI> peerUrls) {

        public String describe() {
            return "The local endpoint is served by member " + member.hex() + " of cluster " + actualCluster.hex()
                    + ", but this agent belongs to cluster " + expectedCluster.hex() + " (recorded in " + cacheFile
                    + ")."
                    + (peerUrls.isEmpty()
                            ? ""
                            : " That cluster lists it with the peer URL " + peerUrls.get(0)
                                    + ", which is not in etcd's settings.");
        }
    }

    /** Returns the voters and learners, or none if the member list is unknown. */
    public List<Member> allMembers() {
        return members.map(MemberList::members).orElse(List.of());
    }

    /** Returns the cluster's ID, or empty if there is no member list. */
    public Optional<ClusterId> clusterId() {
        return members.map(MemberList::clusterId);
    }

    /** Returns the status of the local member, or empty if it has not responded. */
    public Optional<MemberStatus> localStatus() {
        return localId.flatMap(this::status);
    }

    /** Returns all statuses, including those returned by a different member than the one queried. */
    public Stream<MemberStatus> statuses() {
        return observations.stream().flatMap(observation -> observation.status().stream());
    }

    /** Returns the status of each member, omitting statuses returned by a different member than the one queried. */
    public Map<Member, MemberStatus> statusByMember() {
        Map<Member, MemberStatus> statuses = new LinkedHashMap<>();
        for (MemberObservation observation : observations) {
            observation
                    .status()
                    .filter(status -> status.memberId().equals(observation.id()))
                    .ifPresent(status -> statuses.put(observation.member(), status));
        }
        return statuses;
    }

    /** Returns the highest commit index reported by any member, or 0 if none responded. */
    public long maxCommitIndex() {
        return statuses().mapToLong(MemberStatus::raftIndex).max().orElse(0);
    }

    /** Returns whether the member is a learner that has caught up. It is kept on purpose, and is no problem. */
    public boolean isStandby(Member member) {
        return member.learner()
                && isServing(member)
                && status(member.id())
                        .filter(status ->
                                !status.leader().isNone() && maxCommitIndex() - status.raftAppliedIndex() <= MAX_LAG)
                        .isPresent();
    }

    /** Returns the size of the largest database file in bytes, or 0 if no member responded. */
    public long maxDbSize() {
        return statuses().mapToLong(MemberStatus::dbSize).max().orElse(0);
    }

    /** Returns the leader's commit index, or empty if no member reports itself as leader. */
    public Optional<Long> leaderCommitIndex() {
        return statuses()
                .filter(MemberStatus::isLeader)
                .map(MemberStatus::raftIndex)
                .max(Long::compare);
    }

    /** Returns the members that etcd has started with a rolled-back log. See {@link DataLoss#members}. */
    public Map<MemberId, String> rolledBackMembers() {
        return dataLoss.members();
    }

    public ClusterView withOtherClusters(List<OtherCluster> others) {
        return with(copy -> copy.otherClusters(others));
    }

    public ClusterView withFindings(List<Finding> additional) {
        List<Finding> all =
                Stream.concat(ownFindings.stream(), additional.stream()).toList();
        return additional.isEmpty() ? this : with(copy -> copy.ownFindings(all));
    }

    /** Returns the findings that point to the member. */
    public List<Finding> ownFindingsAbout(Member member) {
        return ownFindings.stream()
                .filter(finding -> finding.suspects(this).contains(member.id()))
                .toList();
    }

    /** Returns whether this agent has proven that the member's data differs from that of the majority. */
    public boolean isDiverged(Member member) {
        return divergences(member).anyMatch(finding -> finding.symptom() == Symptom.DIVERGED);
    }

    private Stream<Finding> divergences(Member member) {
        return ownFindings.stream()
                .filter(finding -> finding.id() == DiagnosisId.DIVERGED
                        && finding.suspects(this).contains(member.id()));
    }

    /** Returns whether this agent has seen the member lose contact repeatedly. It may be healthy at the moment. */
    public boolean isFlapping(Member member) {
        return ownFindingsAbout(member).stream().anyMatch(finding -> finding.symptom() == Symptom.FLAPPING);
    }

    /** Returns whether the member's peer URLs refuse new connections from this host. */
    public boolean refusesPeers(Member member) {
        return ownFindings.stream()
                .anyMatch(finding ->
                        (finding.symptom() == Symptom.REFUSED || finding.symptom() == Symptom.NOT_A_PEER_PORT)
                                && finding.isLocalPeerFailure()
                                && finding.peers().contains(member.id()));
    }

    /** Returns whether too few of the other voters are known to run for the local member to get a quorum. */
    public boolean waitsForOthers() {
        return quorum() != Quorum.SERVING
                && members.filter(list -> list.voters().stream()
                                        .filter(voter -> isLocal(voter) || liveness(voter) == Liveness.ALIVE)
                                        .count()
                                < list.quorum())
                        .isPresent();
    }

    /** Returns whether at least two clusters accept writes. */
    public boolean isSplit() {
        return distinctOtherClusters().size() + (servingVoters().isEmpty() ? 0 : 1) > 1;
    }

    /** Returns the other cluster that serves the local endpoint, provided that it is the only live cluster. */
    public Optional<OtherCluster> replacementCluster() {
        if (clusterMismatch.isEmpty() || isSplit()) {
            return Optional.empty();
        }
        ClusterId actualCluster = clusterMismatch.get().actualCluster();
        return otherClusters.stream()
                .filter(other -> other.members().clusterId().equals(actualCluster))
                .findFirst();
    }

    /**
     * Returns the live cluster that has replaced this one, which has no quorum: a rebuild, a restore, a fork, or the
     * original of a discarded one. The member lists need not overlap, because either may have dropped the other's members.
     */
    public Optional<OtherCluster> successor() {
        return replacementCluster()
                .or(() -> otherClusters.stream()
                        .filter(other -> servingVoters().isEmpty())
                        .filter(other -> other.hasKnownMember()
                                || other.members()
                                        .clusterId()
                                        .equals(members.orElseThrow().clusterId())
                                || other.members()
                                        .isRebuiltFrom(members.orElseThrow().members()))
                        .findFirst());
    }

    /**
     * Returns whether the cluster is serving without acknowledged writes that the local member, which is not, may still
     * have. Its log may then have diverged, which the positions no longer show once the cluster has overtaken it.
     */
    public boolean mayLackLocalWrites() {
        return dataLoss.cluster().isPresent()
                && quorum() == Quorum.SERVING
                && localMember().filter(member -> !isServing(member)).isPresent();
    }

    /**
     * Returns whether the vote of a rolled-back member could elect a leader that lacks acknowledged writes. Of two
     * voters, the other one has every committed write.
     */
    public boolean couldElectLeaderWithoutWrites() {
        return quorum() != Quorum.SERVING
                && members.filter(list -> !list.canSpareVoter()).isEmpty();
    }

    /** Returns each other cluster once, although it may be live at several endpoints. */
    public List<OtherCluster> distinctOtherClusters() {
        Map<MemberList, OtherCluster> clusters = new LinkedHashMap<>();
        otherClusters.forEach(other -> clusters.putIfAbsent(other.members(), other));
        return List.copyOf(clusters.values());
    }

    /**
     * Returns whether a majority of the voters fail the TLS handshake. They may still have a quorum over their
     * established connections.
     */
    public boolean isMajorityFailingTls() {
        long failingVoters = observations.stream()
                .filter(peer -> peer.tlsFailure().isPresent() && !peer.member().learner())
                .count();
        return members.isPresent() && failingVoters >= members.get().quorum();
    }

    public Quorum quorum() {
        if (members.isEmpty()) {
            return Quorum.UNKNOWN;
        }
        if (!servingVoters().isEmpty()) {
            return Quorum.SERVING;
        }
        MemberList list = members.get();
        if (list.voters().stream()
                        .filter(voter -> liveness(voter) != Liveness.DEAD)
                        .count()
                < list.quorum()) {
            return Quorum.LOST;
        }
        return observations.stream().anyMatch(MemberObservation::rejectsAgent) ? Quorum.UNKNOWN : Quorum.UNREACHABLE;
    }

    /** Returns how long this agent has seen no quorum. The cluster may have served while the agent was down. */
    public Duration outage() {
        return listAge.minus(listAgeAtStart);
    }

    public boolean isFullyHealthy() {
        return members.isPresent()
                && !isListUnconfirmed()
                && localId.isPresent()
                && clusterMismatch.isEmpty()
                && alarms.isEmpty()
                && alarmsFailure.isEmpty()
                && members.get().members().stream().allMatch(this::isHealthy);
    }

    /**
     * Returns the endpoints for accessing the agents' keys, in order of preference: healthy remote voters, other remote
     * voters, and finally the local member, which this agent may be about to stop. Learners are omitted because they
     * reject the requests that the lock and the disruption record need. So is a member whose data differs, because its revisions do.
     *
     * @return distinct endpoints, always including the local one
     */
    public List<URI> endpointsRemoteFirst(URI localEndpoint) {
        return Stream.concat(
                        observations.stream()
                                .filter(observation -> !isLocal(observation.member()))
                                .filter(observation ->
                                        !observation.member().learner() && !isDiverged(observation.member()))
                                .sorted(Comparator.comparing(observation -> !observation.isHealthy()))
                                .map(MemberObservation::endpoint)
                                .flatMap(Optional::stream),
                        Stream.of(localEndpoint))
                .distinct()
                .toList();
    }

    public boolean isLocal(Member member) {
        return member.id().equals(localId.orElse(null));
    }

    /** Returns whether the member list is unconfirmed: it is cached, or comes from a member without a quorum. */
    public boolean isListUnconfirmed() {
        return !listAge.isZero();
    }

    /** Returns the voters that serve linearizable reads. A single serving voter proves that there is a quorum. */
    public List<Member> servingVoters() {
        return members.map(MemberList::voters).orElse(List.of()).stream()
                .filter(this::isServing)
                .toList();
    }

    /** Returns the statuses of the {@link #servingVoters}. Any other member may have diverged, or raised its term to no effect. */
    public Stream<MemberStatus> servingStatuses() {
        return servingVoters().stream().flatMap(voter -> status(voter.id()).stream());
    }

    /** Returns the endpoints at which the {@link #servingVoters} have responded. */
    public List<URI> servingEndpoints() {
        return servingVoters().stream()
                .flatMap(voter -> endpoint(voter.id()).stream())
                .toList();
    }

    /** Returns the local member, or empty if it is unknown or not on the member list. */
    public Optional<Member> localMember() {
        return localId.flatMap(this::find);
    }

    public boolean isLocalMemberServing() {
        return localMember().filter(this::isServing).isPresent();
    }

    /**
     * Returns whether this host lacks all addresses in the member's peer URLs, could not check them in time,
     * advertises another host, or only resolves their names to itself while the member runs elsewhere.
     * Measured only for the members that this host could be taken for.
     */
    public boolean hasForeignAddress(Member member) {
        return foreignAddresses.contains(member.id());
    }

    /** Returns whether a quorum confirms that the member is not on the member list. */
    public boolean confirmsAbsenceOf(MemberId id) {
        return members.isPresent() && !isListUnconfirmed() && find(id).isEmpty();
    }

    /** Returns whether the member that an alarm is about has been removed. etcd keeps the alarm all the same. */
    public boolean isOrphaned(Alarm alarm) {
        return !alarm.member().isNone() && confirmsAbsenceOf(alarm.member());
    }

    public Optional<Member> find(MemberId id) {
        return members.flatMap(list -> list.find(id));
    }

    public Optional<MemberObservation> observation(MemberId id) {
        for (MemberObservation observation : observations) {
            if (observation.id().equals(id)) {
                return Optional.of(observation);
            }
        }
        return Optional.empty();
    }

    /** Returns the member's liveness, which is unknown if the member was not probed. */
    public Liveness liveness(Member member) {
        return observation(member.id()).map(MemberObservation::liveness).orElse(Liveness.UNKNOWN);
    }

    /** Returns the client URL at which the member was queried. */
    public Optional<URI> endpoint(MemberId id) {
        return observation(id).flatMap(MemberObservation::endpoint);
    }

    /** Returns the status received from the member's endpoint. */
    public Optional<MemberStatus> status(MemberId id) {
        return observation(id).flatMap(MemberObservation::status);
    }

    /** Returns the member's name, with its ID only if the name does not identify it. */
    public String name(Member member) {
        boolean shared = member.isStarted()
                && members.filter(list -> list.findByNameOrId(member.name()).size() > 1)
                        .isPresent();
        return shared
                ? member.name() + " (" + member.id().hex() + ")"
                : member.isStarted() ? member.name() : member.label();
    }

    /** Returns the member's label, or its ID if it is not on the member list. */
    public String label(MemberId id) {
        return find(id).map(Member::label).orElse(id.hex());
    }

    /**
     * Returns whether the member is serving and was not rolled back. Always false if the cluster has lost acknowledged
     * writes.
     */
    public boolean isHealthy(Member member) {
        return unhealthyReason(member).isEmpty();
    }

    /**
     * Returns whether the member itself responds and, if it is a voter, serves linearizable reads. This is stricter
     * than {@link MemberObservation#isHealthy}: the response must come from the expected member in the expected
     * cluster. If several members advertise {@code localhost}, for example, a single member responds for all of them.
     */
    public boolean isServing(Member member) {
        return unavailableReason(member).isEmpty();
    }

    /**
     * Returns why the member is unhealthy, as a sentence that names the member and has no final period. All members are
     * unhealthy if the cluster has lost acknowledged writes, because stopping any member could remove the last copy of
     * those writes.
     */
    public Optional<String> unhealthyReason(Member member) {
        List<String> problems = problems(member);
        if (!problems.isEmpty()) {
            return Optional.of(String.join(". ", problems));
        }
        return dataLoss.cluster().isPresent()
                ? Optional.of(member.label() + " is in a cluster that has lost acknowledged writes")
                : Optional.empty();
    }

    /**
     * Returns the member's own problems, as sentences without a final period. A rolled-back member is unhealthy even if
     * it is serving, because it may be missing acknowledged writes.
     */
    List<String> problems(Member member) {
        return Stream.of(
                        Stream.ofNullable(rolledBackMembers().get(member.id())),
                        divergences(member).map(finding -> finding.describe(this)),
                        unavailableReason(member).stream())
                .flatMap(sentences -> sentences)
                .toList();
    }

    /**
     * Returns why the member is not {@link #isServing serving}, as a sentence that names it and has no final period.
     */
    public Optional<String> unavailableReason(Member member) {
        return unavailableReason(member, member.label());
    }

    public Optional<String> unavailableReason(Member member, String label) {
        if (!member.isStarted()) {
            return Optional.of(label + " was added"
                    + member.peerUrls().stream()
                            .findFirst()
                            .map(url -> " with the peer URL " + url)
                            .orElse("")
                    + " but has not joined yet");
        }
        MemberObservation observation = observation(member.id()).orElse(null);
        if (observation == null) {
            return Optional.of(label + " was not probed");
        }
        MemberStatus status = observation.status().orElse(null);
        if (status == null && member.hasNeverJoined()) {
            return Optional.of(label + " has not joined the cluster yet"
                    + member.peerUrls().stream()
                            .findFirst()
                            .filter(url -> observation.liveness() != Liveness.ALIVE)
                            .map(url -> ", and this host cannot connect to port " + UrlHost.port(url) + " of "
                                    + UrlHost.of(url))
                            .orElse(""));
        }
        if (status == null) {
            return Optional.of(
                    label + " is unreachable: " + observation.statusFailure().orElse("no client URL"));
        }
        if (!status.memberId().equals(member.id())) {
            return Optional.of(label + " is unreachable: its URL is served by member "
                    + status.memberId().hex());
        }
        if (members.isPresent() && !status.clusterId().equals(members.get().clusterId())) {
            return Optional.of(
                    label + " belongs to another cluster (" + status.clusterId().hex() + ")");
        }
        if (!observation.isHealthy()) {
            return Optional.of(label + " cannot serve linearizable reads: "
                    + observation.readFailure().orElse("not joined yet"));
        }
        return Optional.empty();
    }

    /** Returns the findings, with those about client connections derived anew from the observations. */
    private List<Finding> allFindings() {
        MemberId local = localId.orElse(MemberId.NONE);
        List<Finding> clientFailures = Finding.merge(observations.stream().flatMap(peer -> {
            List<MemberId> peers = List.of(peer.id());
            Detail port = new Detail.Port(peer.endpoint().map(UrlHost::port).orElse(0), /* client= */ true);
            return peer.tlsFailure().stream()
                    .map(failure ->
                            Finding.of(Symptom.of(failure), local, peers, port).from(Finding.Source.CLIENT));
        }));
        return Stream.concat(
                        clientFailures.stream(),
                        ownFindings.stream().filter(finding -> !finding.source().clientPort()))
                .toList();
    }

    /** Completes the findings, and puts them in the order of their {@link Rank}. */
    private ClusterView ranked() {
        return ClusterViewBuilder.builder(this)
                .ownFindings(Finding.rank(allFindings(), this))
                .build();
    }

    private static final class RankingBuilder extends ClusterViewBuilder {

        @Override
        public ClusterView build() {
            return super.build().ranked();
        }
    }
}
