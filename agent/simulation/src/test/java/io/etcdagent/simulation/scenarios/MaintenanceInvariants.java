package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.simulation.host.SimulatedAgent;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;

/**
 * Checks what every kind of maintenance guarantees, against the simulated hosts and not against what the agents report.
 *
 * <ul>
 *   <li>S1: at most one member is down for maintenance, and it has the record when it is stopped or rebooted.
 *   <li>S2: the agent stops a voter only right after the others have served it.
 *   <li>S3: all members serve in the end. That takes a {@code start} only after {@code stop}, if the client on the host
 *       was killed, or if the command has installed a version that cannot run.
 *   <li>S4: no acknowledged write is lost.
 * </ul>
 */
final class MaintenanceInvariants {

    private final Scheduler scheduler;
    private final RepairFixture fixture;
    private final Set<SimulatedHost> shuttingDown = new HashSet<>();
    private final Set<SimulatedHost> excused = new HashSet<>();

    MaintenanceInvariants(RepairFixture fixture) {
        this.fixture = fixture;
        scheduler = fixture.scheduler;
        scheduler.addInvariant("S1: at most one member is down for maintenance", this::isAtMostOneDown);
        fixture.hosts.forEach(host -> host.unit().beforeStop(() -> checkStop(host)));
    }

    private boolean isAtMostOneDown() {
        excused.removeIf(host -> !host.unit().isDownAfterStop());
        return fixture.hosts.stream()
                        .filter(host -> (host.unit().isDownAfterStop() && !excused.contains(host))
                                || shuttingDown.contains(host)
                                || fixture.node(host).isDefragmenting())
                        .count()
                <= 1;
    }

    /** Exempts from S1 a restart that another program is about to make, and that S10 does not let the guard block. */
    void excuseRestart(SimulatedHost host) {
        excused.add(host);
    }

    /** Checks S1 and S2 before the agent stops etcd. */
    void checkStop(SimulatedHost host) {
        requireRecord(host);
        long earliest = scheduler.nanos() - Duration.ofSeconds(10).toNanos();
        for (SimulatedHost peer : fixture.hosts) {
            if (peer != host
                    && fixture.etcd
                            .lastRead(host.name(), peer.name())
                            .filter(read -> read.receivedAtNanos() >= earliest)
                            .isEmpty()) {
                scheduler.fail("S2: " + host.name() + " is stopped without a recent read from " + peer.name(), null);
            }
        }
    }

    /** Begins a shutdown, which ends with the action unless the host loses its power first. */
    void beginShutdown(SimulatedHost host, Consumer<SimulatedHost> action) {
        String boot = host.bootId();
        shuttingDown.add(host);
        scheduler.newProcess("systemd").start("shutdown", () -> {
            if (!scheduler.waitUntil(
                    () -> !host.bootId().equals(boot),
                    scheduler.randomLogDuration(Duration.ofSeconds(40)),
                    "shutdown")) {
                requireRecord(host);
                action.accept(host);
            }
            shuttingDown.remove(host);
        });
    }

    boolean isShuttingDown(SimulatedHost host) {
        return shuttingDown.contains(host);
    }

    boolean hasRecord(SimulatedHost host) {
        return records().stream().anyMatch(key -> key.value().contains("\"host\":\"" + host.name() + "\""));
    }

    boolean hasRecordOfStop() {
        return records().stream().anyMatch(key -> key.value().contains("\"kind\":\"stop\""));
    }

    private List<KeyValue> records() {
        return fixture.etcd.committedKeys(SimulatedAgent.KEYS.disruption());
    }

    private void requireRecord(SimulatedHost host) {
        if (!fixture.etcd.servingClusters().isEmpty() && !hasRecord(host)) {
            scheduler.fail("S1: " + host.name() + " goes down without the record", null);
        }
    }

    /**
     * Checks S3 and S4.
     *
     * @param operator is called repeatedly for each host that is stopped or has the record, unless one is shutting down
     */
    void awaitEnd(Consumer<SimulatedHost> operator) {
        fixture.hosts.forEach(host -> host.unit().failNextCalls(0));
        fixture.await("S3: all members serve, and nothing is left to clear", () -> {
            if (shuttingDown.isEmpty()) {
                fixture.hosts.stream()
                        .filter(host -> hasRecord(host) || host.unit().isStopped())
                        .forEach(operator);
            }
            return records().isEmpty()
                    && shuttingDown.isEmpty()
                    && fixture.hosts.stream()
                            .allMatch(
                                    host -> host.isIdle() && fixture.node(host).hasQuorum());
        });
        assertEquals(
                List.of(),
                fixture.clients.missingFrom(
                        fixture.etcd.servingClusters().get(0).data()),
                "S4");
    }
}
