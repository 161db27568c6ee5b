package io.etcdagent.ctl.multihost;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/**
 * Finds what a command has left running with {@code &}, such as a delayed reboot. Such a process has lost its parent, but
 * still has the command's environment and our session. A daemon has a session of its own (daemon(7)), and does not count.
 */
final class BackgroundJobs {

    private static final String VARIABLE = "MEMBER_RESTART_PID";

    /** The position of the session ID among the fields that follow the program's name in proc_pid_stat(5). */
    private static final int SESSION_FIELD = 3;

    private final long ownPid = ProcessHandle.current().pid();

    /** Marks a command, and with it all of its descendants. */
    BackgroundJobs(ProcessBuilder command) {
        command.environment().put(VARIABLE, Long.toString(ownPid));
    }

    /** Returns the IDs of the processes that still run. */
    List<Long> find() {
        return ProcessHandle.allProcesses()
                .map(ProcessHandle::pid)
                .filter(this::isJob)
                .toList();
    }

    private boolean isJob(long pid) {
        try {
            return readSession(pid).equals(readSession(ownPid))
                    && List.of(read(pid, "environ").split("\0")).contains(VARIABLE + "=" + ownPid);
        } catch (IOException e) {
            // The process has ended, or is another user's.
            return false;
        }
    }

    private static String readSession(long pid) throws IOException {
        String stat = read(pid, "stat");
        return stat.substring(stat.lastIndexOf(") ") + 2).split(" ", -1)[SESSION_FIELD];
    }

    private static String read(long pid, String file) throws IOException {
        return Files.readString(Path.of("/proc", Long.toString(pid), file), StandardCharsets.ISO_8859_1);
    }
}
