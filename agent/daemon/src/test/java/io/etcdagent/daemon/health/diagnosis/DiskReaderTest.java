package io.etcdagent.daemon.health.diagnosis;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotSame;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.assessment.CachedWalReader;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.settings.EtcdCommand;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.LocalMember;
import io.etcdagent.daemon.health.diagnosis.DiskEvidence.DirectoryState;
import io.etcdagent.daemon.host.systemd.EtcdUnit;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.daemon.host.systemd.StartFailure;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.FakeUnit;
import io.etcdagent.datadir.testing.BoltFileWriter;
import io.etcdagent.datadir.testing.BoltFileWriter.Entry;
import io.etcdagent.datadir.testing.WalWriter;
import io.etcdagent.datadir.wal.LockTable;
import io.etcdagent.datadir.wal.WalSummary;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.DiagnosisReport.RecoveryAdvice;
import io.etcdagent.protocol.Reason;
import io.etcdagent.testkit.Await;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.reflect.Proxy;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Tests the diagnoses that rely on a stopped member's files instead of etcd's log. The WAL reader's own tests cover
 * compatibility with real WALs.
 */
final class DiskReaderTest {

    private static final MemberId LOCAL_ID = ClusterFixture.id(1);
    private static final long TERM = 7;
    private static final int LAST_INDEX = 20;

    @TempDir
    Path directory;

    /** The only WAL segment. */
    private Path segment = Path.of("");

    private int clockReads;

    private static LocalMember member(Path data) {
        return new LocalMember(
                EtcdSettings.of(Map.of("data-dir", data.toString()), "in a test", Path.of("/")),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty());
    }

    private static DiskReader newReader(LockTable locks, LongSupplier nanoClock) {
        return new DiskReader(new CachedWalReader(locks, nanoClock), nanoClock);
    }

    private static DiskEvidence read(Path data) {
        return newReader(LockTable.system(), System::nanoTime).read(member(data), false, false);
    }

    @Test
    void read_distinguishesMissingFromEmptyDirectory() {
        assertEquals(DirectoryState.MISSING, read(directory.resolve("none")).state());
        assertEquals(DirectoryState.EMPTY, read(directory).state());
        assertTrue(read(directory).space().failure().isEmpty());
    }

    @Test
    void read_unrelatedFiles_areNotMemberData() throws IOException {
        Files.createFile(directory.resolve("lost+found"));
        DiskEvidence disk = read(directory);
        assertEquals(DirectoryState.NOT_EMPTY, disk.state());
        assertTrue(DiskEvidence.dataPresent(EvidenceFixture.of(3).disk(disk).evidence())
                .isUnmet());
    }

    @Test
    void read_detectsMemberDataByFileNames() throws IOException {
        Path wal = Files.createDirectories(directory.resolve("member/wal"));
        Path snap = Files.createDirectories(directory.resolve("member/snap"));
        writeWal();
        Files.createFile(wal.resolve("0000000000000001-00000000000186a1.wal"));
        Files.createFile(wal.resolve("0.tmp"));
        Files.createFile(snap.resolve("db"));
        Files.createFile(snap.resolve("0000000000000002-00000000000186a1.snap"));
        Files.createFile(snap.resolve("0000000000000003-000000000000000a.snap"));
        Files.createFile(snap.resolve("0000000000000003-0000000000ffffff.snap.broken"));
        DiskEvidence disk = read(directory);
        assertEquals(2, disk.segments());
        assertTrue(disk.databaseExists());
        assertEquals(OptionalLong.of(100_001), disk.snapshotIndex());
        assertTrue(DiskEvidence.dataPresent(EvidenceFixture.of(3).disk(disk).evidence())
                .isMet());
    }

    /** Writes a WAL with committed entries from a single term. */
    private void writeWal(MemberId member, ClusterId cluster) throws IOException {
        Files.createDirectories(directory.resolve("member/snap"));
        WalWriter wal = new WalWriter(directory.resolve("member/wal"), member.value(), cluster.value());
        for (int index = 1; index <= LAST_INDEX; index++) {
            wal.put(index, TERM, "key" + index).state(TERM, member.value(), index);
        }
        wal.save(4096);
        segment = wal.file();
    }

