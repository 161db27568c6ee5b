package io.etcdagent.simulation.host;

import io.etcdagent.simulation.filesystem.Content;
import io.etcdagent.simulation.filesystem.Inode;
import io.etcdagent.simulation.filesystem.MemoryFileSystem;
import io.etcdagent.simulation.filesystem.Volume;
import io.etcdagent.simulation.kernel.Scheduler;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/** The files of a host: a root volume with the agent's state, and a separate volume for etcd's data. */
public final class SimulatedDisk implements MemoryFileSystem.Listener {

    public static final String STATE_DIRECTORY = "/var/lib/etcd-agent";
    public static final String BACKUP_DIRECTORY = STATE_DIRECTORY + "/backups";
    static final String DATA_VOLUME = "/var/lib/etcd";
    public static final String DATA_DIRECTORY = DATA_VOLUME + "/default";
    static final String PROGRAM_DIRECTORY = "/usr/bin";
    static final String ETCD_PROGRAM = PROGRAM_DIRECTORY + "/etcd";
    static final String SETTINGS_FILE = "/etc/default/etcd";
    public static final String UNIT_FILE = "/etc/systemd/system/etcd.service";

    /** Long enough for etcd to be started between two renames in its data directory. */
    private static final Duration MAX_LATENCY = Duration.ofMillis(500);

    /** The files that an agent can change. */
    public enum Area {
        /** The agent's state directory, with its checkpoint and its backups. */
        STATE,
        /** etcd's data directory, with the start inhibitor and the staged data. */
        DATA
    }

    private final Scheduler scheduler;
    private final MemoryFileSystem fileSystem;
    private final Volume rootVolume;
    private final Volume dataVolume;

    private Area faultArea = Area.DATA;
    private int changesUntilFault;
    private Runnable fault = () -> {};
    private Runnable dataObserver = () -> {};

    SimulatedDisk(Scheduler scheduler) {
        this.scheduler = scheduler;
        fileSystem = new MemoryFileSystem(scheduler.newProcess("disk")::now, this);
        rootVolume = fileSystem.rootVolume();
        dataVolume = fileSystem.mount("/var/lib", "etcd");
        rootVolume.root().createDirectories(STATE_DIRECTORY);
        write("/proc/locks", Content.EMPTY);
        listDataVolume(true);
        List.of(PROGRAM_DIRECTORY + "/etcdutl", SETTINGS_FILE, UNIT_FILE).forEach(file -> write(file, Content.EMPTY));
    }

    /** Sets whether the data volume is in the mount table. Its files are not affected. */
    public void listDataVolume(boolean listed) {
        write(
                "/proc/self/mountinfo",
                Content.of(listed ? "30 1 0:1 / " + DATA_VOLUME + " rw - ext4 /dev/vdb rw\n" : ""));
    }

    /** Returns a path for the agent. Only simulated threads can access it. */
    public Path path(String path) {
        return fileSystem.getPath(path);
    }

    public Volume volume(Area area) {
        return area == Area.DATA ? dataVolume : rootVolume;
    }

    // The following methods never wait, so that scheduled events and invariants can call them.

    Inode root() {
        return rootVolume.root();
    }

    public Optional<Inode> find(String path) {
        return root().find(path);
    }

    /** Creates or replaces a file durably, even on a full volume. */
    public void write(String path, Content content) {
        int slash = path.lastIndexOf('/');
        Inode directory = root().createDirectories(path.substring(0, slash));
        directory.createFile(path.substring(slash + 1)).write(content).sync();
        directory.sync();
    }

    /** Deletes an entry of a directory durably, with everything below it. */
    public void delete(String directory, String name) {
        find(directory).ifPresent(inode -> {
            inode.delete(name);
            inode.sync();
        });
    }

    /** Discards a random subset of the unsynced changes. All processes of the host must be dead. */
    void cutPower() {
        rootVolume.cutPower(scheduler.random());
        dataVolume.cutPower(scheduler.random());
    }

    /**
     * Runs an action on the agent's thread, just before a later file change. Replaces any pending action.
     *
     * @param changes 1 for the next change, or 0 to cancel
     */
    public void runBeforeChange(Area area, int changes, Runnable action) {
        faultArea = area;
        changesUntilFault = changes;
        fault = action;
    }

    /** Sets an action that runs right before each change of the agent to the data directory, in the same step. */
    public void observeDataChanges(Runnable observer) {
        dataObserver = observer;
    }

    /** Unwinds the threads of a crashed process, so that their {@code finally} blocks cannot clean up. */
    @Override
    public void beforeAccess() {
        scheduler.currentTask();
    }

    /** Changes to the state directory do not yield, because the agent makes some of them while holding a monitor. */
    @Override
    public void beforeChange(String operation, Path path) {
        scheduler.currentTask();
        Area area = path.toString().startsWith(DATA_DIRECTORY) ? Area.DATA : Area.STATE;
        if (area == Area.DATA) {
            scheduler.sleep(scheduler.randomLogDuration(MAX_LATENCY), operation, path);
        }
        if (area == faultArea && changesUntilFault > 0 && --changesUntilFault == 0) {
            scheduler.record("fault before", operation, path);
            fault.run();
        }
        if (area == Area.DATA) {
            dataObserver.run();
        }
    }
}
