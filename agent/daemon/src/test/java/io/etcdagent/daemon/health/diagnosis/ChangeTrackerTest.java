package io.etcdagent.daemon.health.diagnosis;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.cluster.view.ConfigItem;
import io.etcdagent.daemon.cluster.view.Detail;
import io.etcdagent.daemon.cluster.view.Detail.Suspicion;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.HealthCheck;
import io.etcdagent.daemon.cluster.view.HealthObservation;
import io.etcdagent.daemon.etcd.settings.ConfigWarnings.ConfigProblem;
import io.etcdagent.daemon.etcd.settings.EtcdCommand;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.NextStart;
import io.etcdagent.daemon.etcd.settings.SourcedValue;
import io.etcdagent.daemon.host.systemd.ServiceResult;
import io.etcdagent.daemon.host.systemd.UnitState;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.host.time.Time;
import io.etcdagent.daemon.operation.preflight.PendingRestartCheck;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.FakeTime;
import io.etcdagent.daemon.testing.FakeUnit;
import io.etcdagent.testkit.TestCertificates;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Collectors;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class ChangeTrackerTest {

    private static final String SECRET = "made-up-secret";
    private static final ClusterView WELL = ClusterFixture.of(3).cluster();
    private static final ClusterView DOWN =
            ClusterFixture.withLeader(3, 2).unreachable(1).cluster();

    private final AtomicLong nanos = new AtomicLong();
    private final Time time = new FakeTime(nanos::get, () -> Instant.now().plusNanos(nanos.get()));
    private final Map<String, String> variables = new TreeMap<>();

    @TempDir
    private Path directory;

    private Path certificate;
    private ChangeTracker tracker;
    private List<Path> unitFiles = List.of();
    private List<String> wrapper = List.of();
    private List<String> hostCommand = List.of();
    private int starts;
    private boolean inMaintenance;
    private Optional<NextStart.Pod> pod = Optional.empty();
    private Optional<EtcdSettings> running = Optional.empty();
    private List<ConfigProblem> errors = List.of();
    private List<ConfigProblem> unreadableFiles = List.of();

    @BeforeEach
    void seeMemberWork() throws IOException {
        certificate = Files.writeString(directory.resolve("member.pem"), "old");
        variables.putAll(Map.of(
                "ETCD_CERT_FILE",
                certificate.toString(),
                "ETCD_NAME",
                "m1",
                "ETCD_ROOT_PASSWORD",
                SECRET,
                "TOKEN",
                SECRET));
        restartAgent();
        assertEquals(List.of(), check(WELL, ActiveState.ACTIVE));
    }

    private void restartAgent() {
        // Without a process, nothing counts as pending.
        PendingRestartCheck pending = new PendingRestartCheck(
                new FakeUnit(),
                this::nextStart,
                pid -> {
                    throw new IOException("no process");
                },
                directory,
                time);
        tracker = new ChangeTracker(this::nextStart, pending, directory, time);
    }

    private NextStart nextStart() {
        Map<String, SourcedValue<String>> environment = new TreeMap<>();
        variables.forEach((name, value) -> environment.put(name, new SourcedValue<>(value, name + " in etcd.env")));
        EtcdCommand unitCommand = new EtcdCommand(
                wrapper.isEmpty() ? List.of(directory.resolve("etcd").toString()) : wrapper,
                "in the test",
                environment,
                false);
        EtcdCommand command = hostCommand.isEmpty()
                ? unitCommand
                : new EtcdCommand(hostCommand, "in the agent's settings", environment, false);
        return new NextStart(
                "etcd.service",
                command,
                EtcdSettings.of(command, directory),
                Optional.empty(),
                running,
                new NextStart.Sources(
                        unitFiles,
                        List.of(),
                        Optional.empty(),
                        Optional.of(unitCommand).filter(declared -> !declared.isEtcd()),
                        pod),
                Optional.empty(),
                false,
                errors,
                unreadableFiles,
                /* process= */ Optional.empty());
    }

    private Optional<Finding> find(ClusterView view, ActiveState state) {
        return tracker.check(
                HealthCheck.of(observe(view, ClusterFixture.unit(state, Optional.of("run" + starts)))),
                inMaintenance,
                true);
    }

    private static HealthObservation observe(ClusterView view, UnitState unit) {
        return new HealthObservation(view, Optional.of(unit), Optional.empty(), Instant.EPOCH);
    }

    private Detail suspicion(ClusterView view) {
        return find(view, ActiveState.FAILED).orElseThrow().detail();
    }

    private void stayDown(ActiveState state) {
        check(DOWN, state);
        nanos.addAndGet(ChangeTracker.ONSET.multipliedBy(2).toNanos());
        check(DOWN, state);
    }

    private List<String> check(ClusterView view, ActiveState state) {
        return find(view, state).map(finding -> finding.clues().details()).orElse(List.of());
    }

    private void restartWith(String name, String value) {
        variables.put(name, value);
        starts++;
    }

    @Test
    void check_changedSetting_isShownAfterRestartOfAgent() {
        restartWith("ETCD_NAME", "m9");
        restartAgent();

        assertEquals(List.of("ETCD_NAME in etcd.env is \"m9\", and was \"m1\"."), check(DOWN, ActiveState.FAILED));
    }

    @Test
    void check_hostCommandIsSetDuringFailure_isNoChangeOfEtcd() {
        wrapper = List.of("/usr/bin/docker", "run");
        workWith("ETCD_NAME", "m1");
        restartWith("ETCD_NAME", "m9");
        assertEquals(1, check(DOWN, ActiveState.FAILED).size());
        restartWith("ETCD_NAME", "m1");

        hostCommand = List.of("/opt/etcd/etcd", "--data-dir=/srv/etcd");
        assertEquals(List.of(), check(DOWN, ActiveState.FAILED));

        workWith("ETCD_NAME", "m1");
        restartWith("ETCD_NAME", "m9");
        assertEquals(List.of("ETCD_NAME in etcd.env is \"m9\", and was \"m1\"."), check(DOWN, ActiveState.FAILED));
    }

    @Test
    void check_secrets_areNeitherShownNorStored() throws IOException {
        restartWith("ETCD_ROOT_PASSWORD", "other-" + SECRET);
        restartWith("HTTPS_PROXY", "http://user:" + SECRET + "@proxy");
        restartWith("ETCD_LISTEN_PEER_URLS", "http://user:" + SECRET + "@host:1");

        restartWith("ETCD_NAME", "m1\nETCD_OTHER=" + SECRET);

        List<String> details = check(DOWN, ActiveState.FAILED);

        assertEquals(4, details.size());
        assertFalse((details + Files.readString(directory.resolve("last-good.json"))).contains(SECRET));
    }

    @ParameterizedTest
    @CsvSource({
        "User=other|Type=notify, unit_User",
        "Type = notify, unit_User",
        "User=etcd|Type=notify|User=|LimitAS=1, unit_LimitAS unit_User",
        "User=etcd|Type=notify|Environment=A=1 \\|# note|Token=made-up-secret, unit_Environment",
        "User=etcd|#Group=x|Type=notify, unit:"
    })
    void check_editedUnit_namesDirectivesWithoutValues(String lines, String expected) throws IOException {
        unitFiles = List.of(Files.writeString(directory.resolve("etcd.service"), "User=etcd\nType=notify\n"));
        workWith("ETCD_NAME", "m1");
        restartAgent();
        Files.writeString(unitFiles.get(0), lines.replace('|', '\n'));

        Finding.Clues clues = find(DOWN, ActiveState.FAILED).orElseThrow().clues();
        workWith("ETCD_NAME", "m1");

        assertEquals(expected, clues.items().stream().map(ConfigItem::key).collect(Collectors.joining(" ")));
        assertFalse((clues + Files.readString(directory.resolve("last-good.json"))).contains(SECRET));
    }

    @ParameterizedTest
    @CsvSource({"0, true", "7, false"})
    void check_memberServesButStartNeverCompletes_isNoGoodSetup(long mainPid, boolean shownAtOnce) throws IOException {
        unitFiles = List.of(Files.writeString(directory.resolve("type.conf"), "[Service]\nType=forking\n"));
        UnitState starting = new UnitState(
                ActiveState.ACTIVATING,
                "start",
                Optional.of("new"),
                Optional.empty(),
                mainPid,
                ServiceResult.SUCCESS,
                0,
                0);
        for (int minute = 0; minute < 3; minute++) {
            assertEquals(
                    shownAtOnce,
                    tracker.check(HealthCheck.of(observe(WELL, starting)), false, true)
                            .isPresent());
            nanos.addAndGet(ChangeTracker.PROBATION.toNanos() + 1);
        }

        assertEquals(
                List.of(unitFiles.get(0) + " was added. That changes the unit's Type=."),
                check(DOWN, ActiveState.FAILED));
    }

    private Path workWithManifest(String text, String image) {
        Path lastGood = directory.resolve("last-good-manifest.yaml");
        pod = Optional.of(new NextStart.Pod(Path.of("etcd.yaml"), text, image, lastGood, List.of()));
        starts++;
        check(WELL, ActiveState.ACTIVE);
        return lastGood;
    }

    private void passProbation() {
        nanos.addAndGet(ChangeTracker.PROBATION.toNanos() + 1);
        check(WELL, ActiveState.ACTIVE);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "etcd:1 | m1 | etcd.yaml has other content.",
                "etcd:2 | m1 | The image in etcd.yaml is \"etcd:2\", and was \"etcd:1\".",
                "etcd:1 | m9 | ETCD_NAME in etcd.env is \"m9\", and was \"m1\"."
            })
    void check_changedManifest_namesMostSpecificPartAndKeepsFormerText(String image, String name, String expected)
            throws IOException {
        Path lastGood = workWithManifest("good", "etcd:1");
        passProbation();
        restartWith("ETCD_NAME", name);
        workWithManifest("bad", image);

        assertEquals(List.of(expected), check(DOWN, ActiveState.FAILED));
        assertEquals("good", Files.readString(lastGood));
    }

    @Test
    void check_memberWorksBesideInvalidManifest_keepsFormerText() throws IOException {
        Path lastGood = workWithManifest("good", "etcd:1");
        passProbation();
        errors = List.of(ConfigProblem.blocking("not YAML"));
        workWithManifest("bad", "etcd:1");
        passProbation();

        assertEquals("good", Files.readString(lastGood));
    }

    @Test
    void check_memberWorksBesideStrayCopy_keepsFormerText() throws IOException {
        Path lastGood = workWithManifest("good", "etcd:1");
        passProbation();
        pod = Optional.of(new NextStart.Pod(
                Path.of("etcd.yaml"), "bad", "etcd:typo", lastGood, List.of(Path.of("etcd.yaml.bak"))));
        starts++;
        check(WELL, ActiveState.ACTIVE);
        passProbation();

        assertEquals("good", Files.readString(lastGood));
    }

    private void workWith(String name, String value) {
        restartWith(name, value);
        check(WELL, ActiveState.ACTIVE);
        passProbation();
    }

    @ParameterizedTest
    @CsvSource({"true, 0", "1, 0", "false, 1"})
    void check_forceNewClusterRemovedWithoutRestart_isNoSuspect(String value, int expectedChanges) {
        workWith("ETCD_FORCE_NEW_CLUSTER", value);
        running = Optional.of(nextStart().settings());
        variables.remove("ETCD_FORCE_NEW_CLUSTER");
        for (int minute = 0; minute < 10; minute++) {
            passProbation();
        }
        running = Optional.empty();

        assertEquals(expectedChanges, check(DOWN, ActiveState.FAILED).size());
    }

    @Test
    void check_manifestWithForceNewCluster_isNotSaved() throws IOException {
        Path lastGood = workWithManifest("good", "etcd:1");
        passProbation();
        variables.put("ETCD_FORCE_NEW_CLUSTER", "true");
        workWithManifest("forced", "etcd:1");
        passProbation();

        assertEquals("good", Files.readString(lastGood));
    }

    @Test
    void check_upgradeWithNewSetting_isSuspectOnlyWhileFormerVersionIsKnownToFit() throws IOException {
        Files.writeString(directory.resolve("etcd"), "new");
        restartWith("ETCD_FEATURE_GATES", "New=true");
        ClusterFixture cluster = ClusterFixture.withLeader(3, 2).unreachable(1);

        assertEquals(
                2,
                check(cluster.version(2, "3.9.0").cluster(), ActiveState.FAILED).size());
        assertEquals(Suspicion.SUSPECT, suspicion(cluster.cluster()));
        assertEquals(
                Suspicion.IRREVERSIBLE, suspicion(cluster.version(3, "3.9.0").cluster()));
        assertEquals(
                Suspicion.IRREVERSIBLE,
                suspicion(cluster.unreachable(2).unreachable(3).cluster()));
    }

    @Test
    void check_replacedCertificate_isSuspectUntilFormerOneExpires() throws IOException {
        Path issued = TestCertificates.create(directory)
                .issue("m1", List.of("DNS:m1"))
                .certificate();
        workWith("ETCD_CERT_FILE", issued.toString());
        Files.writeString(issued, "new");
        restartAgent();
        assertEquals(1, check(DOWN, ActiveState.FAILED).size());

        assertEquals(Suspicion.SUSPECT, suspicion(DOWN));
        nanos.addAndGet(Duration.ofDays(50_000).toNanos());
        assertEquals(Suspicion.IRREVERSIBLE, suspicion(DOWN));
    }

    @Test
    void check_otherCertificatePath_isSuspectUntilFormerFileIsDeleted() throws IOException {
        restartWith("ETCD_CERT_FILE", directory.resolve("new.pem").toString());
        assertEquals(1, check(DOWN, ActiveState.FAILED).size());

        assertEquals(Suspicion.SUSPECT, suspicion(DOWN));
        Files.delete(certificate);
        assertEquals(Suspicion.IRREVERSIBLE, suspicion(DOWN));

        restartWith("ETCD_DATA_DIR", "new");
        assertEquals(Suspicion.SUSPECT, suspicion(DOWN));
        assertEquals(1, check(DOWN, ActiveState.FAILED).size());
    }

    @ParameterizedTest
    @CsvSource({"true, SUSPECT", "false, IRREVERSIBLE"})
    void check_otherPeerUrl_isSuspectOnlyIfFormerOneIsListed(boolean formerIsListed, Suspicion expected) {
        String listed = ClusterFixture.peerUrl(1).toString();
        workWith("ETCD_INITIAL_ADVERTISE_PEER_URLS", formerIsListed ? listed : "http://192.0.2.1:1");
        restartWith("ETCD_INITIAL_ADVERTISE_PEER_URLS", formerIsListed ? "http://192.0.2.1:1" : listed);

        assertEquals(expected, suspicion(DOWN));
    }

    @Test
    void check_unreadFileBesideRunningEtcd_isNoChange() {
        running = Optional.of(nextStart().settings());
        variables.clear();
        unreadableFiles = List.of(ConfigProblem.blocking("permission denied"));

        assertEquals(List.of(), check(DOWN, ActiveState.ACTIVE));
    }

    @Test
    void check_emptiedFile_isShownOnlyWhileUnwell() throws IOException {
        Files.writeString(certificate, "");
        starts++;

        assertEquals(List.of(), check(WELL, ActiveState.ACTIVE));
        assertEquals(List.of(certificate + " is empty, and was intact."), check(DOWN, ActiveState.FAILED));
    }

    /** The member serves at first, and the other agents need a moment to find that they cannot connect. */
    @ParameterizedTest
    @CsvSource({"59, 1", "61, 0"})
    void check_newSetup_isGoodOnlyAfterProbation(int seconds, int expectedChanges) {
        restartWith("ETCD_NAME", "m9");
        check(WELL, ActiveState.ACTIVE);
        nanos.addAndGet(Duration.ofSeconds(seconds).toNanos());
        check(WELL, ActiveState.ACTIVE);

        assertEquals(expectedChanges, check(DOWN, ActiveState.FAILED).size());
    }

    /** A unit whose stop was not clean is left in the state "failed". */
    @ParameterizedTest
    @CsvSource({
        "ETCD_DATA_DIR, INACTIVE, 1",
        "ETCD_WAL_DIR, FAILED, 1",
        "ETCD_NAME, INACTIVE, 0",
        "ETCD_NAME, FAILED, 0"
    })
    void check_editDuringMaintenance_isShownBeforeStartOnlyIfItMovesData(
            String name, ActiveState state, int expectedChanges) {
        inMaintenance = true;
        check(DOWN, state);
        nanos.addAndGet(ChangeTracker.ONSET.multipliedBy(2).toNanos());
        check(DOWN, state);
        variables.put(name, "new");

        assertEquals(expectedChanges, check(DOWN, state).size());

        inMaintenance = false;
        starts++;

        assertEquals(1, check(DOWN, ActiveState.FAILED).size());
    }

    @ParameterizedTest
    @CsvSource({"FAILED, POSSIBLE_REPAIR", "ACTIVE, POSSIBLE_REPAIR", "INACTIVE, SUSPECT"})
    void check_changeWhileDown_mayBeRepairUnlessMemberWasStopped(ActiveState state, Suspicion expected) {
        stayDown(state);
        check(DOWN, ActiveState.INACTIVE);
        restartWith("ETCD_NAME", "m9");
        assertEquals(expected, suspicion(DOWN));

        check(WELL, ActiveState.ACTIVE);
        assertEquals(Suspicion.SUSPECT, suspicion(DOWN));
    }

    @ParameterizedTest
    @CsvSource({"m1, ETCD_DATA_DIR, 1", "m9, ETCD_DATA_DIR, 2", "m1, HTTPS_PROXY, 1"})
    void check_secondMistake_isSuspectWhetherOrNotFirstWasUndone(String name, String second, int expectedChanges) {
        restartWith("ETCD_NAME", "m9");
        stayDown(ActiveState.FAILED);
        restartWith("ETCD_NAME", name);
        stayDown(ActiveState.FAILED);

        restartWith(second, "new");

        assertEquals(expectedChanges, check(DOWN, ActiveState.FAILED).size());
        assertEquals(Suspicion.SUSPECT, suspicion(DOWN));
    }
}
