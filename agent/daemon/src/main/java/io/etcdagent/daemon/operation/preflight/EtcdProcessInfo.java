package io.etcdagent.daemon.operation.preflight;

import io.etcdagent.daemon.host.time.Time;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;

/**
 * The main process of etcd's unit, according to proc(5).
 *
 * @param startedAt the start time on the current wall clock, at most a few clock ticks late
 * @param executable a link that opens the running binary, even after the file has been replaced or deleted
 */
public record EtcdProcessInfo(Instant startedAt, Path executable) {

    /** The resolution of the times in procfs (USER_HZ). */
    private static final Duration CLOCK_TICK = Duration.ofMillis(10);

    /** The position of {@code starttime} among the fields of {@code /proc/PID/stat} that follow the command name. */
    private static final int START_TIME_INDEX = 19;

    /** Reads the information about a process. */
    public interface Reader {
        EtcdProcessInfo read(long pid) throws IOException;
    }

    /**
     * Reads the information from procfs. The start times from {@link ProcessHandle} and systemctl can be off by up to a
     * second, and configuration management often writes a file and starts etcd within that time.
     *
     * @throws IOException if the process has exited or is not visible
     */
    public static EtcdProcessInfo read(long pid, Time time) throws IOException {
        Path process = Path.of("/proc", Long.toString(pid));
        String stat = Files.readString(process.resolve("stat"), StandardCharsets.ISO_8859_1);
        long startTicks =
                Long.parseLong(stat.substring(stat.lastIndexOf(')') + 2).split(" ", -1)[START_TIME_INDEX]);
        String uptimeSeconds = Files.readString(Path.of("/proc/uptime")).split(" ", -1)[0];
        // Both values are truncated to a tick.
        Duration age = Duration.ofMillis(Math.round(Double.parseDouble(uptimeSeconds) * 1000))
                .minus(CLOCK_TICK.multipliedBy(startTicks + 1));
        return new EtcdProcessInfo(time.now().minus(age), process.resolve("exe"));
    }

    /** Returns the path from which the binary was loaded. */
    Path executablePath() throws IOException {
        return executable.resolveSibling(
                Files.readSymbolicLink(executable).toString().replaceFirst(" \\(deleted\\)$", ""));
    }
}
