package io.etcdagent.simulation.scenarios;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.backup.BackupFiles;
import io.etcdagent.daemon.backup.BackupFiles.Backup;
import io.etcdagent.daemon.backup.BackupFiles.Created;
import io.etcdagent.daemon.backup.BackupFiles.Retention;
import io.etcdagent.daemon.backup.Backups;
import io.etcdagent.daemon.backup.LatestBackupTracker;
import io.etcdagent.daemon.cluster.coordination.StoredFormat;
import io.etcdagent.daemon.cluster.coordination.VersionedJson;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Loss;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.Mark;
import io.etcdagent.daemon.cluster.view.HighWaterMarks.PersistedState;
import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.host.files.Volumes;
import io.etcdagent.daemon.inspect.DataReader.MemberFinder;
import io.etcdagent.datadir.snapshot.Proof;
import io.etcdagent.datadir.snapshot.ProvenCopy;
import io.etcdagent.protocol.BackupName;
import io.etcdagent.protocol.BackupRequest;
import io.etcdagent.protocol.transfer.TransferProgress;
import io.etcdagent.simulation.etcd.EtcdData;
import io.etcdagent.simulation.etcd.SimulatedEtcd;
import io.etcdagent.simulation.host.SimulatedAgent;
import io.etcdagent.simulation.host.SimulatedDisk;
import io.etcdagent.simulation.host.SimulatedHost;
import io.etcdagent.simulation.kernel.Scheduler;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * Simulates scheduled backups by three agents under agent crashes, clock jumps, full disks and leader changes. Exactly
 * one backup must be taken per interval, unless an agent has crashed or a backup cannot be recorded.
 */
@Tag("ci")
class BackupSimulationTest {

    private static final List<String> HOSTS = List.of("host1", "host2", "host3");
    private static final Duration INTERVAL = Duration.ofMinutes(3);
    private static final TransferProgress PROGRESS = new TransferProgress(1 << 20, 4 << 20, Duration.ofSeconds(1));

    /** Covers the turns of two hosts, or one turn and the backup of the host that takes over. */
    private static final Duration TAKEOVER_TIMEOUT = Duration.ofMinutes(2);

    /** A host with a fake backup directory. Its state survives restarts of its agent. */
    private static final class Host extends BackupFiles {
        private final Cluster cluster;
        private final String name;
        private final SimulatedHost host;
        private final List<Backup> files = new ArrayList<>();
        private @Nullable Backups backups;
        private boolean diskFull;
        private boolean backingUp;

        private Host(Cluster cluster, SimulatedHost host) {
            super(
                    host.disk().path("/backups"),
                    Volumes.ofBackups(host.disk().path(SimulatedDisk.STATE_DIRECTORY)),
                    host.name(),
                    new Retention(1, INTERVAL),
                    host.programs(),
                    cluster.scheduler.newProcess("disk"));
            this.cluster = cluster;
            this.name = host.name();
            this.host = host;
            host.onAgentStarted(agent -> {
                backups = agent.backups(INTERVAL, this);
                backups.start();
            });
        }

        private boolean isFailing() {
            return backups != null && backups.status().orElseThrow().failing();
        }

        private boolean warns() {
            Backups.BackupStatus status =
                    Objects.requireNonNull(backups).status().orElseThrow();
            return status.failing() || status.age().compareTo(INTERVAL.multipliedBy(2)) > 0;
        }

        private void crash() {
            backingUp = false;
            host.crash(cluster.scheduler.randomDuration(Duration.ofSeconds(1), INTERVAL));
        }

        @Override
        public Optional<String> blocker(long bytes) {
            return diskFull ? Optional.of("the disk is full") : Optional.empty();
        }

        @Override
        public void deleteTempFiles() {}

        @Override
        public List<Backup> list() {
            return List.copyOf(files);
        }

