package io.etcdagent.daemon;

import io.etcdagent.daemon.config.AgentConfig;
import io.etcdagent.daemon.config.ConfigReport;
import io.etcdagent.daemon.config.SettingValues;
import java.util.Map;

/** Runs a {@link FaultInjectingAgent} inside the test JVM. */
public final class InProcessAgent {

    private InProcessAgent() {}

    /** Starts the agent. Closing the result stops the agent but not its etcd. */
    public static AutoCloseable start(Map<String, String> environment) throws Exception {
        Platform platform = FaultInjectingAgent.createPlatform(environment);
        ConfigReport report = ConfigReport.of(SettingValues.of(environment), platform::discover);
        AgentConfig config = report.config()
                .orElseThrow(() -> new IllegalArgumentException("Invalid configuration: " + report.errors()));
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
