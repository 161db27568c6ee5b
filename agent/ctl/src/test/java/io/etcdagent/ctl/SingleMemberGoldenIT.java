package io.etcdagent.ctl;

import static io.etcdagent.ctl.GoldenCluster.TIMEOUT;

import io.etcdagent.ctl.GoldenCluster.Node;
import io.etcdagent.protocol.BackupsView;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Verdict;
import io.etcdagent.protocol.client.AgentClient;
import io.etcdagent.protocol.client.Download;
import io.etcdagent.testkit.AgentsSetup;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Commands;
import io.etcdagent.testkit.EtcdBinaries;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.FileTree;
import io.etcdagent.testkit.LoopbackAddresses;
import io.etcdagent.testkit.TestCertificates;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Transcripts that need a fresh cluster or special settings. Each test uses a single member, which starts quickly. */
@Tag("ci")
final class SingleMemberGoldenIT {

    @Test
    @Tag("sample")
    void dataCommands_matchGoldenFile() throws Exception {
        try (GoldenCluster cluster = new GoldenCluster(1)) {
            Node node = cluster.node(1);
            Etcdctl etcdctl = node.etcdctl();
            cluster.beginTranscript("data");
            etcdctl.run("put", "/app/config", "v1");
            long firstRevision = etcdctl.revision();
            etcdctl.run("put", "/app/config", "line 1\nline 2");
            etcdctl.run("put", "/app/large", "x".repeat(600));
            etcdctl.run("put", "/app/users/a\\b\u0001", "\u001b[2J");
            cluster.run(node, "keys /app/");
            cluster.run(node, "keys /app/ --detail");
            cluster.run(node, "keys /app/config --keys-only --consistency=s");
            cluster.run(node, "keys /app/config -o json");
            cluster.run(node, "keys /none/");
            cluster.run(node, "get /app/config");
            cluster.run(node, "get /app/config --raw");
            cluster.run(node, "get /app/config --rev " + firstRevision);
            cluster.run(node, "get /app/large");
            cluster.run(node, "get /app/");
            cluster.run(node, "get /app/ --prefix");
            cluster.run(node, "get /none");
            cluster.run(node, "get /none -o json");
            cluster.run(node, "prefixes /app/");
            cluster.run(node, "prefixes /none/");
            cluster.run(node, "leases");

            etcdctl.run("del", "/app/config");
            cluster.comment("/app/config was deleted.");
            cluster.run(node, "get /app/config --history");
            cluster.run(node, "get /app/config --history --rev " + firstRevision + " -o json");
            cluster.run(node, "get /app/ --history");
            cluster.run(node, "get /app/c --history --prefix");
            cluster.run(node, "undelete /app/ --dry-run");
            cluster.run(node, "undelete /app/");
            cluster.run(node, "undelete /app/", "y");
            cluster.run(node, "undelete /app/ -y");
            cluster.run(node, "undelete /none/ -y");
            for (int i = 0; i < 40; i++) {
                etcdctl.run("put", "/busy", "x".repeat(110_000));
            }

            // The database is now too large for the buffers, so these downloads stay open.
            AgentClient client = node.agent().client();
            Download first = client.snapshot("", TIMEOUT);
            Download second = client.snapshot("", TIMEOUT);
            try (first;
                    second) {
                cluster.comment("Two snapshots are being downloaded, and a read of the file counts as two.");
                cluster.run(node, "get /app/config --history");
            }
            node.agent().restart();
            cluster.awaitIdle();

            etcdctl.run("compact", Long.toString(etcdctl.revision()));
            cluster.comment("The history was compacted.");
            cluster.run(node, "keys /app/ --rev " + firstRevision);
            cluster.run(node, "get /app/config --history --rev " + firstRevision);
            cluster.run(node, "undelete /app/ -y --rev " + firstRevision);

            etcdctl.run("user", "add", "root:secret");
            etcdctl.run("auth", "enable");
            cluster.comment("Authentication is enabled, and the agent has no credentials.");
            cluster.run(node, "keys /app/");
            cluster.verify();
        }
    }

