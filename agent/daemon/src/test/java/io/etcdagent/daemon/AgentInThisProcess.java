package io.etcdagent.daemon;

import io.etcdagent.daemon.config.AgentConfig;
import io.etcdagent.daemon.config.ConfigReport;
import io.etcdagent.daemon.config.SettingValues;
import java.util.Map;

/**
 * The whole agent in the test's own process, assembled as {@link Main} does it, with the fault points of
 * {@link AgentWithFaultPoints}.
 */
public final class AgentInThisProcess {

    private AgentInThisProcess() {}

    /** Starts the agent. Closing the result ends the agent and leaves its etcd as it is. */
    public static AutoCloseable start(Map<String, String> environment) throws Exception {
        Platform parts = AgentWithFaultPoints.parts(environment);
        ConfigReport report = ConfigReport.of(SettingValues.of(environment), parts::discover);
        AgentConfig config =
                report.config().orElseThrow(() -> new IllegalArgumentException("configuration: " + report.errors()));
        Agent agent = new Agent(config, report::problems, "test", parts);
        try {
            agent.start();
            return agent;
        } catch (Exception e) {
            agent.close();
            throw e;
        }
    }
}
