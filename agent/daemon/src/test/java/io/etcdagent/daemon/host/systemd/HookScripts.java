package io.etcdagent.daemon.host.systemd;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;

/** A directory of hook scripts, with marker files to synchronize a test and a hook. */
record HookScripts(Path directory) {

    static HookScripts create(Path parent) throws IOException {
        Path directory = Files.createDirectories(parent.resolve("backup.d"));
        // Do not depend on the umask.
        Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwxr-xr-x"));
        return new HookScripts(directory);
    }

    /** Writes an executable shell script; the shebang line is added automatically. */
    Path add(String name, String script) throws IOException {
        Path file = directory.resolve(name);
        Files.writeString(file, "#!/bin/sh\n" + script + "\n");
        return chmod(file, "rwxr-xr-x");
    }

    Path chmod(Path file, String permissions) throws IOException {
        return Files.setPosixFilePermissions(file, PosixFilePermissions.fromString(permissions));
    }

    /** Returns the path of a file that a hook creates or waits for. */
    Path markerFile(String name) {
        return directory.resolveSibling(name);
    }

    /** Returns a shell command that blocks until the {@link #markerFile} exists. */
    String awaitMarkerCommand(String name) {
        return "while [ ! -e " + markerFile(name) + " ]; do sleep 0.02; done";
    }
}
