package io.etcdagent.simulation.etcd;

import java.util.Optional;
import java.util.function.BooleanSupplier;

/** The data directory of a simulated etcd process. */
public interface DataStore {

    /** Whether etcd can use the directory. */
    enum Condition {
        USABLE,
        /** The start inhibitor is in place. A running etcd is not affected. */
        BLOCKED,
        /** The disk is full. etcd cannot start, and a running etcd exits after a few more log entries. */
        FULL,
        /** The WAL is corrupt. A running etcd is not affected. */
        DAMAGED
    }

    Condition condition();

    /** Returns the free space of the volume in bytes. */
    default long freeBytes() {
        return Long.MAX_VALUE;
    }

    /**
     * Opens the database file, unless this process has done so already, and tries to lock it.
     *
     * @param running returns whether this process still runs
     * @return false if another process has the lock
     */
    default boolean tryLockDatabase(BooleanSupplier running) {
        return true;
    }

    /** Returns the data, or empty if the directory has no WAL. */
    Optional<EtcdData> read();

    /** Replaces the data durably, and creates the files if necessary. Called for every log entry. */
    void write(EtcdData data);

    /** Creates the database file, which etcd does before it determines whether it can bootstrap. */
    default void createEmptyDatabase() {}
}
