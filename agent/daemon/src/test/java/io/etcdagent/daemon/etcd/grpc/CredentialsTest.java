package io.etcdagent.daemon.etcd.grpc;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.etcd.grpc.Credentials.RequiredPermission;
import java.nio.file.Path;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Covers errors that the etcd version under test does not return. {@link AuthenticationIT} verifies the other remedies.
 */
class CredentialsTest {

    private static final Credentials CREDENTIALS = new Credentials(
            Optional.of(new EtcdLogin("monitor", Path.of("/etc/etcd-agent/password"))), Optional.empty(), "/custom");

    @ParameterizedTest
    @CsvSource({
        "etcdserverpb.Maintenance, ROOT",
        "etcdserverpb.Cluster, ROOT",
        "etcdserverpb.KV, AGENT_KEYS",
        "etcdserverpb.Lease, AGENT_KEYS",
        "etcdserverpb.Watch, AGENT_KEYS",
    })
    void forService_mapsServiceToPermission(String service, RequiredPermission expected) {
        assertEquals(expected, RequiredPermission.forService(service));
    }

    @Test
    void remedy_rootRequired_grantsRootRole() {
        assertEquals(
                "This version of etcd requires the root role. To grant it, run 'etcdctl user grant-role monitor root'",
                CREDENTIALS.remedy(RequiredPermission.ROOT, "etcdserver: permission denied"));
    }

    @Test
    void remedy_agentKeys_grantsConfiguredPrefix() {
        assertEquals(
                "To grant access, run 'etcdctl role add etcd-agent; etcdctl role grant-permission etcd-agent --prefix=true readwrite"
                        + " /custom/; etcdctl user add monitor; etcdctl user grant-role monitor etcd-agent'",
                CREDENTIALS.remedy(RequiredPermission.AGENT_KEYS, "etcdserver: permission denied"));
    }
}
