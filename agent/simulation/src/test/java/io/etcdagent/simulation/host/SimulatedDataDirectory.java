package io.etcdagent.simulation.host;

import io.etcdagent.protocol.NextStep.Condition;
import io.etcdagent.simulation.etcd.DataStore;
import io.etcdagent.simulation.etcd.EtcdData;
import io.etcdagent.simulation.etcd.EtcdFiles;
import io.etcdagent.simulation.etcd.EtcdFiles.EtcdFile;
import io.etcdagent.simulation.etcd.EtcdFiles.Kind;
import io.etcdagent.simulation.filesystem.Content;
import io.etcdagent.simulation.filesystem.Inode;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * A data directory on a simulated disk, as etcd sees it. etcd keeps its files open, so it continues to write to them
 * after they have been moved or deleted.
 */
final class SimulatedDataDirectory implements DataStore {

    private record OpenFiles(Inode wal, Inode database) {}

    private final SimulatedDisk disk;
    private final String directory;
    private final String walFile;
    private final String databaseFile;
    private @Nullable OpenFiles openFiles;

    /** The database file that etcd has found at its start. It may still be waiting for the lock. */
    private @Nullable Inode openDatabase;

    SimulatedDataDirectory(SimulatedDisk disk, String directory) {
        this.disk = disk;
        this.directory = directory;
        this.walFile = directory + "/member/wal/" + EtcdFiles.LAST_SEGMENT;
        this.databaseFile = directory + "/member/snap/db";
    }

    /** Must be called before each start of etcd. */
    void closeFiles() {
        openFiles = null;
        openDatabase = null;
    }

    @Override
    public boolean tryLockDatabase(BooleanSupplier running) {
        if (openDatabase == null) {
            openDatabase = disk.find(databaseFile).orElse(null);
        }
        return openDatabase == null || openDatabase.tryLock(running);
    }

    /** Returns whether the database file that etcd has opened last is no longer the one in the directory. */
    boolean isDatabaseReplaced() {
        return openDatabase != null && disk.find(databaseFile).orElse(null) != openDatabase;
    }

    /** Returns whether the agent's start inhibitor is in place. */
    boolean isBlocked() {
        return disk.find(directory + "/.touch").filter(Inode::isDirectory).isPresent();
    }

    @Override
    public Condition condition() {
        if (isBlocked()) {
            return Condition.BLOCKED;
        }
        if (disk.volume(SimulatedDisk.Area.DATA).isFull()) {
            return Condition.FULL;
        }
        boolean hasWal = disk.find(walFile).isPresent();
        return hasWal && (read().isEmpty() || dataIn(databaseFile).isEmpty()) ? Condition.DAMAGED : Condition.USABLE;
    }

    @Override
    public long freeBytes() {
        return disk.volume(SimulatedDisk.Area.DATA).getUsableSpace();
    }

    @Override
    public Optional<EtcdData> read() {
        // An offline defragmentation shrinks the database without writing to the WAL.
        long size = dataIn(databaseFile).map(EtcdData::dbSize).orElse(Long.MAX_VALUE);
        return dataIn(walFile).map(data -> size < data.dbSize() ? data.withDbSize(size) : data);
    }

    private Optional<EtcdData> dataIn(String path) {
        return disk.find(path).map(Inode::content).orElse(Content.EMPTY) instanceof EtcdFile file
                ? Optional.of(file.data())
                : Optional.empty();
    }

    @Override
    public void write(EtcdData data) {
        if (openFiles == null) {
            if (openDatabase == null) {
                writeDatabase(data);
                openDatabase = disk.find(databaseFile).orElseThrow();
            }
            disk.write(directory + "/member/wal/" + EtcdFiles.FIRST_SEGMENT, new EtcdFile(Kind.WAL_HEADER, data));
            disk.write(walFile, Content.EMPTY);
            openFiles = new OpenFiles(disk.find(walFile).orElseThrow(), openDatabase);
        }
        openFiles.wal().write(new EtcdFile(Kind.WAL_ENTRIES, data)).sync();
        openFiles.database().write(new EtcdFile(Kind.DATABASE, data)).sync();
    }

    /** Writes only the database file, which etcd and its restore tool create before the WAL. */
    void writeDatabase(EtcdData data) {
        disk.write(databaseFile, new EtcdFile(Kind.DATABASE, data));
    }

    @Override
    public void createEmptyDatabase() {
        if (disk.find(databaseFile).isEmpty()) {
            disk.write(databaseFile, Content.of(EtcdFiles.renderEmptyDatabase()));
        }
    }
}