    @Test
    void operationsAndBackups_matchGoldenFile() throws Exception {
        try (GoldenCluster cluster = new GoldenCluster(1)) {
            Node node = cluster.node(1);
            cluster.beginTranscript("single-member");
            cluster.run(node, "history");
            cluster.run(node, "defragment --cluster --yes");
            cluster.run(node, "rolling-restart --yes");
            cluster.run(node, "restart");
            cluster.run(node, "restart --allow-outage --settle 0s --reason 'new certificates'");
            cluster.awaitIdle();
            cluster.run(node, "history");
            cluster.run(node, "accept-rollback");
            cluster.run(node, "accept-rollback", node.agent().name());
            cluster.run(node, "snapshot " + cluster.directory().resolve("etcd.db"));
            cluster.run(
                    node,
                    "snapshot --from no-such-member " + cluster.directory().resolve("other.db"));
            cluster.run(node, "backup");
            cluster.run(node, "backup verify");
            cluster.run(node, "backup now");
            cluster.run(node, "backup verify");
            BackupsView backups = node.agent().client().backups();
            Path backup = Path.of(backups.directory(), backups.backups().get(0).file());
            byte[] bytes = Files.readAllBytes(backup);
            bytes[bytes.length - 1] ^= 1;
            Files.write(backup, bytes);
            cluster.comment("The backup has a flipped bit.");
            cluster.run(node, "backup verify");
            cluster.run(node, "backup list");
            node.agent().terminate();
            cluster.comment("The agent is stopped.");
            for (String command : List.of("members", "history", "backup list")) {
                cluster.transcript().add("etcd-1", CtlRun.start(node.agent().socket(), command));
            }
            cluster.verify();
        }
    }

    @Test
    void restore_matchesGoldenFile() throws Exception {
        try (GoldenCluster cluster = new GoldenCluster(1)) {
            Node node = cluster.node(1);
            Path backup = cluster.directory().resolve("etcd.db");
            node.etcdctl().run("put", "/key", "old");
            node.etcdctl().run("snapshot", "save", backup.toString());
            node.etcdctl().run("put", "/key", "new");
            cluster.beginTranscript(EtcdBinaries.minorVersion() < 5 ? "restore-without-bump" : "restore");
            cluster.run(node, "restore none.db");
            cluster.run(
                    node,
                    "restore " + backup + " --settle 0s --accept-loss "
                            + node.agent().name());
            cluster.run(node, "get /key --raw");
            cluster.verify();
        }
    }

    @Test
    @Tag("long")
    void join_matchesGoldenFile() throws Exception {
        try (GoldenCluster cluster = new GoldenCluster(1)) {
            cluster.beginTranscript("join");
            Node node = cluster.addHost();
            String join = "join " + cluster.node(1).agent().endpoint();
            cluster.run(node, "join etcd-1");
            cluster.run(
                    node, "join http://" + cluster.node(1).agent().endpoint().getHost() + ":2479 --yes");
            cluster.run(node, join + " --replace etcd-9 --yes");
            node.etcdctl().run("put", "/app/config", "v1");
            // The message depends on which of the clusters has the higher revision.
            while (cluster.node(1).etcdctl().revision() < node.etcdctl().revision() + 5) {
                cluster.node(1).etcdctl().run("put", "/app/config", "v2");
            }
            Path databaseFile = node.agent().dataDirectory().resolve("member/snap/db");
            Await.until(
                    "the key is in the database file",
                    TIMEOUT,
                    () -> Files.readString(databaseFile, StandardCharsets.ISO_8859_1)
                            .contains("/app/config"));
            cluster.comment("The etcd instance on the new host contains client data.");
            cluster.run(node, join + " --yes");
            cluster.run(node, join + " --settle 0s", node.agent().name());
            cluster.run(node, join + " --yes");
            cluster.verify(text -> text.replaceAll("run \\S+ to copy", "run /usr/bin/etcd to copy"));
        }
    }

    @Test
    void alarms_quotaExceeded_matchesGoldenFile() throws Exception {
        // With a smaller quota, the free pages that the writes leave could be half of it, and no history would be lost.
        AgentsSetup setup = AgentsSetup.of(1).withEtcdSettings(Map.of("ETCD_QUOTA_BACKEND_BYTES", "4194304"));
        try (GoldenCluster cluster = new GoldenCluster(setup, Map.of("ETCD_AGENT_WARN_QUOTA_USAGE", "off"))) {
            Node node = cluster.node(1);
            cluster.beginTranscript("alarms");
            Await.until("etcd raises the NOSPACE alarm", TIMEOUT, () -> {
                if (!node.etcdctl().run("alarm", "list").isBlank()) {
                    return true;
                }
                node.etcdctl().run("put", "/app/heartbeat", "x".repeat(100_000));
                return false;
            });
            cluster.awaitVerdict(node, Verdict.DEGRADED);
            cluster.run(node, "health");
            cluster.run(node, "alarms");
            cluster.run(node, "restart --allow-outage");
            cluster.run(node, "alarms clear --reason 'too many heartbeats'", "y");
            cluster.run(node, "alarms");
            cluster.verify();
        }
    }