        @Override
        public Created create(
                MemberFinder members,
                ProvenCopy.Choice choice,
                Set<String> memberIds,
                Consumer<TransferProgress> onProgress) {
            assertFalse(diskFull);
            assertEquals(cluster.rollbacksForged, memberIds.isEmpty());
            long startNanos = cluster.scheduler.nanos();
            Instant startedAt = host.agent().orElseThrow().time().now();
            backingUp = true;
            onProgress.accept(PROGRESS);
            cluster.scheduler.sleep(
                    cluster.scheduler.randomDuration(Duration.ofSeconds(2), Duration.ofSeconds(40)), "take backup");
            backingUp = false;
            cluster.completedBackups.add(new CompletedBackup(name, startNanos));
            Path file = Path.of("/backups/etcd-" + cluster.completedBackups.size() + ".db");
            files.add(0, new Backup(file, startedAt, 1, 1, BackupName.Mark.NONE));
            return new Created(
                    files.get(0),
                    new Proof(Proof.Verdict.VERIFIED, choice.serving().get(0), 1, List.of(), Optional.empty()));
        }
    }

    private record CompletedBackup(String host, long startNanos) {}

    private static final class Cluster {
        private final Scheduler scheduler;
        private final SimulatedEtcd etcd;
        private final List<Host> hosts = new ArrayList<>();
        private final List<CompletedBackup> completedBackups = new ArrayList<>();
        private boolean rollbacksForged;
        private int maxConcurrentBackups = 1;

        private Cluster(Scheduler scheduler) {
            this.scheduler = scheduler;
            this.etcd = new SimulatedEtcd(scheduler);
            SimulatedHost.createCluster(scheduler, etcd, HOSTS).forEach(host -> hosts.add(new Host(this, host)));
            scheduler.addInvariant(
                    "backups do not overlap",
                    () -> hosts.stream().filter(host -> host.backingUp).count() <= maxConcurrentBackups);
        }

        private Optional<Host> activeHost() {
            return hosts.stream().filter(host -> host.backingUp).findFirst();
        }

        private void awaitBackupStarted() {
            assertTrue(
                    scheduler.waitUntil(
                            () -> activeHost().isPresent(), INTERVAL.plus(TAKEOVER_TIMEOUT), "await backup start"),
                    "no backup was started");
        }

        private void awaitBackupCount(int count) {
            awaitBackupCount(count, TAKEOVER_TIMEOUT);
        }

        private void awaitBackupCount(int count, Duration timeout) {
            assertTrue(
                    scheduler.waitUntil(() -> completedBackups.size() >= count, timeout, "await backup"),
                    "no agent completed the backup");
        }

        private void forgeLatestBackup(long durationMillis) {

            String value = VersionedJson.write(
                    StoredFormat.LATEST_BACKUP,
                    new LatestBackupTracker.LatestBackupRecord(
                            "a1", "m1", "host1", "etcd.db", "2026-11-23T12:00:00Z", durationMillis));
            forge(SimulatedAgent.KEYS.latestBackup(), value);
        }

        private void forgeRollback(Host host) {
            rollbacksForged = true;
            EtcdData data = host.host.data().orElseThrow();
            String id = data.memberId().hex();
            Mark mark = new Mark(1, 1, "");
            Loss loss = new Loss(id, host.name, new Mark(1, 2, ""), mark, host.name, null);
            forge(
                    SimulatedAgent.KEYS.highWaterMarks() + id,
                    VersionedJson.write(
                            StoredFormat.HIGH_WATER_RECORD,
                            new PersistedState(
                                    data.clusterId().hex(), id, null, mark, mark, List.of(loss), null, null)));
        }

        private void forge(String key, String value) {
            assertDoesNotThrow(() -> connect().commit(Transaction.begin().put(key, value), TAKEOVER_TIMEOUT));
        }

        private EtcdConnection connect() {
            return etcd.connections("host1", scheduler.newProcess("client")).get(etcd.endpoint("host1"));
        }

        private Host randomHost() {
            return hosts.get(scheduler.random().nextInt(hosts.size()));
        }
    }

    private interface Fault {
        void inject(Cluster cluster);
    }

