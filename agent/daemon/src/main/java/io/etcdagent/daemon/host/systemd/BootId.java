package io.etcdagent.daemon.host.systemd;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/** Reads the ID of the current boot. */
public final class BootId {

    private static final Path FILE = Path.of("/proc/sys/kernel/random/boot_id");

    private BootId() {}

    /** Returns the kernel's boot ID, which changes with every boot (random(4)). */
    public static String read() throws IOException {
        return Files.readString(FILE).strip();
    }
}
