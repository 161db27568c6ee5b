package io.etcdagent.daemon.simulation;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.etcdagent.daemon.etcd.Alarm;
import io.etcdagent.daemon.etcd.EtcdConnection;
import io.etcdagent.daemon.etcd.EtcdConnection.Watch;
import io.etcdagent.daemon.etcd.EtcdConnection.WatchListener;
import io.etcdagent.daemon.etcd.EtcdException;
import io.etcdagent.daemon.etcd.KeyValue;
import io.etcdagent.daemon.etcd.LeaseId;
import io.etcdagent.daemon.etcd.MemberId;
import io.etcdagent.daemon.etcd.RawStubs;
import io.etcdagent.daemon.etcd.Transaction;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.EtcdBinaries;
import io.etcdagent.testkit.LocalCluster;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;

/** Runs the same operations on the simulated etcd and on a real one, and compares the answers. */
class SimulatedEtcdIT {

    private static final Duration CALL = Duration.ofSeconds(10);
    private static final List<String> KEYS = List.of("/a/1", "/a/2", "/a/10", "/b/1", "/b", "/c");
    private static final Alarm NO_SPACE = new Alarm(new MemberId(1), "NOSPACE");

    private static final int OPERATIONS = 800;

    /** After this many operations, there is no space left. */
    private static final int WITH_SPACE = 700;

    /** One of the two, with names for things that each of them numbers in its own way. */
    private static final class Subject {
        private final EtcdConnection etcd;
        private final Consumer<Alarm> raising;
        private final long begin;
        private final List<LeaseId> leases = new ArrayList<>();
        private final List<Watch> watches = new ArrayList<>();
        private final List<List<String>> watched = new ArrayList<>();

        private Subject(EtcdConnection etcd, Consumer<Alarm> raising) throws EtcdException {
            this.etcd = etcd;
            this.raising = raising;
            this.begin = etcd.revision(CALL);
        }

        private LeaseId lease(int number) {
            return number < leases.size() ? leases.get(number) : new LeaseId(4711);
        }

        /** A key with its revisions, counted in the same way for both. */
        private String tell(KeyValue key) {
            return key.key() + "=" + key.value() + "@" + (key.createRevision() - begin) + ","
                    + (key.modRevision() - begin) + ",lease" + leases.indexOf(new LeaseId(key.lease()));
        }
    }

    /** An operation on both, and its answer as text. */
    private interface Operation {
        String at(Subject subject) throws EtcdException;
    }

    @Test
    void answersAsARealOneDoes() {
        assumeTrue(EtcdBinaries.minorVersion() >= 5, "it is etcd 3.5 that is simulated");
        try (LocalCluster cluster = LocalCluster.plain(1, List.of("--unsafe-no-fsync"));
                TestConnections connections = TestConnections.plain();
                RawStubs raw = new RawStubs(cluster.member(0).clientUrl())) {
            for (long seed = 0; seed < 2; seed++) {
                Scheduler.run(seed, scheduler -> {
                    EtcdConnection real = connections.to(cluster.member(0));
                    real.disarm(NO_SPACE, CALL);
                    for (KeyValue left : real.list("/", CALL)) {
                        real.commit(Transaction.begin().delete(left.key()), CALL);
                    }
                    SimulatedEtcd etcd = new SimulatedEtcd(scheduler, List.of("host1"));
                    SimulatedTime process = scheduler.process("agent");
                    EtcdConnection simulated =
                            etcd.connections("host1", process).get(etcd.endpoint("host1"));
                    compare(new Subject(simulated, etcd::raise), new Subject(real, raw::raise), scheduler);
                });
            }
        }
    }

    private static void compare(Subject simulated, Subject real, Scheduler scheduler) throws Exception {
        for (int number = 0; number < OPERATIONS; number++) {
            if (number == WITH_SPACE) {
                simulated.raising.accept(NO_SPACE);
                real.raising.accept(NO_SPACE);
            }
            Operation operation = any(scheduler.random(), number);
            assertEquals(answer(operation, real), answer(operation, simulated), "operation " + number);
        }
        scheduler.sleep(Duration.ofSeconds(1), "lets the watches tell the rest");
        for (int number = 0; number < simulated.watched.size(); number++) {
            List<String> told = real.watched.get(number);
            List<String> expected = simulated.watched.get(number);
            Await.until("the watch has told all", CALL, told::size, size -> size >= expected.size());
            assertEquals(told, expected);
            real.watches.get(number).close();
        }
    }