    private static void assertOneBackupPerInterval(Fault fault) {
        Scheduler.runMany(Scheduler.longRuns(10), scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            for (int count = 1; count <= 4; count++) {
                cluster.awaitBackupStarted();
                fault.inject(cluster);
                cluster.awaitBackupCount(count);
                assertEquals(count, cluster.completedBackups.size());
                assertOnePerInterval(cluster.completedBackups);
            }
        });
    }

    private static void assertOnePerInterval(List<CompletedBackup> backups) {
        for (int i = 1; i < backups.size(); i++) {
            Duration gap = Duration.ofNanos(
                    backups.get(i).startNanos() - backups.get(i - 1).startNanos());
            assertTrue(gap.compareTo(INTERVAL.minusSeconds(2)) > 0, () -> "too soon, after " + gap);
            assertTrue(gap.compareTo(INTERVAL.plus(TAKEOVER_TIMEOUT)) < 0, () -> "too late, after " + gap);
        }
    }

    /** The restarted agent cannot know that another one has taken over, so it may take the same backup again. */
    @Test
    void backup_agentCrashes_isTakenOverWithAtMostOneExtra() {
        Scheduler.runMany(Scheduler.longRuns(10), scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            List<CompletedBackup> withoutExtras = new ArrayList<>();
            for (int round = 0; round < 4; round++) {
                int before = cluster.completedBackups.size();
                cluster.awaitBackupStarted();
                if (scheduler.random().nextBoolean()) {
                    cluster.maxConcurrentBackups = 2;
                    cluster.activeHost().orElseThrow().crash();
                }
                cluster.awaitBackupCount(before + 1);
                assertTrue(scheduler.waitUntil(() -> cluster.activeHost().isEmpty(), TAKEOVER_TIMEOUT, "await extra"));

                assertTrue(cluster.completedBackups.size() - before <= cluster.maxConcurrentBackups);
                withoutExtras.add(cluster.completedBackups.get(before));
                assertOnePerInterval(withoutExtras);
                cluster.maxConcurrentBackups = 1;
            }
        });
    }

    @Test
    void submit_whileBackupRuns_reportsProgress() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.awaitBackupStarted();
            Host host = cluster.activeHost().orElseThrow();
            Backups backups = Objects.requireNonNull(host.backups);
            cluster.awaitBackupCount(1);

            backups.submit(BackupRequest.CREATE);
            cluster.awaitBackupStarted();

            String message = Objects.requireNonNull(backups.view().task()).message();
            assertTrue(message.contains(PROGRESS.describe()), message);
        });
    }

    @Test
    void backup_wallClockJumps_keepsSchedule() {
        assertOneBackupPerInterval(cluster -> cluster.randomHost()
                .host
                .agent()
                .orElseThrow()
                .time()
                .stepClock(Duration.ofHours(cluster.scheduler.random().nextInt(20_000) - 10_000)));
    }

    @Test
    void backup_fullDisk_runsOnAnotherHost() {
        assertOneBackupPerInterval(cluster -> {
            Host activeHost = cluster.activeHost().orElseThrow();
            cluster.hosts.forEach(host -> host.diskFull =
                    host != activeHost && cluster.scheduler.random().nextBoolean());
            if (cluster.scheduler.random().nextBoolean()) {
                cluster.etcd.changeLeader();
            }
        });
    }

    @Test
    void backup_diskSpaceFreed_resumes() {
        Scheduler.runMany(Scheduler.longRuns(10), scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.awaitBackupStarted();
            cluster.awaitBackupCount(1);
            cluster.hosts.forEach(host -> host.diskFull = true);
            scheduler.sleep(INTERVAL.multipliedBy(2), "all disks full");
            assertEquals(1, cluster.completedBackups.size());

            cluster.randomHost().diskFull = false;
            // The leader waits for three turns, because it does not know that the followers are still blocked.
            cluster.awaitBackupCount(2, TAKEOVER_TIMEOUT.multipliedBy(2));
        });
    }

    /** No backup can be recorded during the alarm, so each host has to rely on its own. */
    @Test
    void backup_nospaceAlarm_continuesOnEveryHostWithoutWarning() {
        Scheduler.runMany(Scheduler.longRuns(3), scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.awaitBackupStarted();
            cluster.awaitBackupCount(1);
            scheduler.sleep(Duration.ofSeconds(10), "the backup is published");
            scheduler.addInvariant("no host warns", () -> cluster.hosts.stream().noneMatch(Host::warns));

            Alarm alarm = new Alarm(MemberId.NONE, "NOSPACE");
            cluster.etcd.raise(alarm);
            for (int count = 2; count <= 19; count++) {
                cluster.awaitBackupCount(count, INTERVAL.plus(TAKEOVER_TIMEOUT));
            }
            for (String host : HOSTS) {
                List<CompletedBackup> own = cluster.completedBackups.stream()
                        .skip(1)
                        .filter(backup -> backup.host().equals(host))
                        .toList();
                assertEquals(6, own.size(), host);
                assertOnePerInterval(own);
            }

            assertDoesNotThrow(() -> cluster.connect().disarm(alarm, TAKEOVER_TIMEOUT));
            for (int count = 20; count <= 23; count++) {
                cluster.awaitBackupCount(count, INTERVAL.plus(TAKEOVER_TIMEOUT));
            }
            assertOnePerInterval(cluster.completedBackups.subList(19, 23));
        });
    }

    @Test
    void backup_recordWithNegativeDuration_keepsSchedule() {
        Scheduler.runMany(3, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.awaitBackupStarted();
            cluster.awaitBackupCount(1);
            scheduler.sleep(Duration.ofSeconds(10), "the backup is published");

            cluster.forgeLatestBackup(-3_000_000_000_000L);

            cluster.awaitBackupStarted();
        });
    }

    @Test
    void backup_recordForgedRepeatedly_isTakenAnyway() {
        Scheduler.runMany(3, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.awaitBackupStarted();
            cluster.awaitBackupCount(1);

            for (int i = 0; i < 14; i++) {
                cluster.forgeLatestBackup(1_000);
                scheduler.sleep(INTERVAL.dividedBy(2), "forged record");
            }

            assertTrue(cluster.completedBackups.size() > 1);
            assertTrue(cluster.hosts.stream().noneMatch(Host::isFailing));
        });
    }

    @Test
    void backup_rollbacksOfAllMembersForged_continuesAndKeepsOldBackups() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.awaitBackupStarted();
            cluster.awaitBackupCount(1);

            cluster.hosts.forEach(cluster::forgeRollback);

            cluster.awaitBackupStarted();
            cluster.awaitBackupCount(2);
        });
    }

    /** If one host took every backup, the loss of its disk would destroy them all. */
    @Test
    @Tag("sample")
    void backup_alternatesBetweenFollowers() {
        Scheduler.runMany(Scheduler.longRuns(10), scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            for (int count = 1; count <= 4; count++) {
                cluster.awaitBackupStarted();
                cluster.awaitBackupCount(count);
            }
            String leader = cluster.etcd.leader().orElseThrow();
            List<String> backupHosts =
                    cluster.completedBackups.stream().map(CompletedBackup::host).toList();
            assertFalse(backupHosts.contains(leader), backupHosts + " with leader " + leader);
            assertEquals(backupHosts.get(0), backupHosts.get(2));
            assertEquals(backupHosts.get(1), backupHosts.get(3));
            assertEquals(2, backupHosts.stream().distinct().count());
        });
    }

    @Test
    void backup_onlyOneFollowerServes_leaderDoesNotWarn() {
        Scheduler.runMany(1, scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            String leader = cluster.etcd.leader().orElseThrow();
            Host follower = cluster.hosts.get(leader.equals(HOSTS.get(0)) ? 1 : 0);
            follower.host.unit().stopManually();

            scheduler.sleep(INTERVAL.multipliedBy(7), "one follower is down");

            assertTrue(cluster.hosts.stream().noneMatch(Host::isFailing));
        });
    }

    @Test
    void backup_noQuorum_waitsUntilQuorumReturns() {
        Scheduler.runMany(Scheduler.longRuns(10), scheduler -> {
            Cluster cluster = new Cluster(scheduler);
            cluster.awaitBackupStarted();
            cluster.awaitBackupCount(1);
            cluster.hosts.get(0).host.unit().stopManually();
            cluster.hosts.get(1).host.unit().stopManually();
            scheduler.sleep(INTERVAL.multipliedBy(3), "no quorum");
            assertEquals(1, cluster.completedBackups.size());

            cluster.hosts.forEach(host -> host.host.unit().startManually());
            cluster.awaitBackupCount(2);
        });
    }
}
