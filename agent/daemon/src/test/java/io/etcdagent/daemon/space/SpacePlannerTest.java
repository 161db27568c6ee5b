package io.etcdagent.daemon.space;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.steps.EtcdctlCommand;
import io.etcdagent.daemon.etcd.grpc.EtcdLogin;
import io.etcdagent.daemon.etcd.model.Quota;
import io.etcdagent.daemon.etcd.model.SpaceUsage;
import io.etcdagent.daemon.etcd.tls.TlsFiles;
import io.etcdagent.daemon.host.spelling.KubeadmSpelling;
import io.etcdagent.daemon.host.spelling.Spelling;
import io.etcdagent.daemon.host.spelling.Spelling.Supervisor;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.protocol.Action.Etcdctl;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Step;
import java.net.URI;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class SpacePlannerTest {

    private static final long MIB = 1L << 20;
    private static final Quota QUOTA = new Quota(1000 * MIB);
    private static final Etcdctl ETCDCTL = EtcdctlCommand.of(List.of(), Optional.empty());

    private static final String COMPACT = "etcdctl --command-timeout 1h compact --physical 167";
    private static final String DELETE = "etcdctl del --prefix PREFIX";
    private static final String DEFRAGMENT_ALL = "etcd-agentctl defragment --cluster";
    private static final String DEFRAGMENT_WITH_OUTAGE = "etcd-agentctl defragment --allow-outage";
    private static final String CLEAR = "etcd-agentctl alarms clear";
    private static final String PREFIXES = "etcd-agentctl prefixes";

    /** A cluster whose members all have the same database. */
    private record Database(ClusterFixture cluster, SpaceUsage usage) {

        static Database of(int voters, long liveMib, long oldMib, long freeMib) {
            long file = (liveMib + oldMib + freeMib) * MIB;
            ClusterFixture cluster = ClusterFixture.withLeader(voters, 1);
            for (int number = 1; number <= voters; number++) {
                cluster.dbSize(number, file, file - freeMib * MIB);
            }
            return new Database(cluster, new SpaceUsage(file, liveMib * MIB, oldMib * MIB, freeMib * MIB, 167));
        }

        Database withAlarm() {
            return new Database(cluster.alarm(1, "NOSPACE"), usage);
        }

        SpacePlanner planner() {
            return new SpacePlanner(cluster.cluster(), QUOTA);
        }

        List<String> plan() {
            return commands(planner().plan(usage, ETCDCTL, Supervisor.SYSTEMD));
        }
    }

    /** Returns each command after its hosts, if it has any, and the text of each manual step. */
    private static List<String> commands(List<Step> steps) {
        return ClusterFixture.SPELLING.spell(steps).stream()
                .map(step -> step.isManual()
                        ? step.text()
                        : step.where().describe().map(hosts -> hosts + ": ").orElse("") + step.command())
                .toList();
    }

    @ParameterizedTest
    @CsvSource({"1, 20, 60", "300, 100, 100", "700, 40, 40"})
    void plan_smallOrLittleToGain_hasNoStep(long live, long old, long free) {
        assertEquals(List.of(), Database.of(3, live, old, free).plan());
    }

    @ParameterizedTest
    @CsvSource({"50, 800, 0", "50, 200, 0", "750, 100, 10", "450, 340, 60"})
    void plan_oldRevisions_compactsAndDefragments(long live, long old, long free) {
        assertEquals(
                List.of(COMPACT, DEFRAGMENT_ALL),
                Database.of(3, live, old, free).plan());
    }

    @ParameterizedTest
    @CsvSource({"50, 0, 800", "300, 100, 500", "50, 10, 200"})
    void plan_freePagesSuffice_keepsHistory(long live, long old, long free) {
        assertEquals(List.of(DEFRAGMENT_ALL), Database.of(3, live, old, free).plan());
    }

    @Test
    void plan_overheadOfManySmallRevisions_countsAsReclaimable() {
        SpaceUsage usage = new SpaceUsage(900 * MIB, MIB, 40 * MIB, 0, 167);

        assertEquals(
                List.of(COMPACT, DEFRAGMENT_ALL),
                new Database(Database.of(3, 900, 0, 0).cluster(), usage).plan());
    }

    @Test
    void plan_oneOrTwoVoters_defragmentsEachWithOutageAndLeaderLast() {
        assertEquals(
                List.of(COMPACT, DEFRAGMENT_WITH_OUTAGE),
                Database.of(1, 50, 800, 0).plan());
        assertEquals(
                List.of(COMPACT, "m2: " + DEFRAGMENT_WITH_OUTAGE, DEFRAGMENT_WITH_OUTAGE),
                Database.of(2, 50, 800, 0).plan());
    }

    @Test
    void plan_learner_isNeitherCountedNorDefragmented() {
        Database database = Database.of(2, 50, 0, 800);
        database.cluster().learner(3).dbSize(3, 850 * MIB, 50 * MIB);

        assertEquals(List.of("m2: " + DEFRAGMENT_WITH_OUTAGE, DEFRAGMENT_WITH_OUTAGE), database.plan());
    }

    @Test
    void plan_onlyAnotherMemberIsFragmented_defragmentsThatOne() {
        Database database = Database.of(3, 50, 0, 0);
        database.cluster().dbSize(3, 850 * MIB, 50 * MIB);

        assertEquals(List.of("m3: etcd-agentctl defragment"), database.plan());
    }

    @Test
    void plan_halfEmptyPagesThatEtcdCountsAsInUse_defragmentsAll() {
        SpaceUsage usage = new SpaceUsage(900 * MIB, 400 * MIB, 0, 400 * MIB, 167);

        assertEquals(
                List.of(DEFRAGMENT_ALL), new Database(Database.of(3, 900, 0, 0).cluster(), usage).plan());
    }

    @Test
    void plan_liveDataFillsQuota_deletesKeysOrRaisesIt() {
        assertEquals(
                List.of(DELETE, "etcd-agentctl rolling-restart", PREFIXES),
                Database.of(3, 850, 10, 10).plan());
        assertEquals(
                List.of(DELETE, "each host in turn: etcd-agentctl restart --allow-outage", PREFIXES),
                Database.of(2, 850, 10, 10).plan());
        assertEquals(
                List.of(DELETE, "each host in turn: systemctl restart etcd-main.service", CLEAR),
                Database.of(3, 980, 10, 10).withAlarm().plan());
    }

    @Test
    void plan_compactionIsNotEnough_saysSo() {
        assertEquals(
                List.of(COMPACT, DEFRAGMENT_ALL, "Live data will still fill the quota. Delete keys, or raise it"),
                Database.of(3, 850, 140, 0).plan());
    }

    @ParameterizedTest
    @CsvSource({"1, 50, 950, 0", "2, 50, 0, 950", "3, 850, 150, 0", "3, 1, 0, 0"})
    void plan_alarm_onlyClearsIt(int voters, long live, long old, long free) {
        assertEquals(
                List.of(CLEAR), Database.of(voters, live, old, free).withAlarm().plan());
    }

    @Test
    void plan_memberIsDown_pointsToHealth() {
        Database database = Database.of(3, 50, 800, 0);
        database.cluster().unreachable(3);

        assertEquals(List.of("etcd-agentctl health"), database.plan());
    }

    @Test
    void plan_noQuota_reclaimsOnlyMostOfLargeFile() {
        Database wasteful = Database.of(3, 50, 800, 0);
        SpacePlanner planner = new SpacePlanner(wasteful.cluster().cluster(), new Quota(-1));

        assertEquals(
                List.of(COMPACT, DEFRAGMENT_ALL),
                commands(planner.plan(wasteful.usage(), ETCDCTL, Supervisor.SYSTEMD)));
        assertEquals(List.of(), planner.plan(Database.of(3, 750, 100, 0).usage(), ETCDCTL, Supervisor.SYSTEMD));
    }

    @Test
    void plan_tlsAndLogin_compactsWithAgentsCredentials() {
        Database database = Database.of(3, 50, 800, 0);
        Etcdctl etcdctl = EtcdctlCommand.asAgent(
                List.of(URI.create("https://m1:2379")),
                Optional.of(new TlsFiles(Path.of("/ca"), Optional.of(Path.of("/cert")), Optional.of(Path.of("/key")))),
                Optional.of(new EtcdLogin("agent", Path.of("/my password"))));

        assertEquals(
                "ETCDCTL_ENDPOINTS=https://m1:2379 ETCDCTL_CACERT=/ca ETCDCTL_CERT=/cert ETCDCTL_KEY=/key"
                        + " ETCDCTL_USER=agent ETCDCTL_PASSWORD=\"$(head -n 1 '/my password')\" " + COMPACT,
                commands(database.planner().plan(database.usage(), etcdctl, Supervisor.SYSTEMD))
                        .get(0));
    }

    @Test
    void raiseQuota_kubeadm_editsManifestAndRestartsNothing() {
        Spelling kubeadm = new KubeadmSpelling("m1");

        NextStep step =
                kubeadm.spell(Database.of(3, 980, 0, 0).withAlarm().planner().raiseQuota(kubeadm.supervisor()));

        assertTrue(step.isManual(), step::text);
        assertTrue(step.text().contains("--quota-backend-bytes=2097152000 in " + KubeadmSpelling.MANIFEST), step::text);
    }

    @Test
    void planFromFreePages_hasStepOnlyIfTheyExplainUsage() {
        assertEquals(
                List.of(DEFRAGMENT_ALL),
                commands(Database.of(3, 50, 50, 800).planner().planFromFreePages()));
        assertEquals(List.of(), Database.of(3, 50, 700, 100).planner().planFromFreePages());
        assertEquals(
                List.of(), Database.of(3, 50, 50, 900).withAlarm().planner().planFromFreePages());
    }

    @Test
    void planFromAlarm_pointsToPrefixesUnlessFreePagesExplainIt() {
        assertEquals(
                List.of(CLEAR, PREFIXES),
                commands(Database.of(3, 50, 950, 0).withAlarm().planner().planFromAlarm(Supervisor.SYSTEMD)));
        assertEquals(
                List.of(CLEAR),
                commands(Database.of(3, 50, 0, 950).withAlarm().planner().planFromAlarm(Supervisor.SYSTEMD)));
    }
}
