package io.etcdagent.testkit;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/**
 * The program that a test starts as an agent.
 *
 * @param mainClass a class on the tests' class path, or the absolute path of a program
 * @param environment variables in addition to the agent's settings; the agent refuses {@code ETCD_AGENT_} variables
 *     that it does not know
 * @param launcher a command that runs that of the agent; it must replace itself by the agent, which then has its pid
 */
public record AgentProgram(String mainClass, Map<String, String> environment, List<String> launcher) {

    /** The environment variable that names the directory of the etcd that a test agent runs as a child process. */
    public static final String ETCD_DIRECTORY_VARIABLE = "CHILD_ETCD_DIR";

    public AgentProgram(String mainClass, Map<String, String> environment) {
        this(mainClass, environment, List.of());
    }

    /** Returns the agent that runs etcd as a child process. Requires the daemon's test jar on the class path. */
    public static AgentProgram defaults() {
        return new AgentProgram("io.etcdagent.daemon.ChildProcessMain", Map.of());
    }

    /** A program on disk, as an operator has it. It survives the end of our terminal, and Ctrl-C does not reach it. */
    public static AgentProgram ofExecutable(Path program, Map<String, String> environment) {
        return new AgentProgram(program.toAbsolutePath().toString(), environment, List.of("setsid"));
    }

    /** The whole command. The options are used only if the program runs in a JVM of the tests. */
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
