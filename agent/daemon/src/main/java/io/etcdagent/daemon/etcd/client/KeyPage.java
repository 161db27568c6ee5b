package io.etcdagent.daemon.etcd.client;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.api.RangeResponse;
import io.etcd.jetcd.options.OptionsUtil;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.MemberId;
import java.io.IOException;

/** One page of a range response, sorted by key. */
public final class KeyPage {

    private final RangeResponse response;
    private final int length;

    /** Parses a serialized {@code RangeResponse} and takes ownership of the array. */
    public KeyPage(byte[] bytes) throws IOException {
        response = RangeResponse.parseFrom(RawMarshaller.zeroCopyInput(bytes));
        length = bytes.length;
    }

    /** Returns the exclusive range end for a prefix. An empty prefix yields the marker for an unbounded range. */
    public static byte[] prefixEnd(byte[] prefix) {
        return OptionsUtil.prefixEndOf(ByteSequence.from(prefix)).getBytes();
    }

    public KeyEntry entry(int index) {
        return KeyEntry.of(response.getKvs(index));
    }

    /** Returns the first key of a non-empty page. */
    public byte[] firstKey() {
        return response.getKvs(0).getKey().toByteArray();
    }

    /** Returns the last key of a non-empty page. */
    public byte[] lastKey() {
        return response.getKvs(size() - 1).getKey().toByteArray();
    }

    public ClusterId cluster() {
        return new ClusterId(response.getHeader().getClusterId());
    }

    /** Returns the member that served the request. */
    public MemberId member() {
        return new MemberId(response.getHeader().getMemberId());
    }

    /** Returns the store's latest revision at the time of the request. */
    public long revision() {
        return response.getHeader().getRevision();
    }

    /** Returns the number of keys in the requested range, ignoring the limit. */
    public long count() {
        return response.getCount();
    }

    /** Returns whether the limit truncated the result. */
    public boolean hasMore() {
        return response.getMore();
    }

    public int size() {
        return response.getKvsCount();
    }

    /** Returns the size of the response in bytes. */
    public int length() {
        return length;
    }
}
