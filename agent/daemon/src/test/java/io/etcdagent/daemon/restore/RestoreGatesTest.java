package io.etcdagent.daemon.restore;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.daemon.operation.gates.Gate;
import io.etcdagent.daemon.restore.RestoreGates.AgentUser;
import io.etcdagent.daemon.restore.RestoreGates.HostProfile;
import io.etcdagent.daemon.testing.GateNames;
import io.etcdagent.protocol.SourceContents;
import io.etcdagent.protocol.SourceContents.UserDigest;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class RestoreGatesTest {

    private static String failed(SourceContents contents, HostProfile host, boolean joins) {
        return GateNames.join(Gate.failed(RestoreGates.checkFit(contents, host, joins, Set.of())));
    }

    @ParameterizedTest
    @CsvSource({
        "agent, same, true, true, true, ''",
        "other, same, true, true, true, agent-admitted",
        "agent, same, false, true, true, agent-admitted",
        "agent, same, false, true, false, ''",
        "agent, former, true, true, true, agent-admitted",
        "agent, former, true, false, true, ''"
    })
    void checkFit_authentication_needsAgentsUserAsItIsNow(
            String name, String password, boolean root, boolean usesPassword, boolean joins, String expected) {
        AgentUser user =
                new AgentUser("agent", "agent", usesPassword, Optional.of(new UserDigest("agent", "same", true)));
        HostProfile host = new HostProfile(Optional.empty(), Quota.UNKNOWN, Optional.of(user));
        List<UserDigest> users = List.of(new UserDigest(name, password, root));

        assertEquals(expected, failed(new SourceContents(1, false, null, true, users), host, joins));
        assertEquals("", failed(new SourceContents(1, false, null, false, users), host, joins));
    }

    @ParameterizedTest
    @CsvSource({
        "3.5.1, 7, false, ''",
        "3.6.0, 8, true, ''",
        "3.5.9, 8, false, no-alarm",
        "3.4.30, 1, false, upgrade-path",
        "3.7.0, 1, false, upgrade-path"
    })
    void checkFit_versionAndQuota_mustSuitData(String version, long mebibytes, boolean mayShrink, String expected) {
        HostProfile host = new HostProfile(EtcdVersion.parse(version), new Quota(8 << 20), Optional.empty());

        assertEquals(
                expected,
                failed(new SourceContents(mebibytes << 20, mayShrink, "3.5.9", false, List.of()), host, true));
    }

    @ParameterizedTest
    @CsvSource({"1, moved, true", "2, production, true", "2, staging, false", "8e, localhost, false"})
    void sameCluster_sameName_needsSameIdOrPeerUrl(String id, String host, boolean expected) {
        List<Member> backup = List.of(member(id, host));

        assertEquals(
                expected,
                RestoreGates.sameCluster(
                                backup, List.of(member("1", "production"), member("8e", "localhost")), Set.of())
                        .passed());
        assertTrue(RestoreGates.sameCluster(backup, List.of(), Set.of()).passed());
    }

    private static Member member(String id, String host) {
        return Member.parse(MemberId.parse(id), "e1", List.of("http://" + host + ":2380"), List.of(), false);
    }
}
