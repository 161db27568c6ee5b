package io.etcdagent.daemon.host.systemd;

import io.etcdagent.daemon.host.systemd.DetachedProcesses.ProcessRef;
import io.etcdagent.testkit.Await;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * A shell script that stands in for etcd in tests of {@link ChildProcessUnit}. Runs until it receives a signal.
 */
final class FakeEtcdProgram {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    private static final String SCRIPT = """
            #!/bin/sh
            if [ "$ETCD_NAME" = invalid ]; then
              echo "invalid name" >&2
              exit 1
            elif [ "$ETCD_NAME" = slow ]; then
              trap 'sleep 0.5; exit 0' TERM
              echo "process $$ started"
              while :; do sleep 0.05; done
            fi
            [ -p never ] || mkfifo never
            echo "process $$ started"
            read -r unused <never
            """;

    private final Path directory;
    private final Map<String, String> environment = new TreeMap<>(Map.of("ETCD_NAME", "one"));

    FakeEtcdProgram(Path directory) throws IOException {
        this.directory = directory;
        Files.writeString(binary(), SCRIPT);
        Files.setPosixFilePermissions(binary(), PosixFilePermissions.fromString("rwxr-xr-x"));
    }

    void setVariable(String name, String value) {
        environment.put(name, value);
    }

    Map<String, String> environment() {
        return environment;
    }

    private Path binary() {
        return directory.resolve("etcd");
    }

    /** Returns a new unit instance, as a restarted agent would create. */
    ChildProcessUnit unit() throws UnitException {
        return new ChildProcessUnit(binary(), environment, directory, logFile());
    }

    /** Waits until the program has started. Until then, the marker in its environment may be unreadable. */
    void awaitRunning() {
        Await.until(
                "the program starts",
                TIMEOUT,
                () -> log().contains("process " + unit().state().mainPid() + " started\n"));
    }

    List<ProcessRef> processes() throws IOException {
        return new DetachedProcesses("etcd", "AGENT_UNIT_STATE_DIR", directory.toRealPath()).findRunning();
    }

    Path logFile() {
        return directory.resolve("etcd.log");
    }

    String log() {
        try {
            return Files.readString(logFile());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
