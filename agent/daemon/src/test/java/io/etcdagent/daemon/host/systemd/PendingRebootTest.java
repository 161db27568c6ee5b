package io.etcdagent.daemon.host.systemd;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class PendingRebootTest {

    @TempDir
    Path directory;

    @Test
    void isRequired_followsKernelsNeedrestartAndMarkerFile() throws Exception {
        PendingReboot reboot = new PendingReboot(directory);
        Path stat = Files.createDirectory(directory.resolve("proc")).resolve("stat");
        Files.writeString(stat, "cpu 1 2 3\nbtime 1700000000\n");
        assertFalse(reboot.isRequired());

        Path boot = Files.createDirectory(directory.resolve("boot"));
        Files.createSymbolicLink(boot.resolve("vmlinuz.old"), Path.of("vmlinuz-6.1.0-27-amd64"));
        assertFalse(reboot.isRequired());
        Files.writeString(boot.resolve("vmlinuz-6.1.0-28-amd64"), "");
        assertTrue(reboot.isRequired());
        Files.writeString(stat, "btime 99999999999\n");
        assertFalse(reboot.isRequired());

        stubNeedrestart("echo NEEDRESTART-KSTA: 1");
        assertFalse(reboot.isRequired());
        stubNeedrestart("echo NEEDRESTART-KSTA: 3");
        assertTrue(reboot.isRequired());
        stubNeedrestart("exit 1");
        assertThrows(UnitException.class, reboot::isRequired);

        Files.createFile(Files.createDirectory(directory.resolve("run")).resolve("reboot-required"));
        assertTrue(reboot.isRequired());
    }

    /** Installs a stub, because the real needrestart would inspect the kernel of the test machine. */
    private void stubNeedrestart(String script) throws Exception {
        Path program = Files.createDirectories(directory.resolve("usr/sbin")).resolve("needrestart");
        Files.writeString(program, "#!/bin/sh\n" + script + "\n");
        assertTrue(program.toFile().setExecutable(true));
    }
}
