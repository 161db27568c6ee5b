package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * One line of a data stream. Exactly one component is set. A stream consists of a header, any number of keys, prefixes,
 * leases or events, and finally a trailer or a problem. A stream without that last line is truncated. The prefixes
 * follow any number of progress lines and one line about the whole database.
 */
@Json
public record InspectLine(
        @Nullable InspectHeader header,
        @Nullable KeyView key,
        @Nullable ReadProgress progress,
        @Nullable DatabaseUsage usage,
        @Nullable PrefixSizeView prefixSize,
        @Nullable LeaseView lease,
        @Nullable EventView event,
        @Nullable InspectTrailer trailer,
        @Nullable Problem problem) {

    public static InspectLine of(InspectHeader header) {
        return new InspectLine(header, null, null, null, null, null, null, null, null);
    }

    public static InspectLine of(KeyView key) {
        return new InspectLine(null, key, null, null, null, null, null, null, null);
    }

    public static InspectLine of(ReadProgress progress) {
        return new InspectLine(null, null, progress, null, null, null, null, null, null);
    }

    public static InspectLine of(DatabaseUsage usage) {
        return new InspectLine(null, null, null, usage, null, null, null, null, null);
    }

    public static InspectLine of(PrefixSizeView prefixSize) {
        return new InspectLine(null, null, null, null, prefixSize, null, null, null, null);
    }

    public static InspectLine of(LeaseView lease) {
        return new InspectLine(null, null, null, null, null, lease, null, null, null);
    }

    public static InspectLine of(EventView event) {
        return new InspectLine(null, null, null, null, null, null, event, null, null);
    }

    public static InspectLine of(InspectTrailer trailer) {
        return new InspectLine(null, null, null, null, null, null, null, trailer, null);
    }

    public static InspectLine of(Problem problem) {
        return new InspectLine(null, null, null, null, null, null, null, null, problem);
    }

    /**
     * Describes a read. It is the first line of a data stream.
     *
     * @param memberId the member that served the read
     * @param revision the revision of the read, or 0 for leases
     * @param stale whether the read was serializable, in which case the data may be stale
     */
    @Json
    public record InspectHeader(String clusterId, String memberId, long revision, boolean stale) {}

    /**
     * A key at a specific revision.
     *
     * @param name the base64-encoded key
     * @param version the number of writes since the key was created
     * @param lease the ID of the attached lease, if any. If {@code size} is null, a key without this field may still
     *     have a lease, because etcd 3.7 omits leases from keys-only reads
     * @param size the value size in bytes, or null if it was not requested or the value exceeds the agent's limit
     * @param value the base64-encoded value, truncated to the requested length
     */
    @Json
    public record KeyView(
            String name,
            long createRevision,
            long modRevision,
            long version,
            @Nullable String lease,
            @Nullable Long size,
            @Nullable String value) {}

    /**
     * The progress of a long read.
     *
     * @param bytes how much has been read. It can exceed the size of the database, if that is read more than once
     */
    @Json
    public record ReadProgress(long bytes) {}

    /**
     * What takes the space of one member's database. The rest of it is free pages, and what etcd stores besides keys
     * and values. Revisions after that of the header are part of the rest.
     *
     * @param databaseBytes the size that counts toward the quota
     * @param quotaBytes null if the quota is unknown or disabled
     * @param liveBytes the size of all current keys and values, or null if not all were read
     * @param oldRevisionBytes the stored size of what a compaction would free, or null if it was not measured
     * @param writes null if old revisions were not measured
     * @param limitation why old revisions were not measured
     * @param next the steps that free space, if that is needed
     */
    @Json
    public record DatabaseUsage(
            long databaseBytes,
            @Nullable Long quotaBytes,
            @Nullable Long liveBytes,
            @Nullable Long oldRevisionBytes,
            @Nullable WritesView writes,
            @Nullable String limitation,
            List<NextStep> next) {}

    /**
     * The puts and deletions of all keys since the last compaction. A transaction counts once for each key.
     *
     * @param compactedRevision 0 if the database has never been compacted
     * @param seconds about how long ago the first of them was, or null if the agent has not seen that time
     */
    @Json
    public record WritesView(
            long count, long compactedRevision, @Nullable Long seconds) {}

    /**
     * The totals of one key or prefix. Each key is counted in exactly one line of a stream.
     *
     * @param prefix the base64-encoded key or prefix
     * @param remainder whether some keys with this prefix are counted in other lines, and not in this one
     * @param keys the number of current keys
     * @param bytes the size of the current keys and values
     * @param oldRevisionBytes the stored size of their overwritten and deleted revisions, or null if not measured
     * @param writes their puts and deletions since the last compaction, or null if not measured
     */
    @Json
    public record PrefixSizeView(
            String prefix,
            boolean remainder,
            long keys,
            long bytes,
            @Nullable Long oldRevisionBytes,
            @Nullable Long writes) {}

    /**
     * A lease.
     *
     * @param grantedSeconds the granted TTL, or null if only the ID is available
     * @param keys the attached keys, base64-encoded
     * @param error the reason why fields are missing
     */
    @Json
    public record LeaseView(
            String id,
            @Nullable Long grantedSeconds,
            @Nullable Long remainingSeconds,
            @Nullable List<String> keys,
            @Nullable String error) {}

    /**
     * A change to a key.
     *
     * @param key the written key. For a deletion, only the name and {@code modRevision} are set
     */
    @Json
    public record EventView(EventKind kind, KeyView key) {}

    /** The type of a change to a key. */
    public enum EventKind implements WireEnum {
        PUT,
        DELETE
    }

    /**
     * The last line of a complete data stream.
     *
     * @param count the number of keys, prefixes, leases or events sent
     */
    @Json
    public record InspectTrailer(long count) {}
}
