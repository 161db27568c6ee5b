package io.etcdagent.daemon.simulation;

import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.coordination.CoordinationException;
import io.etcdagent.daemon.coordination.DisruptionRecord;
import io.etcdagent.daemon.coordination.DisruptionRecord.Disruption;
import io.etcdagent.daemon.coordination.Keys;
import io.etcdagent.daemon.coordination.RestartLock;
import io.etcdagent.daemon.etcd.EtcdConnections;
import io.etcdagent.daemon.etcd.EtcdFailover;
import io.etcdagent.daemon.etcd.KeyValue;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.Phase;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import org.junit.jupiter.api.Test;

/**
 * Three agents take turns with the restart lock and the disruption record, while everything breaks around them. Two of
 * them must never work at the same time, and in the end each must have had a turn.
 */
class RestartLockSimulationTest {

    private static final List<String> HOSTS = List.of("host1", "host2", "host3");
    private static final Duration CALL = Duration.ofSeconds(10);
    private static final int FAULTS = 12;

    private static final Keys KEYS = new Keys("/etcd-agent");

    /** One host. Its fields outlive its agents. */
    private static final class Host {
        private final Scheduler scheduler;
        private final SimulatedEtcd etcd;
        private final String name;
        private SimulatedTime agent;

        /** The claim that the present agent holds, or believes to hold. */
        private Optional<RestartLock.Claim> claim = Optional.empty();

        /** Whether this host is doing what only one may do at a time. */
        private boolean atWork;

        private int turns;

        private Host(Scheduler scheduler, SimulatedEtcd etcd, String name) {
            this.scheduler = scheduler;
            this.etcd = etcd;
            this.name = name;
            this.agent = startAgent(Duration.ZERO);
        }

        private SimulatedTime startAgent(Duration after) {
            SimulatedTime process = scheduler.process(name);
            process.start("work", () -> {
                scheduler.sleep(after, "is not there yet");
                work(process);
            });
            return process;
        }

        private void crash() {
            agent.crash();
            claim = Optional.empty();
            agent = startAgent(scheduler.between(Duration.ZERO, Duration.ofMinutes(2)));
        }

        private boolean holdsLock() {
            return claim.filter(held -> !held.isLost()).isPresent();
        }

        private void work(SimulatedTime time) {
            EtcdConnections connections = etcd.connections(name, time);
            EtcdFailover members = new EtcdFailover(
                    () -> HOSTS.stream()
                            .map(host -> connections.get(etcd.endpoint(host)))
                            .toList(),
                    Duration.ofSeconds(3),
                    time::nanos);
            RestartLock lock = new RestartLock(members, KEYS, time, RestartLock.LEASE_TTL, CALL);
            DisruptionRecord record = new DisruptionRecord(members, KEYS, CALL);
            while (true) {
                try {
                    finishWhatWasBegun(record);
                    long removed = takeTurn(lock, record);
                    if (scheduler.random().nextInt(4) == 0) {
                        // A removal without an answer is sent again. By then the next host may have its own record.
                        scheduler.sleep(Duration.ofSeconds(3), "gets no answer");
                        record.clear(removed);
                    }
                } catch (CoordinationException e) {
                    scheduler.note("gives up this turn: " + e.getMessage());
                } catch (InterruptedException e) {
                    throw new IllegalStateException(e);
                }
                scheduler.sleep(Duration.ofSeconds(1), "rests");
            }
        }

        /** @return the token of the record that this turn has written and removed */
        private long takeTurn(RestartLock lock, DisruptionRecord record)
                throws CoordinationException, InterruptedException {
            try (RestartLock.Claim joined = lock.join(disruption())) {
                joined.await(new Patient());
                claim = Optional.of(joined);
                try {
                    // An agent that does not check the record first must still be kept from working by it.
                    boolean looks = scheduler.random().nextBoolean();
                    while (looks && record.read().isPresent() && !joined.isLost()) {
                        scheduler.sleep(Duration.ofSeconds(1), "waits until nobody is at work");
                    }
                    DisruptionRecord.StoredDisruption mark = record.create(joined.createKey(), disruption());
                    atWork = true;
                    scheduler.sleep(scheduler.between(Duration.ZERO, Duration.ofSeconds(40)), "is at work");
                    atWork = false;
                    turns++;
                    record.clear(mark.token());
                    return mark.token();
                } finally {
                    claim = Optional.empty();
                }
            }
        }

        /** The record shows which host was working when its agent died or lost the answers to its writes. */
        private void finishWhatWasBegun(DisruptionRecord record) throws CoordinationException {
            Optional<DisruptionRecord.StoredDisruption> standing = record.read();
            if (standing.isPresent() && standing.get().disruption().host().equals(name)) {
                atWork = false;
                record.clear(standing.get().token());
            }
        }

        private Disruption disruption() {
            return new Disruption(
                    name + "-" + scheduler.random().nextInt(),
                    OperationKind.RESTART,
                    "1",
                    "1",
                    name,
                    name,
                    Phase.RECORD,
                    "",
                    "",
                    "");
        }
    }

    private static final class Patient implements RestartLock.WaitHandler {
        @Override
        public void onWaitingFor(KeyValue predecessor, int ahead) {}

        @Override
        public boolean isCanceled() {
            return false;
        }
    }

    static void story(Scheduler scheduler) {
        SimulatedEtcd etcd = new SimulatedEtcd(scheduler, HOSTS);
        List<Host> hosts = new ArrayList<>();
        scheduler.always(
                "one at work at a time",
                () -> hosts.stream().filter(host -> host.atWork).count() <= 1);
        scheduler.always(
                "one who may trust the lock",
                () -> hosts.stream().filter(Host::holdsLock).count() <= 1);
        HOSTS.forEach(name -> hosts.add(new Host(scheduler, etcd, name)));

        for (int number = 0; number < FAULTS; number++) {
            if (scheduler.random().nextBoolean()) {
                scheduler.sleepSteps(scheduler.random().nextInt(60));
            } else {
                scheduler.sleep(scheduler.between(Duration.ZERO, Duration.ofSeconds(30)), "lets them work");
            }
            breakSomething(scheduler, etcd, hosts);
        }

        etcd.loseCalls(0);
        etcd.mendLinks();
        HOSTS.forEach(etcd::start);
        int[] before = hosts.stream().mapToInt(host -> host.turns).toArray();
        assertTrue(
                scheduler.waitUntil(
                        () -> hosts.stream().allMatch(host -> host.turns > before[hosts.indexOf(host)]),
                        Duration.ofMinutes(15),
                        "waits until everybody has had a turn"),
                "somebody waits in vain");
    }

    private static void breakSomething(Scheduler scheduler, SimulatedEtcd etcd, List<Host> hosts) {
        Random random = scheduler.random();
        Host host = hosts.get(random.nextInt(hosts.size()));
        String other = HOSTS.get(random.nextInt(HOSTS.size()));
        switch (random.nextInt(9)) {
            case 0 -> host.crash();
            case 1, 2 -> host.agent.freeze(scheduler.between(Duration.ZERO, Duration.ofSeconds(90)));
            case 3 -> etcd.cut(host.name, other);
            case 4 -> etcd.isolate(other);
            case 5 -> etcd.mendLinks();
            case 6 -> etcd.kill(other);
            case 7 -> HOSTS.forEach(etcd::start);
            default -> {
                etcd.changeLeader();
                etcd.loseCalls(random.nextInt(3) * 0.1);
            }
        }
    }

    @Test
    void neverAreTwoAtWorkAndEverybodyHasHisTurn() {
        Scheduler.runMany(500, RestartLockSimulationTest::story);
    }
}
