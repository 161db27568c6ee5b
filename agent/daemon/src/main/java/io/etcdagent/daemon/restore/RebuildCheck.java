package io.etcdagent.daemon.restore;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.cluster.assessment.DataSource;
import io.etcdagent.daemon.cluster.assessment.RebuildRecord;
import io.etcdagent.daemon.cluster.assessment.RebuildSource;
import io.etcdagent.daemon.cluster.assessment.StoredMembers;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterView.MemberObservation;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Mark;
import io.etcdagent.daemon.cluster.view.Liveness;
import io.etcdagent.daemon.etcd.client.EtcdConnection.PageRequest;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.KeyPage;
import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.host.files.FileErrors;
import io.etcdagent.daemon.operation.OperationServices;
import io.etcdagent.daemon.recover.StagingEtcd;
import io.etcdagent.daemon.restore.RebuildGates.Lag;
import io.etcdagent.daemon.restore.RebuildGates.LocalState;
import io.etcdagent.daemon.restore.RebuildGates.Peer;
import io.etcdagent.daemon.restore.RebuildGates.RebuildContext;
import io.etcdagent.daemon.restore.RebuildGates.WalState;
import io.etcdagent.datadir.wal.WalWrites;
import io.etcdagent.protocol.OperationView.SourceView;
import io.etcdagent.protocol.SourceContents;
import io.etcdagent.protocol.SourceContents.UserDigest;
import io.etcdagent.protocol.SourceDetails;
import io.etcdagent.protocol.SourceDetails.SourceCondition;
import java.io.IOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** Collects the evidence for the rebuild gates from the members, the high-water marks and the local disk. */
public final class RebuildCheck {

    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(5);
    private static final Duration PORT_TIMEOUT = Duration.ofMillis(500);
    private static final int MAX_PAGE_BYTES = 1 << 20;

    /**
     * What the operator has agreed to, as of the first check.
     *
     * @param backup the backup to restore, or null to use the local member's data
     * @param lostEntries the number of committed entries that were known to be missing from the source
     * @param soleMember whether the old cluster had no other member
     */
    @Json
    public record RebuildParameters(@Nullable String backup, long lostEntries, boolean soleMember) {}

    /**
     * The state of the local member before the rebuild stopped it.
     *
     * @param revision the member's revision, or 0 if it reported none
     * @param appliedIndex the member's applied index, or 0 if it reported none
     */
    @Json
    public record PreStopState(boolean aliveVoter, long revision, long appliedIndex) {}

    record RebuildEvidence(RebuildContext context, PreStopState preStopState, List<Member> presentMembers) {
        /** Returns the highest revision that the cluster is known to have reached. */
        long maxRevision() {
            long maxPeerRevision = context.peers().stream()
                    .mapToLong(peer -> peer.revision().orElse(0))
                    .max()
                    .orElse(0);
            return Math.max(
                    Math.max(maxPeerRevision, context.source().revision()),
                    context.local().revision().orElse(0));
        }
    }

    private final OperationServices services;
    private final RestoreServices restore;
    private final RebuildSources sources;
    private final RestoredData restoredData;
    private Optional<DataSource> stagedBackup = Optional.empty();

    RebuildCheck(OperationServices services, RestoreServices restore) {
        this.services = services;
        this.restore = restore;
        this.sources = restore.sources();
        this.restoredData = restore.restoredData();
    }

    /** Measures anew whether the local member is a part of a quorum. */
    boolean isLocalMemberServing() {
        return services.observer().observe().cluster().isLocalMemberServing();
    }

