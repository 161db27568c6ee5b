package io.etcdagent.daemon.simulation;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.backup.BackupFiles;
import io.etcdagent.daemon.cluster.MemberCache;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.MemberId;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/**
 * Three agents make the backups of their cluster, while the agent whose turn it is dies, clocks jump, disks are full
 * and the leader changes. In each interval there must be exactly one backup.
 */
class BackupsSimulationTest {

    private static final List<String> HOSTS = List.of("host1", "host2", "host3");
    private static final Duration INTERVAL = Duration.ofMinutes(3);

    /** Until the lease of a dead agent has expired, and each other agent has waited for those before it. */
    private static final Duration TAKEN_OVER_WITHIN = Duration.ofMinutes(2);

    /** The disk of a host, and its agent. Its fields outlive its agents. */
    private static final class Host extends BackupFiles {
        private final World world;
        private final String name;
        private final SimulatedUnit unit;
        private final SimulatedReboot steps;
        private final SimulatedDisk journal;
        private final MemberCache memberCache;
        private SimulatedTime process;
        private boolean full;
        private boolean atWork;

        private Host(World world, String name) {
            super(Path.of("/backups"), name, new Retention(1, INTERVAL), world.scheduler.process("disk"));
            this.world = world;
            this.name = name;
            this.unit = new SimulatedUnit(world.scheduler, world.etcd, name);
            this.steps = new SimulatedReboot(world.scheduler, unit::isLeftDown, () -> {});
            this.journal = new SimulatedDisk(world.scheduler);
            this.memberCache = SimulatedAgent.memberCache(world.scheduler);
            this.process = startAgent(Duration.ZERO);
        }

        private SimulatedTime startAgent(Duration after) {
            SimulatedTime started = world.scheduler.process(name);
            started.start("main", () -> {
                world.scheduler.sleep(after, "is not there yet");
                SimulatedAgent agent = new SimulatedAgent(
                        started,
                        name,
                        world.etcd.endpoint(name),
                        world.etcd,
                        unit,
                        steps,
                        steps::bootId,
                        journal,
                        memberCache);
                agent.start();
                agent.backups(INTERVAL, this).start();
            });
            return started;
        }

        private void crash() {
            SimulatedTime ended = process;
            process = startAgent(world.scheduler.between(Duration.ofSeconds(1), INTERVAL));
            atWork = false;
            ended.crash();
        }

        @Override
        public Optional<String> blocker(long bytes) {
            return full ? Optional.of("the disk is full") : Optional.empty();
        }

        @Override
        public void deleteTempFiles() {}

        @Override
        public List<Backup> list() {
            return List.of();
        }

        @Override
        public Backup create(EtcdConnection member, MemberId expected, boolean deletes) {
            assertTrue(!full && deletes);
            long begun = world.scheduler.nanos();
            atWork = true;
            world.scheduler.sleep(
                    world.scheduler.between(Duration.ofSeconds(2), Duration.ofSeconds(40)), "makes a backup");
            atWork = false;
            world.made.add(new Made(name, begun));
            return new Backup(Path.of("/backups/one"), process.now(), 1, 1, false);
        }
    }

    private record Made(String host, long begun) {}

    private static final class World {
        private final Scheduler scheduler;
        private final SimulatedEtcd etcd;
        private final List<Host> hosts = new ArrayList<>();
        private final List<Made> made = new ArrayList<>();

        private World(Scheduler scheduler) {
            this.scheduler = scheduler;
            this.etcd = new SimulatedEtcd(scheduler, HOSTS);
            HOSTS.forEach(name -> hosts.add(new Host(this, name)));
            scheduler.always(
                    "one backup at a time",
                    () -> hosts.stream().filter(host -> host.atWork).count() <= 1);
        }

        private Optional<Host> maker() {
            return hosts.stream().filter(host -> host.atWork).findFirst();
        }

