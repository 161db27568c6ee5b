package io.etcdagent.simulation.etcd;

import io.etcdagent.datadir.backend.SnapshotChecksum;
import io.etcdagent.simulation.etcd.EtcdFiles.EtcdFile;
import io.etcdagent.simulation.filesystem.Content;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;

/** Maps each snapshot that a member has sent to the full data, because the snapshot file contains only a subset. */
public final class SnapshotRegistry {

    private final Map<ByteBuffer, EtcdData> snapshots = new HashMap<>();

    /** Returns the database file that a member sends as a snapshot, without the checksum. */
    byte[] encode(EtcdData data) {
        byte[] bytes = EtcdFiles.renderSnapshot(data, snapshots.size() + 1L);
        snapshots.put(ByteBuffer.wrap(bytes), data);
        return bytes;
    }

    /** Returns the data in a complete snapshot or in a member's database file, or empty for any other file. */
    public Optional<EtcdData> decode(Content content) {
        if (content instanceof EtcdFile file) {
            return file.kind() == EtcdFiles.Kind.DATABASE
                    ? Optional.of(file.data().database())
                    : Optional.empty();
        }
        byte[] bytes = content.bytes();
        return Optional.ofNullable(
                snapshots.get(ByteBuffer.wrap(bytes, 0, Math.max(0, bytes.length - SnapshotChecksum.BYTES))));
    }
}
