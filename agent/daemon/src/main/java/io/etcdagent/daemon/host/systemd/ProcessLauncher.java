package io.etcdagent.daemon.host.systemd;

import io.etcdagent.daemon.host.files.PathLookup;
import io.etcdagent.systemd.Command;
import java.io.File;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * Runs etcd and its tools as child processes, provided that only root can modify or replace them. They inherit the
 * agent's access to the journal, which etcd's user does not have. Simulation tests override all public methods.
 */
public class ProcessLauncher {

    /** The remedy for a {@link #blocker}. After a chown, the previous owner could still write to an open file. */
    public static final String REMEDY =
            "Install a root-owned copy from a trusted source, with mode 0755, below directories that only root can write";

    /** Returns why the program must not be run, or empty if it may. */
    public Optional<String> blocker(Path program) {
        try {
            // A link is judged by its target, and by the directory in which it could be replaced.
            for (Path entry : PathLookup.entries(program)) {
                Optional<String> reason = HookDirectory.findOtherWriter(entry.toRealPath(), Set.of(0));
                if (reason.isPresent()) {
                    return Optional.of(program + " is not trusted, because " + reason.get());
                }
            }
            return Optional.empty();
        } catch (IOException e) {
            return Optional.of("the owner of " + program + " is unknown: " + e);
        }
    }

    private void requireTrusted(String program) throws IOException {
        // A bare name is a system tool in the service's PATH, on which root relies too.
        Optional<String> blocker = program.contains("/") ? blocker(Path.of(program)) : Optional.empty();
        if (blocker.isPresent()) {
            throw new IOException(blocker.get());
        }
    }

    /** Runs a command to completion, like {@link Command#run}. */
    public Command.Result run(Command command) throws IOException {
        requireTrusted(command.argv().get(0));
        return command.run();
    }

    /**
     * Starts a process without waiting for it.
     *
     * @param environment replaces the agent's environment
     * @param logFile receives standard output and standard error
     */
    public Process start(List<String> argv, Map<String, String> environment, Path directory, Path logFile)
            throws IOException {
        requireTrusted(argv.get(0));
        ProcessBuilder builder = new ProcessBuilder(argv)
                .directory(directory.toFile())
                .redirectInput(new File("/dev/null"))
                .redirectErrorStream(true)
                .redirectOutput(logFile.toFile());
        builder.environment().clear();
        builder.environment().putAll(environment);
        return builder.start();
    }
}
