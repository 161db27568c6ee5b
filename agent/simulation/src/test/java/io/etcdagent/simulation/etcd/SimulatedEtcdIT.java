package io.etcdagent.simulation.etcd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdConnection.Watch;
import io.etcdagent.daemon.etcd.client.EtcdConnection.WatchListener;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.grpc.RawStubs;
import io.etcdagent.daemon.etcd.model.Alarm;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.etcd.model.LeaseId;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.tls.TlsFiles;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.kernel.SimulatedTime;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.EtcdBinaries;
import io.etcdagent.testkit.LocalCluster;
import io.etcdagent.testkit.TestCertificates.IssuedCertificate;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Runs the same calls against the simulated etcd and a real one, and compares the responses. */
@Tag("ci")
class SimulatedEtcdIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(10);
    private static final List<String> KEYS = List.of("/a/1", "/a/2", "/a/10", "/b/1", "/b", "/c");
    private static final Alarm NO_SPACE = new Alarm(new MemberId(1), "NOSPACE");

    private static final int OPERATION_COUNT = 800;

    private static final int OPERATIONS_BEFORE_NOSPACE = 700;

    /** The real or the simulated etcd, with the state needed to normalize revisions and lease IDs. */
    private static final class Target {
        private final EtcdConnection etcd;
        private final Consumer<Alarm> alarmRaiser;
        private final long baseRevision;
        private final List<LeaseId> leases = new ArrayList<>();
        private final List<Watch> watches = new ArrayList<>();
        private final List<List<String>> watchEvents = new ArrayList<>();

        private Target(EtcdConnection etcd, Consumer<Alarm> alarmRaiser) throws EtcdException {
            this.etcd = etcd;
            this.alarmRaiser = alarmRaiser;
            this.baseRevision = etcd.revision(TIMEOUT);
        }

        private LeaseId lease(int number) {
            return number < leases.size() ? leases.get(number) : new LeaseId(12345);
        }

        /** Formats a key with relative revisions and the index of its lease. */
        private String describe(KeyValue key) {
            return key.key() + "=" + key.value() + "@" + (key.createRevision() - baseRevision) + ","
                    + (key.modRevision() - baseRevision) + ",lease" + leases.indexOf(new LeaseId(key.lease()));
        }
    }

    /** An operation that returns its normalized response. */
    private interface Operation {
        String apply(Target target) throws EtcdException;
    }

    @Test
    void randomOperations_matchRealEtcd() {
        assumeTrue(EtcdBinaries.minorVersion() >= 5, "the simulation models etcd 3.5");
        try (LocalCluster cluster = LocalCluster.plain(1, List.of("--unsafe-no-fsync"));
                TestConnections connections = TestConnections.plain();
                RawStubs raw = new RawStubs(cluster.member(0).clientUrl())) {
            for (long seed = 0; seed < 2; seed++) {
                Scheduler.run(seed, scheduler -> {
                    EtcdConnection real = connections.to(cluster.member(0));
                    real.disarm(NO_SPACE, TIMEOUT);
                    for (KeyValue leftover : real.list("/", TIMEOUT)) {
                        real.commit(Transaction.begin().delete(leftover.key()), TIMEOUT);
                    }
                    SimulatedEtcd etcd = new SimulatedEtcd(scheduler, List.of("host1"));
                    SimulatedTime process = scheduler.newProcess("agent");
                    EtcdConnection simulated =
                            etcd.connections("host1", process).get(etcd.endpoint("host1"));
                    compare(new Target(simulated, etcd::raise), new Target(real, raw::raise), scheduler);
                });
            }
        }
    }

    @Tag("long")
    @ParameterizedTest
    @EnumSource
    void script_passesOnBoth(EtcdScript script) throws Exception {
        // Later versions differ, for example in which calls need a login.
        assumeTrue(EtcdBinaries.minorVersion() == 5, "the scripts describe etcd 3.5");
        Scheduler.run(0, scheduler -> script.run(new ScriptRunner(new SimulatedTestbed(scheduler))));
        try (RealTestbed testbed = new RealTestbed()) {
            script.run(new ScriptRunner(testbed));
        }
    }

    @Tag("long")
    @Test
    void rejectedCertificate_matchesRealEtcd() {
        try (LocalCluster cluster = LocalCluster.tls(1)) {
            IssuedCertificate expired = cluster.certificates().issueExpired("expired", List.of("DNS:client"));
            TlsFiles files = new TlsFiles(
                    cluster.certificates().ca(), Optional.of(expired.certificate()), Optional.of(expired.key()));
            try (TestConnections connections = TestConnections.tls(files)) {
                // With TLS 1.3, etcd sometimes closes the connection before the client has read the alert.
                EtcdException real = Await.until(
                        "the client receives the alert",
                        TIMEOUT,
                        () -> statusError(connections.to(cluster.member(0))),
                        e -> e.tlsFailure().isPresent());
                Scheduler.run(0, scheduler -> {
                    SimulatedEtcd etcd = new SimulatedEtcd(scheduler, List.of("host1"));
                    etcd.setAccess("host1", ClientAccess.TLS_REJECTED);
                    EtcdException simulated = statusError(etcd.connections("host1", scheduler.newProcess("agent"))
                            .get(etcd.endpoint("host1")));
                    assertEquals(real.kind(), simulated.kind());
                    assertEquals(real.tlsFailure(), simulated.tlsFailure());
                });
            }
        }
    }

    private static EtcdException statusError(EtcdConnection etcd) {
        return assertThrows(EtcdException.class, () -> etcd.status(TIMEOUT));
    }

    private static void compare(Target simulated, Target real, Scheduler scheduler) throws Exception {
        for (int number = 0; number < OPERATION_COUNT; number++) {
            if (number == OPERATIONS_BEFORE_NOSPACE) {
                simulated.alarmRaiser.accept(NO_SPACE);
                real.alarmRaiser.accept(NO_SPACE);
            }
            Operation operation = randomOperation(scheduler.random(), number);
            assertEquals(responseText(operation, real), responseText(operation, simulated), "operation " + number);
        }
        scheduler.sleep(Duration.ofSeconds(1), "drain watches");
        for (int number = 0; number < simulated.watchEvents.size(); number++) {
            List<String> realEvents = real.watchEvents.get(number);
            List<String> expected = simulated.watchEvents.get(number);
            Await.until("all watch events are received", TIMEOUT, realEvents::size, size -> size >= expected.size());
            assertEquals(realEvents, expected);
            real.watches.get(number).close();
        }
    }

    private static String responseText(Operation operation, Target target) {
        try {
            return operation.apply(target);
        } catch (EtcdException e) {
            // Compare etcd's error messages, except for NOT_FOUND, which has several.
            return e.kind() == EtcdException.Kind.NOT_FOUND
                    ? "not found"
                    : e.kind()
                            + e.getMessage().replaceFirst(".*etcdserver: ", " ").replaceFirst(" \\(http://.*\\)$", "");
        }
    }

    private static Operation randomOperation(Random random, int number) {
        String key = KEYS.get(random.nextInt(KEYS.size()));
        int lease = random.nextInt(8);
        return switch (random.nextInt(14)) {
            case 0, 1 ->
                target -> target.etcd.get(key, TIMEOUT).map(target::describe).orElse("none");
            case 2, 3 ->
                target -> target.etcd.list(key.substring(0, 2), TIMEOUT).stream()
                        .map(target::describe)
                        .collect(Collectors.joining(" "));
            case 4 ->
                target -> {
                    // Longer than this test takes, so that a lease cannot expire in one etcd but not in the other.
                    target.leases.add(target.etcd.grantLease(Duration.ofMinutes(10), TIMEOUT));
                    return "granted";
                };
            case 5 ->
                target -> target.etcd.keepAlive(target.lease(lease), TIMEOUT).toString();
            case 6 ->
                target -> {
                    target.etcd.revokeLease(target.lease(lease), TIMEOUT);
                    return "revoked";
                };
            case 7 -> target -> "revision " + (target.etcd.revision(TIMEOUT) - target.baseRevision);
            case 8 -> target -> target.etcd.alarms(TIMEOUT).toString();
            default -> number % 40 == 0 ? watch(key.substring(0, 2)) : transaction(random, number);
        };
    }

    private static Operation transaction(Random random, int number) {
        List<String> shuffledKeys = new ArrayList<>(KEYS);
        Collections.shuffle(shuffledKeys, random);
        int comparisons = random.nextInt(3);
        int writes = random.nextInt(4);
        int kinds = random.nextInt(1 << 12);
        int lease = random.nextInt(8);
        long revision = random.nextInt(number + 2);
        return target -> {
            Transaction transaction = Transaction.begin();
            for (int i = 0; i < comparisons; i++) {
                String key = shuffledKeys.get(i);
                KeyValue current = target.etcd.get(key, TIMEOUT).orElse(new KeyValue(key, "", 0, 0, 0));
                transaction = switch ((kinds >> (2 * i)) & 3) {
                    case 0 -> transaction.ifAbsent(key);
                    case 1 -> transaction.ifCreatedAt(key, current.createRevision());
                    case 2 -> transaction.ifModifiedAt(key, current.modRevision());
                    default -> transaction.ifModifiedAt(key, target.baseRevision + revision);
                };
            }
            for (int i = 0; i < writes; i++) {
                String key = shuffledKeys.get(i);
                transaction = switch ((kinds >> (6 + 2 * i)) & 3) {
                    case 0 -> transaction.delete(key);
                    case 1 -> transaction.put(key, "leased", target.lease(lease));
                    default -> transaction.put(key, "value" + revision);
                };
            }
            Transaction.Outcome outcome = target.etcd.commit(transaction, TIMEOUT);
            return outcome.succeeded() + " " + (outcome.revision() - target.baseRevision);
        };
    }

    private static Operation watch(String prefix) {
        return target -> {
            List<String> changes = new CopyOnWriteArrayList<>();
            List<String> startedEvents = new CopyOnWriteArrayList<>();
            target.watchEvents.add(changes);
            target.watches.add(target.etcd.watch(prefix, new WatchListener() {
                @Override
                public void onStart() {
                    startedEvents.add("started");
                }

                @Override
                public void onChange(List<String> keys) {
                    changes.addAll(keys);
                }

                @Override
                public void onError(EtcdException cause) {
                    changes.add("error: " + cause.getMessage());
                }
            }));
            while (startedEvents.isEmpty()) {
                // This call lets the simulated watch start, and gives the real one time to do so.
                target.etcd.revision(TIMEOUT);
            }
            return "watched";
        };
    }
}