    private void writeWal() throws IOException {
        writeWal(LOCAL_ID, ClusterFixture.CLUSTER_ID);
    }

    private void corruptSegment(Consumer<byte[]> mutation) throws IOException {
        byte[] wal = Files.readAllBytes(segment);
        mutation.accept(wal);
        Files.write(segment, wal);
    }

    /** Diagnoses a stopped member with the given high-water mark. */
    private DiagnosisReport diagnoseStoppedMember(long highWaterIndex) {
        Evidence evidence = EvidenceFixture.down(3, EvidenceFixture.STOPPED)
                .highWaterMark(TERM, highWaterIndex)
                .evidence();
        return new EvidenceCollector(
                        evidence.node(),
                        new FakeUnit(),
                        () -> Optional.of(member(directory)),
                        Optional::empty,
                        newReader(LockTable.system(), System::nanoTime),
                        (recheck, local) -> Present.UNCHECKED)
                .examine(evidence.observation(), evidence.context())
                .report();
    }

    /** Asserts that the given failure is the only finding and that one of its reasons starts with the given regex. */
    private static Reason assertFinding(DiagnosisId id, String reason, DiagnosisReport diagnosis) {
        assertEquals(
                List.of(id.wireName()),
                diagnosis.reasons().stream().map(Reason::id).toList(),
                diagnosis::toString);
        assertTrue(
                diagnosis.reasons().stream()
                        .flatMap(finding -> finding.details().stream())
                        .anyMatch(actual -> actual.matches(reason + ".*")),
                diagnosis::toString);
        return diagnosis.reasons().get(0);
    }

    @Test
    void diagnose_stoppedMember_findsNoWalProblem() throws IOException {
        writeWal();
        DiagnosisReport diagnosis = diagnoseStoppedMember(LAST_INDEX);
        assertFinding(DiagnosisId.STOPPED, "", diagnosis);
        assertEquals(List.of(), diagnosis.skippedChecks());
    }

    @Test
    void diagnose_walBehindHighWaterMark_isRolledBack() throws IOException {
        writeWal();
        Reason cause = assertFinding(
                DiagnosisId.ROLLED_BACK,
                "The WAL ends at index 20 \\(term 7\\), but had reached index 21 ",
                diagnoseStoppedMember(LAST_INDEX + 1));
        assertEquals(RecoveryAdvice.RECOMMENDED, cause.recovery());
        assertTrue(cause.details().toString().contains(" has commit index 50000."), cause::toString);
    }

    @Test
    void diagnose_corruptWal_reportsPosition() throws IOException {
        writeWal();
        corruptSegment(wal -> wal[new String(wal, StandardCharsets.ISO_8859_1).indexOf("key2")] ^= 1);
        Reason cause = assertFinding(
                DiagnosisId.WAL_CORRUPT,
                "The WAL is corrupt: .*" + segment.getFileName() + ", offset \\d+: ",
                diagnoseStoppedMember(LAST_INDEX));
        assertEquals(RecoveryAdvice.RECOMMENDED, cause.recovery());
        Files.write(segment, new byte[0]);
        assertTrue(read(directory).data().isAbsent());
        assertEquals(
                RecoveryAdvice.RECOMMENDED,
                diagnoseStoppedMember(LAST_INDEX).reasons().get(0).recovery());
    }

    /** Simulates a torn write, in which only the first sectors reached the disk. */
    @Test
    void diagnose_tornWalTail_isRollbackNotCorruption() throws IOException {
        writeWal();
        corruptSegment(wal -> Arrays.fill(wal, 512, wal.length, (byte) 0));
        assertFinding(DiagnosisId.ROLLED_BACK, "The WAL ends at index ", diagnoseStoppedMember(LAST_INDEX));
    }

