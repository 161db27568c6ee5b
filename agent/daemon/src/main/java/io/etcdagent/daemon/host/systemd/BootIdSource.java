package io.etcdagent.daemon.host.systemd;

import java.io.IOException;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** Supplies the ID of the current boot. */
public interface BootIdSource {
    /** Separates the kernel's part of an ID from that of systemd, which is missing if systemd has not answered. */
    String SEPARATOR = "+";

    String id() throws IOException;

    /** Returns the ID, or empty if it cannot be read. */
    default Optional<String> find() {
        try {
            return Optional.of(id());
        } catch (IOException ignored) {
            return Optional.empty();
        }
    }

    /** Returns whether the host has booted again since the given boot. Returns false if either ID is unknown. */
    default boolean hasRebootedSince(@Nullable String earlierId) {
        return earlierId != null
                && find().filter(id -> !isSameBoot(id, earlierId)).isPresent();
    }

    private static boolean isSameBoot(String first, String second) {
        return first.equals(second) || first.startsWith(second + SEPARATOR) || second.startsWith(first + SEPARATOR);
    }
}
