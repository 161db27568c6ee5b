package io.etcdagent.daemon.etcd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.EtcdException.Kind;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Commands;
import io.etcdagent.testkit.EtcdBinaries;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.LocalCluster;
import io.etcdagent.testkit.TestCertificates.IssuedCertificate;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Uses a real etcd with authentication. */
class AuthenticationIT {

    private static final Duration DEADLINE = Duration.ofSeconds(10);
    private static final String KEY = "/etcd-agent/disruption";

    @TempDir
    private Path directory;

    private static final List<String> AS_ROOT = List.of("--user=root:top");

    private static LocalCluster cluster;

    /** With the lowest bcrypt cost, so that logins are fast. */
    @BeforeAll
    static void start() {
        cluster = LocalCluster.plain(1, List.of("--bcrypt-cost=4"));
        enableAuthentication(member(), List.of());
    }

    @AfterAll
    static void stop() {
        cluster.close();
    }

    private static EtcdProcess member() {
        return cluster.member(0);
    }

    private static void restart() {
        member().stop();
        member().start();
        cluster.awaitHealthy(DEADLINE);
    }

    /** Creates the user root with the password "top", and turns authentication on. */
    private static void enableAuthentication(EtcdProcess member, List<String> options) {
        etcdctl(member, options, "user", "add", "root:top");
        etcdctl(member, options, "user", "grant-role", "root", "root");
        etcdctl(member, options, "auth", "enable");
    }

    private static void etcdctl(EtcdProcess member, List<String> options, String... words) {
        List<String> command = new ArrayList<>(List.of(
                "env", "ETCDCTL_API=3", EtcdBinaries.etcdctl().toString(), "--endpoints=" + member.clientUrl()));
        command.addAll(options);
        command.addAll(List.of(words));
        Commands.run(command);
    }

    private EtcdLogin login(String user, String password) throws IOException {
        Path file = Files.writeString(directory.resolve("password"), password + "\n");
        Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-r-----"));
        return new EtcdLogin(user, file);
    }

    private static EtcdException refused(EtcdConnection connection) {
        EtcdException refused = assertThrows(EtcdException.class, () -> connection.get(KEY, DEADLINE));
        assertEquals(Kind.PERMISSION_DENIED, refused.kind(), refused.getMessage());
        return refused;
    }

    /** Runs the commands that an error message recommends. */
    private static void follow(EtcdProcess member, String message, String start, List<String> options) {
        String commands = message.substring(message.indexOf(start) + start.length());
        for (String command : commands.split("; ", -1)) {
            if (command.startsWith("etcdctl ")) {
                List<String> words =
                        new ArrayList<>(Arrays.asList(command.substring(8).split(" ", -1)));
                // Pass the password as an argument, because nobody answers the prompt.
                if (words.subList(0, 2).equals(List.of("user", "add")) && words.size() == 3) {
                    words.set(2, words.get(2) + ":secret");
                }
                etcdctl(member, options, words.toArray(String[]::new));
            }
        }
    }

    @Test
    void withoutAUserItIsSaidHowToMakeOneAndThenItWorks() throws Exception {
        try (TestConnections nobody = TestConnections.plain()) {
            EtcdConnection connection = nobody.to(member());
            // Calls that need no user work without one.
            connection.status(DEADLINE);
            connection.members(DEADLINE);
            connection.alarms(DEADLINE);
            connection.linearizableRead(DEADLINE);

            String message = refused(connection).getMessage();
            assertTrue(message.contains("\"get " + KEY + "\" was refused: etcdserver: user name is empty"), message);
            assertTrue(message.contains("ETCD_AGENT_ETCD_USER=etcd-agent"), message);
            follow(member(), message, "Create one: ", AS_ROOT);
        }
        try (TestConnections agent = TestConnections.plain(login("etcd-agent", "secret"))) {
            makeEveryKindOfCall(agent.to(member()));
        }
        deleteUserAndRole("etcd-agent");
    }

    private static void deleteUserAndRole(String user) {
        etcdctl(member(), AS_ROOT, "user", "delete", user);
        etcdctl(member(), AS_ROOT, "role", "delete", "etcd-agent");
    }

    @Test
    void missingPermissionIsNamedWithTheCommandsThatGrantIt() throws Exception {
        etcdctl(member(), AS_ROOT, "user", "add", "watchman:secret");
        try (TestConnections agent = TestConnections.plain(login("watchman", "secret"))) {
            String message = refused(agent.to(member())).getMessage();
            // The user exists already.
            follow(member(), message.replace("etcdctl user add watchman; ", ""), "Grant it: ", AS_ROOT);

            makeEveryKindOfCall(agent.to(member()));
        }
        deleteUserAndRole("watchman");
    }

