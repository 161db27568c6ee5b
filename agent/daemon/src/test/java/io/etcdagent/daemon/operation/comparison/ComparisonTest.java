package io.etcdagent.daemon.operation.comparison;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import io.etcdagent.daemon.cluster.view.ConfigItem;
import io.etcdagent.daemon.host.spelling.UnitSpelling;
import io.etcdagent.daemon.operation.comparison.Comparison.Goal;
import io.etcdagent.daemon.operation.comparison.Measurement.ActiveAlarm;
import io.etcdagent.daemon.operation.comparison.Measurement.Blocker;
import io.etcdagent.daemon.operation.comparison.Measurement.Outlook;
import io.etcdagent.daemon.operation.comparison.Measurement.Peer;
import io.etcdagent.daemon.operation.comparison.Probe.Kind;
import io.etcdagent.daemon.operation.comparison.Probe.Outcome;
import io.etcdagent.daemon.operation.preflight.MemberSetup;
import io.etcdagent.daemon.operation.preflight.PreflightFinding;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Notice;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;

class ComparisonTest {
    private static final String URL = "https://10.0.0.1:2379";
    private static final String OTHER_URL = "https://10.0.0.1:12379";
    private static final String LOOPBACK = "https://127.0.0.1:2379";
    private static final ActiveAlarm NOSPACE = new ActiveAlarm("NOSPACE", "m1");

    /** A healthy member of three, until a test changes it. */
    private static final class Member {
        String cluster = "c1";
        String version = "3.5.16";
        int voters = 3;
        boolean learner;
        boolean hasV2Data;
        boolean reloadNeeded;

        @Nullable
        List<ActiveAlarm> alarms = List.of();

        List<String> changedSettings = List.of();
        List<Blocker> blockers = List.of();
        final Map<String, String> settings = new HashMap<>(Map.of("max-wals", "5"));
        final Map<Kind, Map<String, Outcome>> probes = new EnumMap<>(Kind.class);

        Member() {
            Stream.of(Kind.values()).forEach(kind -> set(kind, Outcome.WORKS));
        }

        void set(Kind kind, Outcome outcome) {
            probes.put(kind, Map.of(URL, outcome));
        }

        Measurement measure() {
            List<Peer> members = IntStream.rangeClosed(1, voters)
                    .mapToObj(number -> number == 1
                            ? new Peer("1", "m1", true, learner, version)
                            : new Peer("" + number, "m" + number, false, false, "3.5.16"))
                    .toList();
            List<Probe> results = new ArrayList<>();
            probes.forEach((kind, byUrl) ->
                    byUrl.forEach((url, outcome) -> results.add(new Probe(kind, url, outcome, "the error"))));
            Map<String, MemberSetup.Part> parts = new HashMap<>();
            settings.forEach((name, value) -> {
                String key = ConfigItem.setting(name).key();
                parts.put(key, new MemberSetup.Part(key, name, value, value, null, null));
            });
            return new Measurement(
                    cluster,
                    version,
                    members,
                    alarms,
                    results,
                    hasV2Data,
                    new MemberSetup("", version, parts),
                    new Outlook("etcd.service", "/usr/bin/etcd", reloadNeeded, changedSettings, blockers));
        }
    }

    private final Member before = new Member();
    private final Member after = new Member();
    private Goal goal = aimAt(Aim.RESTART);

    private static Goal aimAt(Aim aim) {
        return new Goal(aim, null, null, false);
    }

    private Comparison compare() {
        return new Comparison("m1", goal, before.measure(), after.measure(), List.of());
    }

    private void assertLosses(Loss.Kind... expected) {
        assertEquals(
                List.of(expected), compare().losses().stream().map(Loss::kind).toList());
    }

    private String report() {
        return new LossReport(compare(), compare().losses(), new UnitSpelling("etcd.service"))
                .replace(Notice.of("m1 was restarted and is healthy."))
                .text();
    }

    @ParameterizedTest
    @EnumSource(Aim.class)
    void losses_nothingHasChanged_none(Aim aim) {
        goal = aimAt(aim);
        assertLosses();
    }