        private void awaitMaker() {
            assertTrue(
                    scheduler.waitUntil(
                            () -> maker().isPresent(), INTERVAL.plus(TAKEN_OVER_WITHIN), "waits for the next backup"),
                    "nobody makes a backup");
        }

        private void awaitBackup(int number) {
            assertTrue(
                    scheduler.waitUntil(() -> made.size() >= number, TAKEN_OVER_WITHIN, "waits for the backup"),
                    "nobody takes over");
        }

        private Host anyHost() {
            return hosts.get(scheduler.random().nextInt(hosts.size()));
        }
    }

    private interface Trouble {
        void make(World world);
    }

    private static void oneInEachIntervalIn(Trouble trouble) {
        Scheduler.runMany(10, scheduler -> {
            World world = new World(scheduler);
            for (int number = 1; number <= 4; number++) {
                world.awaitMaker();
                trouble.make(world);
                world.awaitBackup(number);
                assertEquals(number, world.made.size());
                if (number > 1) {
                    Duration since = Duration.ofNanos(world.made.get(number - 1).begun()
                            - world.made.get(number - 2).begun());
                    assertTrue(since.compareTo(INTERVAL.minusSeconds(2)) > 0, () -> "too soon, after " + since);
                    assertTrue(since.compareTo(INTERVAL.plus(TAKEN_OVER_WITHIN)) < 0, () -> "too late, after " + since);
                }
            }
        });
    }

    @Test
    void anotherAgentMakesTheBackupWhoseMakerDies() {
        oneInEachIntervalIn(world -> {
            if (world.scheduler.random().nextBoolean()) {
                world.maker().orElseThrow().crash();
            }
        });
    }

    @Test
    void clocksThatJumpChangeNothing() {
        oneInEachIntervalIn(world -> world.anyHost()
                .process
                .stepClock(Duration.ofHours(world.scheduler.random().nextInt(20_000) - 10_000)));
    }

    @Test
    void aNodeWithAFullDiskLeavesItToTheOthers() {
        oneInEachIntervalIn(world -> {
            Host spared = world.maker().orElseThrow();
            world.hosts.forEach(host ->
                    host.full = host != spared && world.scheduler.random().nextBoolean());
            if (world.scheduler.random().nextBoolean()) {
                world.etcd.changeLeader();
            }
        });
    }

    @Test
    void onceADiskHasRoomAgainTheNextBackupIsMade() {
        Scheduler.runMany(10, scheduler -> {
            World world = new World(scheduler);
            world.awaitMaker();
            world.awaitBackup(1);
            world.hosts.forEach(host -> host.full = true);
            scheduler.sleep(INTERVAL.multipliedBy(2), "has no room");
            assertEquals(1, world.made.size());

            world.anyHost().full = false;
            world.awaitBackup(2);
        });
    }

    /** Otherwise one lost disk could take all backups of the followers with it. */
    @Test
    void theFollowersTakeTurns() {
        Scheduler.runMany(10, scheduler -> {
            World world = new World(scheduler);
            for (int number = 1; number <= 4; number++) {
                world.awaitMaker();
                world.awaitBackup(number);
            }
            String leader = world.etcd.leader().orElseThrow();
            List<String> makers = world.made.stream().map(Made::host).toList();
            assertTrue(!makers.contains(leader), makers + " with leader " + leader);
            assertEquals(makers.get(0), makers.get(2));
            assertEquals(makers.get(1), makers.get(3));
            assertEquals(2, makers.stream().distinct().count());
        });
    }

    @Test
    void withoutAQuorumThereIsNoTurnAndAfterwardsOneBackupAtOnce() {
        Scheduler.runMany(10, scheduler -> {
            World world = new World(scheduler);
            world.awaitMaker();
            world.awaitBackup(1);
            world.etcd.stop("host1");
            world.etcd.stop("host2");
            scheduler.sleep(INTERVAL.multipliedBy(3), "has no quorum");
            assertEquals(1, world.made.size());

            HOSTS.forEach(world.etcd::start);
            world.awaitBackup(2);
        });
    }
}
