package io.etcdagent.daemon.backup;

import static io.etcdagent.daemon.testing.ClusterFixture.id;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.backup.BackupFiles.Backup;
import io.etcdagent.daemon.backup.BackupFiles.Created;
import io.etcdagent.daemon.cluster.coordination.Keys;
import io.etcdagent.daemon.cluster.coordination.SharedState;
import io.etcdagent.daemon.cluster.view.LostFiles;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.host.files.Volumes;
import io.etcdagent.daemon.host.systemd.ProcessLauncher;
import io.etcdagent.daemon.host.time.SystemTime;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.inspect.DataReader;
import io.etcdagent.daemon.operation.gates.RequestRefusedException;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.FakeHooks;
import io.etcdagent.daemon.testing.FakeTime;
import io.etcdagent.datadir.snapshot.Members;
import io.etcdagent.datadir.snapshot.Proof;
import io.etcdagent.datadir.snapshot.ProvenCopy;
import io.etcdagent.protocol.BackupName;
import io.etcdagent.protocol.BackupRequest;
import io.etcdagent.protocol.BackupsView;
import io.etcdagent.protocol.BackupsView.BackupTask;
import io.etcdagent.protocol.Notice;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.transfer.TransferProgress;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/**
 * Tests backup ranking and requests. m1 is the leader in all clusters. {@code BackupSimulationTest} verifies that the
 * agents follow the ranking.
 */
class BackupsTest {

    private static final OptionalInt INELIGIBLE = OptionalInt.empty();
    private static final Path DIRECTORY = Path.of("/nowhere");
    private static final BackupFiles.Retention RETENTION = new BackupFiles.Retention(1, Duration.ZERO);

    /** Returns the ranks of m1, m2 and m3, given the member that created the last backup (0 for none). */
    private static List<OptionalInt> ranks(ClusterFixture cluster, int lastMember) {
        Optional<String> lastMemberId =
                lastMember > 0 ? Optional.of(id(lastMember).hex()) : Optional.empty();
        return IntStream.rangeClosed(1, 3)
                .mapToObj(local -> BackupCandidates.rank(
                        cluster.local(Optional.of(id(local))).cluster(),
                        cluster.findings().lostFiles(),
                        lastMemberId))
                .toList();
    }

    private static List<OptionalInt> expectedRanks(int first, int second, int third) {
        return List.of(OptionalInt.of(first), OptionalInt.of(second), OptionalInt.of(third));
    }

    @Test
    void rank_followersAlternateBeforeLeader() {
        ClusterFixture cluster = ClusterFixture.of(3);
        assertEquals(expectedRanks(2, 0, 1), ranks(cluster, 0));
        assertEquals(expectedRanks(2, 1, 0), ranks(cluster, 2));
        assertEquals(expectedRanks(2, 0, 1), ranks(cluster, 3));
        assertEquals(expectedRanks(2, 0, 1), ranks(cluster, 1));
    }

    @Test
    void rank_rolledBackMember_isIneligible() {
        assertEquals(
                List.of(OptionalInt.of(1), INELIGIBLE, OptionalInt.of(0)),
                ranks(ClusterFixture.of(3).rolledBack(2), 0));
    }

    @Test
    void rank_claimedRollback_comesLast() {
        assertEquals(expectedRanks(1, 2, 0), ranks(ClusterFixture.of(3).rollbackClaimed(2, 100), 0));
    }

    @Test
    void rank_memberNotServing_isIneligible() {
        List<ClusterFixture> clusters = List.of(
                ClusterFixture.of(3).unreachable(2),
                ClusterFixture.of(3).readFails(2),
                ClusterFixture.of(3).learner(2));
        for (ClusterFixture cluster : clusters) {
            assertEquals(INELIGIBLE, ranks(cluster, 0).get(1));
        }
    }

    @Test
    void choose_localMemberComesFirstUnlessItDoesNotServeSoundData() {
        assertEquals(List.of("m2", "m3", "m1"), sourcesOnM2(ClusterFixture.of(3)));
        for (ClusterFixture cluster : List.of(
                ClusterFixture.of(3).unreachable(2),
                ClusterFixture.of(3).learner(2),
                ClusterFixture.of(3).rolledBack(2),
                ClusterFixture.of(3).readFails(2))) {
            assertEquals(List.of("m3", "m1"), sourcesOnM2(cluster));
        }
    }

    private static List<String> sourcesOnM2(ClusterFixture cluster) {
        return BackupCandidates.choose(
                        cluster.local(Optional.of(id(2))).cluster(),
                        cluster.findings().lostFiles())
                .serving()
                .stream()
                .map(Members.Member::name)
                .toList();
    }

