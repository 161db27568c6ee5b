package io.etcdagent.daemon.cluster.probe;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ClusterViewBuilder;
import io.etcdagent.daemon.cluster.view.StateFile;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.host.time.Time;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Persists the last known member list and the local member ID. This lets the agent find the other members when it
 * starts while the local member is down, and detect that etcd was started with another cluster's data. Once a list is
 * cached, only {@link #reset} can change the cluster.
 *
 * <p>Not thread-safe.
 */
public final class MemberCache {

    private static final Logger log = LoggerFactory.getLogger(MemberCache.class);

    private static final String FILE_NAME = "members.json";

    /** How often the file is rewritten if only the confirmation time has changed. A new list is written at once. */
    private static final Duration MAX_WRITE_INTERVAL = Duration.ofMinutes(10);

    /**
     * The content of {@code members.json}. IDs are hexadecimal.
     *
     * @param localId null if the local member has never responded
     * @param originalId set in place of {@code localId} once that member has been found on another host
     * @param confirmedAt the time at which a quorum last confirmed the list, in ISO 8601
     */
    @Json
    public record PersistedMembers(
            String clusterId,
            @Nullable String localId,
            @Nullable String originalId,
            String confirmedAt,
            List<PersistedMember> members) {

        public static PersistedMembers of(MemberList list, Optional<MemberId> localId, Instant confirmedAt) {
            return of(list, localId, Optional.empty(), confirmedAt);
        }

        private static PersistedMembers of(
                MemberList list, Optional<MemberId> localId, Optional<MemberId> originalId, Instant confirmedAt) {
            return new PersistedMembers(
                    list.clusterId().hex(),
                    localId.map(MemberId::hex).orElse(null),
                    originalId.map(MemberId::hex).orElse(null),
                    confirmedAt.toString(),
                    list.members().stream().map(PersistedMember::of).toList());
        }

        public MemberList toMemberList() {
            return new MemberList(
                    ClusterId.parse(clusterId),
                    members.stream().map(PersistedMember::toMember).toList());
        }
    }

    /** One entry of the member list. */
    @Json
    public record PersistedMember(
            String id, String name, List<String> peerUrls, List<String> clientUrls, boolean learner) {

        private static PersistedMember of(Member member) {
            return new PersistedMember(
                    member.id().hex(),
                    member.name(),
                    member.peerUrls().stream().map(URI::toString).toList(),
                    member.clientUrls().stream().map(URI::toString).toList(),
                    member.learner());
        }

        private Member toMember() {
            return new Member(
                    MemberId.parse(id),
                    name,
                    peerUrls.stream().map(URI::create).toList(),
                    clientUrls.stream().map(URI::create).toList(),
                    learner);
        }
    }

    private record Snapshot(MemberList list, Optional<MemberId> claimedId, boolean copy, Instant confirmedAt) {}

    private final StateFile<PersistedMembers> file;
    private final Time time;

    private @Nullable MemberList list;
    private @Nullable MemberId claimedId;
    private boolean copy;
    private long confirmedAtNanos;
    private long writtenAtNanos;
    private final long startedAtNanos;

    /** Loads the cache from the state directory. An unreadable file is moved aside and treated as missing. */
    public MemberCache(Path stateDirectory, Time time) {
        this.file = new StateFile<>(stateDirectory.resolve(FILE_NAME), StoredFormat.MEMBERS, PersistedMembers.class);
        this.time = time;
        Optional<Snapshot> snapshot = file.read(stored -> new Snapshot(
                stored.toMemberList(),
                Optional.ofNullable(stored.originalId() == null ? stored.localId() : stored.originalId())
                        .map(MemberId::parse),
                stored.originalId() != null,
                Instant.parse(stored.confirmedAt())));
        this.list = snapshot.map(Snapshot::list).orElse(null);
        this.claimedId = snapshot.flatMap(Snapshot::claimedId).orElse(null);
        this.copy = snapshot.map(Snapshot::copy).orElse(false);
        this.startedAtNanos = time.nanos();
        this.writtenAtNanos = startedAtNanos;
        // The age must include the agent's downtime, so use the wall clock, which may have been set back.
        this.confirmedAtNanos = writtenAtNanos
                - snapshot.map(previous -> Duration.between(previous.confirmedAt(), time.now())
                                .toNanos())
                        .map(age -> Math.max(0, age))
                        .orElse(0L);
    }

    /** Returns a view with only the cached members. The view is empty if the current user cannot read the cache. */
    public static ClusterView loadView(Path stateDirectory, Time time) {
        ClusterViewBuilder view = ClusterView.builder();
        if (Files.isReadable(stateDirectory.resolve(FILE_NAME))) {
            MemberCache cache = new MemberCache(stateDirectory, time);
            view.members(cache.list())
                    .listAge(cache.listAge())
                    .localId(cache.localId())
                    .originalId(cache.originalId());
        }
        return view.observedAtNanos(time.nanos()).build();
    }

    public Optional<MemberList> list() {
        return Optional.ofNullable(list);
    }

    public Optional<MemberId> localId() {
        return copy ? Optional.empty() : claimedId();
    }

    Optional<MemberId> originalId() {
        return copy ? claimedId() : Optional.empty();
    }

    /** Returns the member that last responded at the local endpoint, whether or not it belongs to this host. */
    Optional<MemberId> claimedId() {
        return Optional.ofNullable(claimedId);
    }

    /** Records whether {@link #claimedId} belongs to another host, because that no longer shows while it is down. */
    void updateCopy(boolean isCopy) {
        if (copy != isCopy) {
            copy = isCopy;
            write();
        }
    }

    /** Returns the ID of the cluster that this agent belongs to, if one is cached. */
    Optional<ClusterId> clusterId() {
        return list().map(MemberList::clusterId);
    }

    Path file() {
        return file.path();
    }

    /**
     * Returns the time since the list was last updated. The result is at least 1 ms, because zero means "confirmed by
     * this probe".
     */
    Duration listAge() {
        Duration age = Duration.ofNanos(time.nanos() - confirmedAtNanos);
        return age.toMillis() < 1 ? Duration.ofMillis(1) : age;
    }

    boolean isConfirmedSinceStart() {
        return confirmedAtNanos - startedAtNanos > 0;
    }

    /** Returns the part of {@link #listAge} that had passed when the agent started. */
    Duration listAgeAtStart() {
        return Duration.ofNanos(Math.max(0, startedAtNanos - confirmedAtNanos));
    }

    /** Caches the list, unless it belongs to a different cluster than the cached one. */
    public void updateList(MemberList newList) {
        if (list != null && !list.clusterId().equals(newList.clusterId())) {
            return;
        }
        boolean changed = !newList.equals(list);
        list = newList;
        confirmedAtNanos = time.nanos();
        if (changed || confirmedAtNanos - writtenAtNanos > MAX_WRITE_INTERVAL.toNanos()) {
            write();
        }
    }

    /** Replaces the cluster and the local member ID, or clears the cache. A previous cluster's file is moved aside. */
    void reset(Optional<PersistedMembers> members) {
        Optional<MemberList> newList = members.map(PersistedMembers::toMemberList);
        if (list != null && !clusterId().equals(newList.map(MemberList::clusterId))) {
            file.moveAside("cluster-" + list.clusterId().hex());
            list = null;
        }
        claimedId = members.map(PersistedMembers::localId).map(MemberId::parse).orElse(null);
        copy = false;
        newList.ifPresent(this::updateList);
        write();
    }

    /** Caches the local member ID, which changes when the member is replaced. */
    void updateLocalId(MemberId id) {
        if (id.equals(claimedId)) {
            return;
        }
        if (claimedId != null) {
            log.warn(
                    "The local member ID changed from {} to {}: the member was replaced, or the endpoint belongs to another"
                            + " member",
                    claimedId.hex(),
                    id.hex());
        }
        claimedId = id;
        copy = false;
        write();
    }

    private void write() {
        if (list == null) {
            return;
        }
        writtenAtNanos = time.nanos();
        Instant confirmedAt = time.now().minusNanos(writtenAtNanos - confirmedAtNanos);
        file.write(
                PersistedMembers.of(list, localId(), originalId(), confirmedAt),
                "After a restart, the agent may not find the other members.");
    }
}