    private static String answer(Operation operation, Subject subject) {
        try {
            return operation.at(subject);
        } catch (EtcdException e) {
            // Both reject requests with etcd's own messages. Only for things that do not exist, there are several
            // messages.
            return e.kind() == EtcdException.Kind.NOT_FOUND
                    ? "not found"
                    : e.kind() + e.getMessage().replaceFirst(".*etcdserver: ", " ");
        }
    }

    private static Operation any(Random random, int number) {
        String key = KEYS.get(random.nextInt(KEYS.size()));
        int lease = random.nextInt(8);
        return switch (random.nextInt(14)) {
            case 0, 1 ->
                subject -> subject.etcd.get(key, CALL).map(subject::tell).orElse("none");
            case 2, 3 ->
                subject -> subject.etcd.list(key.substring(0, 2), CALL).stream()
                        .map(subject::tell)
                        .collect(Collectors.joining(" "));
            case 4 ->
                subject -> {
                    // Longer than this test takes, so that no lease expires in only one of the two.
                    subject.leases.add(subject.etcd.grantLease(Duration.ofMinutes(10), CALL));
                    return "granted";
                };
            case 5 ->
                subject -> subject.etcd.keepAlive(subject.lease(lease), CALL).toString();
            case 6 ->
                subject -> {
                    subject.etcd.revokeLease(subject.lease(lease), CALL);
                    return "revoked";
                };
            case 7 -> subject -> "revision " + (subject.etcd.revision(CALL) - subject.begin);
            case 8 -> subject -> subject.etcd.alarms(CALL).toString();
            default -> number % 40 == 0 ? watch(key.substring(0, 2)) : transaction(random, number);
        };
    }

    private static Operation transaction(Random random, int number) {
        List<String> order = new ArrayList<>(KEYS);
        Collections.shuffle(order, random);
        int comparisons = random.nextInt(3);
        int writes = random.nextInt(4);
        int kinds = random.nextInt(1 << 12);
        int lease = random.nextInt(8);
        long revision = random.nextInt(number + 2);
        return subject -> {
            Transaction transaction = Transaction.begin();
            for (int i = 0; i < comparisons; i++) {
                String key = order.get(i);
                KeyValue now = subject.etcd.get(key, CALL).orElse(new KeyValue(key, "", 0, 0, 0));
                transaction = switch ((kinds >> (2 * i)) & 3) {
                    case 0 -> transaction.ifAbsent(key);
                    case 1 -> transaction.ifCreatedAt(key, now.createRevision());
                    case 2 -> transaction.ifModifiedAt(key, now.modRevision());
                    default -> transaction.ifModifiedAt(key, subject.begin + revision);
                };
            }
            for (int i = 0; i < writes; i++) {
                String key = order.get(i);
                transaction = switch ((kinds >> (6 + 2 * i)) & 3) {
                    case 0 -> transaction.delete(key);
                    case 1 -> transaction.put(key, "leased", subject.lease(lease));
                    default -> transaction.put(key, "value" + revision);
                };
            }
            Transaction.Outcome outcome = subject.etcd.commit(transaction, CALL);
            return outcome.succeeded() + " " + (outcome.revision() - subject.begin);
        };
    }

    private static Operation watch(String prefix) {
        return subject -> {
            List<String> changes = new CopyOnWriteArrayList<>();
            List<String> begun = new CopyOnWriteArrayList<>();
            subject.watched.add(changes);
            subject.watches.add(subject.etcd.watch(prefix, new WatchListener() {
                @Override
                public void onStart() {
                    begun.add("begun");
                }

                @Override
                public void onChange(List<String> keys) {
                    changes.addAll(keys);
                }

                @Override
                public void onError(EtcdException why) {
                    changes.add("ended: " + why.getMessage());
                }
            }));
            while (begun.isEmpty()) {
                // This call lets the simulated watch begin, and gives the real one a moment to do so.
                subject.etcd.revision(CALL);
            }
            return "watched";
        };
    }
}