    @Test
    void diagnose_missingSegment_isReported() throws IOException {
        writeWal();
        Files.move(segment, segment.resolveSibling("0000000000000001-00000000000fffff.wal"));
        assertFinding(
                DiagnosisId.WAL_MISSING,
                "The WAL is incomplete: .*the WAL starts at index ",
                diagnoseStoppedMember(LAST_INDEX));
    }

    @Test
    void diagnose_walOfOtherClusterOrMember_isReported() throws IOException {
        writeWal(LOCAL_ID, new ClusterId(5));
        assertFinding(
                DiagnosisId.STRAY_MEMBER,
                "The WAL belongs to cluster 5, but the responding members belong to cluster "
                        + ClusterFixture.CLUSTER_ID,
                diagnoseStoppedMember(LAST_INDEX));
        writeWal(ClusterFixture.id(2), ClusterFixture.CLUSTER_ID);
        assertFinding(
                DiagnosisId.MEMBER_ID_MISMATCH, "The WAL belongs to member m2", diagnoseStoppedMember(LAST_INDEX));
    }

    @Test
    void read_databaseCheckTimeout_isNotCached() throws IOException {
        writeWal();
        Files.write(
                directory.resolve("member/snap/db"),
                new BoltFileWriter(4096, 16)
                        .bucket("key", List.of(new Entry("not a revision", "")))
                        .write());
        long[] clock = {0, Duration.ofHours(1).toNanos()};
        DiskReader reader = newReader(LockTable.system(), () -> clock[0] += clock[1]);
        assertEquals(
                Optional.empty(), reader.read(member(directory), false, true).databaseCorruption());
        clock[1] = 0;
        assertTrue(
                reader.read(member(directory), false, true).databaseCorruption().isPresent());
    }

    @Test
    void diagnose_unreadableSegment_skipsWalCheck() throws IOException {
        writeWal();
        Files.delete(segment);
        Files.createSymbolicLink(segment, directory.resolve("not-mounted"));
        assertSkipped(segment + " is a broken link");
        Files.delete(segment);
        Files.createDirectory(segment);
        assertSkipped(segment + " is not a regular file");
    }

    private void assertSkipped(String expected) {
        DiagnosisReport diagnosis = diagnoseStoppedMember(LAST_INDEX + 1);
        assertFinding(DiagnosisId.STOPPED, "", diagnosis);
        assertTrue(diagnosis.skippedChecks().toString().contains(expected), diagnosis::toString);
    }

    private DiagnosisReport diagnose(EvidenceFixture fixture, Map<String, String> settings, EtcdUnit unit) {
        Evidence evidence = fixture.evidence();
        Map<String, String> allSettings = new HashMap<>(settings);
        allSettings.put("data-dir", directory.toString());
        LocalMember member = new LocalMember(
                EtcdSettings.of(allSettings, "in a test", Path.of("/")),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty());
        return new EvidenceCollector(
                        evidence.node(),
                        unit,
                        () -> Optional.of(member),
                        Optional::empty,
                        newReader(LockTable.system(), System::nanoTime),
                        (recheck, local) -> Present.UNCHECKED)
                .examine(evidence.observation(), evidence.context())
                .report();
    }

    private static EvidenceFixture stopped() {
        return EvidenceFixture.down(3, EvidenceFixture.STOPPED);
    }

    @Test
    void diagnose_databaseWithoutWal_isWiped() throws IOException {
        Files.createFile(
                Files.createDirectories(directory.resolve("member/snap")).resolve("db"));

        assertFinding(DiagnosisId.WIPED, "", diagnose(stopped(), Map.of(), new FakeUnit()));
    }

    @Test
    void diagnose_separateWalDirectory_requiresBothDirectories(@TempDir Path walDisk) throws IOException {
        Map<String, String> settings = Map.of("wal-dir", walDisk.resolve("wal").toString());
        writeWal();
        Path database = Files.createFile(directory.resolve("member/snap/db"));
        assertFinding(DiagnosisId.WIPED, "", diagnose(stopped(), settings, new FakeUnit()));

        Files.move(directory.resolve("member/wal"), walDisk.resolve("wal"));
        assertFinding(DiagnosisId.STOPPED, "", diagnose(stopped(), settings, new FakeUnit()));

        Files.delete(database);
        assertFinding(DiagnosisId.WIPED, "", diagnose(stopped(), settings, new FakeUnit()));
    }

