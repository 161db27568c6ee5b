package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.coordination.VersionedJson;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.PersistedState;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.simulation.etcd.Leader;
import io.etcdagent.simulation.host.SimulatedAgent;
import io.etcdagent.simulation.host.SimulatedDisk;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.host.SimulatedPlatform;
import io.etcdagent.simulation.kernel.Scheduler;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Checks how soon the agents record the position that the cluster has reached. */
@Tag("ci")
class HighWaterSimulationTest {

    private static final Duration INTERVAL = SimulatedPlatform.HEALTH_INTERVAL;

    /** Returns a cluster that has been idle long enough for its agents to publish another mark. */
    private static RepairFixture newIdleCluster(Scheduler scheduler) {
        RepairFixture fixture = new RepairFixture(scheduler, 3);
        fixture.clients.stop();
        scheduler.sleep(scheduler.randomDuration(Duration.ofMinutes(4), Duration.ofMinutes(6)), "idle");
        return fixture;
    }

    /** Commits entries without letting time pass, and returns the index of the last one. */
    private static long commit(RepairFixture fixture, SimulatedHost host, int entries) {
        Leader leader = fixture.node(host).leader().orElseThrow();
        for (int i = 0; i < entries; i++) {
            leader.commit(leader.state(), false);
        }
        return leader.node().runningData().lastIndex();
    }

    private static PersistedState parse(String json) throws CoordinationException {
        return VersionedJson.read(json, StoredFormat.HIGH_WATER_FILE, PersistedState.class, "the mark");
    }

    @Test
    @Tag("sample")
    void burstOnIdleCluster_isPublishedPromptly() {
        Scheduler.runMany(4, scheduler -> {
            RepairFixture fixture = newIdleCluster(scheduler);

            long index = commit(fixture, fixture.hosts.get(0), 200);
            // One interval each to notice the burst, to observe it, to confirm the invocation, and for the detector.
            scheduler.sleep(INTERVAL.multipliedBy(4).plusSeconds(5), "await the marks");

            List<KeyValue> records = fixture.etcd.committedKeys(SimulatedAgent.KEYS.highWaterMarks());
            assertEquals(fixture.hosts.size(), records.size());
            for (KeyValue record : records) {
                assertTrue(parse(record.value()).localMark().index() >= index, () -> record + " is behind " + index);
            }
        });
    }

    @Test
    void fewWritesOnDegradedCluster_areRecordedByNextCheck() {
        Scheduler.runMany(4, scheduler -> {
            RepairFixture fixture = newIdleCluster(scheduler);
            SimulatedHost host = fixture.hosts.get(0);
            host.unit().stopManually();
            scheduler.sleep(scheduler.randomDuration(Duration.ofMinutes(1), Duration.ofMinutes(3)), "degraded");

            long index = commit(fixture, fixture.hosts.get(1), 10);
            scheduler.sleep(INTERVAL.multipliedBy(2).plusSeconds(5), "await the mark");

            byte[] file = host.disk()
                    .find(SimulatedDisk.STATE_DIRECTORY + "/high-water.json")
                    .orElseThrow()
                    .content()
                    .bytes();
            long recorded = parse(new String(file, StandardCharsets.UTF_8))
                    .clusterMark()
                    .index();
            assertTrue(recorded >= index, recorded + " is behind " + index);
        });
    }
}
