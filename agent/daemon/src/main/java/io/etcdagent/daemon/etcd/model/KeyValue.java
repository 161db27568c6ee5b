package io.etcdagent.daemon.etcd.model;

import com.google.protobuf.ByteString;
import java.util.HexFormat;

/**
 * A key under the agent's prefix. Values are UTF-8 text.
 *
 * @param key the key. The part that follows the requested key or prefix is {@linkplain #escape escaped}
 * @param lease the ID of the attached lease, or 0
 * @param oversized whether the value exceeds {@link #MAX_VALUE_BYTES}, in which case {@code value} is empty
 */
public record KeyValue(String key, String value, long createRevision, long modRevision, long lease, boolean oversized) {

    /** The size limit of a value, which is large enough for a rollout in which every member has failed. */
    public static final int MAX_VALUE_BYTES = 128 << 10;

    public KeyValue(String key, String value, long createRevision, long modRevision, long lease) {
        this(key, value, createRevision, modRevision, lease, false);
    }

    /** Replaces every byte that the agents do not use in their keys with an escape sequence such as {@code \x00}. */
    public static String escape(String key) {
        return escape(ByteString.copyFromUtf8(key));
    }

    public static String escape(ByteString key) {
        StringBuilder text = new StringBuilder();
        for (int i = 0; i < key.size(); i++) {
            byte b = key.byteAt(i);
            if (b > 0 && (Character.isLetterOrDigit(b) || "/._-".indexOf(b) >= 0)) {
                text.append((char) b);
            } else {
                text.append("\\x").append(HexFormat.of().toHexDigits(b));
            }
        }
        return text.toString();
    }
}
