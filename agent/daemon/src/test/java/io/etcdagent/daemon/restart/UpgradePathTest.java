package io.etcdagent.daemon.restart;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.protocol.GateView;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class UpgradePathTest {

    private static ClusterFixture cluster(String versions) {
        ClusterFixture cluster = ClusterFixture.of(3);
        String[] parts = versions.split(" ", -1);
        for (int number = 1; number <= 3; number++) {
            cluster.version(number, parts[Math.min(number, parts.length) - 1]);
        }
        return cluster;
    }

    private static EtcdVersion version(String text) {
        return EtcdVersion.parse(text).orElseThrow();
    }

    @ParameterizedTest(name = "{3}")
    @CsvSource(textBlock = """
            3.4.23,               3.5.16, true,  next minor version
            3.5.32,               3.6.0,  true,  lowest source for 3.6
            3.6.11,               3.7.4,  true,  lowest source for 3.7
            3.5.16,               3.5.37, true,  later patch release
            3.5.37,               3.5.16, true,  earlier patch release
            3.8.0,                3.8.1,  true,  patch release of an unknown minor version
            3.6.17 3.5.37,        3.6.17, true,  unfinished upgrade
            3.6.17 3.6.17 3.5.37, 3.5.37, true,  revert before the point of no return
            3.6.17,               3.5.37, false, downgrade
            3.4.23,               3.6.17, false, skipped minor version
            3.6.17 3.6.17 3.5.37, 3.7.4,  false, one member would skip a minor version
            3.7.4,                4.0.0,  false, next major version
            3.7.4,                3.8.0,  false, unknown minor version
            3.5.37 3.5.37 3.5.31, 3.6.17, false, one source is too old for 3.6
            3.6.10,               3.7.4,  false, source is too old for 3.7
            3.4.23,               3.5.2,  false, defective release
            3.5.16,               3.5.2,  false, defective earlier patch release
            """)
    void check(String versions, String target, boolean expected, String description) {
        GateView gate = UpgradePath.check(version(target), cluster(versions).cluster());

        assertEquals(expected, gate.passed(), description + ": " + gate);
    }

    @Test
    void check_downgradeEnabled_fails() {
        assertFalse(UpgradePath.check(
                        version("3.7.4"), cluster("3.6.17").downgradeEnabled(2).cluster())
                .passed());
    }

    @Test
    void check_learner_countsLikeAnyMember() {
        ClusterFixture cluster = cluster("3.6.17").learner(4).version(4, "3.6.17");
        EtcdVersion target = version("3.7.4");

        assertTrue(UpgradePath.check(target, cluster.cluster()).passed());
        assertFalse(UpgradePath.check(target, cluster.version(4, "3.5.32").cluster())
                .passed());
    }

    private static @Nullable String precautions(String versions, String target) {
        GateView gate = UpgradePath.check(version(target), cluster(versions).cluster());
        assertTrue(gate.passed(), gate::toString);
        return gate.remedy();
    }

    @Test
    void check_nextMinorVersion_namesPointOfNoReturnAndWayBack() {
        String expected = "Upgrading the last member is the point of no return: etcd 3.5 then no longer starts."
                + " Until then, an upgrade to 3.5.37 reverts this one.";

        assertEquals(expected, precautions("3.5.37", "3.6.17"));
        assertEquals(expected, precautions("3.6.17 3.6.17 3.5.37", "3.6.17"));
    }

    @Test
    void check_fromEtcd34_alsoWarnsOfPasswords() {
        String precautions = String.valueOf(precautions("3.4.23", "3.5.16"));

        assertTrue(precautions.contains("point of no return") && precautions.contains("passwords"), precautions);
    }

    @Test
    void check_patchReleaseOrRevert_hasNoPrecautions() {
        assertNull(precautions("3.5.16", "3.5.37"));
        assertNull(precautions("3.6.17 3.5.37", "3.5.37"));
    }
}
