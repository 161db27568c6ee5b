package io.etcdagent.daemon.inspect;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdFailover;
import io.etcdagent.daemon.etcd.grpc.EtcdLogin;
import io.etcdagent.daemon.inspect.DataReader.HistoryQuery;
import io.etcdagent.daemon.inspect.DataReader.KeysQuery;
import io.etcdagent.daemon.inspect.DataReader.PrefixesQuery;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.protocol.InspectLine.DatabaseUsage;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.LocalCluster;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.OptionalInt;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;

/** Tests reads from an etcd that has authentication enabled. */
class DataReaderAuthIT {

    @TempDir
    private static Path directory;

    private static LocalCluster cluster;

    @BeforeAll
    static void start() {
        cluster = LocalCluster.plain(1, List.of("--bcrypt-cost=4"));
        Etcdctl etcdctl = new Etcdctl(cluster.member(0).clientUrl());
        etcdctl.run("put", "/app/a", "x");
        etcdctl.run("put", "/other/a", "x");
        etcdctl.run("role", "add", "reader");
        etcdctl.run("role", "grant-permission", "reader", "--prefix=true", "read", "/app/");
        for (String user : List.of("root", "agent")) {
            etcdctl.run("user", "add", user + ":secret");
        }
        etcdctl.run("user", "grant-role", "root", "root");
        etcdctl.run("user", "grant-role", "agent", "reader");
        etcdctl.run("auth", "enable");
    }

    @AfterAll
    static void stop() {
        cluster.close();
    }

    private interface ReaderAction {
        void run(DataReader reader) throws Exception;
    }

    private static void runAs(String user, ReaderAction action) throws Exception {
        Path file = Files.writeString(directory.resolve(user), "secret\n");
        Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-r-----"));
        try (TestConnections connections = TestConnections.plain(new EtcdLogin(user, file))) {
            EtcdFailover members = new EtcdFailover(
                    () -> List.of(connections.to(cluster.member(0))), Duration.ofSeconds(5), System::nanoTime);
            action.run(new DataReader(
                    members,
                    name -> connections.to(cluster.member(0)),
                    LocalDatabases.of(cluster.member(0)),
                    System::nanoTime,
                    PagePlanner.PageSizes.DEFAULT));
        }
    }

    private static List<String> keyNames(DataReader reader, String prefix) throws Exception {
        RecordingOutput output = new RecordingOutput();
        reader.keys(new KeysQuery(prefix.getBytes(UTF_8), 0, false, false, 0), output);
        return output.keys().stream()
                .map(key -> new String(Base64.getDecoder().decode(key.name()), UTF_8))
                .toList();
    }

    private static void assertDenied(String remedy, Executable action) {
        EtcdException denied = assertThrows(EtcdException.class, action);
        assertEquals(EtcdException.Kind.PERMISSION_DENIED, denied.kind(), denied.getMessage());
        assertTrue(denied.getMessage().contains(remedy), denied.getMessage());
    }

    @Test
    void restrictedUser_deniedRead_namesMissingPermission() throws Exception {
        runAs("agent", reader -> {
            assertEquals(List.of("/app/a"), keyNames(reader, "/app/"));
            assertDenied("etcd user agent cannot read these keys", () -> keyNames(reader, "/other/"));
            assertDenied("etcd user agent cannot read these keys", () -> keyNames(reader, ""));
            assertDenied("etcd user agent cannot read these keys", () -> readHistory(reader, "/other/a"));
            assertDenied("user grant-role agent root", () -> readHistory(reader, "/app/a"));
            assertDenied("user grant-role agent root", () -> reader.snapshot("", new RecordingOutput()));
        });
    }

    private static void readHistory(DataReader reader, String key) throws Exception {
        reader.history(new HistoryQuery(key.getBytes(UTF_8), false, false, 0, false), new RecordingOutput());
    }

    private static DatabaseUsage usage(DataReader reader, String prefix) throws Exception {
        RecordingOutput output = new RecordingOutput();
        reader.prefixes(new PrefixesQuery(prefix.getBytes(UTF_8), OptionalInt.empty(), 0, false), output);
        return output.usage();
    }

    @Test
    void prefixes_readableFile_showsNoMoreThanEtcdAllows() throws Exception {
        runAs("agent", reader -> {
            DatabaseUsage usage = usage(reader, "/app/");
            assertNull(usage.liveBytes());
            assertNull(usage.oldRevisionBytes());
            assertTrue(String.valueOf(usage.limitation()).endsWith("lacks the role root"), usage::toString);
            assertDenied("etcd user agent cannot read these keys", () -> usage(reader, "/other/"));
            assertDenied("etcd user agent cannot read these keys", () -> usage(reader, ""));
        });
        runAs("root", reader -> assertEquals(0, usage(reader, "").oldRevisionBytes()));
    }

    @Test
    void rootUser_readsAllKeys() throws Exception {
        runAs("root", reader -> assertEquals(List.of("/app/a", "/other/a"), keyNames(reader, "")));
    }
}
