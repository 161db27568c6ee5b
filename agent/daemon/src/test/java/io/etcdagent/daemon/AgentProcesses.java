package io.etcdagent.daemon;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.util.concurrent.TimeUnit;

/** Runs the agent as a separate process, with all {@code ETCD*} variables removed from its environment. */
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
        assertTrue(agent.waitFor(60, TimeUnit.SECONDS), "the agent did not exit");
        return agent.exitValue();
    }
}
