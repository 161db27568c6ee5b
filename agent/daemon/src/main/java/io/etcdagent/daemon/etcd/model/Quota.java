package io.etcdagent.daemon.etcd.model;

import io.etcdagent.protocol.FileSize;
import java.util.Comparator;
import java.util.OptionalLong;

/**
 * The limit of a member's database file. Decides how much room a database has below it, for the checks, the advice, the
 * gates and the operations alike. No size fills a quota that is disabled or unknown.
 *
 * @param bytes the limit, a negative value if there is none, or 0 if it is unknown
 */
public record Quota(long bytes) {

    public static final Quota UNKNOWN = new Quota(0);

    /** Orders known quotas by the room that they give, so a disabled one is the largest. */
    public static final Comparator<Quota> BY_ROOM =
            Comparator.comparingLong(quota -> quota.limit().orElse(Long.MAX_VALUE));

    /** The usage above which a database nears its quota. It is the default of the warning. */
    public static final int NEAR_PERCENT = 80;

    /** The usage up to which a database is no concern, whatever it holds. */
    private static final int HARMLESS_PERCENT = 50;

    /** The usage above which etcd would soon raise NOSPACE again. */
    private static final int MAX_PERCENT_AFTER_ALARM = 90;

    private static final int CRITICAL_PERCENT = 95;

    /** The space that the agents need for the locks and the records of the joins after a restore. */
    private static final long RESERVE_BYTES = 256 << 10;

    /** The default of etcd's {@code --max-request-bytes}. */
    private static final long MAX_REQUEST_BYTES = 1536 << 10;

    public boolean isKnown() {
        return bytes != 0;
    }

    /** Returns this quota, or the other one if this is unknown. */
    public Quota orElse(Quota other) {
        return isKnown() ? this : other;
    }

    /** Returns the limit, or empty if it is disabled or unknown. */
    public OptionalLong limit() {
        return bytes > 0 ? OptionalLong.of(bytes) : OptionalLong.empty();
    }

    /** Returns whether this is a limit, and the other quota allows more. */
    public boolean isBelow(Quota other) {
        return bytes > 0 && (other.bytes < 0 || bytes < other.bytes);
    }

    /** Returns how much of the limit a size is, or 0 without a limit. */
    public double percentOf(long size) {
        return bytes > 0 ? 100.0 * size / bytes : 0;
    }

    public boolean isHalfFilledBy(long size) {
        return percentOf(size) > HARMLESS_PERCENT;
    }

    public boolean isNearlyFilledBy(long size) {
        return percentOf(size) > NEAR_PERCENT;
    }

    /** Returns whether a database of this size has too little room for NOSPACE to be cleared. */
    public boolean lacksRoomAt(long size) {
        return percentOf(size) > MAX_PERCENT_AFTER_ALARM;
    }

    public boolean isCriticalAt(long size) {
        return percentOf(size) >= CRITICAL_PERCENT;
    }

    /**
     * Returns whether a database of this size may have raised NOSPACE. etcd raises it for the write that would exceed the
     * limit, so a full database can be smaller by one request.
     */
    public boolean mayBeReachedBy(long size) {
        return refusesWritesAt(size + MAX_REQUEST_BYTES);
    }

    /**
     * Returns whether a database cannot have grown to this size under this quota, which must have been larger then. The
     * writes that are in flight when etcd raises NOSPACE exceed a quota only a little.
     */
    public boolean isFarExceededBy(long size) {
        return bytes > 0 && size - bytes > Math.max(bytes / 4, 4 * MAX_REQUEST_BYTES);
    }

    /** Returns whether etcd would refuse even the agents' own writes with a database of this size. */
    public boolean refusesWritesAt(long size) {
        return bytes > 0 && size > bytes - RESERVE_BYTES;
    }

    public String describe() {
        if (!isKnown()) {
            return "unknown";
        }
        return bytes < 0 ? "disabled" : FileSize.format(bytes);
    }
}
