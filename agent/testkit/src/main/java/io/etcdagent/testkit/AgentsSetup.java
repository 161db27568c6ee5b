package io.etcdagent.testkit;

import java.util.Map;
import java.util.Optional;

/**
 * How to set up the agents and members of a test.
 *
 * @param size how many agents, each with a member of its own
 * @param links whether agents reach every member, their own included, only through a {@link Link}
 * @param program the agent, unless a start names another one
 * @param etcdSettings additional settings of etcd, as environment variables
 * @param remoteCa if present, agents also serve other machines; signs the certificates of agents and their clients
 * @param embedded starts agents in the test's own process, in place of the program
 */
public record AgentsSetup(
        int size,
        boolean links,
        AgentProgram program,
        Map<String, String> etcdSettings,
        Optional<TestCertificates> remoteCa,
        Optional<EmbeddedAgent> embedded) {

    /**
     * An agent in the test's own process. It starts in a tenth of a second instead of two, but it cannot be killed or
     * frozen. For that, a test ends it and starts it again as a program ({@link TestAgent#start(AgentProgram)}).
     */
    @FunctionalInterface
    public interface EmbeddedAgent {

        /**
         * Starts the agent. Closing the result ends it, and leaves its etcd running.
         *
         * @param settings the environment that the program would have
         */
        AutoCloseable start(Map<String, String> settings) throws Exception;
    }

    /** The port on which agents serve other machines. */
    public static final int REMOTE_PORT = 2390;

    /** The common name of a remote client that may do everything. */
    public static final String OPERATOR = "operator";

    /** The common name of a remote client that may only read. */
    public static final String OBSERVER = "observer";

    /** That many agents as they are shipped, without links. */
    public static AgentsSetup of(int size) {
        return new AgentsSetup(size, false, AgentProgram.defaults(), Map.of(), Optional.empty(), Optional.empty());
    }

    public AgentsSetup withLinks() {
        return new AgentsSetup(size, true, program, etcdSettings, remoteCa, embedded);
    }

    public AgentsSetup withEtcd(Map<String, String> settings) {
        return new AgentsSetup(size, links, program, settings, remoteCa, embedded);
    }

    public AgentsSetup withProgram(AgentProgram newProgram) {
        return new AgentsSetup(size, links, newProgram, etcdSettings, remoteCa, embedded);
    }

    /** Agents that also serve other machines, over TLS. */
    public AgentsSetup withRemoteAccess(TestCertificates ca) {
        return new AgentsSetup(size, links, program, etcdSettings, Optional.of(ca), embedded);
    }

    /**
     * Agents in the test's own process. They cannot have links, because the hosts file for those is one for a whole
     * JVM.
     */
    public AgentsSetup withEmbedded(EmbeddedAgent agent) {
        return new AgentsSetup(size, links, program, etcdSettings, remoteCa, Optional.of(agent));
    }
}
