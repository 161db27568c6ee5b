package io.etcdagent.daemon.restore;

import io.etcdagent.daemon.host.files.FileErrors;
import io.etcdagent.daemon.host.files.WriteBehind;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.gates.RequestRefusedException;
import io.etcdagent.daemon.operation.gates.RequestRefusedException.Reason;
import io.etcdagent.daemon.recover.MemberData;
import io.etcdagent.datadir.files.SafeFiles;
import io.etcdagent.protocol.Durations;
import io.etcdagent.protocol.FileSize;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationRequest;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.FileStore;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The copies of the files that callers restore, each under the ID of its request. The caller sends the content, so the
 * agent never opens a path that a caller names. Thread-safe.
 *
 * <p>Invariant: a copy exists only while this process has a {@link Hold} on it, for the caller's connection or for an
 * operation. What a crash has left is deleted at the next start.
 */
public final class Uploads {

    /** The limit for receiving a file, and for keeping it for a caller. It allows for 8 GiB at 0.5 MiB/s. */
    public static final Duration TIMEOUT = Duration.ofHours(6);

    private static final Logger log = LoggerFactory.getLogger(Uploads.class);

    private static final String PREFIX = "copy-for-restore-";
    private static final int BUFFER_BYTES = 64 * 1024;

    /** Keeps a copy from being deleted. Must be released exactly once. */
    @FunctionalInterface
    public interface Hold {
        void release();
    }

    private final Path directory;
    private final Time time;

    /** The number of holds on each copy. */
    private final Map<Path, Integer> holds = new ConcurrentHashMap<>();

    /** Creates an instance without accessing the disk. */
    public Uploads(Path stateDirectory, Time time) {
        this.directory = stateDirectory;
        this.time = time;
    }

    /**
     * Writes a copy that only the agent's user can read. Its content is checked by the restore, like that of a backup.
     *
     * @param requestId must be valid as part of a file name
     * @param content is not read if there is no room for it
     */
    public Hold receive(String requestId, long bytes, InputStream content) throws RequestRefusedException {
        Path file = fileOf(requestId);
        if (holds.putIfAbsent(file, 1) != null) {
            throw new RequestRefusedException(Reason.CONFLICT, refusal("This request already has a file."));
        }
        boolean complete = false;
        try {
            write(file, bytes, content);
            complete = true;
            return () -> release(file);
        } catch (IOException e) {
            log.info("Cannot receive {}: {}", file, e.toString());
            throw new RequestRefusedException(
                    Reason.CONFLICT, refusal("Cannot write the copy: " + FileErrors.describe(e) + "."));
        } finally {
            if (!complete) {
                release(file);
            }
        }
    }

    private void write(Path file, long bytes, InputStream content) throws IOException, RequestRefusedException {
        FileStore disk = Files.getFileStore(directory);
        requireSpace(disk.getUsableSpace(), bytes);
        Deadline deadline = time.after(TIMEOUT);
        try (FileChannel channel = SafeFiles.createPrivateFile(file)) {
            WriteBehind output = new WriteBehind(channel, () -> channel.force(false), time);
            byte[] buffer = new byte[BUFFER_BYTES];
            long written = 0;
            while (written < bytes) {
                int count = content.readNBytes(buffer, 0, (int) Math.min(buffer.length, bytes - written));
                if (count == 0) {
                    throw new EOFException("the file has ended early");
                }
                if (deadline.isExpired()) {
                    throw new IOException("it has taken more than " + Durations.format(TIMEOUT));
                }
                // Something else may be filling the disk too.
                long freeBytes = disk.getUsableSpace();
                if (freeBytes < MemberData.MARGIN_BYTES) {
                    throw noSpace(freeBytes + written, bytes);
                }
                output.write(ByteBuffer.wrap(buffer, 0, count));
                written += count;
            }
            output.finish();
        }
    }

    /** Leaves a margin, because etcd may share the disk, and exits when it is full. */
    private void requireSpace(long freeBytes, long bytes) throws RequestRefusedException {
        if (freeBytes - MemberData.MARGIN_BYTES < bytes) {
            throw noSpace(freeBytes, bytes);
        }
    }

    private RequestRefusedException noSpace(long freeBytes, long bytes) {
        return new RequestRefusedException(
                Reason.CONFLICT,
                refusal("The copy needs " + FileSize.format(bytes) + " and must leave "
                                + FileSize.format(MemberData.MARGIN_BYTES) + " free, but " + directory + " has only "
                                + FileSize.format(freeBytes) + ".")
                        .withNext(NextStep.manual("Free up space there, or name another host first in --host")));
    }

    private static Notice refusal(String cause) {
        return Notice.of("The file was not copied. Nothing was changed.").withDetail(cause);
    }

    /** Returns the name of the request's backup, or the path of its uploaded copy. Empty for a rebuild. */
    Optional<String> locateBackup(OperationRequest request) {
        return locate(request).map(Path::toString).or(() -> Optional.ofNullable(request.backup()));
    }

    /** Returns an unused path. If the caller does not get to delete the file, the next start of the agent does. */
    Path newTemporaryFile() {
        return fileOf(time.randomUuid().toString());
    }

    /** Returns where the copy for a request is, if it has one. Returns empty unless the request names a file. */
    private Optional<Path> locate(OperationRequest request) {
        return request.restoresFile() ? Optional.of(fileOf(String.valueOf(request.requestId()))) : Optional.empty();
    }

    /** Keeps the copy for a request, if there is one, so that its operation goes on without the caller. */
    Hold hold(OperationRequest request) {
        Path file = locate(request).orElse(null);
        if (file == null || holds.computeIfPresent(file, (key, count) -> count + 1) == null) {
            return () -> {};
        }
        return () -> release(file);
    }

    static boolean isCopy(Path file) {
        return String.valueOf(file.getFileName()).startsWith(PREFIX);
    }

    private Path fileOf(String requestId) {
        return directory.resolve(PREFIX + requestId);
    }

    private void release(Path file) {
        if (holds.computeIfPresent(file, (key, count) -> count == 1 ? null : count - 1) == null) {
            delete(file);
        }
    }

    /** Deletes all copies. Called when the agent starts or stops. */
    public void deleteAll() {
        try {
            SafeFiles.list(directory).stream().filter(Uploads::isCopy).forEach(Uploads::delete);
        } catch (IOException e) {
            log.warn("Cannot look for copies of restored files: {}", FileErrors.describe(e));
        }
    }

    private static void delete(Path file) {
        try {
            SafeFiles.deleteIfExists(file);
        } catch (IOException e) {
            log.warn("Cannot delete {}: {}", file, FileErrors.describe(e));
        }
    }
}
