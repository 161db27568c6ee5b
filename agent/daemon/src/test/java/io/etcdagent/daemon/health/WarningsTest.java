package io.etcdagent.daemon.health;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.backup.BackupFiles;
import io.etcdagent.daemon.backup.Backups;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.Rank;
import io.etcdagent.daemon.health.report.Warnings;
import io.etcdagent.daemon.health.resources.Check;
import io.etcdagent.daemon.host.time.SystemTime;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.protocol.AgentView;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.HealthReport.CheckView;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Place;
import io.etcdagent.protocol.WireEnum;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;

/** Tests the warnings that m1 derives from the registrations and the member list. */
class WarningsTest {
    private static final Map<String, String> UNSET = Map.of(AgentView.BACKUP_INTERVAL, "off");

    private static AgentView agent(int number, Map<String, String> settings, String... warnings) {
        return new AgentView(
                ClusterFixture.id(number).hex(), "forged", "forged", "1", "now", settings, List.of(warnings));
    }

    private static List<String> describe(ClusterFixture cluster, AgentView... agents) {
        return new WarningExchange(new SystemTime())
                .describe(List.of(agents), cluster.cluster()).stream()
                        .map(concern -> concern.reason().message())
                        .toList();
    }

    @Test
    void describe_sameWarningOnAllHosts_namesTheOthers() {
        String id = "compaction";
        assertEquals(
                List.of("A compaction is overdue on m2.", "A compaction is overdue on m3."),
                describe(ClusterFixture.of(3), agent(3, UNSET, id), agent(2, UNSET, id), agent(1, UNSET, id)));
    }

    @Test
    void describe_unknownIdOrUnlistedOrDownMember_isIgnored() {
        assertEquals(
                List.of(),
                describe(
                        ClusterFixture.of(3).unreachable(3),
                        agent(2, UNSET, "run-this", "rolled-back"),
                        agent(3, UNSET, "preflight"),
                        agent(9, UNSET, "preflight")));
    }

    @ParameterizedTest
    @EnumSource
    void check_hasDiagnosisId(Check check) {
        assertTrue(WireEnum.find(DiagnosisId.values(), check.wireName()).isPresent());
    }

    private static boolean lacksSchedule(AgentView... agents) {
        return ClusterChecks.backupSchedule(
                        List.of(agents), ClusterFixture.of(3).cluster())
                .isPresent();
    }

    @Test
    void backupSchedule_warnsUnlessOneMemberHasScheduleOrOff() {
        Map<String, String> scheduled = Map.of(AgentView.BACKUP_INTERVAL, "6h");
        Map<String, String> off = Differences.localSettings(
                Optional.empty(),
                false,
                new Backups.BackupConfig(
                        Optional.empty(), true, Path.of("/"), new BackupFiles.Retention(1, Duration.ZERO)));
        assertTrue(lacksSchedule(agent(1, UNSET), agent(2, UNSET), agent(9, scheduled)));
        assertFalse(lacksSchedule(agent(1, UNSET), agent(2, scheduled)));
        assertFalse(lacksSchedule(agent(1, UNSET), agent(2, off)));
        assertFalse(lacksSchedule(agent(2, UNSET)), "this agent has not registered yet");
    }

    @ParameterizedTest
    @CsvSource({
        "3.4.0, false",
        "3.4.45, false",
        "3.5.0-rc.1, true",
        "3.5.0, true",
        "3.5.5, true",
        "3.5.6, false",
        "3.5.10, false",
        "3.6.0, false",
        "'', false",
        "unknown, false"
    })
    void defectiveVersion_warnsOnlyOfAffectedReleases(String version, boolean warns) {
        ClusterView view = ClusterFixture.of(3).version(2, version).cluster();
        assertEquals(warns, ClusterChecks.defectiveVersion(view).isPresent());
    }

    @Test
    void defectiveVersion_someMembers_namesThemInOneWarning() {
        ClusterView view = ClusterFixture.of(3)
                .version(1, "3.5.2")
                .version(2, "3.5.6")
                .version(3, "3.5.5")
                .cluster();

        CheckView check = ClusterChecks.defectiveVersion(view).orElseThrow();

        assertEquals("A bug in etcd 3.5.0 to 3.5.5 can corrupt data on m1 and m3.", check.message());
        assertEquals(
                "To upgrade to the latest etcd 3.5, follow /usr/share/doc/etcd-agent/upgrade.md",
                NextStep.join(check.next()));
        assertEquals(
                Rank.Harm.NONE, Warnings.of(check, view).orElseThrow().rank().harm());
    }

    private static Optional<CheckView> voters(ClusterFixture cluster) {
        return ClusterChecks.voters(cluster.findings(), Optional.empty(), ClusterFixture.SPELLING);
    }

    @Test
    void voters_two_namesTheLearnerOrSuggestsJoin() {
        CheckView check = voters(ClusterFixture.of(2).learner(3)).orElseThrow();
        assertEquals("The cluster has only two voters: m3 is still a learner.", check.message());
        assertTrue(NextStep.join(check.next())
                .contains("member promote " + ClusterFixture.id(3).hex()));
        assertEquals(
                Place.NEW_HOST,
                voters(ClusterFixture.of(2)).orElseThrow().next().get(0).where());
    }

    @Test
    void voters_otherSizeOrOutageOrJoinOrRetiredHost_isSilent() {
        for (ClusterFixture cluster : List.of(
                ClusterFixture.of(1),
                ClusterFixture.of(3).learner(4),
                ClusterFixture.of(3).unreachable(3),
                ClusterFixture.of(2).unstarted(3, true),
                ClusterFixture.withLeader(3, 2).removed(1))) {
            assertEquals(Optional.empty(), voters(cluster));
        }
    }
}
