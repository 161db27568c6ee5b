package io.etcdagent.daemon.host.systemd;

import io.etcdagent.systemd.Command;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.time.Instant;
import java.util.List;

/**
 * Detects whether the host needs a reboot.
 *
 * @param root the file system root
 */
public record PendingReboot(Path root) implements RebootCheck {

    @Override
    public boolean isRequired() throws UnitException {
        try {
            return Files.exists(root.resolve("run/reboot-required")) || hasNewKernel() || isKernelOutdated();
        } catch (IOException e) {
            throw new UnitException("cannot determine whether a reboot is required: " + e, e);
        }
    }

    /**
     * Returns whether a kernel was installed since boot. Compares times rather than names, because an updated kernel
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
                    // The target is either checked separately or has been removed.
                    continue;
                }
                // Use ctime: the mtime of a packaged file is the build time of the package.
                FileTime installTime = (FileTime) Files.getAttribute(kernel, "unix:ctime");
                if (installTime.toInstant().isAfter(bootTime)) {
                    return true;
                }
            }
        }
        return false;
    }

    /**
     * Returns whether needrestart(1) is installed and reports a newer kernel. {@code -k} is required: without it,
     * needrestart checks only processes when not run as root.
     */
    private boolean isKernelOutdated() throws IOException {
        Path needrestart = root.resolve("usr/sbin/needrestart");
        if (Files.notExists(needrestart)) {
            return false;
        }
        Command command = new Command(List.of(needrestart.toString(), "-b", "-k"), Duration.ofSeconds(10));
        Command.Result result = command.run();
        if (!result.succeeded()) {
            throw new IOException(command + " exited with status " + result.exitStatus());
        }
        // In needrestart's batch output, kernel status 2 means an ABI-compatible upgrade is pending, and 3 a version
        // upgrade.
        return result.stdout().lines().anyMatch(line -> line.matches("NEEDRESTART-KSTA: [23]"));
    }

    /** Returns the boot time as wall-clock time, so that it can be compared with file timestamps (proc_stat(5)). */
    private Instant bootTime() throws IOException {
        return Files.readAllLines(root.resolve("proc/stat")).stream()
                .filter(line -> line.startsWith("btime "))
                .map(line -> Instant.ofEpochSecond(Long.parseLong(line.substring(6))))
                .findFirst()
                .orElseThrow(() -> new IOException("no btime in /proc/stat"));
    }
}
