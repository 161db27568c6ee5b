package io.etcdagent.simulation.host;

import io.etcdagent.simulation.etcd.EtcdData;
import io.etcdagent.simulation.etcd.EtcdFiles;
import io.etcdagent.simulation.etcd.EtcdFiles.EtcdFile;
import io.etcdagent.simulation.filesystem.Inode;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.systemd.Command;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.time.Duration;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/** The command {@code etcdutl defrag --data-dir}: locks the database, copies it to a temporary file, and renames that over it. */
public final class SimulatedDefragmentTool {

    private static final String TEMPORARY_FILE = "db.tmp.1";
    private static final Duration MAX_START_TIME = Duration.ofSeconds(1);
    private static final Duration LOCK_RETRY_DELAY = Duration.ofSeconds(1);
    private static final Command.Result KILLED = new Command.Result(137, "", "");

    private final Scheduler scheduler;
    private final SimulatedDisk disk;
    private long bytesPerSecond = 20L << 20;

    /** Identifies the running process, and is null if there is none. */
    private @Nullable Object process;

    SimulatedDefragmentTool(Scheduler scheduler, SimulatedDisk disk) {
        this.scheduler = scheduler;
        this.disk = disk;
    }

    public void setSpeed(long newBytesPerSecond) {
        bytesPerSecond = newBytesPerSecond;
    }

    public boolean isRunning() {
        return process != null;
    }

    /** Kills the tool if it runs. That releases its lock, and leaves its temporary file behind. */
    public void kill() {
        process = null;
    }

    Command.Result run(String dataDirectory, Duration timeout) throws IOException {
        Object self = new Object();
        process = self;
        try {
            return defragment(dataDirectory + "/member/snap", () -> process == self, scheduler.deadlineAfter(timeout));
        } finally {
            if (process == self) {
                kill();
            }
        }
    }

    private Command.Result defragment(String path, BooleanSupplier alive, long deadline) throws IOException {
        if (!work(scheduler.randomLogDuration(MAX_START_TIME), alive, deadline)) {
            return KILLED;
        }
        Inode database = disk.find(path + "/db").orElse(null);
        if (database == null) {
            return failure("no such file or directory");
        }
        while (!database.tryLock(alive)) {
            if (!work(LOCK_RETRY_DELAY, alive, deadline)) {
                return KILLED;
            }
        }
        Inode directory = disk.find(path).orElse(null);
        if (directory == null) {
            return failure("no such file or directory");
        }
        EtcdData data = ((EtcdFile) database.content()).data();
        Inode copy = directory.createFile(TEMPORARY_FILE);
        if (!work(Duration.ofMillis(data.dbSizeInUse() * 1000 / bytesPerSecond), alive, deadline)) {
            return KILLED;
        }
        if (directory.volume().getUsableSpace() < data.dbSizeInUse()) {
            return failure("no space left on device");
        }
        if (disk.find(path + "/" + TEMPORARY_FILE).isEmpty()) {
            return failure("no such file or directory");
        }
        // The tool syncs the file, but not the directory.
        copy.write(new EtcdFile(EtcdFiles.Kind.DATABASE, data.defragmented())).sync();
        directory.rename(TEMPORARY_FILE, directory, "db");
        return work(scheduler.randomLogDuration(MAX_START_TIME), alive, deadline)
                ? new Command.Result(0, "", "")
                : KILLED;
    }

    /** Lets time pass, and returns false if the tool is killed meanwhile. */
    private boolean work(Duration duration, BooleanSupplier alive, long deadline) throws IOException {
        long nanos = Math.min(duration.toNanos(), Math.max(0, deadline - scheduler.nanos()));
        if (scheduler.waitUntil(() -> !alive.getAsBoolean(), Duration.ofNanos(nanos), "etcdutl defrag")) {
            return false;
        }
        if (Thread.currentThread().isInterrupted()) {
            throw new InterruptedIOException("etcdutl was interrupted");
        }
        if (scheduler.nanos() >= deadline) {
            throw new IOException("etcdutl has timed out");
        }
        return true;
    }

    private static Command.Result failure(String message) {
        return new Command.Result(1, "", "Error: Failed to defragment etcd data (" + message + ")\n");
    }
}
