package io.etcdagent.daemon.operation.engine;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.testing.FakeUnit;
import io.etcdagent.protocol.Notice;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DependentServicesTest {

    private static final Notice DONE = Notice.of("Done.");

    @TempDir
    Path directory;

    private List<String> running = List.of("a.service", "b.service");
    private ActiveState etcd = ActiveState.ACTIVE;

    /** Each call stands for a restart of the agent. */
    private DependentServices load() {
        FakeUnit unit = new FakeUnit(() -> FakeUnit.state(etcd, "run")) {
            @Override
            public List<String> runningDependents() {
                return running;
            }
        };
        return new DependentServices(unit, directory.resolve("dependents.json"));
    }

    @Test
    void report_serviceExitsDuringMaintenance_namesItOnceEtcdRuns() {
        load().remember(false);
        etcd = ActiveState.INACTIVE;
        running = List.of("b.service");
        assertEquals(DONE, load().report(DONE));

        load().remember(true);
        etcd = ActiveState.ACTIVE;

        assertEquals(
                "Done. a.service ran before, but no longer does. To start what stopped with etcd: systemctl start a.service",
                load().report(DONE).text());
        assertEquals(DONE, load().report(DONE));
    }

    @Test
    void report_serviceWasStoppedBetweenUnrelatedOperations_saysNothing() {
        load().remember(false);
        running = List.of("b.service");

        load().remember(false);

        assertEquals(DONE, load().report(DONE));
    }
}