    /**
     * Queries all members and reads the whole WAL, which can be slow.
     *
     * @param preStopState empty until the rebuild has stopped etcd
     */
    RebuildEvidence collect(Optional<String> backup, Optional<PreStopState> preStopState, Optional<String> corruption) {
        HealthObservation observation = services.observer().observe();
        ClusterView cluster = observation.cluster();
        Map<URI, MemberList> conflictingClusters =
                restore.replacement().otherClusters().findCompetingClusters();
        Mark highWaterMark = cluster.members()
                .map(list -> restore.replacement().rollbacks().highWaterMark(list.clusterId()))
                .orElse(Mark.NONE);

        PreStopState localState = preStopState.orElseGet(() -> capturePreStopState(observation));
        DataSource source = stagedBackup.orElseGet(() -> sources.sourceWithToolCheck(backup));
        DataSource localData = backup.isPresent() ? sources.source(Optional.empty()) : source;
        Set<MemberId> memberIds = cluster.members()
                .map(list -> list.members().stream().map(Member::id).collect(Collectors.toSet()))
                .orElse(localData.memberIds());
        boolean sameCluster = belongsToCluster(source, memberIds);

        // Entries that change no key do not advance the consistent index. If the revisions are equal, the source also
        // covers everything that the member has applied.
        long sourceIndex = source.index();
        long clusterIndex =
                Math.max(Math.max(highWaterMark.index(), cluster.maxCommitIndex()), localState.appliedIndex());
        if (sameCluster && localState.revision() == source.revision()) {
            sourceIndex = Math.max(sourceIndex, localState.appliedIndex());
        }
        WalState walState = new WalState.NotUsed();
        if (localData.isReadable() && (backup.isEmpty() || belongsToCluster(localData, memberIds))) {
            try {
                WalWrites wal = sources.readWal();
                if (belongsToCluster(localData, memberIds)) {
                    clusterIndex = Math.max(clusterIndex, Math.max(wal.commitIndex(), localData.index()));
                }
                if (backup.isEmpty()) {
                    long committedIndex = Math.max(sourceIndex, wal.commitIndex());
                    walState = new WalState.Backlog(wal.count(sourceIndex, committedIndex));
                    // The backlog covers the entries up to this index.
                    sourceIndex = committedIndex;
                }
                sourceIndex = wal.lastUnchangedIndex(sourceIndex, highWaterMark.term());
            } catch (IOException e) {
                walState = backup.isEmpty() ? new WalState.Unreadable(FileErrors.describe(e)) : walState;
            }
        }
        Map<URI, String> configuredPeers = sources.configuredPeers();
        long localRevision = Math.max(localState.revision(), localData.revision());
        return new RebuildEvidence(
                new RebuildContext(
                        observation,
                        conflictingClusters,
                        peers(cluster, configuredPeers, localData),
                        cluster.members().map(MemberList::quorum).orElse((configuredPeers.size() + 1) / 2 + 1),
                        new LocalState(localState.aliveVoter(), toOptionalRevision(localRevision)),
                        source,
                        new Lag(sameCluster ? OptionalLong.of(sourceIndex) : OptionalLong.empty(), clusterIndex),
                        walState,
                        corruption,
                        services.localEtcd().spelling()),
                localState,
                Stream.concat(cluster.allMembers().stream(), localData.members().stream())
                        .toList());
    }

    /**
     * Stops reading a backup that is staged. Its file may be deleted meanwhile, such as by the retention of backups.
     */
    void setStagedBackup(DataSource source) {
        stagedBackup = Optional.of(source);
    }

    /** Returns what this host brings to a new cluster. Runs etcd for its version. */
    RestoreGates.HostProfile describeHost() {
        StagingEtcd etcd = restore.replacement().stagingEtcd();
        return new RestoreGates.HostProfile(
                etcd.version(),
                etcd.unitQuota(),
                restore.replacement().credentials().user().map(this::describeUser));
    }

    private RestoreGates.AgentUser describeUser(String name) {
        String digest = RebuildSources.digest(name);
        Optional<UserDigest> present = readContents(Optional.empty(), Optional.empty()).stream()
                .flatMap(contents -> contents.users().stream())
                .filter(user -> user.name().equals(digest))
                .findFirst();
        return new RestoreGates.AgentUser(
                name, digest, restore.replacement().credentials().login().isPresent(), present);
    }

    /** Describes the backup or the member's data, or returns empty if it is unreadable, which the gates report. */
    Optional<SourceContents> readContents(Optional<String> backup, Optional<EtcdVersion> version) {
        try {
            return Optional.of(sources.sourceContents(backup, version));
        } catch (IOException ignored) {
            return Optional.empty();
        }
    }

    /**
     * Describes this host for a client that chooses among several.
     *
     * @throws EtcdException if it is unknown whether a serving cluster is the result of a rebuild
     */
    SourceView describeSource(RebuildContext context, Optional<SourceContents> contents)
            throws EtcdException, IOException {
        ClusterView cluster = context.observation().cluster();
        Optional<RebuildRecord> record = Optional.empty();
        if (cluster.localMember().filter(cluster.servingVoters()::contains).isPresent()) {
            record = restoredData.findInstalledRecord();
            record = record.isPresent()
                    ? record
                    : restore.replacement().inspector().readRecord(cluster);
        }
        Optional<RebuildSource> latest = sources.findLatestBackup();
        SourceDetails details = new SourceDetails(
                context.findCorruption().isPresent()
                        ? SourceCondition.CORRUPT
                        : context.source().condition(),
                contents.orElse(null),
                context.local().revision().orElse(0),
                latest.flatMap(RebuildSource::backup).orElse(null),
                latest.map(RebuildSource::revision).orElse(0L),
                context.source().error().isEmpty() && restoredData.canBumpRevision(),
                restore.replacement().participant().awaitedRebuild().orElse(null),
                services.coordination().store().mayHaveCommittedRebuild(),
                context.source().digest().orElse(null),
                record.map(RebuildRecord::backupDigest).orElse(null));
        return new SourceView(
                context.source().revision(),
                context.unappliedWrites(),
                cluster.localMember().map(RebuildCheck::clientUrls).orElse(List.of()),
                record.map(RebuildRecord::revision).orElse(null),
                details);
    }