    @Test
    void submit_backupHasBegun_queuesOneMoreForAllLaterCallers() throws Exception {
        AtomicLong seconds = new AtomicLong();
        BackupTasks tasks =
                new BackupTasks(new FakeTime(() -> 0, () -> Instant.ofEpochSecond(seconds.incrementAndGet())));
        String first = tasks.submit(BackupRequest.CREATE).get(0).id();
        tasks.start();

        String second = tasks.submit(BackupRequest.CREATE).get(0).id();
        String third = tasks.submit(new BackupRequest(false, "3.6.17")).get(0).id();
        tasks.finish(OperationState.SUCCEEDED, Notice.of("Done."), "first.db", true);

        assertNotEquals(first, second);
        assertEquals(second, third);
        assertEquals(
                Arrays.asList(null, "first.db"),
                tasks.list().stream().map(BackupTask::file).toList());
        assertEquals(Optional.of(new BackupRequest(false, "3.6.17")), tasks.start());
    }

    /** If the two requests were merged, a client would receive the result of the wrong type of request. */
    @Test
    void submit_otherRequestTypeRunning_isRefused() throws Exception {
        for (boolean verify : new boolean[] {true, false}) {
            Backups backups = newBackups(new PausingFiles());
            BackupsView view = backups.submit(new BackupRequest(verify, null));
            assertEquals(view, backups.submit(new BackupRequest(verify, null)));

            RequestRefusedException exception =
                    assertThrows(RequestRefusedException.class, () -> backups.submit(new BackupRequest(!verify, null)));

            assertEquals(RequestRefusedException.Reason.CONFLICT, exception.reason());
            assertEquals(
                    (verify ? "The backups are being verified." : "A backup is being created.") + " Try again later.",
                    exception.getMessage());
        }
    }

    @Test
    void view_afterTransfer_doesNotRevertToInitialMessage() throws Exception {
        PausingFiles files = new PausingFiles();
        try (Backups backups = newBackups(files)) {
            BackupTask initial = backups.submit(BackupRequest.CREATE).task();
            backups.start();
            try {
                assertTrue(files.paused.await(1, TimeUnit.MINUTES));

                BackupTask current = Objects.requireNonNull(backups.view().task());
                assertEquals(OperationState.RUNNING, current.state());
                assertNotEquals(initial, current);
            } finally {
                files.resumed.complete(true);
            }
        }
    }

    /** Pretends to create a backup, and pauses in the first step after that. */
    private static final class PausingFiles extends BackupFiles {
        private final CountDownLatch paused = new CountDownLatch(1);
        private final CompletableFuture<Boolean> resumed = new CompletableFuture<>();

        PausingFiles() {
            super(DIRECTORY, Volumes.ofBackups(DIRECTORY), "host1", RETENTION, new ProcessLauncher(), new SystemTime());
        }

        @Override
        public Optional<String> blocker(long bytes) {
            return Optional.empty();
        }

        @Override
        public Created create(
                DataReader.MemberFinder members,
                ProvenCopy.Choice choice,
                Set<String> memberIds,
                Consumer<TransferProgress> onProgress) {
            onProgress.accept(new TransferProgress(1, 1, Duration.ZERO));
            return new Created(
                    new Backup(DIRECTORY.resolve("etcd.db"), Instant.EPOCH, 1, 1, BackupName.Mark.NONE),
                    new Proof(Proof.Verdict.VERIFIED, choice.fallback(), 1, List.of(), Optional.empty()));
        }

        @Override
        public List<Backup> findHigherRevisions(Backup latest) {
            paused.countDown();
            resumed.join();
            return List.of();
        }
    }

    private static Backups newBackups(BackupFiles files) {
        Time time = new SystemTime();
        Duration callTimeout = Duration.ofSeconds(1);
        Keys keys = new Keys("/backups");
        EtcdFailover etcd = new EtcdFailover(List::of, callTimeout, time::nanos);
        SharedState cache = new SharedState(etcd, keys, callTimeout, callTimeout, time);
        return new Backups(
                new Backups.BackupConfig(Optional.empty(), false, DIRECTORY, RETENTION),
                new BackupTaker(
                        files,
                        member -> {
                            throw new UnsupportedOperationException();
                        },
                        procedure -> List.of(),
                        problem -> {},
                        time),
                new BackupHooks(DIRECTORY, new FakeHooks(), time),
                new BackupNotes(DIRECTORY),
                new LatestBackupTracker(etcd, cache, "host1", keys, time),
                () -> ClusterFixture.of(1).cluster(),
                () -> LostFiles.NONE);
    }

    @Test
    void rank_singleMember_isAlwaysFirst() {
        assertEquals(
                OptionalInt.of(0),
                BackupCandidates.rank(ClusterFixture.of(1).cluster(), LostFiles.NONE, Optional.of(id(1).hex())));
    }
}
