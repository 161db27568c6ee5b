package io.etcdagent.daemon.etcd;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.api.RangeResponse;
import io.etcd.jetcd.options.OptionsUtil;
import java.io.IOException;

/** One page of keys. */
public final class KeyPage {

    private final RangeResponse response;
    private final int length;

    /** @param bytes a serialized {@code RangeResponse}; nobody may change the array afterwards */
    KeyPage(byte[] bytes) throws IOException {
        response = RangeResponse.parseFrom(RawMarshaller.zeroCopyInput(bytes));
        length = bytes.length;
    }

    /** The end of the range of all keys with a prefix; for an empty prefix, the key that means no end. */
    public static byte[] prefixEnd(byte[] prefix) {
        return OptionsUtil.prefixEndOf(ByteSequence.from(prefix)).getBytes();
    }

    /** One key with its value, created by each call. The keys are ordered by their bytes. */
    public KeyEntry entry(int index) {
        return KeyEntry.of(response.getKvs(index));
    }

    /** The first key. The page must not be empty. */
    public byte[] firstKey() {
        return response.getKvs(0).getKey().toByteArray();
    }

    /** The last key. The page must not be empty. */
    public byte[] lastKey() {
        return response.getKvs(size() - 1).getKey().toByteArray();
    }

    public ClusterId cluster() {
        return new ClusterId(response.getHeader().getClusterId());
    }

    /** The member that answered. */
    public MemberId member() {
        return new MemberId(response.getHeader().getMemberId());
    }

    /** The store's newest revision at that time. */
    public long revision() {
        return response.getHeader().getRevision();
    }

    /** The number of keys in the requested range, regardless of the limit. */
    public long count() {
        return response.getCount();
    }

    /** Whether there are more keys than the limit allowed. */
    public boolean hasMore() {
        return response.getMore();
    }

    public int size() {
        return response.getKvsCount();
    }

    /** The size of the response in bytes. */
    public int length() {
        return length;
    }
}
