package io.etcdagent.daemon.diagnosis;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotSame;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.diagnosis.DiskEvidence.State;
import io.etcdagent.daemon.discovery.EtcdSettings;
import io.etcdagent.daemon.discovery.LocalMember;
import io.etcdagent.daemon.etcd.ClusterId;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.testing.SampleCluster;
import io.etcdagent.daemon.testing.TestUnit;
import io.etcdagent.daemon.unit.EtcdUnit;
import io.etcdagent.daemon.unit.UnitState;
import io.etcdagent.daemon.unit.UnitState.ActiveState;
import io.etcdagent.datadir.testing.WalFiles;
import io.etcdagent.datadir.wal.LockTable;
import io.etcdagent.datadir.wal.WalSummary;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.protocol.DiagnosisReport.FindingView;
import io.etcdagent.protocol.DiagnosisReport.RecoveryAdvice;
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
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * What is on the disk of a member that is down, and what this shows without any log message of etcd. The tests of the
 * WAL reader show that it reads real logs as etcd does.
 */
final class DiskReaderTest {

    private static final MemberId OWN = SampleCluster.id(1);
    private static final long TERM = 7;
    private static final int LAST = 20;

    @TempDir
    Path directory;

    /** The only segment of the log. */
    private Path segment = Path.of("");

    /** How often the time was asked for. */
    private int asked;

    private static LocalMember member(Path data) {
        return new LocalMember(
                EtcdSettings.of(Map.of("data-dir", data.toString()), "in a test", Path.of("/")),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty());
    }

    // ---- what the names of the files show ----

    private static DiskEvidence read(Path data) {
        return new DiskReader(LockTable.ofKernel(), System::nanoTime).read(member(data), false, false);
    }

    @Test
    void whatIsNotThereIsMissingAndWhatHoldsNothingIsEmpty() {
        assertEquals(State.MISSING, read(directory.resolve("none")).state());
        assertEquals(State.EMPTY, read(directory).state());
        assertTrue(read(directory).freeBytes().isPresent());
    }

    @Test
    void filesOfSomebodyElseAreNoMember() throws IOException {
        Files.createFile(directory.resolve("lost+found"));
        DiskEvidence seen = read(directory);
        assertEquals(State.HOLDS_FILES, seen.state());
        assertTrue(DiskEvidence.dataPresent(TestEvidence.of(3).disk(seen).evidence())
                .fails());
    }

    @Test
    void aMemberIsKnownByTheNamesOfItsFiles() throws IOException {
        Path wal = Files.createDirectories(directory.resolve("member/wal"));
        Path snap = Files.createDirectories(directory.resolve("member/snap"));
        Files.createFile(wal.resolve("0000000000000000-0000000000000000.wal"));
        Files.createFile(wal.resolve("0000000000000001-00000000000186a1.wal"));
        Files.createFile(wal.resolve("0.tmp"));
        Files.createFile(snap.resolve("db"));
        Files.createFile(snap.resolve("0000000000000002-00000000000186a1.snap"));
        Files.createFile(snap.resolve("0000000000000003-000000000000000a.snap"));
        Files.createFile(snap.resolve("0000000000000003-0000000000ffffff.snap.broken"));
        DiskEvidence seen = read(directory);
        assertEquals(2, seen.segments());
        assertTrue(seen.backend());
        assertEquals(OptionalLong.of(100_001), seen.snapshotIndex());
        assertTrue(DiskEvidence.dataPresent(TestEvidence.of(3).disk(seen).evidence())
                .holds());
    }

    // ---- what the log means ----

    /** Writes a log with committed entries of one term. */
    private void writeLog(MemberId member, ClusterId cluster) throws IOException {
        Files.createDirectories(directory.resolve("member/snap"));
        WalFiles log = new WalFiles(directory.resolve("member/wal"), member.value(), cluster.value());
        for (int index = 1; index <= LAST; index++) {
            log.put(index, TERM, "key" + index).state(TERM, member.value(), index);
        }
        log.save(4096);
        segment = log.file();
    }

    private void writeLog() throws IOException {
        writeLog(OWN, SampleCluster.CLUSTER);
    }

    private void damage(Consumer<byte[]> change) throws IOException {
        byte[] log = Files.readAllBytes(segment);
        change.accept(log);
        Files.write(segment, log);
    }

