package io.etcdagent.daemon.etcd.client;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.api.RangeResponse;
import io.etcd.jetcd.options.OptionsUtil;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.MemberId;
import java.io.IOException;
import java.util.List;

/**
 * One page of a range response, sorted by key.
 *
 * @param member the member that served the request
 * @param revision the store's latest revision at the time of the request
 * @param count the number of keys in the requested range, ignoring the limit
 * @param hasMore whether the limit truncated the result
 * @param length the size of the response in bytes
 */
public record KeyPage(
        ClusterId cluster,
        MemberId member,
        long revision,
        List<KeyEntry> entries,
        long count,
        boolean hasMore,
        int length) {

    /** Parses a serialized {@code RangeResponse} and takes ownership of the array. */
    public static KeyPage parse(byte[] bytes) throws IOException {
        RangeResponse response = RangeResponse.parseFrom(RawMarshaller.zeroCopyInput(bytes));
        return new KeyPage(
                new ClusterId(response.getHeader().getClusterId()),
                new MemberId(response.getHeader().getMemberId()),
                response.getHeader().getRevision(),
                response.getKvsList().stream().map(KeyEntry::of).toList(),
                response.getCount(),
                response.getMore(),
                bytes.length);
    }

    /** Returns the exclusive range end for a prefix. An empty prefix yields the marker for an unbounded range. */
    public static byte[] prefixEnd(byte[] prefix) {
        return OptionsUtil.prefixEndOf(ByteSequence.from(prefix)).getBytes();
    }

    /** Returns the first key, or an empty array if the page is empty. */
    public byte[] firstKey() {
        return entries.isEmpty() ? new byte[0] : entries.get(0).key().toByteArray();
    }

    /** Returns the last key, or an empty array if the page is empty. */
    public byte[] lastKey() {
        return entries.isEmpty()
                ? new byte[0]
                : entries.get(entries.size() - 1).key().toByteArray();
    }
}