    @ParameterizedTest
    @EnumSource(Kind.class)
    void losses_requestFailsOnlyAfterward_one(Kind kind) {
        before.hasV2Data = true;
        after.set(kind, Outcome.REFUSED);
        assertEquals(1, compare().losses().size());
        assertEquals(Duration.ZERO, compare().losses().get(0).gracePeriod());

        after.set(kind, Outcome.NO_ANSWER);
        assertFalse(compare().losses().get(0).gracePeriod().isZero());
    }

    @ParameterizedTest
    @EnumSource(Kind.class)
    void losses_requestHadFailedBefore_none(Kind kind) {
        before.hasV2Data = true;
        before.set(kind, Outcome.REFUSED);
        after.set(kind, Outcome.REFUSED);
        assertLosses();
    }

    @Test
    void losses_memberWasDown_mustAcceptWrites() {
        before.probes.clear();
        after.set(Kind.WRITE, Outcome.REFUSED);
        assertLosses(Loss.Kind.WRITES);

        after.set(Kind.WRITE, Outcome.DENIED);
        assertLosses();
    }

    @Test
    void losses_memberWasDownDuringAlarm_none() {
        before.probes.clear();
        before.alarms = List.of(new ActiveAlarm("NOSPACE", "m2"));
        after.alarms = List.of(NOSPACE, new ActiveAlarm("NOSPACE", "m2"));
        after.set(Kind.WRITE, Outcome.REFUSED);
        assertLosses();
    }

    @Test
    void losses_alarmsWereUnknown_countOnlyForNewData() {
        before.probes.clear();
        before.alarms = null;
        after.alarms = List.of(NOSPACE);
        after.set(Kind.WRITE, Outcome.REFUSED);
        goal = aimAt(Aim.START);
        assertLosses();

        goal = aimAt(Aim.REBUILD);
        assertLosses();

        goal = aimAt(Aim.REPLACE);
        assertLosses(Loss.Kind.WRITES, Loss.Kind.ALARM);
    }

    @Test
    void losses_operatorHasChosenOtherUrls_none() {
        after.probes.put(Kind.LISTEN_URL, Map.of(OTHER_URL, Outcome.WORKS));
        after.probes.put(Kind.ADVERTISED_URL, Map.of(OTHER_URL, Outcome.WORKS, "https://vip:2379", Outcome.NO_ANSWER));
        after.probes.put(Kind.METRICS_URL, Map.of(OTHER_URL, Outcome.WORKS));
        assertLosses();
    }

    @Test
    void losses_noMetricsUrlIsLeft_api() {
        after.probes.remove(Kind.METRICS_URL);
        assertLosses(Loss.Kind.API);

        before.probes.remove(Kind.METRICS_URL);
        assertLosses();
    }

    @Test
    void losses_onlyNewUrlDoesNotAnswer_clientUrl() {
        after.probes.put(Kind.ADVERTISED_URL, Map.of(OTHER_URL, Outcome.NO_ANSWER));
        assertLosses(Loss.Kind.CLIENT_URL);
    }

    @Test
    void losses_onlyLoopbackIsAdvertised_clientUrl() {
        after.probes.put(Kind.ADVERTISED_URL, Map.of(LOOPBACK, Outcome.WORKS));
        assertLosses(Loss.Kind.CLIENT_URL);

        before.probes.put(Kind.ADVERTISED_URL, Map.of("http://localhost:2379", Outcome.WORKS));
        assertLosses();
    }

    @Test
    void losses_v2ApiIsTurnedOff_countsWithKeysUnlessAskedFor() {
        after.set(Kind.V2_API, Outcome.REFUSED);
        assertLosses();

        before.hasV2Data = true;
        goal = new Goal(Aim.RESTART, null, null, true);
        assertLosses(Loss.Kind.API);

        before.blockers = List.of(new Blocker(PreflightFinding.Kind.V2_API_OFF.name(), ""));
        assertLosses();

        goal = aimAt(Aim.RESTART);
        assertLosses(Loss.Kind.API);
    }

