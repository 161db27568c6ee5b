package io.etcdagent.simulation.host;

import io.etcdagent.daemon.Platform;
import io.etcdagent.daemon.backup.BackupFiles;
import io.etcdagent.daemon.backup.Backups;
import io.etcdagent.daemon.config.AgentConfig;
import io.etcdagent.daemon.config.ConfigReport;
import io.etcdagent.daemon.config.SettingValues;
import io.etcdagent.daemon.etcd.net.Network;
import io.etcdagent.daemon.etcd.settings.Deployment;
import io.etcdagent.daemon.etcd.settings.EtcdCommand;
import io.etcdagent.daemon.etcd.settings.EtcdDiscovery.DiscoveryResult;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.daemon.etcd.settings.SourcedValue;
import io.etcdagent.daemon.health.resources.Check;
import io.etcdagent.daemon.host.systemd.ProcessLauncher;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.preflight.EtcdProcessInfo;
import io.etcdagent.daemon.operation.preflight.Preflight;
import io.etcdagent.simulation.etcd.NodeSettings;
import io.etcdagent.simulation.kernel.SimulatedTime;
import io.etcdagent.systemd.UnitName;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.logging.Level;

/** Gives one process access to a simulated host: the settings of etcd's unit, its programs, and the network. */
public final class SimulatedPlatform extends Platform {

    /** Longer than the default, which is safe because every decision requests a fresh health check. */
    public static final Duration HEALTH_INTERVAL = Duration.ofSeconds(15);

    private static final Duration VERIFY_TIMEOUT = Duration.ofMinutes(5);

    private static final Map<Check, Double> THRESHOLDS =
            Check.thresholds(check -> check.parseThreshold(check.defaultThreshold()));

    /** The environment file of the unit, and the settings that result from it. */
    private record Definition(EtcdCommand command, EtcdSettings settings) {}

    private final SimulatedHost host;
    private final SimulatedTime time;

    /** Cached because discovery runs at every health check while etcd is down. */
    private final Map<NodeSettings, Definition> definitions = new LinkedHashMap<>();

    SimulatedPlatform(SimulatedHost host, SimulatedTime time) {
        this.host = host;
        this.time = time;
    }

    /** Returns the agent's configuration, based on the defaults and the discovered etcd settings. */
    ConfigReport loadConfig() {
        Deployment deployment = new Deployment(
                Optional.of(new UnitName(host.unit().name())), List.of(), path(SimulatedDisk.STATE_DIRECTORY));
        DiscoveryResult discovery = discover(deployment);
        AgentConfig config = new AgentConfig(
                path("/run/etcd-agent/agent.sock"),
                path(SimulatedDisk.STATE_DIRECTORY),
                SimulatedAgent.KEYS,
                host.agentEndpoint(),
                Optional.empty(),
                Optional.empty(),
                deployment,
                HEALTH_INTERVAL,
                VERIFY_TIMEOUT,
                new Backups.BackupConfig(
                        host.backupInterval(),
                        host.backupInterval().isEmpty(),
                        path(SimulatedDisk.BACKUP_DIRECTORY),
                        new BackupFiles.Retention(4, Duration.ofDays(2))),
                Optional.empty(),
                Level.INFO,
                Optional.empty(),
                THRESHOLDS,
                discovery.member());
        return new ConfigReport(SettingValues.of(Map.of()), List.of(), Optional.of(config), discovery, List.of());
    }

    private Path path(String path) {
        return host.disk().path(path);
    }

    private Definition definition(NodeSettings settings) {
        return definitions.computeIfAbsent(settings, this::define);
    }

    private Definition define(NodeSettings settings) {
        Map<String, String> flags = new LinkedHashMap<>();
        flags.put("name", settings.name());
        flags.put("data-dir", SimulatedDisk.DATA_DIRECTORY);
        flags.put("listen-peer-urls", settings.peerUrl().toString());
        flags.put("initial-advertise-peer-urls", settings.peerUrl().toString());
        flags.put("listen-client-urls", settings.clientUrl().toString());
        flags.put("advertise-client-urls", settings.clientUrl().toString());
        flags.put("initial-cluster", settings.initialCluster());
        flags.put("initial-cluster-state", settings.existing() ? "existing" : "new");
        flags.put("initial-cluster-token", settings.token());
        flags.put("quota-backend-bytes", Long.toString(settings.quotaBytes()));
        if (settings.forceNewCluster()) {
            flags.put("force-new-cluster", "true");
        }
        Map<String, SourcedValue<String>> environment = new LinkedHashMap<>();
        flags.forEach((flag, value) -> {
            String variable = EtcdSettings.variable(flag);
            environment.put(variable, new SourcedValue<>(value, variable + " in " + SimulatedDisk.SETTINGS_FILE));
        });
        EtcdCommand command = new EtcdCommand(
                List.of(SimulatedDisk.ETCD_PROGRAM),
                "in ExecStart of " + host.unit().name(),
                environment,
                false);
        return new Definition(command, EtcdSettings.of(command, path("/")));
    }

    @Override
    protected DiscoveryResult discover(Deployment deployment) {
        Optional<NodeSettings> running = host.unit().runningSettings();
        NodeSettings settings = running.orElse(host.unit().settings());
        LocalMember member = new LocalMember(
                definition(settings).settings(),
                Optional.of(new SourcedValue<>(settings.clientUrl(), "ETCD_ADVERTISE_CLIENT_URLS")),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty());
        return new DiscoveryResult(Optional.of(member), Optional.of("etcd"), running.isPresent(), List.of());
    }

    @Override
    protected NextStart readNextStart(Deployment deployment) {
        Definition next = definition(host.unit().settings());
        return new NextStart(
                host.unit().name(),
                next.command(),
                next.settings(),
                Optional.empty(),
                host.unit().runningSettings().map(running -> definition(running).settings()),
                new NextStart.Sources(
                        List.of(path(SimulatedDisk.UNIT_FILE)),
                        List.of(path(SimulatedDisk.SETTINGS_FILE)),
                        Optional.empty(),
                        host.unit().hasWrapper()
                                ? Optional.of(new EtcdCommand(
                                        List.of("/usr/bin/docker", "run"), "in ExecStart", Map.of(), false))
                                : Optional.empty(),
                        Optional.empty()),
                Optional.empty(),
                false,
                List.of(),
                List.of(),
                /* process= */ Optional.empty());
    }

    @Override
    protected EtcdProcessInfo readProcess(long pid) throws IOException {
        return host.unit().process();
    }

    /** Returns the production preflight. The simulated sandbox hides no directories. */
    Preflight createPreflight(AgentConfig config) {
        return createPreflight(config, config::tls, List.of());
    }

    @Override
    protected List<Path> etcdSearchPath(Deployment deployment) {
        return List.of(path(SimulatedDisk.PROGRAM_DIRECTORY));
    }

    @Override
    protected ProcessLauncher processLauncher() {
        return host.programs();
    }

    @Override
    protected Network network() {
        return host.sockets();
    }

    @Override
    protected Time time() {
        return time;
    }
}
