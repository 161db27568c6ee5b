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
import io.etcdagent.datadir.testing.Etcd;
import io.etcdagent.datadir.testing.WalFiles;
import io.etcdagent.datadir.testing.WalFiles.EntryInfo;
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
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Compares the logs of a real etcd with what that etcd itself answers. */
@Timeout(1200)
final class WalAgainstEtcdIT {

    private static final Duration SOON = Duration.ofSeconds(60);
    private static final int SOME = 150;

    /** Enough to fill a segment of 64 MB and begin the next one. */
    private static final int LARGE = 70;

    private static final int MEGABYTE = 1 << 20;

    private static WalSummary summary(Etcd etcd) throws IOException {
        return WalSummary.of(
                MemberFiles.of(etcd.member().dataDirectory(), Optional.empty()), LockTable.ofKernel(), () -> {});
    }

    private static List<EntryInfo> entries(WalSummary summary) throws IOException {
        return WalFiles.readEntries(Path.of(summary.directory()));
    }

    @Test
    void indicesTermsIdsAndRequestsAreThoseOfEtcd() throws Exception {
        try (Etcd etcd = new Etcd("--snapshot-count=50")) {
            for (int i = 0; i < SOME; i++) {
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
            etcd.grant(100);
            etcd.compact(3);
            String learner = ctl.addLearner("m2", "http://127.0.0.1:1", SOON);
            ctl.run("member", "update", learner, "--peer-urls=http://127.0.0.1:2");
            ctl.removeMember(learner, SOON);
            etcd.put("last", "value");
            StatusResponse status = etcd.status();
            long index = status.getRaftIndex();
            etcd.member().stop();

            WalSummary summary = summary(etcd);

            assertEquals(List.of(), summary.damage());
            assertFalse(summary.running());
            assertEquals(index, summary.startsUpTo());
            assertEquals(status.getRaftTerm(), summary.startsUpToTerm());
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
            List<String> snapshots = MemberFiles.names(etcd.file().resolveSibling("."), Pattern.compile(".*\\.snap"));
            assertEquals(Optional.of(snapshots.get(snapshots.size() - 1)), summary.startSnapshot());
            assertTrue(summary.possible());

            // The puts, the deletion and the transaction.
            assertEquals(
                    SOME + 3,
                    WalWrites.read(Path.of(summary.directory()), LockTable.ofKernel())
                            .count(0, index));
            List<EntryInfo> entries = entries(summary);
            // The first member was added, and the learner was added, updated and removed.
            assertEquals(4, entries.stream().filter(EntryInfo::confChange).count());
            assertEquals(index, entries.get(entries.size() - 1).index());
            assertEquals(index, entries.size());
        }
    }

    @Test
    void aLogOfSeveralSegmentsIsReadWhileItIsWritten() throws Exception {
        try (Etcd etcd = new Etcd("--snapshot-count=30", "--max-wals=2")) {
            String large = "x".repeat(MEGABYTE);
            AtomicBoolean done = new AtomicBoolean();
            CountDownLatch looked = new CountDownLatch(2);
            CompletableFuture<Void> writing = CompletableFuture.runAsync(() -> {
                try {
                    for (int i = 1; i < LARGE; i++) {
                        etcd.put("large", large);
                    }
                    // A fast machine may have written them all before the second look.
                    assertTrue(looked.await(5, TimeUnit.MINUTES));
                    etcd.put("large", large);
                } catch (Exception e) {
                    throw new AssertionError(e);
                } finally {
                    done.set(true);
                }
            });
            int looks = 0;
            long before = 0;
            while (!done.get()) {
                WalSummary live = summary(etcd);
                assertTrue(live.running());
                assertEquals(List.of(), live.damage());
                assertTrue(live.startsUpTo() >= before, "the log went back");
                before = live.startsUpTo();
                looks++;
                looked.countDown();
            }
            writing.get();
            assertTrue(looks > 1, "it was not read while it was written");
            long index = etcd.status().getRaftIndex();
            etcd.member().kill();

            WalSummary summary = summary(etcd);

            assertEquals(List.of(), summary.damage());
            assertTrue(MemberFiles.segments(Path.of(summary.directory())).size() > 1, summary::toString);
            assertEquals(index, summary.startsUpTo());
            assertEquals(
                    LARGE,
                    entries(summary).stream()
                                    .filter(entry -> entry.size() > MEGABYTE)
                                    .count()
                            + missing(summary));
        }
    }

    /** How many large entries were purged with their segments. All entries are large, except some of the first ones. */
    private static long missing(WalSummary summary) {
        long first = summary.entries().orElseThrow().firstIndex();
        return first == 1 ? 0 : first - 1 - (summary.startsUpTo() - LARGE);
    }

    @Test
    void etcdDoesWhatTheSummarySaysAboutATornEndAndDamage() throws Exception {
        try (Etcd etcd = new Etcd()) {
            for (int i = 0; i < 20; i++) {
                etcd.put("key" + i, "value");
            }
            etcd.put("torn", "x".repeat(3 * 4096));
            etcd.member().stop();
            WalSummary good = summary(etcd);
            Path segment = Path.of(good.directory(), good.endsAt().segment());
            // The last sectors of the last record never reached the disk.
            long cut = good.endsAt().offset() - 6 * 512;
            zero(segment, cut - cut % 512, good.endsAt().offset());
            WalSummary torn = summary(etcd);
            assertEquals(WalDamage.Etcd.CUTS_OFF, torn.damage().get(0).etcd(), torn::toString);

            etcd.member().start();
            Await.until("etcd is healthy", SOON, etcd.member()::isHealthy);
            etcd.member().stop();
            assertEquals(List.of(), summary(etcd).damage(), "etcd has mended it");
            assertTrue(summary(etcd).startsUpTo() >= torn.startsUpTo());

            // The damage is within a value. At other places etcd may first notice a wrong length or type, and print
            // another message.
            flip(segment, placeOf("key10", segment));
            WalSummary damaged = summary(etcd);
            assertFalse(damaged.possible(), damaged::toString);
            int before = Files.readString(etcd.member().logFile()).length();
            etcd.member().start();
            Await.until("etcd gives up", SOON, () -> !etcd.member().isRunning());
            String printed = Files.readString(etcd.member().logFile()).substring(before);
            assertTrue(printed.contains("crc mismatch") || printed.contains("proto:"), printed);
        }
    }

    private static void zero(Path file, long from, long to) throws IOException {
        try (FileChannel channel = FileChannel.open(file, StandardOpenOption.WRITE)) {
            channel.write(ByteBuffer.allocate((int) (to - from)), from);
        }
    }

    private static long placeOf(String text, Path file) throws IOException {
        try (InputStream in = Files.newInputStream(file)) {
            return new String(in.readNBytes(MEGABYTE), StandardCharsets.ISO_8859_1).indexOf(text);
        }
    }

    private static void flip(Path file, long at) throws IOException {
        try (FileChannel channel = FileChannel.open(file, StandardOpenOption.READ, StandardOpenOption.WRITE)) {
            ByteBuffer one = ByteBuffer.allocate(1);
            channel.read(one, at);
            channel.write(ByteBuffer.wrap(new byte[] {(byte) (one.get(0) ^ 1)}), at);
        }
    }
}