    /** The diagnosis of a member that was stopped. Agents have seen its log reach up to that entry. */
    private DiagnosisReport diagnosis(long reached) {
        Evidence seen = TestEvidence.down(3, TestEvidence.unit(ActiveState.INACTIVE, "dead", "success", 0, 0))
                .mark(TERM, reached)
                .evidence();
        return new Diagnostics(
                        seen.node(),
                        new TestUnit(),
                        seen::check,
                        () -> Optional.of(member(directory)),
                        Optional::empty,
                        new DiskReader(LockTable.ofKernel(), System::nanoTime),
                        seen::highWater)
                .get();
    }

    /** Exactly these failures must be found, the most severe first, and one of them for such a reason. */
    private static FindingView assertFound(String ids, String reason, DiagnosisReport diagnosis) {
        assertEquals(
                ids,
                diagnosis.findings().stream().map(FindingView::id).collect(Collectors.joining(" ")),
                diagnosis::toString);
        assertTrue(
                diagnosis.findings().stream()
                        .flatMap(finding -> finding.reasons().stream())
                        .anyMatch(told -> told.matches(reason + ".*")),
                diagnosis::toString);
        return diagnosis.findings().get(0);
    }

    @Test
    void aMemberThatWasOnlyStoppedHasNothingWrongWithItsLog() throws IOException {
        writeLog();
        DiagnosisReport diagnosis = diagnosis(LAST);
        assertFound("stopped", "", diagnosis);
        assertEquals(List.of(), diagnosis.skippedChecks());
    }

    @Test
    void anOlderDiskIsToldBeforeEtcdIsStartedOnIt() throws IOException {
        writeLog();
        FindingView cause = assertFound(
                "rolled-back",
                "Its log on the disk ends with entry 20 of term 7, but had entry 21 ",
                diagnosis(LAST + 1));
        assertEquals(RecoveryAdvice.RECOMMENDED, cause.recovery());
        assertTrue(cause.reasons().toString().contains(" has 50000."), cause::toString);
    }

    @Test
    void aDamagedLogIsToldWithThePlace() throws IOException {
        writeLog();
        damage(log -> log[new String(log, StandardCharsets.ISO_8859_1).indexOf("key2")] ^= 1);
        FindingView cause = assertFound(
                "wal-corrupt",
                "Its log on the disk is damaged: .*" + segment.getFileName() + ": at byte \\d+: ",
                diagnosis(LAST));
        assertEquals(RecoveryAdvice.RECOMMENDED, cause.recovery());
        Files.write(segment, new byte[0]);
        assertFound("wal-corrupt", "Its log on the disk is damaged: ", diagnosis(LAST));
    }

    /** Some sectors reached the disk, but those after them did not. */
    @Test
    void aTornEndIsNoDamageButWhatItTookIsMissed() throws IOException {
        writeLog();
        damage(log -> Arrays.fill(log, 512, log.length, (byte) 0));
        assertFound("rolled-back", "Its log on the disk ends with entry ", diagnosis(LAST));
    }

    @Test
    void aMissingSegmentIsTold() throws IOException {
        writeLog();
        Files.move(segment, segment.resolveSibling("0000000000000001-00000000000fffff.wal"));
        assertFound("wal-missing", "Its log on the disk is incomplete: .*the log begins with entry ", diagnosis(LAST));
    }

    @Test
    void theLogOfAnotherClusterOrMemberIsKnown() throws IOException {
        writeLog(OWN, new ClusterId(5));
        assertFound(
                "stray-member",
                "The log on the disk belongs to cluster 5, but the cluster that answers is " + SampleCluster.CLUSTER,
                diagnosis(LAST));
        writeLog(SampleCluster.id(2), SampleCluster.CLUSTER);
        assertFound("member-id-mismatch", "The log on the disk belongs to member m2 ", diagnosis(LAST));
    }

    @Test
    void aSegmentThatCannotBeOpenedProvesNothingAndIsTold() throws IOException {
        writeLog();
        Files.delete(segment);
        Files.createSymbolicLink(segment, directory.resolve("not-mounted"));
        assertUnseen(segment + " is a broken link");
        Files.delete(segment);
        Files.createDirectory(segment);
        assertUnseen(segment + " is not a regular file");
    }