    private static List<String> clientUrls(Member member) {
        return member.clientUrls().stream()
                .sorted(Comparator.comparing(url -> EtcdSettings.isLoopbackOrWildcard(List.of(url))))
                .map(URI::toString)
                .toList();
    }

    /**
     * Checks whether the data belongs to the cluster. A database file contains no cluster ID, so this compares the
     * member IDs, which a rebuild always changes.
     */
    private static boolean belongsToCluster(DataSource data, Set<MemberId> memberIds) {
        return memberIds.isEmpty() || !Collections.disjoint(data.memberIds(), memberIds);
    }

    private PreStopState capturePreStopState(HealthObservation observation) {
        ClusterView cluster = observation.cluster();
        Optional<MemberObservation> member = cluster.localId().flatMap(cluster::observation);
        Optional<MemberStatus> status = member.flatMap(MemberObservation::status);
        boolean aliveVoter;
        if (member.isPresent()) {
            aliveVoter = member.get().liveness() == Liveness.ALIVE
                    && !member.get().member().learner();
        } else {
            boolean unitRunning = observation.unitMatches(unit -> !unit.isDown());
            aliveVoter = cluster.members().isEmpty() && unitRunning;
        }
        return new PreStopState(
                aliveVoter,
                member.map(this::readRevision).orElse(0L),
                status.map(MemberStatus::raftAppliedIndex).orElse(0L));
    }

    /**
     * Returns the other members according to both the agent's member list (or else etcd's settings) and the data. The
     * list can be 30 seconds older than the data, and either may have been rolled back.
     */
    private List<Peer> peers(ClusterView cluster, Map<URI, String> configuredPeers, DataSource localData) {
        List<Member> listed = cluster.allMembers();
        Map<URI, String> unlisted = new TreeMap<>(listed.isEmpty() ? configuredPeers : Map.of());
        StoredMembers.findUnlisted(
                        localData.members(), listed, services.localEtcd().configuredMember())
                .forEach(stored -> unlisted.putIfAbsent(stored.peerUrls().get(0), stored.hostName()));
        return Stream.concat(
                        listedPeers(cluster),
                        unlisted.entrySet().stream().map(peer -> probe(peer.getValue(), peer.getKey())))
                .toList();
    }

    private Stream<Peer> listedPeers(ClusterView cluster) {
        MemberId localId = cluster.localId().orElse(null);
        return cluster.observations().stream()
                .filter(peer -> !peer.id().equals(localId))
                .map(peer -> new Peer(
                        peer.member().label(),
                        peer.member().hostName(),
                        !peer.member().learner(),
                        peer.liveness(),
                        peer.status()
                                .map(status -> OptionalLong.of(status.raftIndex()))
                                .orElse(OptionalLong.empty()),
                        toOptionalRevision(readRevision(peer))));
    }

    private Peer probe(String name, URI peerUrl) {
        Liveness liveness = switch (services.connections().probePort(peerUrl, PORT_TIMEOUT)) {
            case OPEN -> Liveness.ALIVE;
            case REFUSED -> Liveness.DEAD;
            case UNKNOWN -> Liveness.UNKNOWN;
        };

        return new Peer(name + " (" + peerUrl + ")", name, true, liveness, OptionalLong.empty(), OptionalLong.empty());
    }

    /** Reads the revision of a member without a quorum, and returns 0 if that fails. */
    private long readRevision(MemberObservation member) {
        if (member.status().isEmpty()) {
            return 0;
        }
        byte[] key = services.keys().spaceCheck().getBytes(StandardCharsets.UTF_8);
        try {
            return services.connections()
                    .get(member.endpoint().orElseThrow())
                    .readPage(
                            new PageRequest(key, new byte[0], 1, 0, true, true),
                            MAX_PAGE_BYTES,
                            CALL_TIMEOUT,
                            cancel -> {})
                    .map(KeyPage::revision)
                    .orElse(0L);
        } catch (EtcdException e) {
            // Authentication fails without a quorum. The gates can still compare the member's commit index.
            return 0;
        }
    }

    private static OptionalLong toOptionalRevision(long revision) {
        return revision > 0 ? OptionalLong.of(revision) : OptionalLong.empty();
    }
}