    private static void makeEveryKindOfCall(EtcdConnection connection) throws EtcdException {
        connection.get(KEY, DEADLINE);
        LeaseId lease = connection.grantLease(Duration.ofSeconds(30), DEADLINE);
        assertTrue(connection
                .commit(Transaction.begin().put("/etcd-agent/a", "b", lease), DEADLINE)
                .succeeded());
        connection.keepAlive(lease, DEADLINE);
        assertEquals(1, connection.list("/etcd-agent/", DEADLINE).size());
        connection.revokeLease(lease, DEADLINE);
        assertEquals(0, connection.list("/etcd-agent/", DEADLINE).size());
        connection.members(DEADLINE);
        connection.status(DEADLINE);
        connection.alarms(DEADLINE);
        connection.linearizableRead(DEADLINE);
    }

    /** etcd keeps simple tokens only in memory, so it forgets them when it restarts. */
    @Test
    void tokenThatEtcdForgotIsGotAnewForWatchesAndCalls() throws Exception {
        RecordedWatch before = new RecordedWatch();
        try (TestConnections watching = TestConnections.plain(login("root", "top"));
                TestConnections calling = TestConnections.plain(login("root", "top"))) {
            calling.to(member()).get(KEY, DEADLINE);
            EtcdConnection connection = watching.to(member());
            connection.get(KEY, DEADLINE);
            connection.watch("/etcd-agent/", before);
            before.awaitStart();

            restart();
            before.awaitEnd(DEADLINE);
            // A watch with the old token ends at once, and makes the next one log in.
            RecordedWatch again = Await.until(
                    "a watch is in place again",
                    DEADLINE,
                    () -> {
                        RecordedWatch next = new RecordedWatch();
                        connection.watch("/etcd-agent/", next);
                        Await.until(
                                "it begins or ends",
                                DEADLINE,
                                () -> next.hasStarted() || !next.ends().isEmpty());
                        return next;
                    },
                    RecordedWatch::hasStarted);
            calling.to(member()).commit(Transaction.begin().put(KEY, "x"), DEADLINE);
            again.awaitChanges(1);
            connection.commit(Transaction.begin().delete(KEY), DEADLINE);
        }
    }

    @Test
    void wrongPasswordIsNamedWithItsFile() throws Exception {
        EtcdLogin wrong = login("root", "bottom");
        try (TestConnections root = TestConnections.plain(wrong)) {
            String message = refused(root.to(member())).getMessage();
            assertTrue(message.contains("The password in " + wrong.passwordFile() + " is wrong for"), message);
            // The password file is read for each login.
            login("root", "top");
            root.to(member()).get(KEY, DEADLINE);
        }
    }

    @Test
    void passwordThatEverybodyMayReadIsNotUsed() throws Exception {
        EtcdLogin open = login("root", "top");
        Files.setPosixFilePermissions(open.passwordFile(), PosixFilePermissions.fromString("rw-r--r--"));
        try (TestConnections root = TestConnections.plain(open)) {
            String message = refused(root.to(member())).getMessage();
            assertTrue(message.contains("chmod o-rwx " + open.passwordFile()), message);
        }
        assertTrue(open.fault().isPresent());
        Files.delete(open.passwordFile());
        assertTrue(open.fault().orElse("").contains("no such file"), open.fault()::toString);
    }

    @Test
    void withTlsTheAgentIsWhoItsCertificateNamesAndARenewedOneCountsAtOnce() throws Exception {
        try (LocalCluster tls = LocalCluster.tls(1)) {
            EtcdProcess member = tls.member(0);
            IssuedCertificate root = tls.certificates().issue("root", List.of("DNS:root"));
            IssuedCertificate node = tls.certificates().issue("node1", List.of("DNS:node1"));
            List<String> asRoot = List.of(
                    "--cacert=" + tls.certificates().ca(), "--cert=" + root.certificate(), "--key=" + root.key());
            enableAuthentication(member, asRoot);
            TlsFiles files = new TlsFiles(
                    tls.certificates().ca(),
                    Optional.of(directory.resolve("cert.pem")),
                    Optional.of(directory.resolve("key.pem")));
            AtomicLong clock = new AtomicLong();
            renew(files, node, clock);
            try (TestConnections agent = TestConnections.tls(new CurrentTls(files, clock::get), files.cert())) {
                String message = refused(agent.to(member)).getMessage();
                assertTrue(message.contains("etcdctl user add node1 --no-password; "), message);

                renew(files, root, clock);
                agent.to(member).get(KEY, DEADLINE);

                renew(files, node, clock);
                follow(member, refused(agent.to(member)).getMessage(), "Grant it: ", asRoot);
                makeEveryKindOfCall(agent.to(member));
            }
        }
    }

    private static void renew(TlsFiles files, IssuedCertificate issued, AtomicLong clock) throws IOException {
        Files.write(files.cert().orElseThrow(), Files.readAllBytes(issued.certificate()));
        Files.write(files.key().orElseThrow(), Files.readAllBytes(issued.key()));
        clock.addAndGet(Duration.ofSeconds(2).toNanos());
    }
}
