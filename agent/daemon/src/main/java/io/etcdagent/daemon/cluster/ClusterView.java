package io.etcdagent.daemon.cluster;

import io.etcdagent.daemon.etcd.Alarm;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.etcd.MemberStatus;
import io.etcdagent.daemon.etcd.TlsFailure;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The cluster at one moment. All members were asked directly, in parallel.
 *
 * @param members the newest known member list; empty if there never was one. Once this agent has recorded the cluster
 *     that it belongs to, this is always a list of that cluster
 * @param listAge how long ago a quorum last confirmed the list. Zero if a quorum confirmed it during this check, or if
 *     all members have reported the same leader and term ever since it did
 * @param localId the local member's id; empty if that member has never answered. Never the id of a member of another
 *     cluster
 * @param observations one for each entry of the member list
 * @param alarms the active alarms; empty if {@code alarmsFailure} is set
 * @param alarmsFailure why the alarms could not be read
 * @param observedAtNanos when the members were asked, by {@link System#nanoTime}
 * @param clusterMismatch set if a member of another cluster answers at the local endpoint; this view has none of its answers
 * @param dataLoss the known losses of data
 * @param otherClusters the other clusters that serve clients where this one has, or had, its members
 * @param peerTlsFailures the other members with which this node's member, with its files as they are on disk, could
 *     not make a new peer connection
 */
public record ClusterView(
        Optional<MemberList> members,
        Duration listAge,
        Optional<MemberId> localId,
        List<MemberObservation> observations,
        List<Alarm> alarms,
        Optional<String> alarmsFailure,
        long observedAtNanos,
        Optional<ClusterMismatch> clusterMismatch,
        DataLoss dataLoss,
        List<OtherCluster> otherClusters,
        Map<Member, TlsFailure> peerTlsFailures) {

    /** A view with nothing but the members' responses and the known losses. */
    public ClusterView(
            Optional<MemberList> members,
            Duration listAge,
            Optional<MemberId> localId,
            List<MemberObservation> observations,
            List<Alarm> alarms,
            Optional<String> alarmsFailure,
            long observedAtNanos,
            Optional<ClusterMismatch> clusterMismatch,
            DataLoss dataLoss) {
        this(
                members,
                listAge,
                localId,
                observations,
                alarms,
                alarmsFailure,
                observedAtNanos,
                clusterMismatch,
                dataLoss,
                List.of(),
                Map.of());
    }

    /**
     * Another cluster with a quorum. It has the same ID as this one if it was forked with {@code --force-new-cluster}.
     *
     * @param endpoint where it serves clients
     */
    public record OtherCluster(URI endpoint, MemberList members) {

        public String describe() {
            return "cluster " + members.clusterId().hex() + " at " + endpoint;
        }
    }

    /**
     * Losses of data that had certainly reached the disks. They are known from earlier checks and from etcd's own log,
     * never from the current answers alone: a member that has caught up answers like any other.
     *
     * @param members the members whose disks went back in time, each with the evidence, in words that follow the
     *     member's label
     * @param cluster says in a sentence that the cluster has lost acknowledged writes; empty if it has not
     */
    public record DataLoss(Map<MemberId, String> members, Optional<String> cluster) {

        public static final DataLoss NONE = new DataLoss(Map.of(), Optional.empty());
    }

    /**
     * What one member answered to direct requests.
     *
     * @param endpoint the client URL that answered, or the first one if none did; empty if the member has none
     * @param status the member's status; empty if it did not answer
     * @param readFailure why a linearizable read through this member failed. Empty if the read succeeded, or if none
     *     was tried: a learner serves none, and an unstarted member has no endpoint
     * @param statusFailure why there is no status; empty if there is one, or if the member has no endpoint
     * @param liveness whether a process runs at the member's addresses
     * @param tlsFailure set if there is no status because the TLS handshake failed
     */
    public record MemberObservation(
            Member member,
            Optional<URI> endpoint,
            Optional<MemberStatus> status,
            Optional<String> readFailure,
            Optional<String> statusFailure,
            Liveness liveness,
            Optional<TlsFailure> tlsFailure) {

        /** An observation in which the status is the only evidence of liveness. */
        public MemberObservation(
                Member member,
                Optional<URI> endpoint,
                Optional<MemberStatus> status,
                Optional<String> readFailure,
                Optional<String> statusFailure) {
            this(
                    member,
                    endpoint,
                    status,
                    readFailure,
                    statusFailure,
                    status.isPresent() ? Liveness.ALIVE : Liveness.UNKNOWN,
                    Optional.empty());
        }

        /** Whether the member works: it has joined and answers, and a voter also serves linearizable reads. */
        public boolean isHealthy() {
            return member.isStarted() && status.isPresent() && readFailure.isEmpty();
        }

        /** Whether the member reports that it is the leader. */
        public boolean isLeader() {
            return status.filter(MemberStatus::isLeader).isPresent();
        }

        MemberObservation withStatus(MemberStatus newStatus) {
            return new MemberObservation(member, endpoint, Optional.of(newStatus), readFailure, statusFailure);
        }

        MemberObservation withStatus(Liveness newLiveness) {
            return new MemberObservation(member, endpoint, status, readFailure, statusFailure, newLiveness, tlsFailure);
        }
    }

    /**
     * A member of another cluster than the recorded one answers at the local endpoint: etcd was started with other
     * data, or the endpoint leads elsewhere. The agent reports this, and never treats that member as this node's.
     *
     * @param expectedCluster the cluster that this agent belongs to
     * @param member the member that answers instead
     * @param actualCluster the cluster of that member
     * @param cacheFile the file that names the recorded cluster
     */
    public record ClusterMismatch(ClusterId expectedCluster, MemberId member, ClusterId actualCluster, Path cacheFile) {

        public String describe() {
            return "The local endpoint is served by member " + member.hex() + " of cluster " + actualCluster.hex()
                    + ", but this agent belongs to cluster " + expectedCluster.hex() + ", according to " + cacheFile
                    + ".";
        }

        /** What to do, both after an accident and if the cluster was recreated on purpose. */
        public String remedy(String unit) {
            return "If the whole cluster was restored or recreated: " + RollbackDetector.ACCEPT_COMMAND
                    + ". If only this host"
                    + " was: " + OtherClusters.rejoinCommand(unit)
                    + ". If the agent's endpoint is wrong: etcd-agent --check-config";
        }
    }

    /** A view without losses of data, and without another cluster at the local endpoint. */
    public ClusterView(
            Optional<MemberList> members,
            Duration listAge,
            Optional<MemberId> localId,
            List<MemberObservation> observations,
            List<Alarm> alarms,
            Optional<String> alarmsFailure,
            long observedAtNanos) {
        this(
                members,
                listAge,
                localId,
                observations,
                alarms,
                alarmsFailure,
                observedAtNanos,
                Optional.empty(),
                DataLoss.NONE);
    }

    /** All statuses that were returned, even if another member answered in place of the expected one. */
    public Stream<MemberStatus> statuses() {
        return observations.stream().flatMap(observation -> observation.status().stream());
    }

    /** The status of each member, without those that another member returned in its place. */
    public Map<Member, MemberStatus> statusByMember() {
        Map<Member, MemberStatus> statuses = new LinkedHashMap<>();
        for (MemberObservation observation : observations) {
            observation
                    .status()
                    .filter(status ->
                            status.memberId().equals(observation.member().id()))
                    .ifPresent(status -> statuses.put(observation.member(), status));
        }
        return statuses;
    }

    /** The highest commit index of all members that answered; 0 if none did. */
    public long maxCommitIndex() {
        return statuses().mapToLong(MemberStatus::raftIndex).max().orElse(0);
    }

    /** The commit index of the leader; empty if no member reports that it is the leader. */
    public Optional<Long> leaderCommitIndex() {
        return statuses()
                .filter(MemberStatus::isLeader)
                .map(MemberStatus::raftIndex)
                .max(Long::compare);
    }

    /** The members whose disks went back in time, each with the evidence, in words that follow its label. */
    public Map<MemberId, String> rolledBack() {
        return dataLoss.members();
    }

    ClusterView withStatus(List<MemberObservation> newObservations, long at, DataLoss lossNow) {
        return new ClusterView(
                members,
                listAge,
                localId,
                newObservations,
                alarms,
                alarmsFailure,
                at,
                clusterMismatch,
                lossNow,
                otherClusters,
                peerTlsFailures);
    }

    public ClusterView withOtherClusters(List<OtherCluster> others) {
        return new ClusterView(
                members,
                listAge,
                localId,
                observations,
                alarms,
                alarmsFailure,
                observedAtNanos,
                clusterMismatch,
                dataLoss,
                others,
                peerTlsFailures);
    }

    /** The same view after new connections were tried. */
    public ClusterView withNewConnections(
            List<MemberObservation> newObservations, Map<Member, TlsFailure> peerFailures) {
        return new ClusterView(
                members,
                listAge,
                localId,
                newObservations,
                alarms,
                alarmsFailure,
                observedAtNanos,
                clusterMismatch,
                dataLoss,
                otherClusters,
                peerFailures);
    }

    /** Whether at least two clusters accept writes. */
    public boolean isSplit() {
        long others =
                otherClusters.stream().map(OtherCluster::members).distinct().count();
        return others + (servingVoters().isEmpty() ? 0 : 1) > 1;
    }

    /** The cluster that answers at the local endpoint in place of the recorded one, if it is the only live cluster. */
    public Optional<OtherCluster> replacement() {
        return clusterMismatch
                .filter(any -> !isSplit())
                .flatMap(mismatch -> otherClusters.stream()
                        .filter(other -> other.members().clusterId().equals(mismatch.actualCluster()))
                        .findFirst());
    }

    /** The members whose client port fails the TLS handshake, in the order of the member list. */
    public Map<Member, TlsFailure> clientTlsFailures() {
        Map<Member, TlsFailure> failures = new LinkedHashMap<>();
        for (MemberObservation observation : observations) {
            observation.tlsFailure().ifPresent(failure -> failures.put(observation.member(), failure));
        }
        return failures;
    }

    /**
     * Whether failed TLS handshakes hide enough voters for a quorum. Their established connections may well keep one.
     */
    public boolean isQuorumHiddenByTls() {
        long hidden = clientTlsFailures().keySet().stream()
                .filter(member -> !member.learner())
                .count();
        return members.filter(list -> hidden >= list.quorum()).isPresent();
    }

    /** Whether nothing is wrong with this cluster. */
    boolean isFullyHealthy() {
        return members.isPresent()
                && !isListStale()
                && localId.isPresent()
                && clusterMismatch.isEmpty()
                && alarms.isEmpty()
                && alarmsFailure.isEmpty()
                && members.get().members().stream().allMatch(this::isHealthy);
    }

    /**
     * Where to read and write the cluster's keys, best first: the other healthy voters, then the other voters. The
     * local member comes last, because this agent may be about to stop it. Learners are left out, because they reject
     * the requests that the lock and the record need.
     *
     * @return each endpoint once; the local one is always among them
     */
    public List<URI> endpointsOthersFirst(URI localEndpoint) {
        return Stream.concat(
                        observations.stream()
                                .filter(observation -> !localId.equals(
                                        Optional.of(observation.member().id())))
                                .filter(observation -> !observation.member().learner())
                                .sorted(Comparator.comparing(observation -> !observation.isHealthy()))
                                .map(MemberObservation::endpoint)
                                .flatMap(Optional::stream),
                        Stream.of(localEndpoint))
                .distinct()
                .toList();
    }

    /**
     * Whether no quorum confirms the member list now: it is a remembered list, or comes from a member without a quorum.
     */
    public boolean isListStale() {
        return !listAge.isZero();
    }

    /** The voters that serve linearizable reads. Each of them proves that there is a quorum. */
    public List<Member> servingVoters() {
        return members.map(MemberList::voters).orElse(List.of()).stream()
                .filter(this::isServing)
                .toList();
    }

    /** The local member's entry in the member list; empty if either is unknown, or if there is no such entry. */
    public Optional<Member> localMember() {
        return localId.flatMap(this::find);
    }

    /** A member's entry in the member list. */
    public Optional<Member> find(MemberId id) {
        return members.flatMap(list -> list.find(id));
    }

    public Optional<MemberObservation> observation(MemberId id) {
        return observations.stream()
                .filter(observation -> observation.member().id().equals(id))
                .findFirst();
    }

    /** Whether a process runs at the member's addresses; unknown for a member that was not probed. */
    public Liveness liveness(Member member) {
        return observation(member.id()).map(MemberObservation::liveness).orElse(Liveness.UNKNOWN);
    }

    /** The status that was returned at that member's endpoint, if any. */
    public Optional<MemberStatus> status(MemberId id) {
        return observation(id).flatMap(MemberObservation::status);
    }

    /** The member's name and id; only the id if the member is not on the list. */
    public String label(MemberId id) {
        return find(id).map(Member::label).orElse(id.hex());
    }

    /** Returns whether the member is serving, was not rolled back, and the cluster has not lost acknowledged writes. */
    public boolean isHealthy(Member member) {
        return unhealthyReason(member).isEmpty();
    }

    /**
     * Returns whether the member itself responds and, if it is a voter, serves linearizable reads. This is stricter than {@link
     * MemberObservation#isHealthy}: the response must come from the expected member in the expected cluster. If several members
     * advertise {@code localhost}, for example, a single member responds for all of them.
     */
    public boolean isServing(Member member) {
        return unavailableReason(member).isEmpty();
    }

    /**
     * Returns why the member is unhealthy, as a sentence that names it and has no final period. No member counts as healthy
     * while the cluster has lost acknowledged writes, because stopping one could remove the last copy of them.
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
     * Returns the problems of the member itself, as sentences without a final period. A rolled-back member is unhealthy even
     * if it is serving, because it may be missing acknowledged writes.
     */
    List<String> problems(Member member) {
        return Stream.concat(Stream.ofNullable(rolledBack().get(member.id())), unavailableReason(member).stream())
                .toList();
    }

    /** Returns why the member is not {@link #isServing serving}, as a sentence that names it and has no final period. */
    public Optional<String> unavailableReason(Member member) {
        String label = member.label();
        if (!member.isStarted()) {
            return Optional.of(label + " was added but has not joined yet");
        }
        MemberObservation observation = observation(member.id()).orElse(null);
        if (observation == null) {
            return Optional.of(label + " was not probed");
        }
        MemberStatus status = observation.status().orElse(null);
        if (status == null) {
            return Optional.of(
                    label + " is unreachable: " + observation.statusFailure().orElse("no client URL"));
        }
        if (!status.memberId().equals(member.id())) {
            return Optional.of(
                    label + " is unreachable: member " + status.memberId().hex() + " responds at its URL");
        }
        if (members.isPresent() && !status.clusterId().equals(members.get().clusterId())) {
            return Optional.of(
                    label + " belongs to another cluster (" + status.clusterId().hex() + ")");
        }
        if (!observation.isHealthy()) {
            return Optional.of(label + " fails linearizable reads: "
                    + observation.readFailure().orElse("not joined yet"));
        }
        return Optional.empty();
    }
}
