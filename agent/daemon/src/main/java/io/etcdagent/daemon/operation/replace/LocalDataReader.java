package io.etcdagent.daemon.operation.replace;

import io.etcdagent.daemon.coordination.Keys;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.gates.JoinGates.LocalData;
import io.etcdagent.daemon.storage.DataDirectory;
import io.etcdagent.daemon.storage.FileErrors;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.datadir.StoredMember;
import io.etcdagent.datadir.backend.MvccStore;
import io.etcdagent.datadir.wal.WalRecord;
import io.etcdagent.protocol.FileSize;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * Determines which member owns the data directory, and whether it contains client data. Works while etcd is running.
 */
final class LocalDataReader {

    /**
     * The maximum size of a database whose keys are listed, which limits memory usage. The agent's own keys never reach
     * this size.
     */
    private static final long MAX_LISTED_BYTES = 64L << 20;

    private LocalDataReader() {}

    static LocalData read(MemberData memberData, Keys keys) {
        try {
            DataDirectory directory = memberData.directory();
            Path database = MemberFiles.databaseFile(directory.path());
            Optional<WalRecord.Metadata> metadata = directory.readMetadata();
            if (metadata.isEmpty()) {
                // etcd creates its database first, so a rejected start leaves an empty database behind.
                boolean empty = Files.notExists(database)
                        || MvccStore.read(database, MvccStore::info)
                                        .value()
                                        .consistentIndex()
                                        .orElse(0)
                                == 0;
                return empty ? new LocalData.None() : new LocalData.Unreadable("the WAL is missing or corrupt");
            }
            MemberId member = new MemberId(metadata.get().memberId());
            boolean hasPeers =
                    MvccStore.read(database, store -> hasPeers(store, member)).value();
            Optional<String> clientData = MvccStore.read(database, store -> describeClientData(store, keys))
                    .value();
            return new LocalData.Present(new ClusterId(metadata.get().clusterId()), member, hasPeers, clientData);
        } catch (IOException | CorruptionException e) {
            return new LocalData.Unreadable(FileErrors.describe(e));
        }
    }

    /** Returns whether another member has actually joined. Being listed in initial-cluster is not sufficient. */
    private static boolean hasPeers(MvccStore store, MemberId local) throws IOException, CorruptionException {
        List<StoredMember> members = store.members().members();
        List<StoredMember> peers = members.stream()
                .filter(member -> !MemberId.parse(member.id()).equals(local))
                .toList();
        // Publishing client URLs requires a quorum, so a peer that has client URLs has joined.
        if (peers.stream().anyMatch(peer -> !peer.clientUrls().isEmpty())) {
            return true;
        }
        // etcd 3.5.16 stores no client URLs, and no name for a member that was added after the bootstrap. A bootstrap
        // commits one entry per member, and any later entry needs a quorum.
        boolean storesAttributes =
                members.stream().anyMatch(member -> !member.clientUrls().isEmpty());
        boolean hadQuorum = store.consistentIndex().orElse(0) > members.size();
        return hadQuorum
                && peers.stream()
                        .anyMatch(peer -> !storesAttributes || !peer.name().isEmpty());
    }

    private static Optional<String> describeClientData(MvccStore store, Keys keys)
            throws IOException, CorruptionException {
        MvccStore.Info info = store.info();
        if (info.usedBytes() > MAX_LISTED_BYTES) {
            return Optional.of("database size " + FileSize.format(info.usedBytes()));
        }
        long keyCount = store.keys(OptionalLong.empty(), new byte[0]).keys().stream()
                .filter(key -> !new String(key.name(), StandardCharsets.UTF_8).startsWith(keys.prefix() + "/"))
                .count();
        if (keyCount > 0) {
            return Optional.of(keyCount + (keyCount == 1 ? " key" : " keys") + " at revision " + info.revision());
        }
        return info.users() + info.roles() > 0 ? Optional.of("users or roles") : Optional.empty();
    }
}
