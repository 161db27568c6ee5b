package io.etcdagent.daemon;

import io.etcdagent.daemon.backup.BackupHooks;
import io.etcdagent.daemon.config.AgentConfig;
import io.etcdagent.daemon.config.Setting;
import io.etcdagent.daemon.etcd.settings.ChildProcessDiscovery;
import io.etcdagent.daemon.etcd.settings.ConfigWarnings.ConfigProblem;
import io.etcdagent.daemon.etcd.settings.Deployment;
import io.etcdagent.daemon.etcd.settings.EtcdDiscovery;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.daemon.host.files.DataDirectory;
import io.etcdagent.daemon.host.files.StateDirectory;
import io.etcdagent.daemon.host.systemd.ChildProcessHooks;
import io.etcdagent.daemon.host.systemd.ChildProcessUnit;
import io.etcdagent.daemon.host.systemd.EnvironmentFile;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.ProcessLauncher;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.state.OperationCheckpoint;
import io.etcdagent.daemon.operation.state.OperationStore;
import io.etcdagent.daemon.operation.state.OperationStoreException;
import io.etcdagent.daemon.testing.TrustingLauncher;
import io.etcdagent.systemd.Command;
import io.etcdagent.systemd.UnitName;
import io.etcdagent.testkit.AgentProgram;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs etcd and the hooks as child processes of the agent, so that tests and the quickstart need neither systemd nor root.
 *
 * <p>{@link AgentProgram#ETCD_DIRECTORY_VARIABLE} names a directory that contains the binary ({@code etcd}), its environment
 * ({@code etcd.env}), its log ({@code etcd.log}), and the hooks of backups.
 */
class ChildProcessPlatform extends Platform {

    private static final Logger log = LoggerFactory.getLogger(ChildProcessPlatform.class);

    private final Path directory;
    private final Path binary;
    private final Path environmentFile;
    private final Path stateDirectory;

    ChildProcessPlatform(Map<String, String> environment) {
        directory = requiredPath(environment, AgentProgram.ETCD_DIRECTORY_VARIABLE);
        binary = directory.resolve("etcd");
        environmentFile = directory.resolve("etcd.env");
        stateDirectory = requiredPath(environment, Setting.STATE_DIR.variable());
    }

    private static Path requiredPath(Map<String, String> environment, String variable) {
        return Path.of(Objects.requireNonNull(environment.get(variable), variable + " is not set"))
                .toAbsolutePath();
    }

    @Override
    protected EtcdDiscovery.DiscoveryResult discover(Deployment deployment) {
        return ChildProcessDiscovery.discover(binary, environmentFile, stateDirectory);
    }

    @Override
    protected NextStart readNextStart(Deployment deployment) throws UnitException {
        return ChildProcessDiscovery.nextStart(binary, environmentFile, stateDirectory);
    }

    @Override
    Optional<Command.Result> rerunAsEtcdUser(UnitName unit, boolean exportsUnitFiles) {
        return Optional.empty();
    }

    @Override
    protected List<Path> sandboxedDirectories() {
        return List.of();
    }

    @Override
    EtcdUnit createUnit(AgentConfig config, StateDirectory state) throws IOException, UnitException {
        config.member().ifPresent(ChildProcessPlatform::killStagingEtcd);
        return new ChildProcessUnit(
                binary, () -> EnvironmentFile.read(environmentFile), state.path(), directory.resolve("etcd.log"));
    }

    /** Kills a staging etcd that outlived the previous agent process, as systemd would have. */
    private static void killStagingEtcd(LocalMember member) {
        DataDirectory data = new DataDirectory(member.settings().dataDirectory().value(), member.walDirectory());
        String argument = "--data-dir=" + data.staging().path();
        ProcessHandle.allProcesses()
                .filter(process -> List.of(process.info().arguments().orElse(new String[0]))
                        .contains(argument))
                .forEach(ProcessHandle::destroyForcibly);
    }

    @Override
    protected ProcessLauncher processLauncher() {
        return new TrustingLauncher();
    }

    @Override
    List<ConfigProblem> checkAccess(AgentConfig config) {
        return checkConnection(config).stream().toList();
    }

    @Override
    String unitKind(AgentConfig config) {
        return "child-process";
    }

    /** Starts etcd if it is down, as systemd would at boot. */
    @Override
    void initializeUnit(EtcdUnit unit, OperationStore store) throws UnitException {
        if (!canStartEtcd(store)) {
            return;
        }
        UnitState state = unit.state();
        if (state.isDown()) {
            log.info("Starting {}", unit.name());
            try {
                unit.start();
            } catch (UnitException e) {
                // The agent keeps running so that it can report the failure.
                log.error("{}", e.getMessage());
            }
        }
    }

    /** After an unfinished operation, only crash recovery may decide whether etcd is started. */
    private static boolean canStartEtcd(OperationStore store) {
        try {
            return store.read().flatMap(OperationCheckpoint::findUnfinished).isEmpty();
        } catch (OperationStoreException e) {
            log.error("Not starting etcd: {}", e.getMessage());
            return false;
        }
    }

    @Override
    BackupHooks createBackupHooks(AgentConfig config, StateDirectory state, Time time) throws UnitException {
        Path hookDirectory = directory.resolve("backup.d");

        return new BackupHooks(
                hookDirectory, new ChildProcessHooks(hookDirectory, state.path().resolve("backup-hooks")), time);
    }

    @Override
    protected List<Path> etcdSearchPath(Deployment deployment) {
        List<Path> directories = new ArrayList<>();
        try {
            directories.add(binary.toRealPath().resolveSibling("."));
        } catch (IOException ignored) {
            // A missing binary is reported when etcd is started.
        }
        directories.addAll(super.etcdSearchPath(deployment));
        return directories;
    }
}
