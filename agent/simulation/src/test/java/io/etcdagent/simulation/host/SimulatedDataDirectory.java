package io.etcdagent.simulation.host;

import io.etcdagent.simulation.etcd.DataStore;
import io.etcdagent.simulation.etcd.EtcdData;
import io.etcdagent.simulation.etcd.EtcdFiles;
import io.etcdagent.simulation.etcd.EtcdFiles.EtcdFile;
import io.etcdagent.simulation.etcd.EtcdFiles.Kind;
import io.etcdagent.simulation.filesystem.Content;
import io.etcdagent.simulation.filesystem.Inode;
import java.util.Optional;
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

    SimulatedDataDirectory(SimulatedDisk disk, String directory) {
        this.disk = disk;
        this.directory = directory;
        this.walFile = directory + "/member/wal/" + EtcdFiles.LAST_SEGMENT;
        this.databaseFile = directory + "/member/snap/db";
    }

    /** Must be called before each start of etcd. */
    void closeFiles() {
        openFiles = null;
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
        return dataIn(walFile);
    }

    private Optional<EtcdData> dataIn(String path) {
        return disk.find(path).map(Inode::content).orElse(Content.EMPTY) instanceof EtcdFile file
                ? Optional.of(file.data())
                : Optional.empty();
    }

    @Override
    public void write(EtcdData data) {
        if (openFiles == null) {
            writeDatabase(data);
            disk.write(directory + "/member/wal/" + EtcdFiles.FIRST_SEGMENT, new EtcdFile(Kind.WAL_HEADER, data));
            disk.write(walFile, Content.EMPTY);
            openFiles = new OpenFiles(
                    disk.find(walFile).orElseThrow(), disk.find(databaseFile).orElseThrow());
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
