package io.etcdagent.daemon.unit;

import io.etcdagent.daemon.unit.DetachedProcesses.ProcessRef;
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
 * A script that replaces etcd and runs until a signal ends it, for tests of {@link ChildProcessUnit}, which manages the
 * process but makes no calls to it.
 */
final class FakeEtcdProgram {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    private static final String SCRIPT = """
            #!/bin/sh
            if [ "$ETCD_NAME" = nonsense ]; then
              echo "nonsense is refused" >&2
              exit 1
            elif [ "$ETCD_NAME" = slow ]; then
              trap 'sleep 0.5; exit 0' TERM
              echo "process $$ runs"
              while :; do sleep 0.05; done
            fi
            [ -p never ] || mkfifo never
            echo "process $$ runs"
            read -r nothing <never
            """;

    private final Path directory;
    private final Map<String, String> environment = new TreeMap<>(Map.of("ETCD_NAME", "one"));

    FakeEtcdProgram(Path directory) throws IOException {
        this.directory = directory;
        Files.writeString(binary(), SCRIPT);
        Files.setPosixFilePermissions(binary(), PosixFilePermissions.fromString("rwxr-xr-x"));
    }

    void set(String name, String value) {
        environment.put(name, value);
    }

    Map<String, String> environment() {
        return environment;
    }

    private Path binary() {
        return directory.resolve("etcd");
    }

    /** The unit as a newly started agent sees it. */
    ChildProcessUnit unit() throws UnitException {
        return new ChildProcessUnit(binary(), environment, directory, logFile());
    }

    /**
     * Waits until the program runs. Before that its environment, by which it is found, may be unreadable for a moment.
     */
    void awaitRunning() {
        Await.until(
                "the program runs",
                TIMEOUT,
                () -> log().contains("process " + unit().state().mainPid() + " runs\n"));
    }

    List<ProcessRef> processes() throws IOException {
        return new DetachedProcesses("etcd", "RUN_BY_ETCD_AGENT_IN", directory.toRealPath()).findRunning();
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
