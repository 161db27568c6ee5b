package io.etcdagent.daemon.etcd.grpc;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.daemon.etcd.grpc.Credentials.RequiredPermission;
import java.nio.file.Path;
import java.util.Optional;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Covers errors that the etcd version under test does not return. {@link AuthenticationIT} verifies the other remedies.
 */
class CredentialsTest {

    private static final Credentials CREDENTIALS = new Credentials(
            Optional.of(new EtcdLogin("monitor", Path.of("/etc/etcd-agent/password"))), Optional::empty, "/custom");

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

    @ParameterizedTest
    @CsvSource({
        "ROOT, needs the root role.",
        "AGENT_KEYS, 'cannot use the keys below /custom/, and needs the root role.'",
        "USER_DATA, 'cannot read these keys, and needs the root role.'"
    })
    void remedy_anyPermission_grantsRootRole(RequiredPermission permission, String need) {
        assertEquals(
                "The agent's etcd user monitor " + need + " To grant it, run 'etcdctl user grant-role monitor root'",
                CREDENTIALS.remedy(permission, "etcdserver: permission denied"));
    }
}
