package io.etcdagent.daemon.etcd.grpc;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdException.Kind;
import io.etcdagent.daemon.etcd.client.HeldWrite;
import io.etcdagent.daemon.etcd.client.RecordingWatchListener;
import io.etcdagent.daemon.etcd.client.Transaction;
import io.etcdagent.daemon.etcd.model.LeaseId;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.tls.ClientTls;
import io.etcdagent.daemon.etcd.tls.TlsFiles;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Commands;
import io.etcdagent.testkit.EtcdBinaries;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.LocalCluster;
import io.etcdagent.testkit.TestCertificates;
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
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests against an etcd with authentication enabled. */
@Tag("ci")
class AuthenticationIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(10);
    private static final String KEY = "/etcd-agent/disruption";

    private static final List<String> AS_ROOT = List.of("--user=root:root-password");

    @TempDir
    private Path directory;

    private static LocalCluster cluster;

    /** Uses the lowest bcrypt cost to keep logins fast. */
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
        cluster.awaitHealthy(TIMEOUT);
    }

    /** Creates the user root with the password "root-password" and enables authentication. */
    private static void enableAuthentication(EtcdProcess member, List<String> options) {
        etcdctl(member, options, "user", "add", "root:root-password");
        etcdctl(member, options, "user", "grant-role", "root", "root");
        etcdctl(member, options, "auth", "enable");
    }

    private static void etcdctl(EtcdProcess member, List<String> options, String... arguments) {
        List<String> command = new ArrayList<>(List.of(
                "env", "ETCDCTL_API=3", EtcdBinaries.etcdctl().toString(), "--endpoints=" + member.clientUrl()));
        command.addAll(options);
        command.addAll(List.of(arguments));
        Commands.run(command);
    }

    private EtcdLogin login(String user, String password) throws IOException {
        Path file = Files.writeString(directory.resolve("password"), password + "\n");
        Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-r-----"));
        return new EtcdLogin(user, file);
    }

    private static EtcdException assertDenied(EtcdConnection connection) {
        EtcdException e = assertThrows(EtcdException.class, () -> connection.get(KEY, TIMEOUT));
        assertEquals(Kind.PERMISSION_DENIED, e.kind(), e.getMessage());
        return e;
    }

    /** Runs the quoted commands that follow the marker in an error message. */
    private static void runSuggestedCommands(EtcdProcess member, String message, String marker, List<String> options) {
        assertTrue(message.contains(marker), message);
        String commands = message.substring(message.indexOf(marker) + marker.length(), message.lastIndexOf('\''));
        for (String command : commands.split("' and then '", -1)) {
            if (command.startsWith("etcdctl ")) {
                List<String> arguments =
                        new ArrayList<>(Arrays.asList(command.substring(8).split(" ", -1)));
                // Pass the password as an argument to avoid the interactive prompt.
                if (arguments.subList(0, 2).equals(List.of("user", "add")) && arguments.size() == 3) {
                    arguments.set(2, arguments.get(2) + ":secret");
                }
                etcdctl(member, options, arguments.toArray(String[]::new));
            }
        }
    }

    @Test
    void call_noUser_printsWorkingSetupCommands() throws Exception {
        try (TestConnections anonymous = TestConnections.plain()) {
            EtcdConnection connection = anonymous.to(member());
            // These calls do not require a user.
            connection.status(TIMEOUT);
            connection.members(TIMEOUT);
            connection.alarms(TIMEOUT);
            connection.linearizableRead(TIMEOUT);

            String message = assertDenied(connection).getMessage();
            assertTrue(message.contains("read of " + KEY + " was refused: etcdserver: user name is empty"), message);
            assertTrue(message.contains("ETCD_AGENT_ETCD_USER=etcd-agent"), message);
            runSuggestedCommands(member(), message, "create the user with '", AS_ROOT);
        }
        try (TestConnections agent = TestConnections.plain(login("etcd-agent", "secret"))) {
            assertAllCallsSucceed(agent.to(member()));
        }
        deleteUser("etcd-agent");
    }

    private static void deleteUser(String user) {
        etcdctl(member(), AS_ROOT, "user", "delete", user);
    }

    @Test
    void call_missingPermission_printsWorkingGrantCommands() throws Exception {
        etcdctl(member(), AS_ROOT, "user", "add", "monitor:secret");
        try (TestConnections agent = TestConnections.plain(login("monitor", "secret"))) {
            String message = assertDenied(agent.to(member())).getMessage();
            runSuggestedCommands(member(), message, "To grant it, run '", AS_ROOT);

            assertAllCallsSucceed(agent.to(member()));
        }
        deleteUser("monitor");
    }

    private static void assertAllCallsSucceed(EtcdConnection connection) throws EtcdException {
        connection.get(KEY, TIMEOUT);
        LeaseId lease = connection.grantLease(Duration.ofSeconds(30), TIMEOUT);
        assertTrue(connection
                .commit(Transaction.begin().put("/etcd-agent/a", "b", lease), TIMEOUT)
                .succeeded());
        connection.keepAlive(lease, TIMEOUT);
        assertEquals(1, connection.list("/etcd-agent/", TIMEOUT).size());
        connection.revokeLease(lease, TIMEOUT);
        assertEquals(0, connection.list("/etcd-agent/", TIMEOUT).size());
        connection.members(TIMEOUT);
        connection.status(TIMEOUT);
        connection.alarms(TIMEOUT);
        connection.linearizableRead(TIMEOUT);

        connection.get("/key/of/an/application", TIMEOUT);
        assertDoesNotThrow(() -> connection.snapshot((chunk, remainingBytes) -> {}, TIMEOUT, TIMEOUT));
        connection.defragment(TIMEOUT);
        connection.moveLeader(connection.status(TIMEOUT).memberId(), TIMEOUT);
        // etcd checks the permission before it looks for the member.
        EtcdException removal =
                assertThrows(EtcdException.class, () -> connection.removeMember(new MemberId(1), TIMEOUT));
        assertEquals(Kind.NOT_FOUND, removal.kind(), removal.getMessage());
    }

    /** etcd keeps its default ("simple") auth tokens only in memory, so a restart invalidates them. */
    @Test
    void callAndWatch_tokenLostInRestart_logInAgain() throws Exception {
        RecordingWatchListener oldWatch = new RecordingWatchListener();
        try (TestConnections watchConnections = TestConnections.plain(login("root", "root-password"));
                TestConnections callConnections = TestConnections.plain(login("root", "root-password"))) {
            callConnections.to(member()).get(KEY, TIMEOUT);
            EtcdConnection connection = watchConnections.to(member());
            connection.get(KEY, TIMEOUT);
            connection.watch("/etcd-agent/", oldWatch);
            oldWatch.awaitStart();

            restart();
            oldWatch.awaitError(TIMEOUT);
            // A watch with the stale token fails immediately, and the next watch logs in again.
            RecordingWatchListener newWatch = Await.until(
                    "the watch is re-established",
                    TIMEOUT,
                    () -> {
                        RecordingWatchListener next = new RecordingWatchListener();
                        connection.watch("/etcd-agent/", next);
                        Await.until(
                                "the watch starts or fails",
                                TIMEOUT,
                                () -> next.hasStarted() || !next.errors().isEmpty());
                        return next;
                    },
                    RecordingWatchListener::hasStarted);
            callConnections.to(member()).commit(Transaction.begin().put(KEY, "x"), TIMEOUT);
            newWatch.awaitChanges(1);
            connection.commit(Transaction.begin().delete(KEY), TIMEOUT);
        }
    }

    @Test
    void call_wrongPassword_namesPasswordFile() throws Exception {
        EtcdLogin wrongLogin = login("root", "wrong-password");
        try (TestConnections root = TestConnections.plain(wrongLogin)) {
            String message = assertDenied(root.to(member())).getMessage();
            assertTrue(message.contains("The password in " + wrongLogin.passwordFile() + " is wrong for"), message);
            // The password file is read for each login.
            login("root", "root-password");
            root.to(member()).get(KEY, TIMEOUT);
        }
    }

    @Test
    void login_worldReadablePasswordFile_isRejected() throws Exception {
        EtcdLogin exposedLogin = login("root", "root-password");
        Files.setPosixFilePermissions(exposedLogin.passwordFile(), PosixFilePermissions.fromString("rw-r--r--"));
        try (TestConnections root = TestConnections.plain(exposedLogin)) {
            String message = assertDenied(root.to(member())).getMessage();
            assertTrue(message.contains("chmod o-rwx " + exposedLogin.passwordFile()), message);
        }
        assertTrue(exposedLogin.error().isPresent());
        Files.delete(exposedLogin.passwordFile());
        assertTrue(exposedLogin.error().orElse("").contains("no such file"), exposedLogin.error()::toString);
    }

    @Test
    void call_clientCertificate_usesCurrentCommonNameAsUser() throws Exception {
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
            try (TestConnections agent =
                    TestConnections.tls(new ClientTls(() -> Optional.of(files), clock::get), files.cert())) {
                String message = assertDenied(agent.to(member)).getMessage();
                assertTrue(message.contains("'etcdctl user add node1 --no-password'"), message);

                renew(files, root, clock);
                agent.to(member).get(KEY, TIMEOUT);

                renew(files, node, clock);
                runSuggestedCommands(member, assertDenied(agent.to(member)).getMessage(), "To grant it, run '", asRoot);
                assertAllCallsSucceed(agent.to(member));
            }
        }
    }

    /** etcd falls back to the certificate's common name for any call without a token. */
    @Test
    @Tag("long")
    void call_loginAndClientCertificate_usesLogin() throws Exception {
        try (LocalCluster tls = LocalCluster.tls(1)) {
            EtcdProcess member = tls.member(0);
            TlsFiles rootFiles = issueFiles(tls.certificates(), "root");
            TlsFiles nodeFiles = issueFiles(tls.certificates(), "node1");
            List<String> asRoot = etcdctlOptions(rootFiles);
            etcdctl(member, asRoot, "user", "add", "monitor:root-password");
            EtcdLogin root = login("root", "root-password");
            EtcdLogin monitor = login("monitor", "root-password");
            try (TestConnections early = TestConnections.tls(nodeFiles, root);
                    TestConnections calls = TestConnections.tls(nodeFiles, root);
                    TestConnections watches = TestConnections.tls(nodeFiles, root);
                    TestConnections snapshots = TestConnections.tls(nodeFiles, root);
                    TestConnections restricted = TestConnections.tls(rootFiles, monitor)) {
                // A login may be configured before authentication is enabled.
                assertWatchStarts(early.to(member));
                assertAllCallsSucceed(early.to(member));
                enableAuthentication(member, asRoot);

                assertAllCallsSucceed(early.to(member));
                assertAllCallsSucceed(calls.to(member));
                assertWatchStarts(watches.to(member));
                snapshots.to(member).snapshot((chunk, remainingBytes) -> {}, TIMEOUT, TIMEOUT);
                assertDenied(restricted.to(member));
            }
        }
    }

    /** A login requires a quorum, but the agent must be able to diagnose a loss of quorum. */
    @Test
    @Tag("long")
    void status_loginAndClientCertificate_needsNoQuorum() throws Exception {
        try (LocalCluster tls = LocalCluster.tls(2)) {
            TlsFiles files = issueFiles(tls.certificates(), "root");
            enableAuthentication(tls.member(0), etcdctlOptions(files));
            tls.member(1).kill();
            try (TestConnections agent = TestConnections.tls(files, login("root", "root-password"))) {
                assertEquals(
                        new MemberId(tls.member(0).id()),
                        agent.to(tls.member(0)).status(TIMEOUT).memberId());
                assertEquals(
                        2, agent.to(tls.member(0)).members(TIMEOUT).members().size());
            }
        }
    }

    @Test
    void call_tlsConfigured_sendsPasswordInPlaintextOnlyToLocalEndpoint() throws Exception {
        TlsFiles files = issueFiles(TestCertificates.create(directory), "node1");
        try (TestConnections agent = TestConnections.tls(files, login("root", "root-password"))) {
            double loginCount = countLogins();
            assertDenied(agent.to(member()));
            RecordingWatchListener watch = new RecordingWatchListener();
            agent.to(member()).watch("/etcd-agent/", watch);
            watch.awaitError(TIMEOUT);
            assertEquals(loginCount, countLogins());
        }
        try (TestConnections agent =
                TestConnections.tls(files, login("root", "root-password")).withLocalMember(member())) {
            double loginCount = countLogins();
            agent.to(member()).get(KEY, TIMEOUT);
            assertEquals(loginCount + 1, countLogins());
        }
    }

    private static double countLogins() throws IOException {
        return member().metric("grpc_server_started_total", "grpc_method=\"Authenticate\"");
    }

    private static void assertWatchStarts(EtcdConnection connection) throws EtcdException {
        // Connect first, so that the TLS handshake does not count against the short login timeout. The status call does
        // not log in.
        connection.status(TIMEOUT);
        RecordingWatchListener watch = new RecordingWatchListener();
        connection.watch("/etcd-agent/", watch);
        Await.until(
                "the watch starts or fails",
                TIMEOUT,
                () -> watch.hasStarted() || !watch.errors().isEmpty());
        assertEquals(List.of(), watch.errors());
    }

    private static TlsFiles issueFiles(TestCertificates authority, String name) {
        IssuedCertificate issued = authority.issue(name, List.of("DNS:" + name));
        return new TlsFiles(authority.ca(), Optional.of(issued.certificate()), Optional.of(issued.key()));
    }

    private static List<String> etcdctlOptions(TlsFiles files) {
        return List.of(
                "--cacert=" + files.ca(),
                "--cert=" + files.cert().orElseThrow(),
                "--key=" + files.key().orElseThrow());
    }

    private static void renew(TlsFiles files, IssuedCertificate source, AtomicLong clock) throws IOException {
        Files.write(files.cert().orElseThrow(), Files.readAllBytes(source.certificate()));
        Files.write(files.key().orElseThrow(), Files.readAllBytes(source.key()));
        clock.addAndGet(Duration.ofSeconds(2).toNanos());
    }

    @Test
    void holdWrite_afterLogin_usesItsToken() throws Exception {
        try (TestConnections connections =
                TestConnections.plain(login("root", "root-password")).withLocalMember(member())) {
            connections.to(member()).get(KEY, TIMEOUT);

            try (HeldWrite write = connections.holdWrite(
                    member().clientUrl(), Transaction.begin().put("/held", "value"), TIMEOUT)) {
                write.complete(TIMEOUT);
            }

            assertTrue(connections.to(member()).get("/held", TIMEOUT).isPresent());
        }
    }
}
