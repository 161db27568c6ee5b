package io.etcdagent.ctl;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.json.Messages;
import io.etcdagent.testkit.AgentsSetup;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import io.etcdagent.testkit.TestCertificates;
import io.etcdagent.testkit.TestCertificates.IssuedCertificate;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Tests the procedures of the client with real agents and etcd, over TLS. The host suites cover SSH. */
@Timeout(value = 5, unit = TimeUnit.MINUTES)
@Tag("ci")
final class SeveralHostsIT extends CtlFixture {

    private String hosts = "";

    private TestAgents startCluster() {
        TestCertificates ca = TestCertificates.create(directory);
        IssuedCertificate client = ca.issue(AgentsSetup.OPERATOR, List.of("DNS:operator"));
        environment.put("ETCD_AGENTCTL_CERT", client.certificate().toString());
        environment.put("ETCD_AGENTCTL_KEY", client.key().toString());
        environment.put("ETCD_AGENTCTL_CACERT", ca.ca().toString());
        TestAgents agents = TestAgents.start(AgentsSetup.of(3).withRemoteAccess(ca));
        hosts = "--host=" + agents.all().stream().map(agents::remoteAddress).collect(Collectors.joining(","));
        return agents;
    }

    private CtlResult on(TestAgent agent, String... arguments) {
        return ctl(Stream.concat(Stream.of("--socket=" + agent.socket()), Stream.of(arguments))
                .toArray(String[]::new));
    }

    @Test
    void procedures_onOneCluster_leaveItHealthy() throws Exception {
        try (TestAgents agents = startCluster()) {
            TestAgent host = agents.followers().get(0);
            String hostLast = Stream.of(agents.leader(), host)
                    .map(agents::remoteAddress)
                    .collect(Collectors.joining(",", "--host=", ""));
            Etcdctl etcdctl = new Etcdctl(host.endpoint());
            etcdctl.run("put", "/key", "old");
            assertEquals(0, on(host, "backup", "now").exitCode());
            String backup = host.client().backups().backups().get(0).file();
            etcdctl.run("put", "/key", "new");

            assertEquals(0, assertOutContains(backup + "  " + host.endpoint().getHost(), ctl(hosts, "backup", "list")));
            assertEquals(1, assertOutContains(backup, ctl(hosts + ",127.0.0.1:1", "backup", "list")));

            // The command fails with 7 only if etcd is down while it runs.
            String probe = "kill -0 " + host.etcd().orElseThrow().pid() + " 2>/dev/null || exit 7";
            assertEquals(
                    1, assertErrContains("exit status 7", on(host, "restart", "--settle=0", "--", "sh", "-c", probe)));
            agents.awaitIdle();

            CtlResult json = on(host, "restart", "--settle=0", "-o", "json", "--", "true");
            assertEquals(
                    OperationState.SUCCEEDED,
                    Messages.read(json.out().getBytes(UTF_8), OperationView.class)
                            .state());
            agents.awaitIdle();

            assertEquals(0, on(host, "stop").exitCode());
            String stop = host.client().operations().operations().get(0).id();
            assertEquals(6, assertErrContains("127.0.0.1:1", ctl(hosts + ",127.0.0.1:1", "cancel", "0a1b2c3d")));
            // Any other host would not know the ID, or would ask for --force.
            assertEquals(1, assertErrContains("no longer running", ctl(hostLast, "cancel", stop)));
            assertEquals(
                    3,
                    assertErrContains("was stopped for maintenance", ctl(hostLast, "unlock", stop, "--reason=test")));
            assertEquals(5, assertOutContains("is stopped for maintenance", ctl(hosts, "health")));
            assertEquals(0, assertOutContains("was started", ctl(hosts, "start", "--settle=0")));
            agents.awaitIdle();

            String file = directory.resolve("saved.db").toString();
            assertEquals(0, on(host, "snapshot", file).exitCode());
            CtlResult dryRun = ctl(hosts, "restore", file, "--dry-run", "--accept-loss=node1,node2,node3");
            assertEquals(0, assertOutContains("will be created from the copied file", dryRun));

            String[] restore = {hosts, "restore", backup, "--settle=0", "--accept-loss=node1,node2,node3"};
            assertEquals(3, assertOutContains("only if you accept the loss", ctl(hosts, "restore", backup)));
            assertEquals(0, assertOutContains("has the members node1, node2, node3.", ctl(restore)));
            etcdctl.run("put", "/key", "spoiled");
            assertEquals(0, assertOutContains("has the members node1, node2, node3.", ctl(restore)));
            agents.all()
                    .forEach(agent -> assertEquals(
                            "old", new Etcdctl(agent.endpoint()).values("/key").strip()));
        }
    }
}
