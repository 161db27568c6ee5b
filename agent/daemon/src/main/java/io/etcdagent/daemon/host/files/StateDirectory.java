package io.etcdagent.daemon.host.files;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import org.jspecify.annotations.Nullable;

/** The agent's state directory, which is locked for exclusive use. */
public final class StateDirectory implements AutoCloseable {

    private final Path path;
    private final FileChannel lockChannel;

    private StateDirectory(Path path, FileChannel lockChannel) {
        this.path = path;
        this.lockChannel = lockChannel;
    }

    /**
     * Creates the directory if necessary and locks it. The kernel releases the lock when the process exits or is
     * killed.
     *
     * @throws IOException if the directory cannot be created or another agent has locked it
     */
    public static StateDirectory lock(Path path) throws IOException {
        Path directory = path.toAbsolutePath().normalize();
        try {
            Files.createDirectories(directory);
        } catch (IOException e) {
            throw new IOException("cannot create the state directory " + directory + ": " + e.getMessage(), e);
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
            throw new IOException("another etcd-agent is already using " + directory);
        }
        return new StateDirectory(directory, channel);
    }

    public Path path() {
        return path;
    }

    @Override
    public void close() throws IOException {
        lockChannel.close();
    }
}
