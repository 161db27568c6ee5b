package io.etcdagent.daemon.cluster.view;

import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.coordination.VersionedJson;
import io.etcdagent.daemon.host.files.AtomicFile;
import io.etcdagent.daemon.host.time.DedupLogger;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A JSON file of agent state. State files are not essential for startup, so an unreadable file is moved aside and
 * treated as missing.
 *
 * @param <T> the content type, which must be a public record because its fields are validated by reflection
 */
public final class StateFile<T extends Record> {

    private static final Logger log = LoggerFactory.getLogger(StateFile.class);

    private final AtomicFile file;
    private final StoredFormat format;
    private final Class<T> type;
    private final DedupLogger writeLog = new DedupLogger(log);

    public StateFile(Path path, StoredFormat format, Class<T> type) {
        this.file = new AtomicFile(path);
        this.format = format;
        this.type = type;
    }

    public Path path() {
        return file.path();
    }

    /**
     * Returns the parsed content, or empty if the file is missing or unreadable.
     *
     * @param parser may throw any {@link RuntimeException} on invalid content
     */
    public <R> Optional<R> read(Function<T, R> parser) {
        try {
            return peek(parser);
        } catch (IOException e) {
            log.warn("{}", e.getMessage());
            moveAside("unreadable");
            return Optional.empty();
        }
    }

    /**
     * Like {@link #read}, but for a caller that does not own the file, and must leave it in place.
     *
     * @throws IOException if the file is unreadable or invalid
     */
    public <R> Optional<R> peek(Function<T, R> parser) throws IOException {
        try {
            Optional<String> text = file.read();
            return text.isEmpty()
                    ? Optional.empty()
                    : Optional.of(parser.apply(VersionedJson.read(text.get(), format, type, "the file")));
        } catch (IOException | CoordinationException | RuntimeException e) {
            // Invalid URIs, numbers and dates each throw a different runtime exception.
            throw new IOException("Cannot read " + path() + ": " + e, e);
        }
    }

    /**
     * Replaces the content. Failures are only logged, so that health reporting keeps working on a full or read-only
     * disk.
     *
     * @param consequence a sentence for the log that describes the effect of a failed write
     * @return whether the write succeeded
     */
    public boolean write(T content, String consequence) {
        try {
            file.write(VersionedJson.write(format, content));
            writeLog.reset();
            return true;
        } catch (IOException e) {
            writeLog.warn(
                    "Cannot write {}: {}. {} Check the free space and the directory's owner.",
                    path(),
                    e.toString(),
                    consequence);
            return false;
        }
    }

    /** Deletes the file. A failure is only logged, like that of a write. */
    public void delete() {
        try {
            Files.deleteIfExists(path());
        } catch (IOException e) {
            log.warn("Cannot delete {}: {}", path(), e.toString());
        }
    }

    /** Renames the file, so that the next write creates a new one. */
    public void moveAside(String suffix) {
        try {
            log.warn("Moved {} to {}", path(), file.moveAside(suffix));
        } catch (IOException e) {
            log.warn("Cannot move {} aside: {}", path(), e.toString());
        }
    }
}
