package io.etcdagent.daemon.cluster;

import io.etcdagent.daemon.coordination.CoordinationException;
import io.etcdagent.daemon.coordination.VersionedJson;
import io.etcdagent.daemon.storage.AtomicFile;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Optional;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A file in which this agent remembers something. No such file is important enough to keep the agent from starting, so
 * one that it cannot understand is moved aside and counts as missing.
 *
 * @param <T> the content; a public record, because its fields are inspected one by one
 */
final class StateFile<T extends Record> {

    private static final Logger log = LoggerFactory.getLogger(StateFile.class);

    private final AtomicFile file;
    private final Class<T> type;
    private final String description;

    /**
     * The last failure that was logged. Callers try again every few seconds, and the journal may be on the same disk.
     */
    private String lastFailure = "";

    /** @param description the content as it is called in a message: {@code a member list} */
    StateFile(Path path, Class<T> type, String description) {
        this.file = new AtomicFile(path);
        this.type = type;
        this.description = description;
    }

    Path path() {
        return file.path();
    }

    /**
     * The content; empty if there is no file, or if this agent cannot read it.
     *
     * @param parser may throw any {@link RuntimeException} if the content is not from this agent
     */
    <R> Optional<R> read(Function<T, R> parser) {
        try {
            Optional<String> text = file.read();
            return text.isEmpty()
                    ? Optional.empty()
                    : Optional.of(parser.apply(VersionedJson.read(text.get(), type, "it")));
        } catch (IOException | CoordinationException | RuntimeException e) {
            // For text that is not ours, URIs, numbers and dates each throw a different exception.
            log.warn("{} is not {} that this agent can read: {}", path(), description, e.toString());
            moveAside("unreadable");
            return Optional.empty();
        }
    }

    /**
     * Replaces the content. A failure is only logged, because a full or read-only disk must not keep anybody from
     * seeing the cluster's state.
     *
     * @param consequence what this agent may do after a restart because the content is missing
     * @return whether the content was written
     */
    boolean write(T content, String consequence) {
        try {
            file.write(VersionedJson.write(content));
            lastFailure = "";
            return true;
        } catch (IOException e) {
            if (!e.toString().equals(lastFailure)) {
                lastFailure = e.toString();
                log.warn(
                        "{} could not be written; after a restart this agent {} (check df and the directory's owner):"
                                + " {}",
                        path(),
                        consequence,
                        lastFailure);
            }
            return false;
        }
    }

    /** Renames the file, so that the next write creates a new one. */
    void moveAside(String suffix) {
        try {
            log.warn("{} is now {}", path(), file.moveAside(suffix));
        } catch (IOException e) {
            log.warn("{} cannot be moved aside: {}", path(), e.toString());
        }
    }
}
