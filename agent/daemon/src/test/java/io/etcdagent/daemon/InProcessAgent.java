package io.etcdagent.daemon;

import io.etcdagent.daemon.config.AgentConfig;
import io.etcdagent.daemon.config.ConfigReport;
import io.etcdagent.daemon.config.SettingValues;
import java.util.Map;
import java.util.function.Supplier;

/** Runs a {@link FaultInjectingAgent} inside the test JVM. */
public final class InProcessAgent {

    private InProcessAgent() {}

    /** Starts the agent. Closing the result stops the agent but not its etcd. */
    public static AutoCloseable start(Map<String, String> environment) throws Exception {
        Platform platform = FaultInjectingAgent.createPlatform(environment);
        Supplier<ConfigReport> loader = () -> ConfigReport.of(SettingValues.of(environment), platform::discover);
        ConfigReport report = loader.get();
        AgentConfig config = report.config()
                .orElseThrow(() -> new IllegalArgumentException("Invalid configuration: " + report.errors()));
        Daemon agent = new Daemon(config, report::problems, loader, "test", platform);
        try {
            agent.start();
            return agent;
        } catch (Exception e) {
            agent.close();
            throw e;
        }
    }
}