    @Test
    void losses_otherCluster_countsUnlessItIsTheStagedOne() {
        after.cluster = "c2";
        assertLosses(Loss.Kind.CLUSTER_ID);

        goal = new Goal(Aim.REPLACE, "c2", null, false);
        assertLosses();

        after.cluster = "c1";
        assertLosses(Loss.Kind.CLUSTER_ID);
    }

    @Test
    void losses_learnerHasBecomeVoter_countsUnlessItHasJoined() {
        before.learner = true;
        assertLosses(Loss.Kind.ROLES);

        goal = aimAt(Aim.REPLACE);
        assertLosses();
    }

    @ParameterizedTest
    @CsvSource({
        "RESTART, 3, 3.6.0, 1",
        "START, 3, 3.6.17, 1",
        "DEFRAGMENT, 5, 3.6.17, 1",
        "RESTART, 3, 3.5.37, 0",
        "RESTART, 3, 3.4.23, 0",
        "RESTART, 1, 3.6.17, 0",
        "UPGRADE, 3, 3.6.17, 0"
    })
    void losses_otherVersion_countsIfItBypassesUpgrade(Aim aim, int voters, String version, int losses) {
        goal = aimAt(aim);
        after.voters = voters;
        after.version = version;
        assertEquals(losses, compare().losses().size());
    }

    @Test
    void losses_upgradeHasInstalledAnotherVersion_targetVersion() {
        goal = new Goal(Aim.UPGRADE, null, "3.6.17", false);
        after.version = "3.6.16";
        assertLosses(Loss.Kind.TARGET_VERSION);

        after.version = "3.6.17";
        assertLosses();
    }

    @Test
    void losses_unitWasNotReloaded_failsOnlyRestart() {
        before.reloadNeeded = true;
        after.reloadNeeded = true;
        assertLosses(Loss.Kind.RELOAD_NEEDED);

        goal = aimAt(Aim.START);
        assertLosses();
    }

    @Test
    void losses_settingDiffersFromDisk_countsUnlessItAlwaysDid() {
        after.changedSettings = List.of("max-wals");
        assertLosses(Loss.Kind.SETTINGS_NOT_APPLIED);

        before.changedSettings = after.changedSettings;
        assertLosses();
    }

    @Test
    void losses_settingHasChanged_failsOnlyDefragmentation() {
        after.settings.put("max-wals", "7");
        assertLosses();

        goal = aimAt(Aim.DEFRAGMENT);
        assertLosses(Loss.Kind.SETTINGS_CHANGED);

        after.settings.putAll(Map.of("max-wals", "5", "initial-cluster-state", "existing"));
        assertLosses();
    }

    @Test
    void losses_preflightHasFinding_countsIfItIsNew() {
        after.blockers = List.of(new Blocker("INVALID_CERTIFICATE", "It has expired."));
        assertLosses(Loss.Kind.NEXT_START);

        before.blockers = after.blockers;
        assertLosses();
    }

    @Test
    void report_settingHasCausedLoss_namesChangeAndWayBack() {
        after.set(Kind.JSON_GATEWAY, Outcome.REFUSED);
        after.settings.put("enable-grpc-gateway", "false");
        assertEquals(
                "m1 no longer serves the JSON gateway, which Patroni needs: the error."
                        + " enable-grpc-gateway is false, and was not set."
                        + " To go back, undo that change wherever you have made it, and restart m1 again. Once that is undone: etcd-agentctl restart",
                report());
    }

    @Test
    void report_alarm_dropsStepsOfSuccess() {
        after.alarms = List.of(NOSPACE);
        Notice success = Notice.of("m1 was rebuilt.").withNext(NextStep.manual("Join the other hosts"));
        LossReport report = new LossReport(compare(), compare().losses(), new UnitSpelling("etcd.service"));
        assertEquals(List.of(NextStep.findCause()), report.replace(success).next());
    }

    @Test
    void report_alarm_advisesNoRestart() {
        after.alarms = List.of(NOSPACE);
        after.settings.put("quota-backend-bytes", "8");
        assertEquals(
                "m1 has raised the alarm NOSPACE, so the whole cluster refuses writes."
                        + " quota-backend-bytes is 8, and was not set."
                        + " To go back, undo that change wherever you have made it. Once that is undone, to see what remains: etcd-agentctl health",
                report());
    }
}
