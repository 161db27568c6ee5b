package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * One line of an answer about the data in etcd, with exactly one of these components. The first line has the head, and
 * the last one the end or a problem. The lines between them have keys, tables, leases or events. An answer without such
 * a last line was cut off.
 */
@Json
public record InspectLine(
        @Nullable InspectHeader header,
        @Nullable KeyView key,
        @Nullable TableView table,
        @Nullable LeaseView lease,
        @Nullable EventView event,
        @Nullable InspectTrailer trailer,
        @Nullable Problem problem) {

    public static InspectLine of(InspectHeader header) {
        return new InspectLine(header, null, null, null, null, null, null);
    }

    public static InspectLine of(KeyView key) {
        return new InspectLine(null, key, null, null, null, null, null);
    }

    public static InspectLine of(TableView table) {
        return new InspectLine(null, null, table, null, null, null, null);
    }

    public static InspectLine of(LeaseView lease) {
        return new InspectLine(null, null, null, lease, null, null, null);
    }

    public static InspectLine of(EventView event) {
        return new InspectLine(null, null, null, null, event, null, null);
    }

    public static InspectLine of(InspectTrailer trailer) {
        return new InspectLine(null, null, null, null, null, trailer, null);
    }

    public static InspectLine of(Problem problem) {
        return new InspectLine(null, null, null, null, null, null, problem);
    }

    /**
     * The source of an answer about the data in etcd.
     *
     * @param memberId the member that answered
     * @param revision at which everything was read; for a watch, the revision after which changes are sent; 0 for
     *     leases, which have none
     * @param stale whether the member answered alone, from the data that it has applied, which may be old
     */
    @Json
    public record InspectHeader(String clusterId, String memberId, long revision, boolean stale) {}

    /**
     * A key at one revision.
     *
     * @param name its bytes, in base64
     * @param createRevision the revision of the write that created it
     * @param modRevision the revision of its newest write
     * @param version how often it was written since it was created
     * @param lease the lease to which it belongs; absent if it has none
     * @param size the length of the value in bytes; absent if it was not requested, or the value is longer than the
     *     agent accepts
     * @param value the first bytes of the value, in base64, as many as were requested; {@code size} shows whether that
     *     is all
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
     * The keys under one prefix.
     *
     * @param prefix its bytes, in base64
     * @param depth how many levels the prefix is below the requested one, which has 0
     * @param keys how many keys there are
     * @param bytes the size of keys and values together
     * @param maxModRevision the revision of the newest write to any of them
     * @param mergedTables how many small tables within the prefix are combined here, because they are not listed one by one;
     *     absent for a single table
     */
    @Json
    public record TableView(
            String prefix,
            int depth,
            long keys,
            long bytes,
            long maxModRevision,
            @Nullable Long mergedTables) {}

    /**
     * A lease.
     *
     * @param grantedSeconds the time for which it was granted; absent if only its id is known
     * @param remainingSeconds the time until it expires
     * @param keys the names of its keys, in base64
     * @param error why something is absent
     */
    @Json
    public record LeaseView(
            String id,
            @Nullable Long grantedSeconds,
            @Nullable Long remainingSeconds,
            @Nullable List<String> keys,
            @Nullable String error) {}

    /**
     * A change of a key.
     *
     * @param key the key as it was written; for a deletion only its name and, as {@code modRevision}, the revision of
     *     the deletion
     */
    @Json
    public record EventView(EventKind kind, KeyView key) {}

    /** How a key has changed. */
    public enum EventKind implements WireEnum {
        PUT,
        DELETE
    }

    /**
     * The end of a complete answer.
     *
     * @param count how many keys, tables, leases or events there were
     */
    @Json
    public record InspectTrailer(long count) {}
}
