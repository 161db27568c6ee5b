package io.etcdagent.simulation.etcd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdException.Kind;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.etcd.model.MemberStatus;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalInt;
import java.util.concurrent.Callable;
import java.util.function.UnaryOperator;
import java.util.stream.IntStream;
import org.junit.jupiter.api.function.Executable;

/** The building blocks of an {@link EtcdScript}. They poll, because the two testbeds differ in timing. */
record ScriptRunner(Testbed testbed) {

    static final Duration TIMEOUT = Duration.ofSeconds(5);

    private static final Duration STEP_TIMEOUT = Duration.ofSeconds(90);
    private static final Duration POLL_INTERVAL = Duration.ofMillis(200);

    /** The settings of one member, and the script steps that act on it. */
    record Server(ScriptRunner runner, NodeSettings settings) {

        String host() {
            return settings.peerUrl().getHost();
        }

        List<URI> peerUrls() {
            return List.of(settings.peerUrl());
        }

        EtcdConnection etcd() {
            return runner.testbed.connections().get(settings.clientUrl());
        }

        Server with(UnaryOperator<NodeSettings> change) {
            return new Server(runner, change.apply(settings));
        }

        Server start() throws Exception {
            runner.testbed.start(settings);
            return this;
        }

        void stop() {
            runner.testbed.stop(host());
        }

        MemberStatus status() throws Exception {
            return runner.retry(() -> etcd().status(TIMEOUT));
        }

        MemberId id() throws Exception {
            return status().memberId();
        }

        /** Returns the revision, once the member has a quorum. */
        long revision() throws Exception {
            return runner.retry(() -> etcd().revision(TIMEOUT));
        }

        /** Returns the member list, once the member has a quorum. */
        MemberList members() throws Exception {
            revision();
            return etcd().members(TIMEOUT);
        }

        void put(String key) throws Exception {
            revision();
            etcd().commit(Transaction.begin().put(key, "value"), TIMEOUT);
        }

        boolean has(String key) throws Exception {
            return runner.retry(() -> etcd().get(key, TIMEOUT)).isPresent();
        }

        void awaitLog(String text) throws Exception {
            runner.await(host() + " logs " + text, () -> hasLogged(text));
        }

        private boolean hasLogged(String text) throws Exception {
            return runner.testbed.log(host()).stream().anyMatch(line -> line.contains(text));
        }

        void awaitExit(int status, String message) throws Exception {
            runner.await(
                    host() + " exits with: " + message,
                    () -> runner.testbed.exitStatus(host()).isPresent());
            assertTrue(hasLogged(message), message + " is not in " + runner.testbed.log(host()));
            assertEquals(OptionalInt.of(status), runner.testbed.exitStatus(host()), message);
        }

        void assertNoQuorum() throws Exception {
            runner.await(host() + " has no leader", () -> status().leader().isNone());
            assertEquals(
                    Kind.TIMEOUT,
                    assertThrows(EtcdException.class, () -> etcd().revision(Duration.ofSeconds(1)))
                            .kind());
        }
    }

    /** Returns a member with the hosts 1 to {@code clusterSize} in its {@code --initial-cluster}. */
    Server server(int number, int clusterSize) {
        List<String> hosts =
                IntStream.rangeClosed(1, clusterSize).mapToObj(testbed::host).toList();
        return new Server(this, NodeSettings.of(testbed.host(number), hosts));
    }

    /** Starts a new cluster, and makes its first member the leader. */
    List<Server> startCluster(int size, UnaryOperator<NodeSettings> change) throws Exception {
        List<Server> servers = new ArrayList<>();
        for (int number = 1; number <= size; number++) {
            servers.add(server(number, size).with(change).start());
        }
        for (Server server : servers) {
            server.revision();
        }
        makeLeader(servers.get(0), servers);
        return servers;
    }

    List<Server> startCluster(int size) throws Exception {
        return startCluster(size, settings -> settings);
    }

    /** Transfers the leadership from whichever of the servers has it. */
    void makeLeader(Server target, List<Server> servers) throws Exception {
        await(target.host() + " is the leader", () -> {
            for (Server server : servers) {
                if (server.status().isLeader()) {
                    server.etcd().moveLeader(target.id(), TIMEOUT);
                }
            }
            return target.status().isLeader();
        });
        target.revision();
    }

    /** Repeats a call until etcd accepts it. */
    <T> T retry(Callable<T> call) throws Exception {
        long deadline = testbed.nanos() + STEP_TIMEOUT.toNanos();
        while (true) {
            try {
                return call.call();
            } catch (EtcdException e) {
                if (testbed.nanos() - deadline > 0) {
                    throw e;
                }
            }
            testbed.sleep(POLL_INTERVAL);
        }
    }

    void await(String description, Callable<Boolean> condition) throws Exception {
        long deadline = testbed.nanos() + STEP_TIMEOUT.toNanos();
        while (!retry(condition)) {
            assertTrue(testbed.nanos() - deadline < 0, "timed out waiting until " + description);
            testbed.sleep(POLL_INTERVAL);
        }
    }

    /** Repeats a call until it fails with the given message. It must never succeed. */
    void awaitError(Kind kind, String message, Executable call) throws Exception {
        EtcdException error = retry(() -> {
            EtcdException e = assertThrows(EtcdException.class, call, message);
            if (!e.getMessage().contains(message + " (")) {
                throw e;
            }
            return e;
        });
        assertEquals(kind, error.kind(), message);
    }

    void awaitRefusal(String message, Executable call) throws Exception {
        awaitError(Kind.REFUSED, message, call);
    }
}
