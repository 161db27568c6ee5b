package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.restart.RestartTask;
import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.simulation.etcd.EtcdData;
import io.etcdagent.simulation.etcd.NodeSettings;
import io.etcdagent.simulation.host.SimulatedDisk;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.UnaryOperator;

/**
 * A cluster under write load, and the runs of {@code upgrade} on it. Checks the {@link MaintenanceInvariants}, and:
 *
 * <ul>
 *   <li>U1: a run stops no member before the backup that it has named is on that host's disk.
 *   <li>U2: exit status 0 means that all members run the version, and that the cluster version is that version's. With
 *       {@code --members}, it means that those run it.
 * </ul>
 */
final class SimulatedUpgrades {

    static final EtcdVersion OLD = new EtcdVersion(3, 5, 37);
    static final EtcdVersion NEW = new EtcdVersion(3, 6, 17);

    /** A version that the preflight refuses to start. */
    static final EtcdVersion INCOMPATIBLE = new EtcdVersion(3, 8, 0);

    /** What the command does on a host. */
    enum Behavior {
        INSTALLS_TARGET,
        INSTALLS_NOTHING,
        INSTALLS_OTHER_PATCH,
        INSTALLS_INCOMPATIBLE,
        FAILS,
        FAILS_AFTER_INSTALLING,
        STARTS_ETCD_AND_INSTALLS,
        INSTALLS_AND_STARTS_ETCD,
        INSTALLS_AND_REBOOTS,
        ONLY_REBOOTS
    }

    final Scheduler scheduler;
    final RepairFixture fixture;
    final List<SimulatedHost> hosts;
    final MaintenanceInvariants invariants;
    final List<Run> runs = new ArrayList<>();

    /** The hosts in {@code --host}. */
    final List<SimulatedHost> listed;

    /** The hosts on which a command has begun, in that order and with repetitions. */
    final List<SimulatedHost> commands = new ArrayList<>();

    SimulatedUpgrades(Scheduler scheduler, int... sizes) {
        this.scheduler = scheduler;
        fixture = new RepairFixture(scheduler, settings -> settings.withVersion(OLD), sizes);
        hosts = fixture.hosts;
        listed = new ArrayList<>(hosts);
        invariants = new MaintenanceInvariants(fixture);
        hosts.forEach(host -> host.unit().beforeStop(() -> checkStop(host)));
        scheduler.addInvariant(
                "U2: exit status 0 means that the cluster runs the version",
                () -> runs.stream().allMatch(Run::isResultTrue));
    }

    /** One run of {@code upgrade}. */
    final class Run implements SimulatedRestartClient.Work {
        final SimulatedRestartClient client;
        private final EtcdVersion target;
        private final RestartTask task;
        private boolean backupChecked;
        private boolean resultChecked;

        /** Is asked when the command begins on a host. */
        Function<SimulatedHost, Behavior> behavior = host -> Behavior.INSTALLS_TARGET;

        Run(EtcdVersion target) {
            this(target, UnaryOperator.identity());
        }

        Run(EtcdVersion target, UnaryOperator<OperationRequest> options) {
            this.target = target;
            OperationRequest request = OperationRequest.of(OperationKind.RESTART)
                    .withRequestId("request-" + runs.size())
                    .withTargetVersion(target.toString());
            task = new RestartTask(options.apply(request), List.of("install"), /* reboot= */ false);
            client = new SimulatedRestartClient(scheduler, listed, task, this);
            runs.add(this);
        }

        /** Runs to the end, and returns the exit status unless the workstation's process was killed. */
        Optional<ExitCode> complete() {
            client.start();
            fixture.await("the client has ended", client::hasEnded);
            return client.result();
        }

        Run assertExits(ExitCode expected) {
            assertEquals(Optional.of(expected), complete(), client.screen::toString);
            return this;
        }

        void assertShown(String text) {
            assertTrue(String.join("\n", client.screen).contains(text), client.screen::toString);
        }

