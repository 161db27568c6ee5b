package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.coordination.CoordinationException;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord;
import io.etcdagent.daemon.cluster.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.cluster.coordination.Keys;
import io.etcdagent.daemon.cluster.coordination.RestartLock;
import io.etcdagent.daemon.etcd.client.EtcdConnections;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.Phase;
import io.etcdagent.simulation.etcd.EtcdData;
import io.etcdagent.simulation.etcd.SimulatedEtcd;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.kernel.SimulatedTime;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * Simulates three agents that compete for the restart lock and the disruption record under random faults. At most one
 * may be in the critical section at a time, and each must enter it again once the faults stop.
 */
class RestartLockSimulationTest {

    private static final List<String> HOSTS = List.of("host1", "host2", "host3");
    private static final Duration CALL_TIMEOUT = Duration.ofSeconds(10);
    private static final int FAULT_COUNT = 12;

    private static final Keys KEYS = new Keys("/etcd-agent");

    /** The state of a host, which survives restarts of its agent. */
    private static final class Host {
        private final Scheduler scheduler;
        private final SimulatedEtcd etcd;
        private final String name;
        private SimulatedTime agent;

        /** The claim that the current agent believes it holds. */
        private Optional<RestartLock.Claim> claim = Optional.empty();

        private boolean inCriticalSection;

        private int completedRounds;

        private Host(Scheduler scheduler, SimulatedEtcd etcd, String name) {
            this.scheduler = scheduler;
            this.etcd = etcd;
            this.name = name;
            this.agent = startAgent(Duration.ZERO);
        }

        private SimulatedTime startAgent(Duration delay) {
            SimulatedTime process = scheduler.newProcess(name);
            process.start("work", () -> {
                scheduler.sleep(delay, "start delay");
                runAgent(process);
            });
            return process;
        }

        private void crash() {
            agent.crash();
            claim = Optional.empty();
            agent = startAgent(scheduler.randomDuration(Duration.ZERO, Duration.ofMinutes(2)));
        }

        private boolean holdsLock() {
            return claim.filter(currentClaim -> !currentClaim.isLost()).isPresent();
        }

        private void runAgent(SimulatedTime time) {
            EtcdConnections connections = etcd.connections(name, time);
            EtcdFailover members = new EtcdFailover(
                    () -> HOSTS.stream()
                            .map(host -> connections.get(etcd.endpoint(host)))
                            .toList(),
                    Duration.ofSeconds(3),
                    time::nanos);
            RestartLock lock = new RestartLock(
                    members, KEYS, time, RestartLock.LEASE_TTL, CALL_TIMEOUT, () -> new RestartLock.Listener() {});
            DisruptionRecord record = new DisruptionRecord(members, KEYS, CALL_TIMEOUT);
            while (true) {
                try {
                    removeStaleRecord(record);
                    long removedToken = runCriticalSection(lock, record);
                    if (scheduler.random().nextInt(4) == 0) {
                        // Simulates a retry after a lost response. Another host may own the record by then.
                        scheduler.sleep(Duration.ofSeconds(3), "lost response");
                        record.clear(removedToken);
                    }
                } catch (CoordinationException e) {
                    scheduler.record("round failed: " + e.getMessage());
                } catch (InterruptedException e) {
                    throw new IllegalStateException(e);
                }
                scheduler.sleep(Duration.ofSeconds(1), "idle");
            }
        }

        /** Runs one round, and returns the token of the record that it created and removed. */
        private long runCriticalSection(RestartLock lock, DisruptionRecord record)
                throws CoordinationException, InterruptedException {
            try (RestartLock.Claim newClaim = lock.join(disruption())) {
                newClaim.await(new WaitForever());
                claim = Optional.of(newClaim);
                try {
                    // The record must provide mutual exclusion even if an agent does not check for it first.
                    boolean checksRecord = scheduler.random().nextBoolean();
                    while (checksRecord && record.read().isPresent() && !newClaim.isLost()) {
                        scheduler.sleep(Duration.ofSeconds(1), "await record removal");
                    }
                    DisruptionRecord.StoredDisruption createdRecord = record.create(newClaim.lockKey(), disruption());
                    inCriticalSection = true;
                    scheduler.sleep(
                            scheduler.randomDuration(Duration.ZERO, Duration.ofSeconds(40)), "critical section");
                    inCriticalSection = false;
                    completedRounds++;
                    record.clear(createdRecord.token());
                    return createdRecord.token();
                } finally {
                    claim = Optional.empty();
                }
            }
        }

