package io.etcdagent.datadir.wal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.ByteString;
import io.etcd.jetcd.api.PutRequest;
import io.etcd.jetcd.api.RequestOp;
import io.etcd.jetcd.api.StatusResponse;
import io.etcd.jetcd.api.TxnRequest;
import io.etcdagent.datadir.MemberFiles;
import io.etcdagent.datadir.testing.EtcdFixture;
import io.etcdagent.datadir.testing.WalWriter;
import io.etcdagent.datadir.testing.WalWriter.EntryInfo;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Etcdctl;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Compares the WAL of a real etcd with the status that etcd reports. */
@Timeout(1200)
@Tag("ci")
final class WalReaderIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final int KEY_COUNT = 150;

    /** Enough to fill one 64 MB segment and start the next. */
    private static final int LARGE_VALUE_COUNT = 70;

    private static final int MEGABYTE = 1 << 20;

    private static WalSummary summary(EtcdFixture etcd) throws IOException {
        return WalSummary.of(
                MemberFiles.of(etcd.member().dataDirectory(), Optional.empty()), LockTable.system(), () -> {});
    }

    private static List<EntryInfo> entries(WalSummary summary) throws IOException {
        return WalWriter.readEntries(Path.of(summary.directory()));
    }

    @Test
    void summary_matchesStatusOfEtcd() throws Exception {
        try (EtcdFixture etcd = new EtcdFixture("--snapshot-count=50")) {
            for (int i = 0; i < KEY_COUNT; i++) {
                etcd.put("key" + i, "value");
            }
            Etcdctl ctl = etcd.ctl();
            ctl.run("del", "key0");
            PutRequest put = PutRequest.newBuilder()
                    .setKey(ByteString.copyFromUtf8("txn"))
                    .build();
            etcd.write(TxnRequest.newBuilder()
                    .addSuccess(RequestOp.newBuilder().setRequestPut(put))
                    .build());
            etcd.grantLease(100);
            etcd.compact(3);
            String learner = ctl.addLearner("m2", "http://127.0.0.1:1", TIMEOUT);
            ctl.run("member", "update", learner, "--peer-urls=http://127.0.0.1:2");
            ctl.removeMember(learner, TIMEOUT);
            etcd.put("last", "value");
            StatusResponse status = etcd.status();
            long index = status.getRaftIndex();
            etcd.member().stop();

            WalSummary summary = summary(etcd);

            assertEquals(List.of(), summary.corruptions());
            assertFalse(summary.running());
            assertEquals(index, summary.lastReplayedIndex());
            assertEquals(status.getRaftTerm(), summary.lastReplayedTerm());
            assertEquals(index, summary.hardState().orElseThrow().commit());
            assertEquals(status.getRaftTerm(), summary.hardState().orElseThrow().term());
            assertEquals(
                    Long.toHexString(status.getHeader().getMemberId()),
                    summary.hardState().orElseThrow().vote());
            assertEquals(
                    status.getHeader().getMemberId(),
                    summary.identity().orElseThrow().memberId());
            assertEquals(
                    status.getHeader().getClusterId(),
                    summary.identity().orElseThrow().clusterId());
            List<String> snapshots =
                    MemberFiles.listNames(etcd.databaseFile().resolveSibling("."), Pattern.compile(".*\\.snap"));
            assertEquals(Optional.of(snapshots.get(snapshots.size() - 1)), summary.startSnapshot());
            assertTrue(summary.startable());

            // The count includes the puts, the delete and the transaction.
            assertEquals(
                    KEY_COUNT + 3,
                    WalWrites.read(Path.of(summary.directory()), LockTable.system())
                            .count(0, index));
            List<EntryInfo> entries = entries(summary);
            // The first member was added, and the learner was added, updated and removed.
            assertEquals(4, entries.stream().filter(EntryInfo::confChange).count());
            assertEquals(index, entries.get(entries.size() - 1).index());
            assertEquals(index, entries.size());
        }
    }

    @Test
    void summary_whileEtcdWritesSegments_reportsNoCorruption() throws Exception {
        try (EtcdFixture etcd = new EtcdFixture("--snapshot-count=30", "--max-wals=2")) {
            String largeValue = "x".repeat(MEGABYTE);
            AtomicBoolean done = new AtomicBoolean();
            CountDownLatch twoReads = new CountDownLatch(2);
            CompletableFuture<Void> writer = CompletableFuture.runAsync(() -> {
                try {
                    for (int i = 1; i < LARGE_VALUE_COUNT; i++) {
                        etcd.put("large", largeValue);
                    }
                    // On a fast machine, the writes could otherwise finish before the second read.
                    assertTrue(twoReads.await(5, TimeUnit.MINUTES));
                    etcd.put("large", largeValue);
                } catch (Exception e) {
                    throw new AssertionError(e);
                } finally {
                    done.set(true);
                }
            });
            int readCount = 0;
            long previousIndex = 0;
            while (!done.get()) {
                WalSummary liveSummary = summary(etcd);
                assertTrue(liveSummary.running());
                assertEquals(List.of(), liveSummary.corruptions());
                assertTrue(liveSummary.lastReplayedIndex() >= previousIndex, "the last index decreased");
                previousIndex = liveSummary.lastReplayedIndex();
                readCount++;
                twoReads.countDown();
            }
            writer.get();
            assertTrue(readCount > 1, "no read overlapped the writes");
            long index = etcd.status().getRaftIndex();
            etcd.member().kill();

            WalSummary summary = summary(etcd);

            assertEquals(List.of(), summary.corruptions());
            assertTrue(MemberFiles.segments(Path.of(summary.directory())).size() > 1, summary::toString);
            assertEquals(index, summary.lastReplayedIndex());
            assertEquals(
                    LARGE_VALUE_COUNT,
                    entries(summary).stream()
                                    .filter(entry -> entry.size() > MEGABYTE)
                                    .count()
                            + purgedEntryCount(summary));
        }
    }

    /** Returns the number of large entries in purged segments. All but the first few entries are large. */
    private static long purgedEntryCount(WalSummary summary) {
        long first = summary.entries().orElseThrow().firstIndex();
        return first == 1 ? 0 : first - 1 - (summary.lastReplayedIndex() - LARGE_VALUE_COUNT);
    }

    @Test
    void summary_tornOrCorruptRecord_predictsWhetherEtcdStarts() throws Exception {
        try (EtcdFixture etcd = new EtcdFixture()) {
            for (int i = 0; i < 20; i++) {
                etcd.put("key" + i, "value");
            }
            etcd.put("torn", "x".repeat(3 * 4096));
            etcd.member().stop();
            WalSummary intactSummary = summary(etcd);
            Path segment =
                    Path.of(intactSummary.directory(), intactSummary.end().segment());
            // Simulate a torn write by zeroing the last sectors of the last record.
            long tornOffset = intactSummary.end().offset() - 6 * 512;
            zeroRange(
                    segment, tornOffset - tornOffset % 512, intactSummary.end().offset());
            WalSummary tornSummary = summary(etcd);
            assertEquals(
                    WalCorruption.EtcdAction.TRUNCATE,
                    tornSummary.corruptions().get(0).etcdAction(),
                    tornSummary::toString);

            etcd.member().start();
            Await.until("etcd is healthy", TIMEOUT, etcd.member()::isHealthy);
            etcd.member().stop();
            assertEquals(List.of(), summary(etcd).corruptions(), "etcd has repaired the WAL");
            assertTrue(summary(etcd).lastReplayedIndex() >= tornSummary.lastReplayedIndex());

            // Corrupt the payload, because etcd might log a different error for an invalid length or type.
            flipBit(segment, findOffset("key10", segment));
            WalSummary corruptSummary = summary(etcd);
            assertFalse(corruptSummary.startable(), corruptSummary::toString);
            int logLength = Files.readString(etcd.member().logFile()).length();
            etcd.member().start();
            Await.until("etcd exits", TIMEOUT, () -> !etcd.member().isRunning());
            String logOutput = Files.readString(etcd.member().logFile()).substring(logLength);
            assertTrue(logOutput.contains("crc mismatch") || logOutput.contains("proto:"), logOutput);
        }
    }

    private static void zeroRange(Path file, long from, long to) throws IOException {
        try (FileChannel channel = FileChannel.open(file, StandardOpenOption.WRITE)) {
            channel.write(ByteBuffer.allocate((int) (to - from)), from);
        }
    }

    private static long findOffset(String text, Path file) throws IOException {
        try (InputStream in = Files.newInputStream(file)) {
            return new String(in.readNBytes(MEGABYTE), StandardCharsets.ISO_8859_1).indexOf(text);
        }
    }

    private static void flipBit(Path file, long offset) throws IOException {
        try (FileChannel channel = FileChannel.open(file, StandardOpenOption.READ, StandardOpenOption.WRITE)) {
            ByteBuffer buffer = ByteBuffer.allocate(1);
            channel.read(buffer, offset);
            channel.write(ByteBuffer.wrap(new byte[] {(byte) (buffer.get(0) ^ 1)}), offset);
        }
    }
}
