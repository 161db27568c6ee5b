package io.etcdagent.daemon.operation.preflight;

import static io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind.FORCE_NEW_CLUSTER;
import static io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind.IGNORED_SETTINGS;
import static io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind.INVALID_CERTIFICATE;
import static io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind.NOT_CHECKED;
import static io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind.NO_DATA;
import static io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind.PEER_URL_MISMATCH;
import static io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind.SETTINGS_REJECTED;
import static io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind.VERSION_SKEW;
import static io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind.WRONG_DATA;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.assessment.CachedWalReader;
import io.etcdagent.daemon.cluster.probe.MemberCache;
import io.etcdagent.daemon.cluster.view.ClusterView;
import io.etcdagent.daemon.etcd.model.ClusterId;
import io.etcdagent.daemon.etcd.model.EtcdVersion;
import io.etcdagent.daemon.etcd.model.Member;
import io.etcdagent.daemon.etcd.model.MemberId;
import io.etcdagent.daemon.etcd.model.MemberList;
import io.etcdagent.daemon.etcd.settings.Deployment;
import io.etcdagent.daemon.etcd.settings.EtcdDiscovery;
import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import io.etcdagent.daemon.etcd.settings.TestPods;
import io.etcdagent.daemon.host.files.DataDirectory;
import io.etcdagent.daemon.host.systemd.ProcessLauncher;
import io.etcdagent.daemon.host.systemd.TestUnit;
import io.etcdagent.daemon.host.time.SystemTime;
import io.etcdagent.daemon.operation.gates.PreflightGate;
import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.daemon.testing.TestConnections;
import io.etcdagent.daemon.testing.TrustingLauncher;
import io.etcdagent.datadir.wal.LockTable;
import io.etcdagent.protocol.GateId;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.systemd.Command;
import io.etcdagent.systemd.UnitName;
import io.etcdagent.testkit.Await;
import io.etcdagent.testkit.Commands;
import io.etcdagent.testkit.EtcdBinaries;
import io.etcdagent.testkit.EtcdProcess;
import io.etcdagent.testkit.LocalCluster;
import io.etcdagent.testkit.TestCertificates;
import io.etcdagent.testkit.TestCertificates.IssuedCertificate;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Runs the preflight with a real etcd binary and a fake systemctl while a member is running. */
@Tag("ci")
final class HostPreflightIT {

    private static final String ETCD = EtcdBinaries.etcd().toString();
    private static final List<String> LOOPBACK = List.of("IP:127.0.0.1");

    private static LocalCluster cluster;
    private static EtcdProcess member;
    private static ClusterView view;

    @TempDir
    private Path directory;

    private final Map<String, String> variables = new LinkedHashMap<>();
    private final TestUnit systemd = new TestUnit();
    private String command = ETCD;
    private List<String> hostCommand = List.of();
    private String unitProperties = "";
    private String otherUnitProperties = "";
    private List<Path> sandboxedDirectories = List.of();
    private ProcessLauncher launcher = new TrustingLauncher();
    private @Nullable HostPreflight preflight;

    @BeforeAll
    static void startMember() throws Exception {
        cluster = LocalCluster.plain(1);
        member = cluster.member(0);
        try (TestConnections connections = TestConnections.plain()) {
            view = clusterView(
                    connections.get(member.clientUrl()).members(Duration.ofSeconds(30)), new MemberId(member.id()));
        }
        EtcdSettings settings =
                EtcdSettings.of(Map.of("data-dir", member.dataDirectory().toString()), "", Path.of("/"));
        Await.until(
                "the cluster version is stored",
                Duration.ofSeconds(30),
                () -> DataCheck.storedClusterVersion(settings)
                        .filter(version -> version.minor() > 0)
                        .isPresent());
    }

    private static ClusterView clusterView(MemberList members, MemberId local) {
        return ClusterView.builder()
                .members(Optional.of(members))
                .localId(Optional.of(local))
                .build();
    }

    @AfterAll
    static void stopMember() {
        cluster.close();
    }

    @BeforeEach
    void useMemberSettings() {
        variables.put("ETCD_NAME", member.name());
        variables.put("ETCD_DATA_DIR", member.dataDirectory().toString());
        variables.put("ETCD_LISTEN_CLIENT_URLS", member.clientUrl().toString());
        variables.put("ETCD_ADVERTISE_CLIENT_URLS", member.clientUrl().toString());
        variables.put("ETCD_LISTEN_PEER_URLS", member.peerUrl().toString());
        variables.put("ETCD_INITIAL_ADVERTISE_PEER_URLS", member.peerUrl().toString());
    }

    private PreflightReport check(ClusterView clusterView) throws IOException {
        Path environment = Files.writeString(
                directory.resolve("etcd.env"),
                variables.entrySet().stream().map(entry -> entry + "\n").collect(Collectors.joining()));
        systemd.define("""
                ExecStart=%s
                EnvironmentFile=%s
                WorkingDirectory=%s
                %s
                """.formatted(command, environment, directory, unitProperties));
        systemd.define("systemd-journald.service", otherUnitProperties);
        if (preflight == null) {
            EtcdDiscovery discovery = new EtcdDiscovery(systemd, Path.of("/proc"), Map.of());
            preflight = new HostPreflight(
                    () -> discovery.readNextStart(
                            new Deployment(Optional.of(new UnitName("etcd.service")), hostCommand, directory)),
                    directory,
                    Optional::empty,
                    sandboxedDirectories,
                    launcher,
                    new CachedWalReader(LockTable.system(), System::nanoTime),
                    new SystemTime());
        }
        return preflight.check(clusterView);
    }

