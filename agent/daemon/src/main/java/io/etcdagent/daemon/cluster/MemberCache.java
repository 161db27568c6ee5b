package io.etcdagent.daemon.cluster;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.Member;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.MemberList;
import io.etcdagent.daemon.time.Time;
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
 * The last known members of the cluster, and which of them is this node's. The agent keeps them on disk for two
 * reasons. If it starts without a quorum and its own member is dead, it still knows which members to ask. If its etcd
 * was started with other data, it notices that this is not its cluster: once there is a list, only {@link #moveTo}
 * replaces it with the list of another cluster.
 *
 * <p>Not thread-safe.
 */
public final class MemberCache {

    private static final Logger log = LoggerFactory.getLogger(MemberCache.class);

    private static final String FILE_NAME = "members.json";

    /** How far the age on disk may lag behind. A changed list is written at once, but its age alone only this often. */
    private static final Duration MAX_WRITE_INTERVAL = Duration.ofMinutes(10);

    /**
     * The file {@code members.json}.
     *
     * @param clusterId in hexadecimal, like all ids here
     * @param localId absent if the local member has never answered
     * @param confirmedAt when a quorum last confirmed the list, ISO 8601
     */
    @Json
    public record PersistedMembers(
            String clusterId, @Nullable String localId, String confirmedAt, List<PersistedMember> members) {

        private MemberList list() {
            return new MemberList(
                    ClusterId.parse(clusterId),
                    members.stream().map(PersistedMember::member).toList());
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

        private Member member() {
            return new Member(
                    MemberId.parse(id),
                    name,
                    peerUrls.stream().map(URI::create).toList(),
                    clientUrls.stream().map(URI::create).toList(),
                    learner);
        }
    }

    private record Snapshot(MemberList list, Optional<MemberId> localId, Instant confirmedAt) {}

    private final StateFile<PersistedMembers> file;
    private final Time time;

    private Optional<MemberList> list;
    private Optional<MemberId> localId;
    private long confirmedAtNanos;
    private long writtenAtNanos;

    /** Reads the file in a directory. One that this agent cannot understand is moved aside and counts as missing. */
    public MemberCache(Path stateDirectory, Time time) {
        this.file = new StateFile<>(stateDirectory.resolve(FILE_NAME), PersistedMembers.class, "a member list");
        this.time = time;
        Optional<Snapshot> snapshot = file.read(stored -> new Snapshot(
                stored.list(),
                Optional.ofNullable(stored.localId()).map(MemberId::parse),
                Instant.parse(stored.confirmedAt())));
        this.list = snapshot.map(Snapshot::list);
        this.localId = snapshot.flatMap(Snapshot::localId);
        this.writtenAtNanos = time.nanos();
        // Only the wall clock covers the time when the agent was not running. It may have been set back meanwhile.
        this.confirmedAtNanos = writtenAtNanos
                - snapshot.map(previous -> Duration.between(previous.confirmedAt(), time.now())
                                .toNanos())
                        .map(age -> Math.max(0, age))
                        .orElse(0L);
    }

    /** The cluster as an agent saved it in a directory, with no member asked; empty if this user may not read that. */
    public static ClusterView loadView(Path stateDirectory, Time time) {
        Optional<MemberCache> cache = Files.isReadable(stateDirectory.resolve(FILE_NAME))
                ? Optional.of(new MemberCache(stateDirectory, time))
                : Optional.empty();
        return new ClusterView(
                cache.flatMap(MemberCache::list),
                cache.map(MemberCache::listAge).orElse(Duration.ZERO),
                cache.flatMap(MemberCache::localId),
                List.of(),
                List.of(),
                Optional.empty(),
                time.nanos());
    }

    public Optional<MemberList> list() {
        return list;
    }

    public Optional<MemberId> localId() {
        return localId;
    }

    /** The local member's name and id, or "the local member" if they are unknown. */
    String localLabel() {
        return localId.flatMap(id -> list.flatMap(memberList -> memberList.find(id)))
                .map(Member::label)
                .orElse("the local member");
    }

    /** The cluster that this agent belongs to; empty while none is recorded. */
    Optional<ClusterId> clusterId() {
        return list.map(MemberList::clusterId);
    }

    /** The file that records the cluster. */
    Path file() {
        return file.path();
    }

    /** How long ago the list was last remembered; at least a millisecond, because zero means confirmed now. */
    Duration listAge() {
        Duration age = Duration.ofNanos(time.nanos() - confirmedAtNanos);
        return age.toMillis() < 1 ? Duration.ofMillis(1) : age;
    }

    /** Remembers a list, unless it belongs to another cluster than the recorded one. */
    void updateList(MemberList newList) {
        if (clusterId()
                .filter(recorded -> !recorded.equals(newList.clusterId()))
                .isPresent()) {
            return;
        }
        boolean changed = !list.equals(Optional.of(newList));
        list = Optional.of(newList);
        confirmedAtNanos = time.nanos();
        if (changed || confirmedAtNanos - writtenAtNanos > MAX_WRITE_INTERVAL.toNanos()) {
            write();
        }
    }

    /** Records that the agent now belongs to the cluster of this list. The file about the previous cluster is kept. */
    void moveTo(MemberList newList) {
        clusterId().filter(recorded -> !recorded.equals(newList.clusterId())).ifPresent(recorded -> {
            file.moveAside("cluster-" + recorded.hex());
            list = Optional.empty();
        });
        updateList(newList);
    }

    /** Remembers the local member's id. It changes if the member is removed and added again. */
    void updateLocalId(MemberId id) {
        if (localId.equals(Optional.of(id))) {
            return;
        }
        localId.ifPresent(previous -> log.warn(
                "The local member is now {}, before it was {}: it was replaced, or the endpoint belongs to another"
                        + " member of the same cluster; compare etcd-agentctl members with etcd-agent --check-config",
                id.hex(),
                previous.hex()));
        localId = Optional.of(id);
        write();
    }

    private void write() {
        list.ifPresent(memberList -> {
            writtenAtNanos = time.nanos();
            file.write(
                    new PersistedMembers(
                            memberList.clusterId().hex(),
                            localId.map(MemberId::hex).orElse(null),
                            time.now()
                                    .minusNanos(writtenAtNanos - confirmedAtNanos)
                                    .toString(),
                            memberList.members().stream()
                                    .map(PersistedMember::of)
                                    .toList()),
                    "may not know which members to ask");
        });
    }
}
