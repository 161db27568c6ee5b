package io.etcdagent.testkit;

import java.util.Map;
import java.util.Optional;

/**
 * The configuration of a {@link TestAgents} cluster.
 *
 * @param size the number of agents, each with its own member
 * @param links whether all connections from agents to members go through a {@link Link}
 * @param program the default agent program
 * @param etcdSettings additional environment variables for etcd
 * @param remoteCa the CA for the server and client certificates; setting it enables the remote listeners
 * @param embedded if present, runs the agents in the test JVM instead of launching {@code program}
 */
public record AgentsSetup(
        int size,
        boolean links,
        AgentProgram program,
        Map<String, String> etcdSettings,
        Optional<TestCertificates> remoteCa,
        Optional<EmbeddedAgent> embedded) {

    /**
     * Runs an agent in the test JVM. An embedded agent starts in 0.1 s instead of 2 s, but cannot be killed or frozen.
     * To kill or freeze it, first restart it as a process with {@link TestAgent#start(AgentProgram)}.
     */
    @FunctionalInterface
    public interface EmbeddedAgent {

        /**
         * Starts the agent. Closing the result stops the agent but not its etcd.
         *
         * @param settings the agent's environment variables
         */
        AutoCloseable start(Map<String, String> settings) throws Exception;
    }

    /** The port of the remote listener. */
    public static final int REMOTE_PORT = 2390;

    /** The common name of the client with the operate role. */
    public static final String OPERATOR = "operator";

    /** The common name of the client with the observe role. */
    public static final String OBSERVER = "observer";

    /** Returns the default setup with the given number of agents. */
    public static AgentsSetup of(int size) {
        return new AgentsSetup(size, false, AgentProgram.defaults(), Map.of(), Optional.empty(), Optional.empty());
    }

    public AgentsSetup withLinks() {
        return new AgentsSetup(size, true, program, etcdSettings, remoteCa, embedded);
    }

    public AgentsSetup withEtcdSettings(Map<String, String> settings) {
        return new AgentsSetup(size, links, program, settings, remoteCa, embedded);
    }

    public AgentsSetup withProgram(AgentProgram newProgram) {
        return new AgentsSetup(size, links, newProgram, etcdSettings, remoteCa, embedded);
    }

    /** Enables the remote TLS listeners. */
    public AgentsSetup withRemoteAccess(TestCertificates ca) {
        return new AgentsSetup(size, links, program, etcdSettings, Optional.of(ca), embedded);
    }

    /** Runs the agents in the test JVM. Incompatible with links, which need a separate hosts file per JVM. */
    public AgentsSetup withEmbedded(EmbeddedAgent agent) {
        return new AgentsSetup(size, links, program, etcdSettings, remoteCa, Optional.of(agent));
    }
}
