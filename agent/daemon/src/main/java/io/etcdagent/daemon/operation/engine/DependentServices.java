package io.etcdagent.daemon.operation.engine;

import io.avaje.jsonb.Json;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.UnitException;
import io.etcdagent.daemon.observation.cluster.StateFile;
import io.etcdagent.daemon.spelling.UnitSpelling;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import io.etcdagent.systemd.UnitName;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Finds the services that depend on etcd and have not survived its absence. The agent never stops them, but one may
 * exit without etcd, and systemd gives up on it if etcd cannot start then. They are only reported: the agent may not
 * start them, and no outcome depends on them.
 *
 * <p>The list is saved, because a maintenance spans several operations, and the agent may be upgraded in between.
 * Confined to the worker thread of {@link Operations}.
 */
public final class DependentServices {

    private static final Logger log = LoggerFactory.getLogger(DependentServices.class);

    /** The content of the file: the services that ran before etcd was stopped. */
    @Json
    public record SavedServices(List<String> names) {}

    private final EtcdUnit unit;
    private final StateFile<SavedServices> file;
    private List<String> expected;

    public DependentServices(EtcdUnit unit, Path path) {
        this.unit = unit;
        this.file = new StateFile<>(path, SavedServices.class);
        // The names end up in a command for root, so they are validated.
        this.expected = file.read(saved -> saved.names().stream()
                        .map(name -> new UnitName(name).value())
                        .toList())
                .orElse(List.of());
    }

    /**
     * Notes which services run before an operation.
     *
     * @param continuing whether the operation continues an earlier one, whose services are then still expected
     */
    void remember(boolean continuing) {
        List<String> earlier = continuing ? expected : List.of();
        try {
            expect(Stream.concat(earlier.stream(), unit.runningDependents().stream())
                    .distinct()
                    .toList());
        } catch (UnitException e) {
            log.warn("Cannot list the services that depend on etcd: {}", e.getMessage());
            expect(earlier);
        }
    }

    /**
     * Adds the services that no longer run to a result, once. While etcd is down, that is left to a later operation,
     * because starting them would start etcd too.
     */
    Notice report(Notice result) {
        try {
            if (expected.isEmpty() || unit.state().isDown()) {
                return result;
            }
            List<String> running = unit.runningDependents();
            List<String> stopped =
                    expected.stream().filter(name -> !running.contains(name)).toList();
            expect(List.of());
            if (stopped.isEmpty()) {
                return result;
            }
            return result.withDetail(String.join(", ", stopped) + " ran before, but no longer "
                            + (stopped.size() == 1 ? "does." : "do."))
                    .withNext(NextStep.here("To start what stopped with etcd", UnitSpelling.startServices(stopped)));
        } catch (UnitException e) {
            return result.withDetail("Cannot check the services that depend on etcd: " + e.getMessage());
        }
    }

    private void expect(List<String> names) {
        if (!names.equals(expected)) {
            expected = names;
            file.write(new SavedServices(names), "A service that stops with etcd may go unreported.");
        }
    }
}
