package io.etcdagent.daemon.etcd;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.etcd.Credentials.RequiredPermission;
import java.nio.file.Path;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Errors that the etcd in these tests does not return. {@link AuthenticationIT} tries the remedies for the others on
 * a real etcd.
 */
class CredentialsTest {

    private static final Credentials CREDENTIALS = new Credentials(
            Optional.of(new EtcdLogin("watchman", Path.of("/etc/etcd-agent/password"))), Optional.empty(), "/ours");

    @ParameterizedTest
    @CsvSource({
        "etcdserverpb.Maintenance, ROOT",
        "etcdserverpb.Cluster, ROOT",
        "etcdserverpb.KV, KEYS",
        "etcdserverpb.Lease, KEYS",
        "etcdserverpb.Watch, KEYS",
    })
    void forService_mapsServiceToPermission(String service, RequiredPermission expected) {
        assertEquals(expected, RequiredPermission.forService(service));
    }

    @Test
    void remedy_rootRequired_grantsRootRole() {
        assertEquals(
                "This version of etcd requires the root role: etcdctl user grant-role watchman root",
                CREDENTIALS.remedy(RequiredPermission.ROOT, "etcdserver: permission denied"));
    }

    @Test
    void remedy_agentKeys_grantsConfiguredPrefix() {
        assertEquals(
                "Grant it: etcdctl role add etcd-agent; etcdctl role grant-permission etcd-agent --prefix=true readwrite"
                        + " /ours/; etcdctl user add watchman; etcdctl user grant-role watchman etcd-agent",
                CREDENTIALS.remedy(RequiredPermission.AGENT_KEYS, "etcdserver: permission denied"));
    }
}
