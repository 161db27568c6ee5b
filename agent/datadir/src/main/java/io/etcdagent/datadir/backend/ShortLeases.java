package io.etcdagent.datadir.backend;

import com.google.protobuf.CodedInputStream;
import io.etcdagent.datadir.CorruptionException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.time.Duration;
import java.util.Arrays;
import java.util.function.LongConsumer;
import java.util.stream.LongStream;

/**
 * The leases of a database that last for five minutes or less. Their keys are locks and heartbeats, which describe the
 * clients as they were when the file was written, so a restore must not bring them back.
 */
public final class ShortLeases {

    public static final Duration MAX_TTL = Duration.ofMinutes(5);

    // The tags of TTL and RemainingTTL in leasepb.Lease, which are varints.
    private static final int TTL_TAG = 2 << 3;
    private static final int REMAINING_TTL_TAG = 3 << 3;

    /** Sorted. */
    private final long[] ids;

    /** The file offsets of the bytes that {@link #shorten} overwrites, and their new values in the lowest byte. */
    private final long[] patches;

    private ShortLeases(long[] ids, long[] patches) {
        this.ids = ids;
        this.patches = patches;
    }

    public static ShortLeases of(MvccStore store) throws IOException, CorruptionException {
        LongStream.Builder ids = LongStream.builder();
        LongStream.Builder patches = LongStream.builder();
        store.forEachLease((lease, stored, offset) -> {
            if (lease.ttl() <= MAX_TTL.toSeconds()) {
                ids.add(lease.id());
                addPatches(stored.newCodedInput(), offset, patches);
            }
        });
        return new ShortLeases(ids.build().sorted().toArray(), patches.build().toArray());
    }

    /** Spells 1 with as many bytes as each TTL has. Every byte of a varint but the last has its highest bit set. */
    private static void addPatches(CodedInputStream fields, long offset, LongConsumer patches) throws IOException {
        for (int tag = fields.readTag(); tag != 0; tag = fields.readTag()) {
            int start = fields.getTotalBytesRead();
            fields.skipField(tag);
            int end = fields.getTotalBytesRead();
            for (int position = start; position < end && (tag == TTL_TAG || tag == REMAINING_TTL_TAG); position++) {
                int value = (position == start ? 1 : 0) | (position < end - 1 ? 0x80 : 0);
                patches.accept(((offset + position) << Byte.SIZE) | value);
            }
        }
    }

    public int count() {
        return ids.length;
    }

    boolean contains(long id) {
        return Arrays.binarySearch(ids, id) >= 0;
    }

    /**
     * Sets each of these leases to one second, so that an etcd on the file ends them at once. Revoking them instead would
     * take a login that may delete their keys. The numbers keep their lengths, so nothing else in the file changes.
     *
     * @param file the one that they were read from. No etcd may have it open
     */
    public void shorten(FileChannel file) throws IOException {
        for (long patch : patches) {
            file.write(ByteBuffer.wrap(new byte[] {(byte) patch}), patch >>> Byte.SIZE);
        }
        file.force(true);
    }
}
