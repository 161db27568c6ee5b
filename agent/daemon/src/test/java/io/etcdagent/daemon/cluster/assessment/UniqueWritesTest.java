package io.etcdagent.daemon.cluster.assessment;

import static io.etcdagent.daemon.cluster.assessment.UniqueWrites.Level.CERTAIN;
import static io.etcdagent.daemon.cluster.assessment.UniqueWrites.Level.NONE;
import static io.etcdagent.daemon.cluster.assessment.UniqueWrites.Level.POSSIBLE;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.coordination.Keys;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.datadir.testing.StoreWriter;
import io.etcdagent.datadir.testing.WalWriter;
import io.etcdagent.testkit.FileTree;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** By default, the stopped member m1 has 20 writes of the current term, and the cluster is far ahead of them. */
final class UniqueWritesTest {

    private static final long TERM = 7;
    private static final ClusterId OLD_CLUSTER = new ClusterId(5);

    @TempDir
    Path directory;

    private final ClusterFixture cluster = ClusterFixture.withFailedLocalMember(3)
            .unit(Optional.of(new UnitState(
                    UnitState.ActiveState.INACTIVE,
                    "dead",
                    Optional.empty(),
                    Optional.empty(),
                    0,
                    ServiceResult.SUCCESS,
                    0,
                    0)));
    private Optional<RebuildRecord> rebuild = Optional.empty();
    private long reachedIndex;
    private OptionalLong clusterRevision = OptionalLong.empty();

    @BeforeEach
    void writeData() throws IOException {
        writeWal(ClusterFixture.CLUSTER_ID, TERM, 20);
        writeDatabase(1, 2, 3);
    }

    @Test
    void listedMember_outdatedCorruptOrWiped_hasNone() throws IOException {
        Path segment = writeWal(ClusterFixture.CLUSTER_ID, TERM - 1, 10);
        assertLevel(NONE);
        Files.writeString(segment, "corrupt".repeat(100));
        assertLevel(NONE);
        saveDatabase(new byte[100]);
        assertLevel(NONE);
        FileTree.delete(directory.resolve("member"));
        assertLevel(NONE);
    }

    @Test
    void divergedMember_isPossibleWhileAnyDataIsLeft() throws IOException {
        cluster.finding(Finding.of(
                Symptom.DIVERGED, ClusterFixture.id(1), List.of(ClusterFixture.id(2), ClusterFixture.id(3))));
        assertLevel(POSSIBLE);
        FileTree.delete(directory.resolve("member/wal"));
        assertLevel(POSSIBLE);
        FileTree.delete(directory.resolve("member"));
        assertLevel(NONE);
    }

    @Test
    void listedMember_aheadOfCluster_isCertainOnlyAgainstLeader() {
        cluster.committed(19);
        assertLevel(CERTAIN);
        cluster.unreachable(2);
        assertLevel(POSSIBLE);
    }

    @Test
    void removedMember_hasNoneUnlessClusterHasChanged() throws IOException {
        cluster.removed(1);
        assertLevel(NONE);
        writeWal(ClusterFixture.CLUSTER_ID, TERM - 1, 20);
        assertLevel(POSSIBLE);
        writeDatabase(2, 3);
        cluster.removed(3);
        assertLevel(NONE);
    }

    @Test
    void fork_isPossibleAfterItHasGrownOrLostItsFirstMember() throws IOException {
        cluster.removed(1).removed(3);
        assertLevel(POSSIBLE);
        cluster.voter(4, "m4").voter(5, "m5");
        assertLevel(POSSIBLE);
        writeDatabase(1, 6, 7);
        assertLevel(POSSIBLE);
    }

    @Test
    void fork_oneFileLost_isPossible() throws IOException {
        cluster.removed(1).removed(3);
        FileTree.delete(directory.resolve("member/wal"));
        assertLevel(POSSIBLE);
        writeData();
        FileTree.delete(directory.resolve("member/snap"));
        assertLevel(POSSIBLE);
    }

    @Test
    void unrelatedCluster_isCertainOnlyAtLowerRevision() throws IOException {
        writeWal(OLD_CLUSTER, TERM, 20);
        saveDatabase(new StoreWriter()
                .member(ClusterFixture.id(1).hex())
                .put("/app", "")
                .write());
        clusterRevision = OptionalLong.of(1);
        assertLevel(CERTAIN);
        clusterRevision = OptionalLong.of(2);
        assertLevel(POSSIBLE);
    }

