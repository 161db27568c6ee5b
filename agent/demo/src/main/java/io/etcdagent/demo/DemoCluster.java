package io.etcdagent.demo;

import io.etcdagent.testkit.AgentProgram;
import io.etcdagent.testkit.AgentsSetup;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import io.etcdagent.testkit.Workload;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.TimeUnit;

/**
 * An etcd cluster whose agents run from the JVM image. It is never closed, because quickstart.sh kills all processes on
 * exit.
 */
record DemoCluster(Path image, TestAgents agents) {

    private static final int WRITERS = 4;

    /** Without a pause, the writers would take most of two CPUs from the agents and their client. */
    private static final Duration WRITE_INTERVAL = Duration.ofMillis(10);

    /** Starts the members and their agents, with production timeouts and with fsync enabled. */
    static DemoCluster start(Path image, int members) {
        AgentProgram agent =
                AgentProgram.fromExecutable(image.resolve("bin/etcd-agent"), Map.of("ETCD_AGENT_HEALTH_INTERVAL", "5"));
        return new DemoCluster(
                image,
                TestAgents.start(AgentsSetup.of(members)
                        .withProgram(agent)
                        .withEtcdSettings(Map.of(
                                "ETCD_HEARTBEAT_INTERVAL",
                                "100",
                                "ETCD_ELECTION_TIMEOUT",
                                "1000",
                                "ETCD_UNSAFE_NO_FSYNC",
                                "false"))));
    }

    /**
     * Starts writers whose keys are named like the Kubernetes events of the pods of a StatefulSet.
     *
     * @param statefulSet its namespace and name, such as {@code default/web}; must differ for each workload
     */
    Workload startWorkload(String statefulSet) {
        List<URI> endpoints = agents.all().stream().map(TestAgent::endpoint).toList();
        return Workload.start(
                endpoints,
                WRITERS,
                Optional.empty(),
                WRITE_INTERVAL,
                writer -> "/registry/events/" + statefulSet + "-" + writer + ".");
    }

    /**
     * Runs etcd-agentctl for an agent, and shows the command and its output.
     *
     * @return the exit status, or empty if the command did not end within three minutes per member
     */
    OptionalInt runCtl(TestAgent agent, String... args) throws IOException, InterruptedException {
        System.out.println("\n" + agent.name() + "$ etcd-agentctl " + String.join(" ", args));
        List<String> command = new ArrayList<>(List.of(
                image.resolve("bin/etcd-agentctl").toString(),
                "--socket",
                agent.socket().toString()));
        command.addAll(List.of(args));
        Process process = new ProcessBuilder(command).inheritIO().start();
        return process.waitFor(3L * agents.all().size(), TimeUnit.MINUTES)
                ? OptionalInt.of(process.exitValue())
                : OptionalInt.empty();
    }
}
