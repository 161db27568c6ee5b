package io.etcdagent.ctl;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.Verdict;
import io.etcdagent.protocol.client.FakeAgent;
import io.etcdagent.protocol.client.FakeTlsAgent;
import io.etcdagent.protocol.client.TestCa;
import io.etcdagent.protocol.client.TestCa.Issued;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Commands that are run on another host than the agent's. */
final class RemoteCtlTest extends CtlFixture {

    @TempDir
    private static Path pki;

    private static TestCa authority;
    private static Issued server;
    private static Issued own;

    @BeforeAll
    static void issue() throws IOException {
        authority = TestCa.create(pki.resolve("pki"));
        server = authority.issue("server", "IP:127.0.0.1");
        own = authority.issue("me", "DNS:me");
    }

    private static String health(String host, Path cert, Path key, Path ca) {
        return "health --host " + host + " --cert " + cert + " --key " + key + " --cacert " + ca;
    }

    @Test
    void theAgentOfAnotherHostIsAskedByTls() throws Exception {
        try (FakeTlsAgent agent = new FakeTlsAgent(
                server, authority.ca(), FakeAgent.json(Samples.health(Verdict.HEALTHY, Samples.GONE)))) {
            Result result = ctl(health("127.0.0.1:" + agent.port(), own.cert(), own.key(), authority.ca())
                    .split(" ", -1));
            assertEquals(0, result.code(), result.err());
            assertEquals(List.of("TLSv1.3 CN=me"), agent.clients());
        }
    }

    @Test
    void whatIsMissingIsNamed() {
        assertUsage("use --host, --cert, --key and --cacert together", "health --host db1");
        assertUsage("use --host, --cert, --key and --cacert together", "health --cert " + own.cert());
        assertUsage("without --socket", health("db1", own.cert(), own.key(), authority.ca()) + " --socket a.sock");
        assertUsage("must be from 1 to 65535", health("db1:99999", own.cert(), own.key(), authority.ca()));
        assertUsage("none.pem: no such file", health("db1", Path.of("none.pem"), own.key(), authority.ca()));
    }

    @Test
    void aKeyThatEverybodyMayReadIsNotUsed() throws Exception {
        Path open = Files.copy(own.key(), directory.resolve("open.pem"));
        Files.setPosixFilePermissions(open, PosixFilePermissions.fromString("rw-r--r--"));
        assertUsage("; protect it first: chmod o= " + open, health("db1", own.cert(), open, authority.ca()));
    }

    /** They would read the files of this machine, and the operator would take them for those of the other host. */
    @Test
    void commandsThatReadLocalFilesRefuseAnotherHost() {
        assertUsage("run it on that machine", "db check --host db1 --file " + directory.resolve("db"));
        assertUsage("run it on that machine", "wal summary --host db1 --dir " + directory);
    }

    private void assertUsage(String words, String line) {
        Result result = ctl(line.split(" ", -1));
        assertEquals(2, result.code(), result.err());
        assertTrue(result.err().contains(words), result.err());
    }
}
