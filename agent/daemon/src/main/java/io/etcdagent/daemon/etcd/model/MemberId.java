package io.etcdagent.daemon.etcd.model;

/** A member ID: an unsigned 64-bit integer, printed in hexadecimal without leading zeros. */
public record MemberId(long value) implements Comparable<MemberId> {

    /** The ID that etcd reports for "no member", for example when there is no leader. */
    public static final MemberId NONE = new MemberId(0);

    /**
     * Parses the output of {@link #hex}.
     *
     * @throws NumberFormatException if the text is not a hexadecimal ID
     */
    public static MemberId parse(String hex) {
        return new MemberId(Long.parseUnsignedLong(hex, 16));
    }

    /** Formats the ID as etcd does. */
    public String hex() {
        return Long.toHexString(value);
    }

    public boolean isNone() {
        return value == 0;
    }

    @Override
    public int compareTo(MemberId other) {
        return Long.compareUnsigned(value, other.value);
    }

    @Override
    public String toString() {
        return hex();
    }
}
