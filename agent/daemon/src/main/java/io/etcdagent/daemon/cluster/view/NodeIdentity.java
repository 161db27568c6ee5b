package io.etcdagent.daemon.cluster.view;

import io.etcdagent.daemon.host.spelling.Spelling;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;

/**
 * Static information about this node.
 *
 * @param unitKind {@code systemd}, {@code none}, or {@code child-process} in tests
 */
public record NodeIdentity(String host, String agentVersion, String unitName, String unitKind, Spelling spelling) {

    /** Reads the host name from the kernel, because a DNS lookup can hang. */
    public static String readHostName() {
        return findHostName().orElse("localhost");
    }

    /** Returns whether the kernel has another host name by now. */
    public boolean isHostRenamed() {
        return findHostName().filter(name -> !name.equals(host)).isPresent();
    }

    private static Optional<String> findHostName() {
        try {
            return Optional.of(Files.readString(Path.of("/proc/sys/kernel/hostname"), StandardCharsets.UTF_8)
                    .strip());
        } catch (IOException e) {
            return Optional.empty();
        }
    }
}
