package io.etcdagent.daemon.host.files;

import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.datadir.files.CurrentUser;
import io.etcdagent.datadir.files.PinnedPath;
import io.etcdagent.datadir.files.SafeFiles;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Replaces the database file of a stopped etcd with a rewritten one.
 *
 * <p>Another program may start etcd at any time. If its file is replaced after it has opened it, etcd writes to a deleted file,
 * and cannot start again. The rewriting tool therefore gets a hard link in a directory of its own, and replaces only that link.
 * The result is renamed into place while the start inhibitor keeps any etcd from opening the file.
 *
 * <p>Invariant: the data directory has a complete database at all times. Thread-safe, because the agent's shutdown starts etcd.
 */
public final class DatabaseSwap {

    private static final Logger log = LoggerFactory.getLogger(DatabaseSwap.class);

    /** The name of the staging directory, and the owner of the start inhibitor. */
    private static final String NAME = "defragmented-by-etcd-agent";

    /** Decides whether the result may be installed. No etcd can open the database from the call until the rename. */
    public interface Precondition {
        void require(Path current, Path result) throws IOException;
    }

    private final DataDirectory data;
    private final Path staging;
    private final Time.Mutex mutex;

    public DatabaseSwap(DataDirectory data, Time.Mutex mutex) {
        this.data = data;
        this.mutex = mutex;
        this.staging = data.path().resolve(NAME);
    }

    public Path database() {
        return MemberFiles.databaseFile(data.path());
    }

    /** Checks that a file which this process creates could take the database's place. Changes nothing. */
    public void checkPossible() throws IOException {
        data.checkReplaceable();
        Object owner = SafeFiles.readAttributes(database(), "unix:uid").get("uid");
        if (!Integer.valueOf(CurrentUser.effectiveUid()).equals(owner)) {
            throw new IOException(database() + " belongs to another user");
        }
        if (data.startBlockReason().isPresent()) {
            throw new IOException(data.inhibitorPath() + " keeps etcd from starting");
        }
    }

    /** Returns a data directory for the tool, which has only a link to the database. The caller must close the result. */
    public PinnedPath stage() throws IOException {
        mutex.run(() -> {
            discard();
            Path link = MemberFiles.databaseFile(staging);
            DataDirectory.createDirectory(AtomicFile.requireParent(link));
            SafeFiles.createLink(link, database());
        });
        return PinnedPath.ofPrivateDirectory(staging);
    }

    /** Installs the tool's result. The caller must then call {@link #discard}, also after a failure. */
    public void install(Precondition precondition) throws IOException {
        mutex.run(() -> {
            Path current = database();
            Path result = MemberFiles.databaseFile(staging);
            if (Files.isSameFile(current, result)) {
                throw new IOException("the tool has written no new file");
            }
            try (FileChannel channel = MemberFiles.open(result)) {
                channel.force(true);
            }
            checkPossible();
            data.blockStart(NAME, "The agent is replacing the database after a defragmentation.");
            precondition.require(current, result);
            DataDirectory.rename(result, current);
        });
    }

    /**
     * Lets etcd start, and deletes what is staged. Also cleans up after a crash. Does nothing if there is no swap. A failure is only
     * logged: if the start inhibitor remains, the preflight says so.
     */
    public void discard() {
        try {
            mutex.run(() -> {
                try {
                    // This comes first, because it frees a disk that the tool has filled.
                    DataDirectory.deleteDurably(staging);
                } finally {
                    data.unblockStartOf(NAME);
                }
            });
        } catch (IOException e) {
            log.warn("Cannot clean up after a defragmentation: {}", FileErrors.describe(e));
        }
    }
}