    /** Returns a unit whose log consists of the given lines. */
    private static EtcdUnit unit(List<Path> settingsFiles, String... lines) {
        return (EtcdUnit) Proxy.newProxyInstance(
                EtcdUnit.class.getClassLoader(),
                new Class<?>[] {EtcdUnit.class},
                (proxy, method, arguments) -> switch (method.getName()) {
                    case "settingsFiles" -> settingsFiles;
                    case "startFailure" -> StartFailure.NONE;
                    case "output" -> Optional.empty();
                    default -> List.of(lines);
                });
    }

    private static EvidenceFixture failedAt(Instant time) {
        return EvidenceFixture.down(
                3,
                new UnitState(
                        ActiveState.FAILED,
                        "failed",
                        Optional.of("run"),
                        Optional.of(time),
                        0,
                        ServiceResult.EXIT_CODE,
                        1,
                        0));
    }

    private static String logLine(String level, Instant time, String error) {
        return "{\"level\":\"%s\",\"ts\":\"%s\",\"error\":\"%s\"}"
                .formatted(level, time.truncatedTo(ChronoUnit.SECONDS).plusMillis(1), error);
    }

    @Test
    void diagnose_settingsChangedAfterExit_keepsErrorThatDiskConfirms(@TempDir Path etc) throws IOException {
        writeWal();
        List<Path> settings = List.of(Files.createFile(etc.resolve("etcd.env")));
        EvidenceFixture failed = failedAt(Instant.now().minusSeconds(60));
        String panic = "panic: tocommit(90) is out of range [lastIndex(%d)]. Was the raft log corrupted?";

        assertFinding(
                DiagnosisId.ROLLED_BACK, "", diagnose(failed, Map.of(), unit(settings, panic.formatted(LAST_INDEX))));
        // The operator has put other data in place.
        assertFinding(
                DiagnosisId.CHANGED_SINCE_EXIT, "", diagnose(failed, Map.of(), unit(settings, panic.formatted(5))));
    }

    @Test
    void diagnose_filesChangedAfterExit_ignoresError(@TempDir Path etc) throws IOException {
        writeWal();
        List<Path> settings = List.of(Files.createFile(etc.resolve("etcd.env")));
        Instant changedAt = FileChange.latest(settings).orElseThrow().time();
        Instant afterChange = changedAt.plusSeconds(60);
        Instant beforeChange = changedAt.minusSeconds(60);
        String error = "bind: address already in use";

        assertFinding(
                DiagnosisId.PORT_IN_USE,
                "",
                diagnose(failedAt(afterChange), Map.of(), unit(settings, logLine("fatal", afterChange, error))));
        // The unit's state may be newer than the log line, for example after systemctl reset-failed.
        assertFinding(
                DiagnosisId.CHANGED_SINCE_EXIT,
                ".*etcd.env changed",
                diagnose(failedAt(afterChange), Map.of(), unit(settings, logLine("fatal", beforeChange, error))));
        assertFinding(
                DiagnosisId.CHANGED_SINCE_EXIT,
                "",
                diagnose(failedAt(beforeChange), Map.of(), unit(List.of(), "panic: page 17 already freed")));
    }

    /** A wrapper's last line is the error only if the attempt has ended with it. */
    @ParameterizedTest
    @CsvSource({"next, ROLLED_BACK", "run, SETTINGS_REJECTED"})
    void diagnose_restartLoop_takesNoErrorFromAnAttemptThatHasJustBegun(String invocation, DiagnosisId expected)
            throws IOException {
        writeWal();
        String wrapperLine = "WARNING: IPv4 forwarding is disabled.";
        EtcdUnit unit = new FakeUnit(() -> FakeUnit.state(ActiveState.ACTIVATING, invocation)) {
            @Override
            public List<String> invocationLog(int lines) {
                return List.of(wrapperLine);
            }

            @Override
            public List<String> logTail(int lines) {
                return List.of(
                        "panic: tocommit(90) is out of range [lastIndex(%d)].".formatted(LAST_INDEX),
                        "etcd.service: Scheduled restart job, restart counter is at 8.",
                        wrapperLine);
            }
        };

        assertFinding(expected, "", diagnose(EvidenceFixture.crashLooping(3, 2), Map.of(), unit));
    }

