package io.etcdagent.daemon.unit;

import io.etcdagent.systemd.Command;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;

/**
 * Finds out whether this host needs a reboot.
 *
 * @param root the root of the file system
 */
record PendingReboot(Path root) {

    /** Why the host needs no reboot; empty if it needs one. */
    Optional<String> skipReason() throws UnitException {
        try {
            return Files.exists(root.resolve("run/reboot-required")) || hasNewKernel() || isKernelOutdated()
                    ? Optional.empty()
                    : Optional.of("this host needs no reboot: there is no /run/reboot-required, no kernel was installed"
                            + " in /boot since it booted, and needrestart, if installed, reports no newer kernel");
        } catch (IOException e) {
            throw new UnitException("it is not known whether this host needs a reboot: " + e, e);
        }
    }

    /**
     * Whether a kernel was installed since the host booted. The time counts and not the name, because an updated kernel
     * often has the same name as the running one.
     */
    private boolean hasNewKernel() throws IOException {
        Path boot = root.resolve("boot");
        if (Files.notExists(boot)) {
            return false;
        }
        Instant bootTime = bootTime();
        try (DirectoryStream<Path> kernels = Files.newDirectoryStream(boot, "vmlinu*")) {
            for (Path kernel : kernels) {
                if (Files.isSymbolicLink(kernel)) {
                    // It points to a kernel that is checked itself, or that was removed.
                    continue;
                }
                // The modification time would not do: for files from a package it is the time when the package was
                // built.
                FileTime installTime = (FileTime) Files.getAttribute(kernel, "unix:ctime");
                if (installTime.toInstant().isAfter(bootTime)) {
                    return true;
                }
            }
        }
        return false;
    }

    /**
     * Whether needrestart(1) is installed and reports a newer kernel than the running one. Without {@code -k} it would
     * check only processes, because the agent is not root.
     */
    private boolean isKernelOutdated() throws IOException {
        Path needrestart = root.resolve("usr/sbin/needrestart");
        if (Files.notExists(needrestart)) {
            return false;
        }
        Command command = new Command(List.of(needrestart.toString(), "-b", "-k"), Duration.ofSeconds(10));
        Command.Result result = command.run();
        if (!result.succeeded()) {
            throw new IOException(command + " ended with exit status " + result.exitStatus());
        }
        // README.batch.md of needrestart: 2 is an upgrade with the same version, 3 one with a newer version.
        return result.stdout().lines().anyMatch(line -> line.matches("NEEDRESTART-KSTA: [23]"));
    }

    /** The time of the last boot, by the same clock as the times of files (proc_stat(5)). */
    private Instant bootTime() throws IOException {
        return Files.readAllLines(root.resolve("proc/stat")).stream()
                .filter(line -> line.startsWith("btime "))
                .map(line -> Instant.ofEpochSecond(Long.parseLong(line.substring(6))))
                .findFirst()
                .orElseThrow(() -> new IOException("/proc/stat does not tell when it booted"));
    }
}
