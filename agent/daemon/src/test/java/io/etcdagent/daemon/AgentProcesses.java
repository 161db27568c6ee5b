package io.etcdagent.daemon;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.util.concurrent.TimeUnit;

/** The agent's program as a separate process, without any of etcd's settings in its environment. */
final class AgentProcesses {

    private AgentProcesses() {}

    static ProcessBuilder builder(Class<?> mainClass) {
        ProcessBuilder builder = new ProcessBuilder(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-XX:+UseSerialGC",
                "-XX:TieredStopAtLevel=1",
                "-cp",
                System.getProperty("java.class.path"),
                mainClass.getName());
        builder.environment().keySet().removeIf(variable -> variable.startsWith("ETCD"));
        return builder;
    }

    static int awaitExitStatus(Process agent) throws InterruptedException {
        assertTrue(agent.waitFor(60, TimeUnit.SECONDS), "the agent does not end");
        return agent.exitValue();
    }
}
