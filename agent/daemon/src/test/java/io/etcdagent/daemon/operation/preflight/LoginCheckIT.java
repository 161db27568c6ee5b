package io.etcdagent.daemon.operation.preflight;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.client.EtcdConnection;
import io.etcdagent.daemon.etcd.grpc.EtcdLogin;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.LocalCluster;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LoginCheckIT {

    private static final Duration TIMEOUT = Duration.ofSeconds(10);

    @Test
    void findMissingRole_asksForTheRoleAndWritesNothing(@TempDir Path directory) throws Exception {
        Path password = Files.writeString(directory.resolve("password"), "secret\n");
        Files.setPosixFilePermissions(password, PosixFilePermissions.fromString("rw-r-----"));
        try (LocalCluster cluster = LocalCluster.plain(1, List.of("--bcrypt-cost=4"));
                TestConnections anonymous = TestConnections.plain();
                TestConnections operator = TestConnections.plain(new EtcdLogin("operator", password));
                TestConnections writer = TestConnections.plain(new EtcdLogin("writer", password))) {
            EtcdConnection open = anonymous.to(cluster.member(0));
            long index = open.status(TIMEOUT).raftIndex();
            assertEquals(Optional.empty(), LoginCheck.findMissingRole(open));
            assertEquals(index, open.status(TIMEOUT).raftIndex());

            Etcdctl etcdctl = new Etcdctl(cluster.member(0).clientUrl());
            etcdctl.run("role", "add", "all-keys");
            etcdctl.run("role", "grant-permission", "all-keys", "--prefix=true", "readwrite", "");
            for (String user : List.of("root", "operator", "writer")) {
                etcdctl.run("user", "add", user + ":secret");
                etcdctl.run("user", "grant-role", user, user.equals("writer") ? "all-keys" : "root");
            }
            etcdctl.run("auth", "enable");

            // The role counts, not the name of the user, and no permission on keys replaces it.
            assertEquals(Optional.empty(), LoginCheck.findMissingRole(operator.to(cluster.member(0))));
            PreflightFinding finding =
                    LoginCheck.findMissingRole(writer.to(cluster.member(0))).orElseThrow();
            assertEquals(Kind.LOGIN_NOT_ROOT, finding.kind());
            assertTrue(finding.remedy().contains("etcdctl user grant-role writer root"), finding::remedy);
        }
    }
}
