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
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Clients that keep writing to a cluster and remember which writes were acknowledged. Afterwards every member must have
 * all of these. The clients share no code with the agent. A write whose outcome is unknown does not count.
 */
public final class Workload implements AutoCloseable {

    /** Keeps the load small on a machine that runs the whole cluster. */
    private static final Duration USUAL_PAUSE = Duration.ofMillis(10);

    private static final Duration READ_WITHIN = Duration.ofSeconds(60);
    private static final Duration END_WITHIN = Duration.ofSeconds(60);

    /** How many keys to read at once. They are far smaller than the 4 MiB that gRPC accepts as one answer. */
    private static final int PAGE = 1_000;

    private final List<Member> members;
    private final Duration pause;
    private final List<Writer> writers = new ArrayList<>();

    /**
     * An acknowledged write that a member does not have. {@code found} is the value that it has instead; empty if it
     * has none.
     */
    public record LostWrite(URI member, String key, String value, Optional<String> found) {}

    private Workload(List<Member> members, Duration pause) {
        this.members = members;
        this.pause = pause;
    }

    /** Starts that many writers on a cluster without TLS. */
    public static Workload start(List<URI> endpoints, int writers) {
        return start(endpoints, writers, Optional.empty(), USUAL_PAUSE);
    }

    /**
     * Starts that many writers.
     *
     * @param endpoints the client URL of every member; each writer begins with another one
     * @param tls empty for plain connections
     * @param pause how long each writer waits after each write
     */
    public static Workload start(List<URI> endpoints, int writers, Optional<SslContext> tls, Duration pause) {
        Workload load = new Workload(
                endpoints.stream().map(endpoint -> Member.at(endpoint, tls)).toList(), pause);
        String prefix = "/written/" + UUID.randomUUID() + "/";
        for (int number = 0; number < writers; number++) {
            load.writers.add(load.new Writer(prefix + number + "/", number));
        }
        load.writers.forEach(Thread::start);
        return load;
    }

    public int acknowledged() {
        return writers.stream().mapToInt(Writer::acknowledged).sum();
    }

    /** The longest time that any single writer had to wait for an acknowledgement, after its first one. */
    public Duration longestStall() {
        return writers.stream()
                .map(Writer::longestStall)
                .max(Duration::compareTo)
                .orElse(Duration.ZERO);
    }

    /** Waits until each writer has that many more acknowledged writes. */
    public void awaitMore(int more, Duration within) {
        for (Writer writer : writers) {
            int enough = writer.acknowledged() + more;
            Await.until(more + " more writes are acknowledged", within, () -> writer.acknowledged() >= enough);
        }
    }

    /**
     * Ends the writing, and reads everything back through each member. Each must answer within a minute.
     *
     * @return the acknowledged writes that are missing. An empty list proves something only if {@link #acknowledged} is
     *     not 0.
     */
    public List<LostWrite> endAndFindLost() {
        end();
        List<LostWrite> lost = new ArrayList<>();
        for (Member member : members) {
            member.channel().resetConnectBackoff();
            writers.forEach(writer -> lost.addAll(writer.lostAt(member)));
        }
        return lost;
    }

