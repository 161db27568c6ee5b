package io.etcdagent.daemon.unit;

import io.etcdagent.systemd.Command;
import java.io.File;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/** Runs etcd and its tools as child processes. Simulation tests override both methods. */
public class ProcessLauncher {

    /** Runs a command to completion, like {@link Command#run}. */
    public Command.Result run(Command command) throws IOException {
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
