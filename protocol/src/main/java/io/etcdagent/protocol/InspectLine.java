package io.etcdagent.protocol;

import io.avaje.jsonb.Json;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * One line of a data stream. Exactly one component is set. A stream consists of a header, any number of keys, prefixes,
 * leases or events, and finally a trailer or a problem. A stream without that last line is truncated.
 */
@Json
public record InspectLine(
        @Nullable InspectHeader header,
        @Nullable KeyView key,
        @Nullable PrefixSizeView prefixSize,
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

    public static InspectLine of(PrefixSizeView prefixSize) {
        return new InspectLine(null, null, prefixSize, null, null, null, null);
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
     * Describes a read. It is the first line of a data stream.
     *
     * @param memberId the member that served the read
     * @param revision the revision of the read, or 0 for leases. A watch sends the changes after this revision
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
     * Statistics for the keys under a prefix.
     *
     * @param prefix the base64-encoded prefix
     * @param depth the number of levels below the requested prefix
     * @param keys the number of keys
     * @param bytes the total size of the keys and values
     * @param mergedPrefixes the number of small prefixes merged into this entry, or null for a single prefix
     */
    @Json
    public record PrefixSizeView(
            String prefix,
            int depth,
            long keys,
            long bytes,
            long maxModRevision,
            @Nullable Long mergedPrefixes) {}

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