    private void end() {
        writers.forEach(writer -> writer.ended = true);
        for (Writer writer : writers) {
            try {
                writer.join(END_WITHIN.toMillis());
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
            if (writer.isAlive()) {
                throw new AssertionError(writer.getName() + " does not end");
            }
            // A second attempt of a write could otherwise restore a key that the test deletes after the end.
            Await.until("all writes are answered", END_WITHIN, () -> writer.underWay.get() == 0);
        }
    }

    @Override
    public void close() {
        end();
        members.forEach(member -> member.channel().shutdownNow());
    }

    private record Member(URI endpoint, ManagedChannel channel) {

        private static final Duration CALL_WITHIN = Duration.ofSeconds(5);

        static Member at(URI endpoint, Optional<SslContext> tls) {
            NettyChannelBuilder builder = NettyChannelBuilder.forAddress(endpoint.getHost(), endpoint.getPort());
            return new Member(
                    endpoint,
                    tls.map(builder::sslContext)
                            .orElseGet(builder::usePlaintext)
                            .build());
        }

        KVFutureStub keys() {
            return KVGrpc.newFutureStub(channel).withDeadlineAfter(CALL_WITHIN.toMillis(), TimeUnit.MILLISECONDS);
        }

        /** Reads with a linearizable read, and tries again until the member answers. */
        Map<String, String> read(String prefix) {
            byte[] end = prefix.getBytes(StandardCharsets.UTF_8);
            end[end.length - 1]++;
            RangeRequest range = RangeRequest.newBuilder()
                    .setKey(ByteString.copyFromUtf8(prefix))
                    .setRangeEnd(ByteString.copyFrom(end))
                    .build();
            List<KeyValue> found = Await.until(
                    endpoint + " reads what was written",
                    READ_WITHIN,
                    () -> keys().range(range).get().getKvsList(),
                    any -> true);
            Map<String, String> values = new HashMap<>();
            found.forEach(each ->
                    values.put(each.getKey().toStringUtf8(), each.getValue().toStringUtf8()));
            return values;
        }
    }

    /** Writes one key after the other, each with a value of its own, so that a write may be sent twice. */
    private final class Writer extends Thread {

        private static final Duration WRITE_WITHIN = Duration.ofSeconds(5);

        /**
         * After this time, the next member is asked as well. If a follower forwards a proposal while the leader
         * changes, etcd drops it and tells nobody. A client that only waits would then stall for seconds.
         */
        private static final Duration NEXT_MEMBER_AFTER = Duration.ofMillis(50);

        private final String prefix;
        private final int first;
        private final AtomicInteger underWay = new AtomicInteger();
        private volatile boolean ended;

        // Guarded by "this".
        private final BitSet acknowledged = new BitSet();
        private long lastNanos = System.nanoTime();
        private long longestStallNanos;

        Writer(String prefix, int first) {
            super("writer-" + first);
            this.prefix = prefix;
            this.first = first;
            setDaemon(true);
        }

        @Override
        public void run() {
            try {
                for (int number = 0; !ended; number++) {
                    if (write(number)) {
                        noteAcknowledged(number);
                    }
                    TimeUnit.MILLISECONDS.sleep(pause.toMillis());
                }
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            } finally {
                noteStall();
            }
        }

        private boolean write(int number) throws InterruptedException {
            PutRequest put = PutRequest.newBuilder()
                    .setKey(ByteString.copyFromUtf8(key(number)))
                    .setValue(ByteString.copyFromUtf8(value(number)))
                    .build();
            long begin = System.nanoTime();
            BlockingQueue<Boolean> outcomes = new LinkedBlockingQueue<>();
            for (int asked = 0; System.nanoTime() - begin < WRITE_WITHIN.toNanos(); asked++) {
                ListenableFuture<?> answer =
                        members.get((first + asked) % members.size()).keys().put(put);
                underWay.incrementAndGet();
                answer.addListener(
                        () -> {
                            outcomes.add(succeeded(answer));
                            underWay.decrementAndGet();
                        },
                        MoreExecutors.directExecutor());
                Boolean outcome = outcomes.poll(NEXT_MEMBER_AFTER.toMillis(), TimeUnit.MILLISECONDS);
                if (Boolean.TRUE.equals(outcome)) {
                    return true;
                }
                if (outcome != null && (asked + 1) % members.size() == 0) {
                    // All members refuse immediately. Wait, so that this is no busy loop.
                    TimeUnit.MILLISECONDS.sleep(NEXT_MEMBER_AFTER.toMillis());
                }
            }
            return outcomes.contains(true);
        }

        private static boolean succeeded(ListenableFuture<?> done) {
            try {
                Futures.getDone(done);
                return true;
            } catch (ExecutionException e) {
                return false;
            }
        }

        private synchronized void noteAcknowledged(int number) {
            // Before the first one, the writer only connects.
            if (!acknowledged.isEmpty()) {
                noteStall();
            }
            acknowledged.set(number);
            lastNanos = System.nanoTime();
        }

        private synchronized void noteStall() {
            longestStallNanos = Math.max(longestStallNanos, System.nanoTime() - lastNanos);
        }

        synchronized int acknowledged() {
            return acknowledged.cardinality();
        }

        synchronized Duration longestStall() {
            return Duration.ofNanos(longestStallNanos);
        }

        synchronized List<LostWrite> lostAt(Member member) {
            List<LostWrite> lost = new ArrayList<>();
            Map<String, String> page = Map.of();
            int pageNumber = -1;
            for (int number : acknowledged.stream().toArray()) {
                if (number / PAGE != pageNumber) {
                    pageNumber = number / PAGE;
                    page = member.read(page(pageNumber));
                }
                String found = page.get(key(number));
                if (!value(number).equals(found)) {
                    lost.add(new LostWrite(member.endpoint(), key(number), value(number), Optional.ofNullable(found)));
                }
            }
            return lost;
        }

        private String page(int page) {
            return prefix + page + "/";
        }

        private String key(int number) {
            return page(number / PAGE) + number;
        }

        private String value(int number) {
            return "value " + number;
        }
    }
}