        @Override
        public boolean runCommand(SimulatedHost host) {
            commands.add(host);
            Behavior chosen = behavior.apply(host);
            if (chosen == Behavior.STARTS_ETCD_AND_INSTALLS) {
                host.unit().startManually();
            }
            scheduler.sleep(scheduler.randomLogDuration(Duration.ofMinutes(1)), "the command", chosen);
            switch (chosen) {
                case INSTALLS_NOTHING, FAILS, ONLY_REBOOTS -> {}
                case INSTALLS_OTHER_PATCH ->
                    host.installVersion(new EtcdVersion(target.major(), target.minor(), target.patch() + 1));
                case INSTALLS_INCOMPATIBLE -> host.installVersion(INCOMPATIBLE);
                default -> host.installVersion(target);
            }
            if (chosen == Behavior.INSTALLS_AND_STARTS_ETCD) {
                host.unit().startManually();
            }
            scheduler.sleep(scheduler.randomLogDuration(Duration.ofSeconds(20)), "the rest of the command");
            if (chosen == Behavior.INSTALLS_AND_REBOOTS || chosen == Behavior.ONLY_REBOOTS) {
                invariants.beginShutdown(host, SimulatedHost::reboot);
            }
            return chosen != Behavior.FAILS && chosen != Behavior.FAILS_AFTER_INSTALLING;
        }

        @Override
        public boolean requestReboot(SimulatedHost host) {
            throw new IllegalStateException("an upgrade asks for no reboot");
        }

        @Override
        public boolean isShuttingDown(SimulatedHost host) {
            return invariants.isShuttingDown(host);
        }

        private void checkBackup() {
            if (!backupChecked && listed.stream().noneMatch(this::hasNamedBackup)) {
                scheduler.fail("U1: a member is stopped without a backup: " + client.screen, null);
            }
            backupChecked = true;
        }

        private boolean hasNamedBackup(SimulatedHost host) {
            String prefix = "Backup on " + host.name() + ": ";
            return host.allCopies().stream()
                    .filter(copy -> copy.path().startsWith(SimulatedDisk.BACKUP_DIRECTORY))
                    .anyMatch(copy -> client.screen.contains(prefix + copy.name()));
        }

        private boolean runsVersionOnSelectedMembers() {
            return !client.members.isEmpty()
                    && client.members.stream()
                            .allMatch(name ->
                                    fixture.etcd.node(name).settings().version().equals(target));
        }

        /** Judges the exit status in the step in which it appears. */
        private boolean isResultTrue() {
            if (resultChecked || client.result().isEmpty()) {
                return true;
            }
            resultChecked = true;
            return client.result().get() != ExitCode.OK
                    || task.options().dryRun()
                    || runsVersionOnSelectedMembers()
                    || (listed.stream()
                                    .allMatch(host -> fixture.node(host)
                                            .settings()
                                            .version()
                                            .equals(target))
                            && clusterVersion().equals(target.withoutPatch()));
        }
    }

    private void checkStop(SimulatedHost host) {
        invariants.checkStop(host);
        host.checkpoints()
                .storedCheckpoint()
                .filter(checkpoint -> checkpoint.kind() == OperationKind.STOP_FOR_UPGRADE)
                .ifPresent(checkpoint -> runs.stream()
                        .filter(run -> String.valueOf(checkpoint.requestId()).equals(run.client.requestId()))
                        .findFirst()
                        .orElseThrow()
                        .checkBackup());
    }

    /** Returns the highest cluster version in the data of any member. */
    EtcdVersion clusterVersion() {
        return hosts.stream()
                .flatMap(host -> host.data().flatMap(EtcdData::clusterVersion).stream())
                .max(Comparator.naturalOrder())
                .orElseThrow();
    }

    /** Runs {@code start} on a host. */
    void start(SimulatedHost host) {
        fixture.submit(host, OperationRequest.of(OperationKind.START));
    }

    /** Asserts that the cluster is healthy with the version, and has needed no further command for that. */
    void assertRuns(EtcdVersion version) {
        invariants.awaitEnd(host -> {});
        for (SimulatedHost host : listed) {
            assertEquals(Optional.of(version), host.unit().runningSettings().map(NodeSettings::version));
        }
        assertEquals(version.withoutPatch(), clusterVersion());
    }
}
