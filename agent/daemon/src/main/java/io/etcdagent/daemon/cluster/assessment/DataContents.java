package io.etcdagent.daemon.cluster.assessment;

import io.etcdagent.daemon.cluster.coordination.Keys;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.datadir.CorruptionException;
import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.datadir.StoredMember;
import io.etcdagent.datadir.backend.MvccStore;
import io.etcdagent.datadir.wal.LockTable;
import io.etcdagent.datadir.wal.WalWrites;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * What the local data contains, as far as its files are readable.
 *
 * @param log the end of the WAL
 * @param busy whether the database is unknown because etcd kept writing to it. Unlike a corrupt one, it is in use
 */
public record DataContents(LocalData owner, Optional<Database> database, Optional<WalWrites> log, boolean busy) {

    public static final DataContents UNKNOWN = new DataContents(LocalData.UNKNOWN, Optional.empty(), Optional.empty());

    /** The largest database whose keys are listed, to limit memory. The agent's own keys never reach this size. */
    private static final long MAX_LISTED_BYTES = 64L << 20;

    /** How many WAL segments are read, to limit the time. The last segment may have no entries yet. */
    private static final int MAX_SEGMENTS = 2;

    /**
     * The contents of the database file.
     *
     * @param members includes learners, because etcd 3.5.16 does not record their promotion in this file
     * @param standalone whether no other listed member has ever joined
     * @param unused whether it is standalone, and has no users, roles or keys except the agent's own
     */
    public record Database(long revision, long index, Set<MemberId> members, boolean standalone, boolean unused) {}

    public DataContents(LocalData owner, Optional<Database> database, Optional<WalWrites> log) {
        this(owner, database, log, false);
    }

    /** Reads the files. Works while etcd is running. */
    static DataContents read(Path dataDirectory, Path walDirectory, Keys keys) {
        LocalData owner = LocalData.read(walDirectory);
        Optional<WalWrites> log = readLog(walDirectory);
        boolean noWrites = owner.isAbsent()
                || log.filter(wal -> wal.count(0, wal.lastIndex()) == 0).isPresent();
        try {
            // etcd replaces a lost database file with an empty one, which says nothing about the writes in the log.
            Optional<Database> database = Optional.of(
                            readDatabase(MemberFiles.databaseFile(dataDirectory), owner, keys))
                    .filter(file -> noWrites || !file.members().isEmpty());
            return new DataContents(owner, database, log);
        } catch (IOException | CorruptionException | IllegalArgumentException e) {
            return new DataContents(owner, Optional.empty(), log, e instanceof MvccStore.FileChangedException);
        }
    }

    /**
     * Returns whether the files are missing, or provably hold no more than etcd writes before its first election. Works
     * while etcd is running, and reads only the beginning of any other WAL.
     */
    public static boolean isBlank(Path dataDirectory, Path walDirectory) {
        if (!LocalData.endsBeforeFirstElection(walDirectory)) {
            return false;
        }
        try {
            // After the loss of its WAL, etcd bootstraps a new one beside the old database.
            MvccStore.Info info = MvccStore.read(MemberFiles.databaseFile(dataDirectory), MvccStore::info)
                    .value();
            return info.revision() <= 1 && info.users() + info.roles() == 0;
        } catch (NoSuchFileException e) {
            return true;
        } catch (IOException | CorruptionException | IllegalArgumentException e) {
            return false;
        }
    }

    public boolean isStandalone() {
        return !owner.isAbsent() && database.filter(Database::standalone).isPresent();
    }

    long commitIndex() {
        return Math.max(
                database.map(Database::index).orElse(0L),
                log.map(WalWrites::commitIndex).orElse(0L));
    }

    private static Optional<WalWrites> readLog(Path directory) {
        try {
            return Optional.of(WalWrites.read(directory, LockTable.system(), MAX_SEGMENTS));
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    private static Database readDatabase(Path file, LocalData owner, Keys keys)
            throws IOException, CorruptionException {
        Database database;
        try {
            database = MvccStore.read(file, store -> describe(store, owner)).value();
        } catch (NoSuchFileException e) {
            return new Database(0, 0, Set.of(), true, true);
        }
        return database.standalone() && isUnused(file, keys)
                ? new Database(database.revision(), database.index(), database.members(), true, true)
                : database;
    }

    /** Reads only what takes no scan, so that it fits between two commits of a running etcd. */
    private static Database describe(MvccStore store, LocalData owner) throws IOException, CorruptionException {
        MvccStore.Info info = store.info();
        long index = info.consistentIndex().orElse(0);
        Set<MemberId> members = store.members().members().stream()
                .map(member -> MemberId.parse(member.id()))
                .collect(Collectors.toSet());
        boolean standalone = (index == 0 && owner.isAbsent()) || !hasPeers(store, owner);
        return new Database(info.revision(), index, members, standalone, false);
    }

    /** Returns false unless it is proven. The scan of the keys fails if clients keep writing. */
    private static boolean isUnused(Path file, Keys keys) {
        try {
            return MvccStore.read(file, store -> hasOnlyAgentKeys(store, keys)).value();
        } catch (IOException | CorruptionException | IllegalArgumentException e) {
            return false;
        }
    }

    private static boolean hasOnlyAgentKeys(MvccStore store, Keys keys) throws IOException, CorruptionException {
        MvccStore.Info info = store.info();
        return info.usedBytes() <= MAX_LISTED_BYTES
                && info.users() + info.roles() == 0
                && store.keys(OptionalLong.empty(), new byte[0]).keys().stream()
                        .allMatch(
                                key -> new String(key.name(), StandardCharsets.UTF_8).startsWith(keys.prefix() + "/"));
    }

    /** Returns whether another member has actually joined. Being listed in initial-cluster is not sufficient. */
    private static boolean hasPeers(MvccStore store, LocalData owner) throws IOException, CorruptionException {
        List<StoredMember> members = store.members().members();
        List<StoredMember> peers = members.stream()
                .filter(member -> !owner.belongsTo(MemberId.parse(member.id())))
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
}
