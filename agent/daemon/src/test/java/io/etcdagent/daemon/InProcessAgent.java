package io.etcdagent.daemon;

import io.etcdagent.daemon.config.AgentConfig;
import io.etcdagent.daemon.config.ConfigReport;
import io.etcdagent.daemon.config.SettingValues;
import java.util.Map;

/**
 * The whole agent in the test's own process, assembled as {@link Main} does it, with the fault points of
 * {@link FaultInjectingAgent}.
 */
public final class InProcessAgent {

    private InProcessAgent() {}

    /** Starts the agent. Closing the result ends the agent and leaves its etcd as it is. */
    public static AutoCloseable start(Map<String, String> environment) throws Exception {
        Platform platform = FaultInjectingAgent.createPlatform(environment);
        ConfigReport report = ConfigReport.of(SettingValues.of(environment), platform::discover);
        AgentConfig config =
                report.config().orElseThrow(() -> new IllegalArgumentException("configuration: " + report.errors()));
        Agent agent = new Agent(config, report::problems, "test", platform);
        try {
            agent.start();
            return agent;
        } catch (Exception e) {
            agent.close();
            throw e;
        }
    }
}
