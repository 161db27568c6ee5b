package io.etcdagent.daemon.etcd.model;

/** A cluster ID: an unsigned 64-bit integer, printed in hexadecimal. */
public record ClusterId(long value) {

    /**
     * Parses the output of {@link #hex}.
     *
     * @throws NumberFormatException if the text is not a hexadecimal ID
     */
    public static ClusterId parse(String hex) {
        return new ClusterId(Long.parseUnsignedLong(hex, 16));
    }

    /** Formats the ID as etcd does. */
    public String hex() {
        return Long.toHexString(value);
    }

    @Override
    public String toString() {
        return hex();
    }
}
