package io.etcdagent.testkit;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/**
 * The program that a test launches as an agent.
 *
 * @param mainClass a class on the test class path, or the absolute path of an executable
 * @param environment additional environment variables; the agent warns of unknown {@code ETCD_AGENT_} variables
 * @param launcher a wrapper command, which must exec the agent so that the PID stays the same
 */
public record AgentProgram(String mainClass, Map<String, String> environment, List<String> launcher) {

    /** The environment variable that specifies the directory for the etcd process that a test agent launches. */
    public static final String ETCD_DIRECTORY_VARIABLE = "CHILD_ETCD_DIR";

    public AgentProgram(String mainClass, Map<String, String> environment) {
        this(mainClass, environment, List.of());
    }

    /** Returns the agent that runs etcd as a child process. The class is in {@code agent/demo}. */
    public static AgentProgram defaults() {
        return new AgentProgram("io.etcdagent.daemon.ChildProcessMain", Map.of());
    }

    /**
     * Returns a program for an installed executable. The program runs in its own session, unaffected by Ctrl-C or a
     * closed terminal.
     */
    public static AgentProgram fromExecutable(Path program, Map<String, String> environment) {
        return new AgentProgram(program.toAbsolutePath().toString(), environment, List.of("setsid"));
    }

    /** Returns the command line. The JVM options are ignored for an executable. */
    List<String> command(List<String> jvmOptions) {
        List<String> command = new ArrayList<>(launcher);
        if (!mainClass.startsWith("/")) {
            command.addAll(List.of(
                    Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                    "-XX:+UseSerialGC",
                    "-XX:TieredStopAtLevel=1",
                    "-Xmx64m"));
            command.addAll(jvmOptions);
            command.addAll(List.of("-cp", System.getProperty("java.class.path")));
        }
        command.add(mainClass);
        return command;
    }
}
