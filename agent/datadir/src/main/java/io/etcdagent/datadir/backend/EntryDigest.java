package io.etcdagent.datadir.backend;

import com.google.protobuf.ByteString;
import java.util.zip.CRC32;

/**
 * Hashes the entries of the key bucket as they are stored. Members that have got equally far with their compactions store
 * the same ones, so equal hashes settle a comparison cheaply. Different ones prove nothing; see {@link KeyDigest}.
 */
public final class EntryDigest implements BoltFile.EntryVisitor {

    /** The native binary computes this CRC with zlib, but the CRC-32C in Java, and so more slowly. */
    private final CRC32 crc = new CRC32();

    /** Collects small entries, because each call of zlib has a fixed cost. */
    private final byte[] buffer = new byte[32 << 10];

    private int buffered;

    @Override
    public void visit(ByteString key, ByteString value) {
        add(key);
        add(value);
    }

    private void add(ByteString bytes) {
        int offset = 0;
        while (offset < bytes.size()) {
            int count = Math.min(bytes.size() - offset, buffer.length - buffered);
            bytes.substring(offset, offset + count).copyTo(buffer, buffered);
            offset += count;
            buffered += count;
            if (buffered == buffer.length) {
                flush();
            }
        }
    }

    private void flush() {
        crc.update(buffer, 0, buffered);
        buffered = 0;
    }

    /** Returns the hash of the entries so far. */
    public long value() {
        flush();
        return crc.getValue();
    }
}
