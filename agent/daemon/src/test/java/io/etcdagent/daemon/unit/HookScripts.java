package io.etcdagent.daemon.unit;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;

/** A directory with steps, and files with which a test and a step wait for each other. */
record HookScripts(Path directory) {

    static HookScripts create(Path parent) throws IOException {
        Path directory = Files.createDirectories(parent.resolve("between.d"));
        // Independent of the umask of the tests.
        Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwxr-xr-x"));
        return new HookScripts(directory);
    }

    /** @param script a shell script without its first line */
    Path add(String name, String script) throws IOException {
        Path file = directory.resolve(name);
        Files.writeString(file, "#!/bin/sh\n" + script + "\n");
        return chmod(file, "rwxr-xr-x");
    }

    Path chmod(Path file, String permissions) throws IOException {
        return Files.setPosixFilePermissions(file, PosixFilePermissions.fromString(permissions));
    }

    /** A file that a step creates, or that it waits for. */
    Path markerFile(String name) {
        return directory.resolveSibling(name);
    }

    /** A line of a script: waits for {@link #markerFile}. */
    String awaitMarkerCommand(String name) {
        return "while [ ! -e " + markerFile(name) + " ]; do sleep 0.02; done";
    }
}