    private void assertFindings(Kind... expected) throws IOException {
        assertFindings(view, expected);
    }

    private void assertFindings(ClusterView clusterView, Kind... expected) throws IOException {
        List<PreflightFinding> findings = check(clusterView).findings();
        assertEquals(
                Set.of(expected),
                findings.stream().map(PreflightFinding::kind).collect(Collectors.toSet()),
                findings::toString);
    }

    private void assertMessageContains(String text) throws IOException {
        List<PreflightFinding> findings = check(view).findings();
        assertTrue(findings.stream().anyMatch(finding -> finding.message().contains(text)), findings::toString);
    }

    /** Moves all settings into a config file and appends the given lines. */
    private void useConfigFile(String extraLines) throws IOException {
        String settings = variables.entrySet().stream()
                .map(entry ->
                        entry.getKey().substring(5).toLowerCase(Locale.ROOT).replace('_', '-') + ": " + entry.getValue()
                                + "\n")
                .collect(Collectors.joining());
        variables.clear();
        command = ETCD + " --config-file "
                + Files.writeString(directory.resolve("etcd.yml"), settings + extraLines.replace("\\n", "\n") + "\n");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "%s",
                "%s --snapshot-count 5 --pre-vote",
                "/bin/bash -c 'GOMAXPROCS=$(nproc) %s --max-wals=\"3\"'",
                "/usr/bin/nice -n -5 /usr/bin/ionice -c2 -n0 %s"
            })
    void check_validSettings_passes(String execStart) throws IOException {
        command = execStart.formatted(ETCD);
        assertFindings();

        variables.put("ETCD_ELECTION_TIMEOUT", "1");
        assertFindings(SETTINGS_REJECTED);
    }

    @ParameterizedTest
    @CsvSource({
        "ETCD_SNAPSHOT_COUNT, banana, banana",
        "ETCD_QUOTA_BACKEND_BYTES, 8G, 8G",
        "ETCD_AUTO_COMPACTION_RETENTION, weekly, weekly",
        "ETCD_LISTEN_CLIENT_URLS, http://some-name:2379, some-name",
        "ETCD_LISTEN_CLIENT_URLS, http://192.0.2.1:2379, cannot assign",
        "ETCD_LISTEN_CLIENT_URLS, https://127.0.0.1:2379, TLS",
        "ETCD_LISTEN_CLIENT_URLS, http://127.0.0.1, host:port"
    })
    void check_invalidVariable_quotesEtcdError(String variable, String value, String expectedError) throws IOException {
        variables.put(variable, value);

        assertFindings(SETTINGS_REJECTED);
        assertMessageContains(expectedError);
    }

    @ParameterizedTest
    @CsvSource({
        "--no-such-flag, no-such-flag",
        "--name=twice, ETCD_NAME",
        "--listen-peer-urls=http://127.0.0.1:1, ETCD_LISTEN_PEER_URLS",
        "--pre-vote true, not a valid flag"
    })
    void check_invalidFlag_quotesEtcdError(String flags, String expectedError) throws IOException {
        command = ETCD + " " + flags;

        assertFindings(SETTINGS_REJECTED);
        assertMessageContains(expectedError);
    }

    @Test
    void check_errorQuotesUnknownVariable_omitsValue() throws IOException {
        variables.put("ETCD_ROOT_PASSWORD", "hunter2");
        command = ETCD + " $ETCD_ROOT_PASSWORD";

        assertMessageContains("'***' is not a valid flag");
    }

    @ParameterizedTest
    @CsvSource({
        "ETCD_ADVERTISE_CLIENT_URLS, http://127.0.0.1:2379",
        "ETCD_LISTEN_PEER_URLS, http://127.0.0.1:2380",
        "ETCD_AUTO_COMPACTION_RETENTION, 1",
        "ETCD_BACKEND_BATCH_LIMIT, 5",
        "ETCD_DATA_DIR, /var/lib/etcd",
        "ETCD_PEER_CERT_FILE, /etc/peer.pem",
        "ETCD_CONFIG_FILE, /etc/etcd.yml",
        "DAEMON_ARGS, --max-wals=5"
    })
    void check_closingQuoteIsMissing_rejectsWithoutFollowingLines(String variable, String value) throws IOException {
        variables.put(variable, '"' + value + "\nETCDCTL_USER=\"root:hunter2,hunter3\"");
        command = ETCD + " $DAEMON_ARGS";

        PreflightReport report = check(view);

        assertTrue(report.has(SETTINGS_REJECTED), report::toString);
        assertFalse(report.toString().contains("hunter"), report::toString);
    }

    @ParameterizedTest
    @CsvSource({
        "ETCD_ADVERTISE_CLIENT_URLS, http://root:hunter2@host",
        "ETCD_INITIAL_ADVERTISE_PEER_URLS, http://root:hunter2@192.0.2.1:1",
        "ETCD_ADVERTISE_CLIENT_URLS, http://root:hunter2/x@host:1",
        "ETCD_ADVERTISE_CLIENT_URLS, http://root:hunter2#x@host:1",
        "ETCD_ADVERTISE_CLIENT_URLS, root:hunter2@host:1",
        "ETCD_MAX_WALS, 5 # password hunter2",
        "ETCD_BACKEND_BATCH_LIMIT, hunter\"2"
    })
    void check_invalidValueWithSecret_masksIt(String variable, String value) throws IOException {
        variables.put(variable, value);

        String findings = check(view).findings().toString();

        assertTrue(findings.contains("***") && !findings.contains("hunter"), findings);
    }

    @Test
    void check_listAndArgumentsOnSeveralLines_passes() throws IOException {
        variables.put("ETCD_ADVERTISE_CLIENT_URLS", "\"http://127.0.0.1:1,\n  http://127.0.0.1:2\"");
        variables.put("DAEMON_ARGS", "\"--max-wals=5\n  --max-snapshots=5\"");
        command = ETCD + " $DAEMON_ARGS";

        assertFindings();
    }

    @ParameterizedTest
    @CsvSource({
        "--max-wals=5, 0, true",
        "--force-new-cluster=false, 0, true",
        "--force-new-cluster, 0, false",
        "--max-wals=5, 1, false",
        "--data-dir=/data/empty, 0, false",
        "--initial-advertise-peer-urls=http://192.0.2.1:1, 0, false",
        "'--listen-client-urls=https://127.0.0.1:1, --cert-file=/data/gone, --key-file=/data/gone', 0, false"
    })
    void check_invalidManifest_offersFormerOneOnlyIfItPasses(String formerFlags, int minorsBehind, boolean offered)
            throws IOException {
        Files.writeString(directory.resolve("last-good-manifest.yaml"), """
                spec:
                  hostNetwork: true
                  containers:
                  - name: etcd
                    command: [etcd, --name=%s, --initial-advertise-peer-urls=%s, --data-dir=/data, %s]
                    volumeMounts: [{name: data, mountPath: /data}]
                  volumes: [{name: data, hostPath: {path: %s}}]
                """.formatted(
                        member.name(), member.peerUrl(), formerFlags, member.dataDirectory()));
        EtcdSettings settings =
                EtcdSettings.of(Map.of("data-dir", member.dataDirectory().toString()), "", directory);
        int minor = DataCheck.storedClusterVersion(settings).orElseThrow().minor() - minorsBehind;
        MemberSetup.lastGoodFile(directory).write(new MemberSetup("salt", "3." + minor + ".0", Map.of()), "");
        Path manifest = Files.writeString(directory.resolve("etcd.yaml"), "[");

        PreflightReport report = new HostPreflight(
                        () -> TestPods.readNextStart(manifest, directory),
                        directory,
                        Optional::empty,
                        List.of(),
                        launcher,
                        new CachedWalReader(LockTable.system(), System::nanoTime),
                        new SystemTime())
                .check(view);

        assertEquals(offered, report.pod().orElseThrow().restorable(), report::toString);
        assertEquals(
                offered,
                NextStep.join(ClusterFixture.SPELLING.spell(PreflightReport.steps(report.findings())))
                        .contains("last-good-manifest"));
    }

    @Test
    void check_systemctlFails_checksDataAtLastKnownPath() throws IOException {
        Path link = Files.createSymbolicLink(directory.resolve("link"), member.dataDirectory());
        variables.put("ETCD_DATA_DIR", link.toString());
        assertFindings();

        systemd.fail("no answer");
        assertFindings(NOT_CHECKED);

        Files.delete(link);
        assertFindings(NO_DATA, NOT_CHECKED);
    }

    @Test
    void check_systemctlFails_remembersForceNewCluster() throws IOException {
        variables.put("ETCD_FORCE_NEW_CLUSTER", "true");
        assertFindings(FORCE_NEW_CLUSTER);

        systemd.fail("no answer");
        assertFindings(FORCE_NEW_CLUSTER, NOT_CHECKED);
    }

    @Test
    void check_leavesDataDirLogFileAndSocketUntouched() throws IOException {
        Path socket = Files.createFile(directory.resolve("localhost:2379"));
        variables.remove("ETCD_DATA_DIR");
        variables.put("ETCD_LISTEN_CLIENT_URLS", member.clientUrl() + ",unix://localhost:2379");
        variables.put("ETCD_LOGGER", "zap");
        command = ETCD + " --data-dir data -wal-dir=wal --log-outputs etcd.log";

        assertFindings(NO_DATA);
        assertTrue(Files.isRegularFile(socket));
        assertEquals(
                List.of(),
                Stream.of("data", "wal", "etcd.log")
                        .map(directory::resolve)
                        .filter(Files::exists)
                        .toList());
    }

    @Test
    void check_invalidBootstrapSettings_passes() throws IOException {
        variables.put("ETCD_INITIAL_CLUSTER", "other=not-a-url");

        assertFindings();
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {
                "quota-backend-bytes: 8.589934592e+09 |",
                "pre-vote: yes |",
                "log-outputs: [etcd.log]\\nlogger: zap |",
                "Data-Dir: elsewhere |",
                "pre-vote: \"yes\" | REJECTED",
                "snapshot-count: banana | REJECTED",
                "a: b: c | REJECTED",
                "quota-backend-byte: 1 | IGNORED",
                "snapshot_count: 1 | IGNORED",
                "cert-file: /a.pem | IGNORED",
                "peer-transport-security:\\n  peer-cert-file: /a.pem | IGNORED"
            })
    void check_configFile_validatesCopy(String lines, @Nullable String expected) throws IOException {
        useConfigFile(lines);

        assertFindings(
                expected == null
                        ? new Kind[0]
                        : new Kind[] {expected.equals("IGNORED") ? IGNORED_SETTINGS : SETTINGS_REJECTED});
        assertFalse(Files.exists(directory.resolve("etcd.log")) || Files.exists(directory.resolve("elsewhere")));
    }

    @Test
    void check_configFile_reportsIgnoredFlagsAndVariables() throws IOException {
        useConfigFile("");
        command += " --quota-backend-bytes=6442450944";
        variables.put("ETCD_FORCE_NEW_CLUSTER", "true");

        assertFindings(IGNORED_SETTINGS);
        assertMessageContains("--quota-backend-bytes");
        assertMessageContains("ETCD_FORCE_NEW_CLUSTER");
    }

    @Test
    void check_unknownVariable_isReportedUnlessExpanded() throws IOException {
        variables.put("ETCD_OPTS", "--max-wals 3");
        command = ETCD + " $ETCD_OPTS";
        assertFindings();

        variables.put("ETCD_QUOTA_BYTES", "5");
        assertFindings(IGNORED_SETTINGS);
    }

    /** The strongest effect of a report. */
    private enum Effect {
        NONE,
        PREDICTED,
        PROVEN,
        UNSAFE
    }

    private void assertEffect(Effect expected) throws IOException {
        PreflightReport report = check(view);
        assertEquals(
                List.of(expected != Effect.NONE, expected.compareTo(Effect.PROVEN) >= 0, expected == Effect.UNSAFE),
                Stream.of(
                                report.restartBlockers(),
                                report.blockers(Procedure.GUARD),
                                report.findings().stream()
                                        .filter(PreflightFinding::blocksStart)
                                        .toList())
                        .map(blockers -> !blockers.isEmpty())
                        .toList(),
                report::toString);
    }

    /** Runs a shell script in place of each run of etcd, and returns the commands that were replaced. */
    private List<Command> replaceEtcd(String script) {
        List<Command> commands = new ArrayList<>();
        launcher = new TrustingLauncher() {
            @Override
            public Command.Result run(Command etcd) throws IOException {
                commands.add(etcd);
                return new Command(List.of("sh", "-c", script), etcd.timeout()).run();
            }
        };
        return commands;
    }

    @Test
    void check_unitNotReloaded_isFoundUnlessAllUnitsAreFlagged() throws IOException {
        Path unit = Files.writeString(directory.resolve("unit"), "; --force-new-cluster\nExecStart=etcd");
        unitProperties = "NeedDaemonReload=yes\nFragmentPath=" + unit;
        assertFindings(Kind.RELOAD_PENDING);

        Files.writeString(unit, "ExecStart=etcd \\\n  --force-new-cluster");
        assertEffect(Effect.PREDICTED);

        otherUnitProperties = unitProperties;
        assertFindings();
    }

    @Test
    void check_systemdNotResponding_isNoteAndStillDetectsRebuild() throws IOException {
        assertFindings();
        systemd.fail("no answer");
        assertFindings(NOT_CHECKED);

        MemberList rebuilt =
                new MemberList(new ClusterId(1), view.members().orElseThrow().members());
        assertFindings(
                view.withOtherClusters(
                        List.of(new ClusterView.OtherCluster(URI.create("http://127.0.0.1:7"), rebuilt))),
                NOT_CHECKED,
                PreflightFinding.Kind.CLUSTER_REPLACED);
    }

    @ParameterizedTest
    @CsvSource({
        "127.0.0.1:7, localhost:7, true",
        "localhost:7, 127.0.0.1:7, true",
        "e1.example:7, E1:7, true",
        "e1:7, e10:7, false",
        "127.0.0.1:7, 127.0.0.2:7, false",
        "127.0.0.1:7, localhost:8, false"
    })
    void check_otherPeerUrl_passesIfPossibleAlias(String listed, String configured, boolean passes) throws IOException {
        Member local =
                new Member(new MemberId(member.id()), "e1", List.of(URI.create("http://" + listed)), List.of(), false);
        variables.put("ETCD_INITIAL_ADVERTISE_PEER_URLS", "http://" + configured);

        PreflightReport report = check(
                clusterView(new MemberList(view.members().orElseThrow().clusterId(), List.of(local)), local.id()));

        assertEquals(passes, report.restartBlockers().isEmpty(), report::toString);
        assertEquals(List.of(), report.blockers(Procedure.GUARD));
    }

    /** In the scripts, {@code ~} is a line break and {@code FLAG} is the flag. */
    @ParameterizedTest
    @CsvSource({
        "NONE, if [ -e /recover ]; then~exec real FLAG~fi~exec real",
        "NONE, if a; then~  if b; then c; fi~  exec real FLAG~fi~exec real",
        "NONE, if [ $# = 1 ]; then exec real FLAG; fi~exec real",
        "NONE, case $1 in~recover) export ETCD_FORCE_NEW_CLUSTER=true ;;~esac~exec real",
        "NONE, [ -e /recover ] && set -- FLAG~exec real $@",
        "NONE, grep -q recover /mode && set -- FLAG~exec real $@",
        "NONE, recover() { real ${ARGS} FLAG; }~exec real",
        "NONE, exec real ${RECOVER:+FLAG}",
        "NONE, RECOVER=FLAG~if a; then exec real $RECOVER; fi~exec real",
        "NONE, echo never use FLAG~exec real",
        "PREDICTED, if [ $# = 1 ]; then exit; fi~exec real FLAG",
        "PREDICTED, log() { echo $1; }~exec real FLAG",
        "UNSAFE, # if in doubt~exec real \\~  --name a \\~  FLAG",
        "UNSAFE, ARGS=FLAG~exec real $ARGS",
        "UNSAFE, cd /data && exec real FLAG"
    })
    void check_wrapperMentionsForceNewCluster_dependsOnBranches(Effect expected, String text) throws IOException {
        command = Commands.writeScript(
                        directory.resolve("start"), text.replace('~', '\n').replace("FLAG", "--force-new-cluster"))
                .toString();
        assertEffect(expected);

        command = "/bin/sh " + command;
        assertEffect(expected);
    }

    @Test
    void check_wrapperWithoutProgramOrEnvironmentFile_isProven() throws IOException {
        command = "/no/such/wrapper";
        assertEffect(Effect.PROVEN);

        command = "/bin/true";
        assertEffect(Effect.NONE);
        unitProperties = "EnvironmentFile=/no/such/file";
        assertEffect(Effect.PROVEN);
    }

    @ParameterizedTest
    @ValueSource(strings = {"environment", "config", "program"})
    void check_linkToHiddenFile_blocksNothing(String file) throws IOException {
        sandboxedDirectories = List.of(Path.of("/hidden"));
        String link = Files.createSymbolicLink(directory.resolve("etcd"), Path.of("/hidden/file"))
                .toString();
        switch (file) {
            case "environment" -> unitProperties = "EnvironmentFile=" + link;
            case "config" -> variables.put("ETCD_CONFIG_FILE", link);
            default -> command = link;
        }

        assertFindings(NOT_CHECKED);
    }

    @Test
    void check_hiddenCertificate_hidesNoOtherProof() throws IOException {
        sandboxedDirectories = List.of(Path.of("/hidden"));
        variables.put("ETCD_LISTEN_PEER_URLS", "https://127.0.0.1:2380");
        variables.put("ETCD_PEER_CERT_FILE", "/hidden/peer.pem");
        variables.put("ETCD_PEER_KEY_FILE", "/hidden/peer-key.pem");
        assertFindings(NOT_CHECKED);

        command = ETCD + " --no-such-flag";
        assertEffect(Effect.PROVEN);

        command = ETCD + " --cert-file missing.pem --key-file missing.pem";
        variables.put("ETCD_LISTEN_CLIENT_URLS", "https://127.0.0.1:2379");
        assertEffect(Effect.PROVEN);
    }

    @Test
    void check_certificate_isProvenOnlyIfFileIsUnusable() throws IOException {
        TestCertificates authority = TestCertificates.create(directory.resolve("ca"));
        Path otherCa = TestCertificates.create(directory.resolve("other")).ca();
        variables.put("ETCD_LISTEN_CLIENT_URLS", "https://127.0.0.1:2379");
        command = ETCD + " --cert-file peer.pem --key-file peer-key.pem --trusted-ca-file " + otherCa;
        install(authority.issue("valid", LOOPBACK));
        assertEffect(Effect.PREDICTED);
        install(authority.issueExpired("expired", LOOPBACK));
        assertEffect(Effect.PREDICTED);

        Files.delete(otherCa);
        assertEffect(Effect.PROVEN);
    }

    @ParameterizedTest
    @ValueSource(strings = {"exit 1", "echo starting >&2; kill -9 $$", "echo fatal error: newosproc >&2; exit 2"})
    void check_validatorCrashes_isNotProven(String script) throws IOException {
        replaceEtcd(script);

        assertEffect(Effect.PREDICTED);
    }

    @Test
    @Tag("long")
    void check_validatorHangs_isNoteAfterOneTimeout() throws IOException {
        List<Command> commands = replaceEtcd("exec sleep 600");

        assertFindings(NOT_CHECKED);
        assertEquals(1, commands.size());
        assertTrue(commands.get(0).timeout().toMillis() <= 5000);
    }

    @Test
    void check_replaceableBinary_isNotRunAndHidesNoOtherProof() throws IOException {
        launcher = new ProcessLauncher();
        Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwxrwx---"));
        command = Files.createSymbolicLink(directory.resolve("etcd"), Path.of(ETCD)) + " --no-such-flag";
        assertFindings(NOT_CHECKED);
        assertTrue(NextStep.join(ClusterFixture.SPELLING.spell(
                        PreflightReport.steps(check(view).findings())))
                .contains("root-owned copy"));

        command += " --cert-file missing.pem --key-file missing.pem";
        variables.put("ETCD_LISTEN_CLIENT_URLS", "https://127.0.0.1:2379");
        assertEffect(Effect.PROVEN);
    }

    @Test
    void check_unstartableUnit_fails() throws IOException {
        unitProperties = "EnvironmentFile=/no/such/file";
        assertFindings(SETTINGS_REJECTED);
        unitProperties = "LoadState=masked";
        assertFindings(SETTINGS_REJECTED);
        unitProperties = "";
        command = "/no/such/etcd";
        assertFindings(SETTINGS_REJECTED);
    }

    @Test
    void check_consoleLogFormat_passes() throws IOException {
        useConfigFile("log-format: console");

        assertEquals(List.of(), check(view).restartBlockers());
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "%s --force-new-cluster",
                "%s -force-new-cluster=T --max-wals 3",
                "/bin/sh -c 'exec %s --force-new-cluster=true'"
            })
    void check_forceNewClusterFlag_isReported(String execStart) throws IOException {
        command = execStart.formatted(ETCD);

        assertFindings(FORCE_NEW_CLUSTER);
    }

    @Test
    void check_forceNewClusterVariableOrKey_isReported() throws IOException {
        variables.put("ETCD_FORCE_NEW_CLUSTER", "false");
        assertFindings();
        variables.put("ETCD_FORCE_NEW_CLUSTER", "1");
        assertFindings(FORCE_NEW_CLUSTER);
        variables.remove("ETCD_FORCE_NEW_CLUSTER");
        useConfigFile("Force-New-Cluster: y");
        assertFindings(FORCE_NEW_CLUSTER);
    }

    @Test
    void check_wrapper_isScannedButNeverRun() throws IOException {
        Path marker = directory.resolve("ran");
        command = Commands.writeScript(
                        directory.resolve("etcd"),
                        "touch " + marker + "\n# --force-new-cluster\nexec real --force-new-cluster=false")
                .toString();
        assertFindings(NOT_CHECKED);

        Commands.writeScript(directory.resolve("etcd"), "export ETCD_FORCE_NEW_CLUSTER=\"true\"\nexec real");
        assertFindings(NOT_CHECKED, FORCE_NEW_CLUSTER);

        command = "/bin/true run etcd --force-new-cluster";
        assertFindings(NOT_CHECKED, FORCE_NEW_CLUSTER);
        assertFalse(Files.exists(marker));
    }

    @Test
    void check_hostCommand_validatesSettingsAndStillScansWrapper() throws IOException {
        hostCommand = List.of(ETCD);
        command = "/bin/true run etcd";
        assertFindings();

        variables.put("ETCD_ELECTION_TIMEOUT", "1");
        command += " --force-new-cluster";
        assertFindings(Kind.HOST_COMMAND_REJECTED, FORCE_NEW_CLUSTER);
    }

    @Test
    void check_hostCommandWithWrongLocation_isNoProofOfLostData() throws IOException {
        hostCommand = List.of(ETCD);
        command = "/bin/true run etcd";
        Path data = member.dataDirectory();
        Path empty = Files.createDirectory(directory.resolve("empty"));

        variables.remove("ETCD_DATA_DIR");
        assertFindings(Kind.HOST_COMMAND_UNUSABLE, NOT_CHECKED);
        for (Path wrong : List.of(directory.resolve("typo"), data.resolveSibling("."))) {
            variables.put("ETCD_DATA_DIR", wrong.toString());
            assertFindings(Kind.HOST_COMMAND_UNUSABLE, NOT_CHECKED);
        }
        variables.put("ETCD_DATA_DIR", data.toString());
        variables.put("ETCD_WAL_DIR", empty.toString());
        assertFindings(Kind.HOST_COMMAND_UNUSABLE, NOT_CHECKED);

        // A new host, unless the WAL was found elsewhere.
        variables.remove("ETCD_WAL_DIR");
        variables.put("ETCD_DATA_DIR", empty.toString());
        assertFindings(NO_DATA);
        variables.put("ETCD_DATA_DIR", data.toString());
        assertFindings();
        variables.put("ETCD_DATA_DIR", empty.toString());
        assertFindings(Kind.HOST_COMMAND_UNUSABLE);
    }

    /** The container's etcd would still start. The stub has no "#!", which would mark it as a wrapper. */
    @ParameterizedTest
    @ValueSource(strings = {"echo 'etcd Version: 3.2.0'", "echo 'etcd Version: 3.9.0'", "exit 127", ""})
    void check_hostCommandOutdatedOrMissing_blocksOnlyReplacements(String stub) throws IOException {
        Path copy = directory.resolve("etcd");
        assertTrue(
                stub.isEmpty() || Files.writeString(copy, stub + "\n").toFile().setExecutable(true));
        hostCommand = List.of(copy.toString());
        command = "/bin/true run etcd";

        assertFindings(Kind.HOST_COMMAND_UNUSABLE);
        assertMessageContains(stub.startsWith("echo") ? "but the cluster runs" : copy.toString());
        assertTrue(PreflightGate.check(check(view), Procedure.RESTART, Set.of(), ClusterFixture.SPELLING)
                .passed());
        assertFalse(
                PreflightGate.check(check(view), Procedure.RECOVER, Set.of(GateId.PREFLIGHT), ClusterFixture.SPELLING)
                        .passed());
    }

    @ParameterizedTest
    @CsvSource({
        "3.4.23, 3.4.0, true",
        "3.5.16, 3.4.0, true",
        "3.6.17, 3.4.0, false",
        "3.4.45, 3.5.0, false",
        "4.5.0, 3.5.0, false"
    })
    void checkVersion_allowsOneMinorVersionAhead(String binaryVersion, String clusterVersion, boolean allowed) {
        assertEquals(
                allowed,
                HostPreflight.checkVersion(
                                Path.of("etcd"),
                                EtcdVersion.parse(binaryVersion).orElseThrow(),
                                EtcdVersion.parse(clusterVersion).orElseThrow())
                        .isEmpty());
    }

    @Test
    void check_noStoredVersion_usesOldestRunningMember() throws IOException {
        variables.put("ETCD_DATA_DIR", directory.toString());
        variables.remove("ETCD_INITIAL_ADVERTISE_PEER_URLS");

        assertFindings(ClusterFixture.of(3).version(2, "3.2.0").cluster(), NO_DATA, VERSION_SKEW);
    }

    @Test
    void check_noDataOnNewHost_blocksStart() throws IOException {
        variables.put("ETCD_DATA_DIR", directory.resolve("data").toString());
        ClusterView noCluster = ClusterView.builder().build();

        PreflightFinding finding = check(noCluster).findings().get(0);

        assertEquals(NO_DATA, finding.kind());
    }

    @Test
    void check_noData_passesOnlyAfterManualAdd() throws IOException {
        variables.put("ETCD_DATA_DIR", directory.resolve("data").toString());
        assertFindings(NO_DATA);
        Files.createDirectories(directory.resolve("data/member/wal"));
        assertFindings(NO_DATA);
        // The member would vote with its old ID but without its log.
        variables.put("ETCD_INITIAL_CLUSTER_STATE", "existing");
        assertFindings(NO_DATA);

        Member added = new Member(new MemberId(7), "", List.of(member.peerUrl()), List.of(), true);
        assertFindings(clusterView(
                new MemberList(view.members().orElseThrow().clusterId(), List.of(added)), new MemberId(member.id())));
    }

    @Test
    void check_startInhibitor_isReportedInsteadOfMissingData() throws IOException {
        Path data = directory.resolve("data");
        variables.put("ETCD_DATA_DIR", data.toString());
        new DataDirectory(data, Optional.empty()).blockStart("test", "A test is running.");

        assertFindings(Kind.START_BLOCKED);
    }

    @Test
    void check_missingWalOrDatabase_reportsNoData() throws IOException {
        variables.put("ETCD_WAL_DIR", directory.resolve("wal").toString());
        assertFindings(NO_DATA);

        variables.put(
                "ETCD_WAL_DIR", member.dataDirectory().resolve("member/wal").toString());
        variables.put("ETCD_DATA_DIR", directory.toString());
        assertFindings(NO_DATA);
    }

    @Test
    void check_copyOfRunningDataDirectory_isWrongData() throws IOException {
        unitProperties = "MainPID=" + member.pid();
        variables.put(
                "ETCD_DATA_DIR",
                Files.createSymbolicLink(directory.resolve("link"), member.dataDirectory())
                        .toString());
        assertFindings();

        Path copy = directory.resolve("copy");
        Commands.run(
                List.of("cp", "-r", "--sparse=always", member.dataDirectory().toString(), copy.toString()));
        variables.put("ETCD_DATA_DIR", copy.toString());
        assertFindings(WRONG_DATA);
    }

    @Test
    void check_dataOfOtherClusterOrMember_isWrongData() throws IOException {
        MemberList members = view.members().orElseThrow();
        assertFindings(
                clusterView(new MemberList(new ClusterId(1), members.members()), new MemberId(member.id())),
                WRONG_DATA);

        Member local =
                new Member(new MemberId(7), "other", List.of(URI.create("http://127.0.0.1:7")), List.of(), false);
        variables.put("ETCD_INITIAL_ADVERTISE_PEER_URLS", "http://127.0.0.1:7");
        assertFindings(
                clusterView(
                        new MemberList(
                                members.clusterId(), List.of(members.members().get(0), local)),
                        local.id()),
                WRONG_DATA);
    }

    /** While etcd runs, its own settings show where the data is. Afterward, only the edited variable is left. */
    @Test
    void check_startWouldBeRefusedOnlyWithoutProcess_refusesTheStop() throws IOException {
        Path unreadable = Files.writeString(directory.resolve("unreadable.env"), "A='unterminated");
        unitProperties = "MainPID=" + member.pid();
        check(view);
        unitProperties += "\nEnvironmentFile=" + unreadable;
        assertEquals(List.of(), check(view).restartBlockers());

        variables.remove("ETCD_DATA_DIR");
        command += " --data-dir=" + directory.resolve("elsewhere");

        assertEquals(
                List.of(NO_DATA),
                check(view).restartBlockers().stream()
                        .map(PreflightFinding::kind)
                        .toList());
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "--wal-dir ''",
                "--cors 'http://a:80, http://b:80'",
                "--quota-backend-bytes -1",
                "--wal-dir= --initial-cluster-token --x"
            })
    void check_unusualArgumentBeforeDataDirectory_passes(String arguments) throws IOException {
        command = ETCD + " " + arguments + " --data-dir " + variables.remove("ETCD_DATA_DIR");

        assertFindings();
    }

    @Test
    void check_unknownSettings_areNotMissingData() throws IOException {
        variables.clear();
        assertFindings(NO_DATA);

        unitProperties = "EnvironmentFile=-/run/no-such-etcd/env\nExecStartPre=/bin/render";
        assertFindings(NOT_CHECKED);
    }

    @Test
    void check_wrapper_requiresDataAtLastKnownLocation() throws IOException {
        Path link = directory.resolve("data");
        command = "/bin/true run etcd";
        variables.put("ETCD_DATA_DIR", link.toString());
        assertFindings(NOT_CHECKED);

        Files.createSymbolicLink(link, member.dataDirectory());
        assertFindings(NOT_CHECKED);

        Files.delete(link);
        preflight = null;
        assertFindings(NOT_CHECKED, NO_DATA);
    }

    @ParameterizedTest
    @CsvSource({"true, true", "true, false", "false, true", "false, false"})
    void check_dataDirectoryChanged_lastKnownLocationFollowsData(boolean running, boolean formerRemains)
            throws IOException {
        Path former = Files.createSymbolicLink(directory.resolve("former"), member.dataDirectory());
        command = "/bin/true run etcd";
        variables.put("ETCD_DATA_DIR", former.toString());
        assertFindings(NOT_CHECKED);

        if (!formerRemains) {
            Files.delete(former);
        }
        command = ETCD;
        unitProperties = running ? "MainPID=" + member.pid() : "";
        variables.put("ETCD_DATA_DIR", member.dataDirectory().toString());
        assertFindings();

        Files.deleteIfExists(former);
        command = "/bin/true run etcd";
        unitProperties = "";
        variables.remove("ETCD_DATA_DIR");
        assertFindings(NOT_CHECKED);
    }

    @Test
    void check_dataDirectoryMisspelled_keepsLastKnownLocation() throws IOException {
        command = "/bin/true run etcd";
        assertFindings(NOT_CHECKED);

        command = ETCD;
        variables.put("ETCD_DATA_DIR", directory.resolve("misspelled").toString());
        assertTrue(check(view).has(NO_DATA));

        command = "/bin/true run etcd";
        variables.remove("ETCD_DATA_DIR");
        assertFindings(NOT_CHECKED);
    }

    @Test
    void check_pathHiddenBySandbox_isNotReportedMissing() throws IOException {
        sandboxedDirectories = List.of(Path.of("/hidden"), directory);
        variables.put("ETCD_DATA_DIR", "/hidden/etcd");
        variables.put("ETCD_PEER_CERT_FILE", "/hidden/peer.pem");
        assertFindings(Kind.DATA_HIDDEN, NOT_CHECKED);

        variables.put(
                "ETCD_DATA_DIR",
                Files.createDirectory(directory.resolve("visible"))
                        .resolve("data")
                        .toString());
        assertFindings(NOT_CHECKED, NO_DATA);
    }

    @Test
    void check_unreadableData_blocksRestartButNotRecovery() throws IOException {
        Path loop = directory.resolve("loop");
        variables.put("ETCD_DATA_DIR", Files.createSymbolicLink(loop, loop).toString());

        assertFalse(PreflightGate.check(check(view), Procedure.RESTART, Set.of(), ClusterFixture.SPELLING)
                .passed());
        assertTrue(PreflightGate.check(check(view), Procedure.RECOVER, Set.of(), ClusterFixture.SPELLING)
                .passed());
    }

    @Test
    void check_clusterWasRebuilt_isReplaced() throws IOException {
        MemberList rebuilt =
                new MemberList(new ClusterId(1), view.members().orElseThrow().members());

        assertFindings(
                view.withOtherClusters(
                        List.of(new ClusterView.OtherCluster(URI.create("http://127.0.0.1:7"), rebuilt))),
                PreflightFinding.Kind.CLUSTER_REPLACED);
    }

    @Test
    void check_forceNewCluster_blocksRecovery() throws IOException {
        variables.put("ETCD_FORCE_NEW_CLUSTER", "true");

        assertFalse(PreflightGate.check(check(view), Procedure.RECOVER, Set.of(), ClusterFixture.SPELLING)
                .passed());
    }

    @Test
    void check_v2ApiWithKeysIsTurnedOff_isReported() throws Exception {
        Assumptions.assumeTrue(EtcdBinaries.minorVersion() <= 5);
        try (LocalCluster withV2 = LocalCluster.plain(1, List.of("--enable-v2=true"))) {
            EtcdProcess etcd = withV2.member(0);
            ClusterView running = ClusterFixture.of(1)
                    .version(1, "3." + EtcdBinaries.minorVersion() + ".0")
                    .cluster();
            unitProperties = "MainPID=" + etcd.pid();
            variables.put("ETCD_DATA_DIR", etcd.dataDirectory().toString());
            variables.put("ETCD_ENABLE_V2", "false");
            assertFalse(check(running).has(Kind.V2_API_OFF));

            HttpApiProbeIT.changeV2Key(etcd.clientUrl(), "PUT");
            assertTrue(check(running).has(Kind.V2_API_OFF));

            variables.put("ETCD_ENABLE_V2", "true");
            assertFalse(check(running).has(Kind.V2_API_OFF));
        }
    }

    @Test
    void check_changedPeerUrl_isMismatch() throws IOException {
        unitProperties = "MainPID=" + member.pid();
        variables.put(
                "ETCD_LISTEN_PEER_URLS", "http://0.0.0.0:" + member.peerUrl().getPort());
        assertFindings();

        variables.put("ETCD_LISTEN_PEER_URLS", "http://0.0.0.0:7");
        assertFindings(PEER_URL_MISMATCH);

        unitProperties = "";
        variables.put("ETCD_INITIAL_ADVERTISE_PEER_URLS", "http://127.0.0.1:7");
        assertFindings(PEER_URL_MISMATCH);
    }

    @Test
    void check_invalidPeerCertificate_isReported() throws IOException {
        TestCertificates authority = TestCertificates.create(directory.resolve("ca"));
        IssuedCertificate valid = authority.issue("valid", LOOPBACK);
        IssuedCertificate untrusted =
                TestCertificates.create(directory.resolve("other")).issue("foreign", LOOPBACK);
        variables.put("ETCD_LISTEN_PEER_URLS", "https://127.0.0.1:2380");
        variables.put("ETCD_INITIAL_ADVERTISE_PEER_URLS", "https://127.0.0.1:2380");
        variables.put("ETCD_PEER_TRUSTED_CA_FILE", authority.ca().toString());
        variables.put("ETCD_PEER_CERT_FILE", "peer.pem");
        variables.put("ETCD_PEER_KEY_FILE", "peer-key.pem");
        ClusterView emptyView = MemberCache.loadView(directory, new SystemTime());

        for (IssuedCertificate invalid : List.of(
                authority.issueExpired("expired", LOOPBACK),
                authority.issueNotYetValid("early", LOOPBACK),
                authority.issue("elsewhere", List.of("IP:127.0.0.2")),
                authority.issueServerOnly("server", LOOPBACK),
                untrusted)) {
            install(valid);
            assertFindings(emptyView);
            install(invalid);
            assertFindings(emptyView, INVALID_CERTIFICATE);
        }
        install(new IssuedCertificate(valid.certificate(), untrusted.key()));
        assertFindings(emptyView, SETTINGS_REJECTED);
    }

    @Test
    void check_expiredClientCertificate_isReported() throws IOException {
        TestCertificates authority = TestCertificates.create(directory.resolve("ca"));
        variables.put("ETCD_LISTEN_CLIENT_URLS", "https://127.0.0.1:2379");
        variables.put("ETCD_CERT_FILE", "peer.pem");
        variables.put("ETCD_KEY_FILE", "peer-key.pem");
        install(authority.issue("valid", LOOPBACK));
        assertFindings();

        install(authority.issueExpired("expired", LOOPBACK));
        assertFindings(INVALID_CERTIFICATE);
    }

    private void install(IssuedCertificate issued) throws IOException {
        Files.copy(issued.certificate(), directory.resolve("peer.pem"), StandardCopyOption.REPLACE_EXISTING);
        Files.copy(issued.key(), directory.resolve("peer-key.pem"), StandardCopyOption.REPLACE_EXISTING);
    }
}