    private void assertUnseen(String words) {
        DiagnosisReport diagnosis = diagnosis(LAST + 1);
        assertFound("stopped", "", diagnosis);
        assertTrue(diagnosis.skippedChecks().toString().contains(words), diagnosis::toString);
    }

    // ---- a member without data ----

    private DiagnosisReport diagnose(TestEvidence situation, Map<String, String> settings, EtcdUnit unit) {
        Evidence evidence = situation.evidence();
        Map<String, String> all = new HashMap<>(settings);
        all.put("data-dir", directory.toString());
        LocalMember member = new LocalMember(
                EtcdSettings.of(all, "in a test", Path.of("/")),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty());
        return new Diagnostics(
                        evidence.node(),
                        unit,
                        evidence::check,
                        () -> Optional.of(member),
                        Optional::empty,
                        new DiskReader(LockTable.ofKernel(), System::nanoTime),
                        Map::of)
                .get();
    }

    private static TestEvidence stopped() {
        return TestEvidence.down(3, TestEvidence.unit(ActiveState.INACTIVE, "dead", "success", 0, 0));
    }

    @Test
    void aBackendFileWithoutAWalIsWiped() throws IOException {
        Files.createFile(
                Files.createDirectories(directory.resolve("member/snap")).resolve("db"));

        assertFound("wiped", "", diagnose(stopped(), Map.of(), new TestUnit()));
    }

    @Test
    void aSeparateWalDirectoryAndTheDataDirectoryAreBothNeeded(@TempDir Path walDisk) throws IOException {
        Map<String, String> settings = Map.of("wal-dir", walDisk.resolve("wal").toString());
        writeLog();
        Path backend = Files.createFile(directory.resolve("member/snap/db"));
        assertFound("wiped", "", diagnose(stopped(), settings, new TestUnit()));

        Files.move(directory.resolve("member/wal"), walDisk.resolve("wal"));
        assertFound("stopped", "", diagnose(stopped(), settings, new TestUnit()));

        Files.delete(backend);
        assertFound("wiped", "", diagnose(stopped(), settings, new TestUnit()));
    }

    // ---- lines from before a change ----

    /** A unit whose etcd has logged these lines. */
    private static EtcdUnit unit(List<Path> settingsFiles, String... lines) {
        return (EtcdUnit) Proxy.newProxyInstance(
                EtcdUnit.class.getClassLoader(),
                new Class<?>[] {EtcdUnit.class},
                (proxy, method, arguments) ->
                        method.getName().equals("settingsFiles") ? settingsFiles : List.of(lines));
    }

    private static TestEvidence failedAt(Instant time) {
        return TestEvidence.down(
                3,
                new UnitState(
                        ActiveState.FAILED, "failed", Optional.of("run"), Optional.of(time), 0, "exit-code", 1, 0));
    }

    private static String logLine(String level, Instant time, String error) {
        return "{\"level\":\"%s\",\"ts\":\"%s\",\"error\":\"%s\"}"
                .formatted(level, time.truncatedTo(ChronoUnit.SECONDS).plusMillis(1), error);
    }

    @Test
    void anErrorIsNoEvidenceOnceTheSettingsOrTheDataHaveChanged(@TempDir Path etc) throws IOException {
        writeLog();
        List<Path> settings = List.of(Files.createFile(etc.resolve("etcd.env")));
        Instant changed = FileChange.latest(settings).orElseThrow().time();
        Instant later = changed.plusSeconds(60);
        Instant earlier = changed.minusSeconds(60);
        String error = "bind: address already in use";

        assertFound(
                "port-in-use", "", diagnose(failedAt(later), Map.of(), unit(settings, logLine("fatal", later, error))));
        // The unit's state may be newer than the line, for example after systemctl reset-failed.
        assertFound(
                "changed-since-exit",
                ".*etcd.env changed",
                diagnose(failedAt(later), Map.of(), unit(settings, logLine("fatal", earlier, error))));
        assertFound(
                "changed-since-exit",
                "",
                diagnose(failedAt(earlier), Map.of(), unit(List.of(), "panic: page 17 already freed")));
    }