    private DiskEvidence readWal(DiskReader reader) {
        return reader.read(member(directory), true, false);
    }

    private void assertWalError(String expected, DiskReader reader) {
        DiskEvidence disk = readWal(reader);
        assertTrue(disk.walError().orElse("").contains(expected), disk::toString);
    }

    @Test
    void read_modeChanged_invalidatesCache() throws IOException {
        writeWal();
        DiskReader reader = newReader(LockTable.system(), System::nanoTime);
        WalSummary before = readWal(reader).wal().orElseThrow();
        assertSame(before, readWal(reader).wal().orElseThrow());
        changeMode();
        assertNotSame(before, readWal(reader).wal().orElseThrow());
    }

    /** Changes only the ctime. Retries because the kernel's timestamp clock is coarse. */
    private void changeMode() throws IOException {
        Object before = Files.getAttribute(segment, "unix:ctime");
        Set<PosixFilePermission> mode = Files.getPosixFilePermissions(segment);
        Await.until("the ctime has changed", Duration.ofSeconds(30), () -> {
            Files.setPosixFilePermissions(segment, mode);
            return !Files.getAttribute(segment, "unix:ctime").equals(before);
        });
    }

    @Test
    void read_timeout_isNotCached() throws IOException {
        writeWal();
        long[] clock = {0, Duration.ofHours(1).toNanos()};
        DiskReader reader = newReader(LockTable.system(), () -> clock[0] += clock[1]);
        assertWalError("timed out", reader);
        clock[1] = 0;
        assertTrue(readWal(reader).wal().isPresent());
    }

    @Test
    void read_walChangedOrLockedMidRead_reportsError() throws IOException {
        writeWal();
        DiskReader changingReader = newReader(LockTable.system(), () -> runMidRead(this::changeMode));
        assertWalError("changed during the read", changingReader);
        assertTrue(readWal(changingReader).wal().isPresent());

        clockReads = 0;
        Path table = Files.writeString(directory.resolve("locks"), "");
        long device = (Long) Files.getAttribute(segment, "unix:dev");
        String lockEntry = "1: POSIX  ADVISORY  WRITE 77 %02x:%02x:%s 0 EOF\n"
                .formatted(device >> 8 & 0xfff, device & 0xff, Files.getAttribute(segment, "unix:ino"));
        DiskReader lockingReader =
                newReader(new LockTable(table), () -> runMidRead(() -> Files.writeString(table, lockEntry)));
        assertWalError("another process may be using it", lockingReader);
        Files.writeString(table, "");
        assertTrue(readWal(lockingReader).wal().isPresent());
        // An unreadable lock table is treated like a lock.
        Files.delete(table);
        assertWalError("another process may be using it", newReader(new LockTable(table), System::nanoTime));
    }

    private interface IoAction {
        void run() throws IOException;
    }

    /**
     * Acts as a frozen clock and runs the action halfway through the read. The reader polls the clock before each
     * record.
     */
    private long runMidRead(IoAction action) {
        clockReads++;
        if (clockReads == LAST_INDEX / 2) {
            try {
                action.run();
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }
        return 0;
    }

    /** A container runtime repeats a failed start, which touches the database and the directories. */
    @ParameterizedTest
    @CsvSource({"etcd, 3", "docker, 0"})
    void dataFiles_changedByFailedStart_areOmitted(String program, int directories) {
        EtcdCommand command = new EtcdCommand(List.of(program), "in ExecStart", Map.of(), false);
        LocalMember member = new LocalMember(
                EtcdSettings.of(command, Path.of("/")),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty());

        assertEquals(directories, DiskReader.dataFiles(member).size());
    }
}
