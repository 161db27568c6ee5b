package io.etcdagent.daemon.host.systemd;

import io.etcdagent.systemd.Systemctl;
import io.etcdagent.systemd.SystemdException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Identifies the current boot by the kernel's boot ID (random(4)), followed by the time at which systemd started. A
 * system container boots without a new kernel, and the agent's sandbox hides the ID that the container has been given.
 */
public final class BootId implements BootIdSource {

    private static final Logger log = LoggerFactory.getLogger(BootId.class);

    private static final Path FILE = Path.of("/proc/sys/kernel/random/boot_id");

    private final String suffix;

    private BootId(String suffix) {
        this.suffix = suffix;
    }

    /** Asks systemd once. If it does not answer, the ID is only the kernel's. */
    public static BootId read() {
        try {
            // Neither a daemon-reexec nor a change of the clock affects it.
            return new BootId(SEPARATOR + new Systemctl().showManager("UserspaceTimestampMonotonic"));
        } catch (SystemdException e) {
            log.info("Only the boot of a kernel will be recognized: {}", e.getMessage());
            return new BootId("");
        }
    }

    @Override
    public String id() throws IOException {
        return Files.readString(FILE).strip() + suffix;
    }
}
