package io.etcdagent.testkit;

import com.google.common.util.concurrent.Futures;
import com.google.common.util.concurrent.ListenableFuture;
import com.google.common.util.concurrent.MoreExecutors;
import com.google.protobuf.ByteString;
import io.etcd.jetcd.api.KVGrpc;
import io.etcd.jetcd.api.KVGrpc.KVFutureStub;
import io.etcd.jetcd.api.KeyValue;
import io.etcd.jetcd.api.PutRequest;
import io.etcd.jetcd.api.RangeRequest;
import io.grpc.ManagedChannel;
import io.grpc.netty.NettyChannelBuilder;
import io.netty.handler.ssl.SslContext;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.IntFunction;

/**
 * Writes to a cluster continuously and then verifies that every acknowledged write is present on all members.
 * Writes with an unknown outcome are ignored. Shares no code with the agent.
 */
public final class Workload implements AutoCloseable {

    /** Keeps the load low, because one machine runs the entire cluster. */
    private static final Duration DEFAULT_WRITE_INTERVAL = Duration.ofMillis(10);

    private static final Duration READ_TIMEOUT = Duration.ofSeconds(60);
    private static final Duration STOP_TIMEOUT = Duration.ofSeconds(60);

    /** Keeps responses far below gRPC's limit of 4 MiB. */
    private static final int PAGE_SIZE = 1_000;

    private final List<Member> members;
    private final Duration writeInterval;
    private final List<Writer> writers = new ArrayList<>();

    /**
     * An acknowledged write that is missing on a member.
     *
     * @param actualValue the value that the member has instead, if any
     */
    public record LostWrite(URI member, String key, String value, Optional<String> actualValue) {}

    private Workload(List<Member> members, Duration writeInterval) {
        this.members = members;
        this.writeInterval = writeInterval;
    }

    /** Starts writers on a cluster without TLS. */
    public static Workload start(List<URI> endpoints, int writers) {
        return start(endpoints, writers, Optional.empty(), DEFAULT_WRITE_INTERVAL);
    }

    /**
     * Starts writers.
     *
     * @param endpoints the client URLs of all members; each writer prefers a different one
     * @param tls the TLS context, or empty for plaintext
     * @param writeInterval the pause after each write
     */
    public static Workload start(List<URI> endpoints, int writers, Optional<SslContext> tls, Duration writeInterval) {
        String prefix = "/written/" + UUID.randomUUID() + "/";
        return start(endpoints, writers, tls, writeInterval, writer -> prefix + writer + "/");
    }

    /**
     * Like {@link #start(List, int, Optional, Duration)}, with keys that the caller names.
     *
     * @param prefixOfWriter returns the beginning of a writer's keys, given its number. No other writer or workload may
     *     use that prefix, because its keys would hide a lost write
     */
    public static Workload start(
            List<URI> endpoints,
            int writers,
            Optional<SslContext> tls,
            Duration writeInterval,
            IntFunction<String> prefixOfWriter) {
        Workload workload = new Workload(
                endpoints.stream()
                        .map(endpoint -> Member.connect(endpoint, tls))
                        .toList(),
                writeInterval);
        for (int number = 0; number < writers; number++) {
            workload.writers.add(workload.new Writer(prefixOfWriter.apply(number), number));
        }
        workload.writers.forEach(Thread::start);
        return workload;
    }

    public int acknowledgedCount() {
        return writers.stream().mapToInt(Writer::acknowledgedCount).sum();
    }

    /** Returns the longest time that any writer waited for an acknowledgment, excluding its first write. */
    public Duration maxStall() {
        return writers.stream().map(Writer::maxStall).max(Duration::compareTo).orElse(Duration.ZERO);
    }

    /** Waits until each writer has {@code count} more acknowledged writes. */
    public void awaitMoreWrites(int count, Duration timeout) {
        Map<Writer, Integer> targets = new HashMap<>();
        writers.forEach(writer -> targets.put(writer, writer.acknowledgedCount() + count));
        targets.forEach((writer, target) -> Await.until(
                count + " more writes are acknowledged", timeout, () -> writer.acknowledgedCount() >= target));
    }

