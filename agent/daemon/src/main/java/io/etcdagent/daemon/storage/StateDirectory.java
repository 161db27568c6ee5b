package io.etcdagent.daemon.storage;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import org.jspecify.annotations.Nullable;

/** The agent's state directory on this node. Only one agent at a time can use it. */
public final class StateDirectory implements AutoCloseable {

    private final Path path;
    private final FileChannel lockChannel;

    private StateDirectory(Path path, FileChannel lockChannel) {
        this.path = path;
        this.lockChannel = lockChannel;
    }

    /**
     * Creates the directory if needed, and locks it for this process. The kernel releases the lock when the process
     * ends, in whatever way.
     *
     * @throws IOException with a message for operators, also if another agent uses the directory
     */
    public static StateDirectory lock(Path path) throws IOException {
        Path directory = path.toAbsolutePath().normalize();
        try {
            Files.createDirectories(directory);
        } catch (IOException e) {
            throw new IOException("cannot make the state directory " + directory + ": " + e.getMessage(), e);
        }
        FileChannel channel =
                FileChannel.open(directory.resolve("agent.lock"), StandardOpenOption.CREATE, StandardOpenOption.WRITE);
        @Nullable FileLock lock;
        try {
            lock = channel.tryLock();
        } catch (OverlappingFileLockException e) {
            lock = null;
        }
        if (lock == null) {
            channel.close();
            throw new IOException("another etcd-agent is already running on " + directory);
        }
        return new StateDirectory(directory, channel);
    }

    public Path path() {
        return path;
    }

    public AtomicFile file(String name) {
        return new AtomicFile(path.resolve(name));
    }

    @Override
    public void close() throws IOException {
        lockChannel.close();
    }
}