    @Test
    void aCertificateErrorIsNoEvidenceOnceTheCertificateWasReplaced(@TempDir Path etc) throws IOException {
        Path certificate = Files.createFile(etc.resolve("peer.pem"));
        Instant changed = FileChange.latest(List.of(certificate)).orElseThrow().time();
        Map<String, String> settings = Map.of("peer-cert-file", certificate.toString());
        UnitState running =
                new UnitState(ActiveState.ACTIVE, "running", Optional.of("run"), Optional.empty(), 7, "success", 0, 0);
        TestEvidence otherDown = TestEvidence.down(3, running)
                .cluster(cluster -> cluster.alive(1).readFails(3));
        String error = "certificate has expired or is not yet valid";

        assertFound(
                "certificate-expired",
                "",
                diagnose(otherDown, settings, unit(List.of(), logLine("warn", changed.plusSeconds(60), error))));
        assertEquals(
                List.of(),
                diagnose(otherDown, settings, unit(List.of(), logLine("warn", changed.minusSeconds(60), error)))
                        .findings());
    }

    // ---- how the log is read ----

    private DiskEvidence readLog(DiskReader reader) {
        return reader.read(member(directory), true, false);
    }

    private void assertTrouble(String words, DiskReader reader) {
        DiskEvidence seen = readLog(reader);
        assertTrue(seen.walTrouble().orElse("").contains(words), seen::toString);
    }

    @Test
    void aLogIsReadAnewWhenOnlyItsOwnerOrModeMayHaveChanged() throws IOException {
        writeLog();
        DiskReader reader = new DiskReader(LockTable.ofKernel(), System::nanoTime);
        WalSummary before = readLog(reader).wal().orElseThrow();
        assertSame(before, readLog(reader).wal().orElseThrow());
        changeMode();
        assertNotSame(before, readLog(reader).wal().orElseThrow());
    }

    /** Size, content and modification time stay the same. The kernel's clock for {@code ctime} advances in steps. */
    private void changeMode() throws IOException {
        Object before = Files.getAttribute(segment, "unix:ctime");
        Set<PosixFilePermission> mode = Files.getPosixFilePermissions(segment);
        Await.until("the file has changed", Duration.ofSeconds(30), () -> {
            Files.setPosixFilePermissions(segment, mode);
            return !Files.getAttribute(segment, "unix:ctime").equals(before);
        });
    }

    @Test
    void aLogThatWasNotReadToItsEndIsReadAnewTheNextTime() throws IOException {
        writeLog();
        long[] clock = {0, Duration.ofHours(1).toNanos()};
        DiskReader reader = new DiskReader(LockTable.ofKernel(), () -> clock[0] += clock[1]);
        assertTrouble("was not read to its end", reader);
        clock[1] = 0;
        assertTrue(readLog(reader).wal().isPresent());
    }

    @Test
    void aLogThatChangesOrIsTakenHoldOfWhileItIsReadProvesNothing() throws IOException {
        writeLog();
        DiskReader changed = new DiskReader(LockTable.ofKernel(), () -> duringTheReading(this::changeMode));
        assertTrouble("it changed while it was read", changed);
        assertTrue(readLog(changed).wal().isPresent());

        asked = 0;
        Path table = Files.writeString(directory.resolve("locks"), "");
        long device = (Long) Files.getAttribute(segment, "unix:dev");
        String held = "1: POSIX  ADVISORY  WRITE 77 %02x:%02x:%s 0 EOF\n"
                .formatted(device >> 8 & 0xfff, device & 0xff, Files.getAttribute(segment, "unix:ino"));
        DiskReader taken =
                new DiskReader(new LockTable(table), () -> duringTheReading(() -> Files.writeString(table, held)));
        assertTrouble("another process may be using it", taken);
        Files.writeString(table, "");
        assertTrue(readLog(taken).wal().isPresent());
        // The same applies if nobody can see whether the log is locked.
        Files.delete(table);
        assertTrouble("another process may be using it", new DiskReader(new LockTable(table), System::nanoTime));
    }

    private interface Disturbance {
        void happen() throws IOException;
    }

    /** A clock that stands still. The reader asks it before each record, and halfway through something happens. */
    private long duringTheReading(Disturbance disturbance) {
        asked++;
        if (asked == LAST / 2) {
            try {
                disturbance.happen();
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }
        return 0;
    }
}