    @Test
    void standaloneCluster_hasNoneOnlyWithoutClientData() throws IOException {
        reachedIndex = ClusterFixture.COMMIT_INDEX + 1;
        StoreWriter store = new StoreWriter().member(ClusterFixture.id(1).hex()).put("/etcd-agent/agents/1", "");
        saveDatabase(store.write());
        assertLevel(NONE);
        reachedIndex = 0;
        saveDatabase(store.put("/app", "").write());
        assertLevel(POSSIBLE);
    }

    /** The same files without a database that is in use are an ordinary member's, whose database is corrupt. */
    @Test
    void databaseChangingDuringEveryRead_isPossible() throws IOException {
        saveDatabase(new byte[100]);
        DataContents corrupt = read();

        assertLevel(NONE, corrupt);
        assertLevel(POSSIBLE, new DataContents(corrupt.owner(), corrupt.database(), corrupt.log(), true));
    }

    @Test
    void wipedHost_markBeyondFork_isPossible() {
        FileTree.delete(directory.resolve("member"));
        reachedIndex = ClusterFixture.COMMIT_INDEX + 1;
        assertLevel(POSSIBLE);
    }

    @ParameterizedTest
    @CsvSource({
        "2, 20, 5, NONE",
        "3, 20, 5, NONE",
        "99, 20, 5, POSSIBLE",
        "9, 30, 5, POSSIBLE",
        "2, 30, 5, POSSIBLE",
        "2, 21, 5, POSSIBLE",
        "3, 21, 5, POSSIBLE",
        "1, 20, 5, CERTAIN",
        "2, 19, 5, POSSIBLE",
        "2, 20, 6, POSSIBLE",
        "2, 20, , POSSIBLE"
    })
    void survivor_isComparedWithSourceOfSameCluster(long revision, long index, String source, UniqueWrites.Level level)
            throws IOException {
        writeWal(OLD_CLUSTER, TERM, 20);
        assertLevel(POSSIBLE);
        rebuild = Optional.of(new RebuildRecord(ClusterFixture.CLUSTER_ID.hex(), revision, index, source, null));
        assertLevel(level);
    }

    @ParameterizedTest
    @CsvSource({"2, 20", "3, 20"})
    void survivor_ofClusterThatLostWrites_isNotTrustedAtAnyPosition(long revision, long index) throws IOException {
        writeWal(OLD_CLUSTER, TERM, 20);
        rebuild = Optional.of(
                new RebuildRecord(ClusterFixture.CLUSTER_ID.hex(), revision, index, OLD_CLUSTER.hex(), null));
        assertLevel(NONE);
        cluster.lostWrites("The cluster has lost writes.");
        assertLevel(POSSIBLE);
    }

    @Test
    void walWithoutEntries_isNoData() throws IOException {
        assertFalse(read().owner().isAbsent());
        Path segment = writeWal(OLD_CLUSTER, TERM, 0);
        assertTrue(read().owner().isAbsent());
        Files.write(segment, new byte[0]);
        assertTrue(read().owner().isAbsent());
        Files.delete(segment);
        Files.createSymbolicLink(segment, directory.resolve("not-mounted"));
        assertLevel(POSSIBLE);
    }

    private Path writeWal(ClusterId clusterId, long term, int entries) throws IOException {
        WalWriter wal = new WalWriter(
                directory.resolve("member/wal"), ClusterFixture.id(1).value(), clusterId.value());
        for (int index = 1; index <= entries; index++) {
            wal.put(index, term, "key").state(term, 0, index);
        }
        wal.save(4096);
        return wal.file();
    }

    private void writeDatabase(int... members) throws IOException {
        String[] ids = Arrays.stream(members)
                .mapToObj(number -> ClusterFixture.id(number).hex())
                .toArray(String[]::new);
        saveDatabase(new StoreWriter().put("key", "value").member(ids).write());
    }

    private void saveDatabase(byte[] bytes) throws IOException {
        Files.write(Files.createDirectories(directory.resolve("member/snap")).resolve("db"), bytes);
    }

    private DataContents read() {
        return DataContents.read(directory, directory.resolve("member/wal"), new Keys("/etcd-agent"));
    }

    private void assertLevel(UniqueWrites.Level expected) {
        assertLevel(expected, read());
    }

    private void assertLevel(UniqueWrites.Level expected, DataContents data) {
        boolean listed = cluster.cluster().localMember().isPresent();
        UniqueWrites writes = UniqueWrites.of(
                data,
                cluster.observation(),
                new UniqueWrites.Target(cluster.cluster(), listed, rebuild, reachedIndex, clusterRevision));
        assertEquals(expected, writes.level(), writes.evidence());
    }
}