    /**
     * Stops the writers and reads all keys back from each member, which must respond within a minute.
     *
     * @return the acknowledged writes that are missing; meaningful only if {@link #acknowledgedCount} is positive
     */
    public List<LostWrite> stopAndFindLostWrites() {
        stop();
        return findLostWrites(members);
    }

    /** Like {@link #stopAndFindLostWrites()}, but reads from the given members, for use after a membership change. */
    public List<LostWrite> stopAndFindLostWrites(List<URI> endpoints, Optional<SslContext> tls) {
        stop();
        List<Member> currentMembers = endpoints.stream()
                .map(endpoint -> Member.connect(endpoint, tls))
                .toList();
        try {
            return findLostWrites(currentMembers);
        } finally {
            currentMembers.forEach(member -> member.channel().shutdownNow());
        }
    }

    private List<LostWrite> findLostWrites(List<Member> sources) {
        List<LostWrite> lostWrites = new ArrayList<>();
        for (Member member : sources) {
            member.channel().resetConnectBackoff();
            writers.forEach(writer -> lostWrites.addAll(writer.findLostWrites(member)));
        }
        return lostWrites;
    }

    private void stop() {
        writers.forEach(writer -> writer.stopped = true);
        for (Writer writer : writers) {
            try {
                writer.join(STOP_TIMEOUT.toMillis());
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
            if (writer.isAlive()) {
                throw new AssertionError(writer.getName() + " did not stop");
            }
            // Otherwise, a hedged write still in flight could restore a key that the test deletes later.
            Await.until("no write is in flight", STOP_TIMEOUT, () -> writer.inFlight.get() == 0);
        }
    }

    @Override
    public void close() {
        stop();
        members.forEach(member -> member.channel().shutdownNow());
    }

    private record Member(URI endpoint, ManagedChannel channel) {

        private static final Duration CALL_TIMEOUT = Duration.ofSeconds(5);

        static Member connect(URI endpoint, Optional<SslContext> tls) {
            NettyChannelBuilder builder = NettyChannelBuilder.forAddress(endpoint.getHost(), endpoint.getPort());
            return new Member(
                    endpoint,
                    tls.map(builder::sslContext)
                            .orElseGet(builder::usePlaintext)
                            .build());
        }

        KVFutureStub kvStub() {
            return KVGrpc.newFutureStub(channel).withDeadlineAfter(CALL_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS);
        }

        /** Reads a prefix with a linearizable read, retrying until the member responds. */
        Map<String, String> read(String prefix) {
            byte[] rangeEnd = prefix.getBytes(StandardCharsets.UTF_8);
            rangeEnd[rangeEnd.length - 1]++;
            RangeRequest range = RangeRequest.newBuilder()
                    .setKey(ByteString.copyFromUtf8(prefix))
                    .setRangeEnd(ByteString.copyFrom(rangeEnd))
                    .build();
            List<KeyValue> keyValues = Await.until(
                    endpoint + " returns the written keys",
                    READ_TIMEOUT,
                    () -> kvStub().range(range).get().getKvsList(),
                    ignored -> true);
            Map<String, String> values = new HashMap<>();
            keyValues.forEach(keyValue -> values.put(
                    keyValue.getKey().toStringUtf8(), keyValue.getValue().toStringUtf8()));
            return values;
        }
    }

    /** Writes sequential keys with fixed values, so that writes are idempotent. */
    private final class Writer extends Thread {

        private static final Duration WRITE_TIMEOUT = Duration.ofSeconds(5);

        /**
         * The delay before the write is also sent to the next member. etcd silently drops a proposal that is forwarded
         * during a leader change, which would otherwise stall the writer for seconds.
         */
        private static final Duration HEDGE_DELAY = Duration.ofMillis(50);

        private final String prefix;
        private final int firstMember;
        private final AtomicInteger inFlight = new AtomicInteger();
        private volatile boolean stopped;

        // Guarded by "this".
        private final BitSet acknowledged = new BitSet();
        private long lastAckNanos = System.nanoTime();
        private long maxStallNanos;

        Writer(String prefix, int firstMember) {
            super("writer-" + firstMember);
            this.prefix = prefix;
            this.firstMember = firstMember;
            setDaemon(true);
        }

        @Override
        public void run() {
            try {
                for (int number = 0; !stopped; number++) {
                    if (write(number)) {
                        recordAcknowledged(number);
                    }
                    TimeUnit.MILLISECONDS.sleep(writeInterval.toMillis());
                }
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            } finally {
                recordStall();
            }
        }

        private boolean write(int number) throws InterruptedException {
            PutRequest put = PutRequest.newBuilder()
                    .setKey(ByteString.copyFromUtf8(key(number)))
                    .setValue(ByteString.copyFromUtf8(value(number)))
                    .build();
            long startNanos = System.nanoTime();
            BlockingQueue<Boolean> outcomes = new LinkedBlockingQueue<>();
            for (int attempt = 0; System.nanoTime() - startNanos < WRITE_TIMEOUT.toNanos(); attempt++) {
                ListenableFuture<?> response = members.get((firstMember + attempt) % members.size())
                        .kvStub()
                        .put(put);
                inFlight.incrementAndGet();
                response.addListener(
                        () -> {
                            outcomes.add(isSuccessful(response));
                            inFlight.decrementAndGet();
                        },
                        MoreExecutors.directExecutor());
                Boolean outcome = outcomes.poll(HEDGE_DELAY.toMillis(), TimeUnit.MILLISECONDS);
                if (Boolean.TRUE.equals(outcome)) {
                    return true;
                }
                if (outcome != null && (attempt + 1) % members.size() == 0) {
                    // Back off if all members fail immediately.
                    TimeUnit.MILLISECONDS.sleep(HEDGE_DELAY.toMillis());
                }
            }
            return outcomes.contains(true);
        }

        private static boolean isSuccessful(ListenableFuture<?> future) {
            try {
                Futures.getDone(future);
                return true;
            } catch (ExecutionException e) {
                return false;
            }
        }

        private synchronized void recordAcknowledged(int number) {
            // The time before the first acknowledgment is connection setup, not a stall.
            if (!acknowledged.isEmpty()) {
                recordStall();
            }
            acknowledged.set(number);
            lastAckNanos = System.nanoTime();
        }

        private synchronized void recordStall() {
            maxStallNanos = Math.max(maxStallNanos, System.nanoTime() - lastAckNanos);
        }

        synchronized int acknowledgedCount() {
            return acknowledged.cardinality();
        }

        synchronized Duration maxStall() {
            return Duration.ofNanos(maxStallNanos);
        }

        synchronized List<LostWrite> findLostWrites(Member member) {
            List<LostWrite> lostWrites = new ArrayList<>();
            Map<String, String> page = Map.of();
            int pageNumber = -1;
            for (int number : acknowledged.stream().toArray()) {
                if (number / PAGE_SIZE != pageNumber) {
                    pageNumber = number / PAGE_SIZE;
                    page = member.read(pagePrefix(pageNumber));
                }
                String actualValue = page.get(key(number));
                if (!value(number).equals(actualValue)) {
                    lostWrites.add(new LostWrite(
                            member.endpoint(), key(number), value(number), Optional.ofNullable(actualValue)));
                }
            }
            return lostWrites;
        }

        private String pagePrefix(int page) {
            return prefix + String.format(Locale.ROOT, "%07d", page);
        }

        private String key(int number) {
            return pagePrefix(number / PAGE_SIZE) + String.format(Locale.ROOT, "%03d", number % PAGE_SIZE);
        }

        private String value(int number) {
            return "value " + number;
        }
    }
}
