package io.etcdagent.daemon.operation.comparison;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.view.StateFile;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.EtcdUnit.Dependent;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.OperationEvents;
import io.etcdagent.systemd.UnitName;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Finds the services that depend on etcd and have not survived an operation. The agent never stops them, but one may
 * exit without etcd, be broken by the caller's command, or not start at boot. The agent may not start them.
 *
 * <p>The list is saved, because a maintenance spans several operations, and the agent may be upgraded in between.
 * Confined to the thread that runs the operations.
 */
public final class DependentServices {
    private static final Logger log = LoggerFactory.getLogger(DependentServices.class);

    /**
     * How long a service that has been started anew must stay active. With Type=simple, systemd calls even a service
     * active that exits at once (systemd.service(5)).
     */
    private static final Duration MIN_UPTIME = Duration.ofSeconds(10);

    /** The content of the file: the services that ran before etcd was stopped. */
    @Json
    public record SavedServices(List<String> names) {}

    private final EtcdUnit unit;
    private final StateFile<SavedServices> file;
    private final Duration startTimeout;
    private final Time time;
    private List<String> expected;
    private List<String> saved;

    /** The services as this process has last seen them. */
    private List<Dependent> previous = List.of();

    /**
     * Loads the saved list.
     *
     * @param startTimeout how long to wait for a service that is starting, or that systemd keeps restarting
     */
    public DependentServices(EtcdUnit unit, Path path, Duration startTimeout, Time time) {
        this.unit = unit;
        this.file = new StateFile<>(path, StoredFormat.DEPENDENTS, SavedServices.class);
        this.startTimeout = startTimeout;
        this.time = time;
        // The names end up in a command for root, so they are validated.
        this.expected = file.read(content -> content.names().stream()
                        .map(name -> new UnitName(name).value())
                        .toList())
                .orElse(List.of());
        this.saved = expected;
    }

    /** Notes which services run before an operation. Those of an earlier operation of the maintenance stay expected. */
    void remember() {
        try {
            List<Dependent> active =
                    unit.dependents().stream().filter(Dependent::active).toList();
            // A service that was restarted since the earlier operation has yet to show that it stays up.
            previous = expectsAny() ? previous : active;
            expect(Stream.concat(expected.stream(), active.stream().map(Dependent::name))
                    .distinct()
                    .sorted()
                    .toList());
        } catch (UnitException e) {
            log.warn("Cannot list the services that depend on etcd: {}", e.getMessage());
        }
    }

    void forget() {
        expect(List.of());
    }

    /** Returns whether {@link #findStopped} has any service to check. */
    boolean expectsAny() {
        return !expected.isEmpty();
    }

    /**
     * Returns the services that no longer run, once. While etcd is down, that is left to a later operation, because
     * starting them would start etcd too.
     *
     * @param done whether the member's own work is done. Otherwise the services are not waited for
     */
    List<String> findStopped(boolean done, OperationEvents events) throws UnitException, InterruptedException {
        UnitState etcd = expectsAny() ? unit.state() : null;
        if (etcd == null || etcd.isDown()) {
            return List.of();
        }
        // A service may be waiting for an etcd that is not ready.
        List<String> stopped = done && etcd.isActive() ? awaitServices(events) : findMissing(unit.dependents());
        // The file stays until forget(), so that a crash before the result is saved leads to another check.
        expected = List.of();
        return stopped;
    }

    /** Waits until each expected service has stopped or has stayed up, and returns those that have not stayed up. */
    private List<String> awaitServices(OperationEvents events) throws UnitException, InterruptedException {
        Deadline deadline = time.after(startTimeout);
        while (true) {
            List<Dependent> current = unit.dependents();
            List<Dependent> steady = current.stream()
                    .filter(service -> service.active() && previous.contains(service))
                    .toList();
            List<String> starting = new ArrayList<>(findMissing(steady));
            starting.removeAll(findMissing(current));
            if (starting.isEmpty() || deadline.isExpired()) {
                return findMissing(steady);
            }
            previous = current;
            events.reportProgress("waiting for " + String.join(", ", starting) + " to start and stay up");
            events.recordHeartbeat();
            time.signal().await(MIN_UPTIME);
        }
    }

    private List<String> findMissing(List<Dependent> services) {
        List<String> names = services.stream().map(Dependent::name).toList();
        return expected.stream().filter(name -> !names.contains(name)).toList();
    }

    private void expect(List<String> names) {
        expected = names;
        if (!names.equals(saved)) {
            saved = names;
            file.write(new SavedServices(names), "A service that stops with etcd may go unreported.");
        }
    }
}