    /** Covers remote access, and the problem types that {@code etcd-agentctl} itself cannot trigger. */
    @Test
    void apiErrors_matchGoldenFile(@TempDir Path directory) throws Exception {
        TestCertificates ca = TestCertificates.create(directory);
        TestCertificates.IssuedCertificate observer = ca.issue(AgentsSetup.OBSERVER, List.of("DNS:observer"));
        Files.setPosixFilePermissions(observer.key(), PosixFilePermissions.fromString("rw-------"));
        try (LoopbackAddresses addresses = LoopbackAddresses.reserve();
                GoldenCluster cluster = new GoldenCluster(
                        AgentsSetup.of(1).withRemoteAccess(ca),
                        Map.of("ETCD_AGENT_METRICS_LISTEN", addresses.address(1) + ":2391"))) {
            Node node = cluster.node(1);
            String address = cluster.agents().remoteAddress(node.agent());
            String tlsOptions =
                    "--cert " + observer.certificate() + " --key " + observer.key() + " --cacert " + ca.ca();
            String localTarget = "--unix-socket " + node.agent().socket() + " http://agent";
            String postJson = localTarget + "/v1/operations -H 'Content-Type: application/json' ";
            Path largeBody = Files.writeString(directory.resolve("large.json"), " ".repeat(1 << 20));
            cluster.beginTranscript("api-errors");
            cluster.comment("A remote client with the observe role.");
            cluster.run(node, "alarms --host " + address + " " + tlsOptions);
            cluster.run(node, "restart --host " + address + " " + tlsOptions);
            curl(cluster, "https://" + address + "/v1/keys " + tlsOptions);
            cluster.comment("Requests that etcd-agentctl never sends.");
            curl(cluster, localTarget + "/v1/health -X DELETE");
            curl(cluster, localTarget + "/v1/operations -d kind=restart");
            curl(cluster, postJson + "-d @" + largeBody);
            String withKey = postJson + "-H 'Idempotency-Key: k1' -d '{\"kind\":\"%s\",\"allowOutage\":true}'";
            curl(withKey.formatted("defragment"));
            Await.until(
                    "the defragmentation has finished",
                    TIMEOUT,
                    () -> node.agent().client().operations().operations().get(0).state() != OperationState.RUNNING);
            cluster.comment("The idempotency key k1 was already used for a defragmentation.");
            curl(cluster, withKey.formatted("stop"));
            curl(cluster, "http://" + addresses.address(1) + ":2391/metrics -H 'Host: example.com'");

            node.agent().terminate();
            node.agent().breakEtcd();
            FileTree.delete(node.agent().stateDirectory());
            FileTree.delete(node.agent().dataDirectory().resolve("member"));
            node.agent().start();
            cluster.awaitUnitDown(node);
            cluster.comment("The agent was installed while etcd was down and had no data.");
            cluster.run(node, "restart");
            cluster.verify(
                    text -> text.replace(directory.toString(), "/pki").replace(addresses.address(1), "127.0.0.1"));
        }
    }

    private static void curl(GoldenCluster cluster, String arguments) {
        List<String> output = curl(arguments);
        List<String> body = output.subList(0, output.size() - 1).stream()
                .filter(line -> !line.isEmpty())
                .toList();
        String problemType =
                RecordingRelay.lastProblemType(String.join("", body)).orElseThrow();
        cluster.transcript()
                .add("$ curl " + arguments, body, "HTTP " + output.get(output.size() - 1) + " (" + problemType + ")");
    }

    /** Returns the lines of the response body, followed by the status code. */
    private static List<String> curl(String arguments) {
        return Commands.run(List.of(CtlRun.split("curl -s -w '\\n%{http_code}' " + arguments)))
                .lines()
                .toList();
    }
}