        /** Removes the record that this host left behind after a crash or a lost response. */
        private void removeStaleRecord(DisruptionRecord record) throws CoordinationException {
            Optional<DisruptionRecord.StoredDisruption> storedRecord = record.read();
            if (storedRecord.isPresent()
                    && storedRecord.get().disruption().host().equals(name)) {
                inCriticalSection = false;
                record.clear(storedRecord.get().token());
            }
        }

        private Disruption disruption() {
            EtcdData data = etcd.node(name).data().orElseThrow();
            return new Disruption(
                    name + "-" + scheduler.random().nextInt(),
                    OperationKind.RESTART,
                    data.clusterId().hex(),
                    data.memberId().hex(),
                    name,
                    name,
                    Phase.RECORD,
                    "",
                    "",
                    "",
                    null);
        }
    }

    private static final class WaitForever implements RestartLock.WaitHandler {
        @Override
        public void onWaitingFor(KeyValue predecessor, int ahead) {}

        @Override
        public boolean isCanceled() {
            return false;
        }
    }

    /** Registers the invariants and starts the agents. */
    private static List<Host> startHosts(Scheduler scheduler, SimulatedEtcd etcd) {
        List<Host> hosts = new ArrayList<>();
        scheduler.addInvariant(
                "at most one host is in the critical section",
                () -> hosts.stream().filter(host -> host.inCriticalSection).count() <= 1);
        scheduler.addInvariant(
                "at most one agent believes it holds the lock",
                () -> hosts.stream().filter(Host::holdsLock).count() <= 1);
        HOSTS.forEach(name -> hosts.add(new Host(scheduler, etcd, name)));
        return hosts;
    }

    /** Freezes the holder for longer than its lease is valid, sometimes while a response is in flight. */
    static void frozenHolderScenario(Scheduler scheduler) {
        List<Host> hosts = startHosts(scheduler, new SimulatedEtcd(scheduler, HOSTS));
        Duration freezeTime = RestartLock.LEASE_TTL.multipliedBy(2);
        for (int i = 0; i < FAULT_COUNT; i++) {
            scheduler.sleepSteps(scheduler.random().nextInt(60));
            hosts.stream().filter(Host::holdsLock).forEach(host -> host.agent.freeze(freezeTime));
            scheduler.sleep(freezeTime, "let the lease expire");
        }
    }

    static void scenario(Scheduler scheduler) {
        SimulatedEtcd etcd = new SimulatedEtcd(scheduler, HOSTS);
        List<Host> hosts = startHosts(scheduler, etcd);

        for (int i = 0; i < FAULT_COUNT; i++) {
            if (scheduler.random().nextBoolean()) {
                scheduler.sleepSteps(scheduler.random().nextInt(60));
            } else {
                scheduler.sleep(scheduler.randomDuration(Duration.ZERO, Duration.ofSeconds(30)), "let agents run");
            }
            injectRandomFault(scheduler, etcd, hosts);
        }

        etcd.setLossRate(0);
        etcd.healPartitions();
        HOSTS.forEach(etcd::start);
        int[] initialRounds =
                hosts.stream().mapToInt(host -> host.completedRounds).toArray();
        assertTrue(
                scheduler.waitUntil(
                        () -> hosts.stream()
                                .allMatch(host -> host.completedRounds > initialRounds[hosts.indexOf(host)]),
                        Duration.ofMinutes(15),
                        "await progress on all hosts"),
                "a host was starved");
    }

    private static void injectRandomFault(Scheduler scheduler, SimulatedEtcd etcd, List<Host> hosts) {
        Random random = scheduler.random();
        Host host = hosts.get(random.nextInt(hosts.size()));
        String otherHost = HOSTS.get(random.nextInt(HOSTS.size()));
        switch (random.nextInt(9)) {
            case 0 -> host.crash();
            case 1, 2 -> host.agent.freeze(scheduler.randomDuration(Duration.ZERO, Duration.ofSeconds(90)));
            case 3 -> etcd.partition(host.name, otherHost);
            case 4 -> etcd.isolate(otherHost);
            case 5 -> etcd.healPartitions();
            case 6 -> etcd.kill(otherHost);
            case 7 -> HOSTS.forEach(etcd::start);
            default -> {
                etcd.changeLeader();
                etcd.setLossRate(random.nextInt(3) * 0.1);
            }
        }
    }

    @Test
    void firstSeeds_preserveMutualExclusionAndProgress() {
        Scheduler.runSample(25, RestartLockSimulationTest::scenario);
    }

    @Test
    @Tag("ci")
    void randomFaults_preserveMutualExclusionAndProgress() {
        Scheduler.runMany(500, RestartLockSimulationTest::scenario);
    }

    @Test
    void frozenHolder_losesLock() {
        Scheduler.runMany(20, RestartLockSimulationTest::frozenHolderScenario);
    }
}
