package io.etcdagent.daemon.health.diagnosis;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.cluster.assessment.Assessment;
import io.etcdagent.daemon.cluster.view.ConfigItem;
import io.etcdagent.daemon.cluster.view.Detail;
import io.etcdagent.daemon.cluster.view.Finding;
import io.etcdagent.daemon.cluster.view.Symptom;
import io.etcdagent.daemon.host.systemd.UnitState.ActiveState;
import io.etcdagent.daemon.testing.ClusterFixture;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Reason;
import io.etcdagent.systemd.Journalctl.Entry;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests that a diagnosis says no less than the line that it rests on, and that only its quotation has free text. */
final class QuotationTest {

    private static final String FAILED_CONTROL_PROCESS =
            "etcd.service: Control process exited, code=exited, status=1/FAILURE";

    @ParameterizedTest
    @CsvSource(delimiter = '~', textBlock = """
            {"level":"fatal","ts":"2026-12-31T11:56:13.2Z","caller":"a.go:2","msg":"discovery failed","error":"no \\"x\\""} ~ 11:56:13 no "x"
            {"level":"panic","msg":"failed","path":"/db","index":7,"name":"","ips":["a","b"],"error":"bad","stacktrace":"x"} ~ failed: bad (path=/db, index=7, ips=[a,b])
            2026-12-31T11:56:13.2Z fatal etcdmain/etcd.go:204 failed {"dir": "/d", "error": "bad"} ~ 11:56:13 failed: bad (dir=/d)
            2026-12-31 11:56:13.245454 C | etcdmain: bad ~ 11:56:13 bad
            flag provided but not defined: -x ~ flag provided but not defined: -x
            {"level":"warn","msg":"cut","error":"of ~ cut: of
            {"level":"warn"} ~ {"level":"warn"}
            {"level":"warn","msg":"a\\u001b[2J"} ~ a\\u001b[2J
            {"level":"fatal","msg":"bad https://u:secret@h"} ~ bad https://***@h
            {"level":"fatal","msg":"open /a\\nPASSWORD=secret"} ~ open /a\\nPASSWORD= (value omitted)
            """)
    void quote_anyFormat_hasMessageAndErrorButNoSecret(String line, String expected) {
        assertEquals(expected, EtcdLog.quote(EtcdLog.parseLine(line)));
    }

    @ParameterizedTest
    @CsvSource({
        "cannot access data directory: open /var/lib/etcd/.touch, read-only file system, findmnt -T /var/lib/etcd",
        "cannot write to WAL directory: open /wal/.touch, read-only file system, findmnt -T /wal",
        "open /var/log/secret.log, read-only file system, findmnt -O ro",
        "write /wal/0.wal, read-only file system, dmesg",
        "rename /var/lib/etcd/member/wal.tmp, read-only file system, findmnt -T /var/lib/etcd; dmesg",
        "listen tcp 10.0.0.1:2380: socket, address family not supported, systemctl cat",
        "cannot access data directory: open /var/lib/etcd/.touch, input/output error, dmesg",
        "cannot access data directory: open /var/lib/etcd/.touch, no space left on device, df -i",
        "cannot access data directory: open /var/lib/etcd/.touch, too many open files, Raise that limit",
        "failed to list data directory: open /var/lib/etcd, not a directory, namei -l /var/lib/etcd",
        "cannot access data directory: open /var/lib/etcd/.touch, permission denied, Give etcd",
        "open /etc/secret.pem, no such file or directory, Correct the certificate"
    })
    void diagnose_osError_isNamedEverywhereAndSelectsStep(String attempt, String error, String step) {
        EvidenceFixture fixture = exitedWith(attempt + ": " + error).setting("wal-dir", "/wal");
        Reason cause = cause(fixture);
        Assessment state = fixture.assess();
        Finding published = Finding.of(
                Symptom.DOWN,
                ClusterFixture.id(1),
                new Detail.Cause(state.failure().orElseThrow(), state.osError()));

        assertEquals(attempt + ": " + error, cause.logLine());
        assertTrue(cause.message().endsWith(error + "."), cause::toString);
        assertTrue(published.describe(state.cluster()).endsWith(error));
        assertTrue(cause.next().get(0).text().contains(step), cause::toString);
        assertEquals(error.equals("permission denied"), cause.toString().contains("ls -lR"));
        assertOnlyQuotationHasSecret(cause);
    }

    @Test
    void diagnose_osErrorInClientsText_isIgnored() {
        assertEquals(
                Optional.empty(),
                exitedWith("bad key \\\"read-only file system\\\"").assess().osError());
    }

    @Test
    void diagnose_longError_keepsItsEnd() {
        assertTrue(String.valueOf(cause(exitedWith("x".repeat(900) + ": cause")).logLine())
                .endsWith(": cause"));
    }

    @ParameterizedTest
    @CsvSource({
        "exit-code, code=exited ; status=1, exited with status 1",
        "start-limit-hit, code=exited ; status=1/FAILURE, exited with status 1",
        "signal, code=killed ; status=9/KILL, was killed by signal 9",
        "timeout, code=killed ; status=15/TERM, timed out"
    })
    void diagnose_failedPreparation_namesProgram(String result, String end, String expected) {
        Reason cause = cause(failed(result, 0)
                .withLog("no secret found")
                .systemdSays(List.of(
                        command("/bin/true", "no", "code=exited ; status=0"),
                        command("/bin/false", "no", end),
                        command("/bin/later", "no", "code=(null) ; status=0/0"))));

        assertEquals(
                "m1 is down because systemd cannot run etcd: ExecStartPre=/bin/false " + expected + ".",
                cause.message());
        assertEquals("no secret found", cause.logLine());
        assertOnlyQuotationHasSecret(cause);
    }

    @Test
    void diagnose_ignoredOrEarlierFailure_isNotBlamed() {
        Reason cause = cause(exitedWith("bind: address already in use")
                .systemdSays(
                        List.of(command("/bin/docker", "yes", "code=exited ; status=1")),
                        "etcd.service: Failed at step USER spawning /bin/etcd: No such process"));

        assertEquals("m1 is down because its port was in use.", cause.message());
    }

    @ParameterizedTest
    @CsvSource(quoteCharacter = '"', textBlock = """
            resources, 0, Failed to load environment files, Failed to run 'start' task
            exit-code, 226, Failed to set up mount namespacing: /x, Failed at step NAMESPACE spawning /bin/etcd
            exit-code, 203, Failed to locate executable /bin/etcd, Failed at step EXEC spawning /bin/etcd
            """)
    void diagnose_failedSetup_quotesSystemd(String result, int status, String reason, String step) {
        String line = "etcd.service: " + reason + ": No such file or directory";
        EvidenceFixture fixture = failed(result, status)
                .systemdSays(List.of(), line, line.replace(reason, step), "Failed to start etcd.service.");

        assertEquals(line, cause(fixture).logLine());
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "etcd.service: Job etcd.service/start failed with result 'dependency'.",
                "etcd.service - etcd was skipped because of an unmet condition check (ConditionPathExists=/x)."
            })
    void diagnose_skippedStart_isQuotedUnlessEtcdHasRunSince(String line) {
        EvidenceFixture stopped = EvidenceFixture.down(3, EvidenceFixture.STOPPED);

        assertEquals(line, cause(stopped.systemdSays(List.of(), line)).logLine());
        assertNull(cause(stopped.systemdSays(List.of(), line, "Stopped etcd.service."))
                .logLine());
    }

    @ParameterizedTest
    @CsvSource(delimiter = '~', textBlock = """
            {"level":"warn","msg":"rejected connection","remote-addr":"10.0.0.103:4","error":"tls: \\"10.0.0.103\\" does not match any of DNSNames"} ~ 10.0.0.103 belongs to m3
            {"level":"warn","msg":"rejected connection","remote-addr":"[fd00::7]:4","error":"x509: certificate is valid for fd00::3, not fd00::7"} ~ fd00::7 belongs to m3
            rejected connection from "10.0.0.103:4" (error "x509: certificate is valid for 10.0.0.3, not 10.0.0.103", ServerName "") ~ 10.0.0.103 belongs to m3
            rejected connection from "10.0.0.3:4" (error "client certificate authentication failed", ServerName "") ~ an allowed name
            rejected connection from "10.0.0.3:4" (error "x509: certificate signed by unknown authority", ServerName "") ~ from the cluster
            """)
    void steps_rejectedCertificate_nameWhatItLacks(String line, String expected) {
        Finding logged = RepeatedWarning.find(
                        Collections.nCopies(200, new Entry(EvidenceFixture.NOW, line)),
                        List.of(),
                        ClusterFixture.id(1),
                        EvidenceFixture.NOW)
                .orElseThrow();
        Finding rejected = Finding.of(
                Symptom.CERTIFICATE_REJECTED,
                ClusterFixture.id(3),
                List.of(ClusterFixture.id(1)),
                new Detail.Port(2380, /* client= */ false));

        List<NextStep> steps =
                EvidenceFixture.planFor(ClusterFixture.of(3).finding(rejected).finding(logged));

        assertTrue(steps.get(0).text().contains(expected), steps::toString);
        assertFalse(FindingExchange.Entry.of(logged).toString().matches(".*(10\\.0|fd00).*"));
    }

    @ParameterizedTest
    @CsvSource({
        "error validating peerURLs x: member count is unequal, only the list has http://127.0.0.3:2380.",
        "error validating peerURLs x, only the setting has http://***@old:2380;",
        "failed to resolve URL Host, for host in 127.0.0.1 127.0.0.2 old; do getent"
    })
    void diagnose_failedJoin_printsKnownValues(String error, String expected) {
        String report = EvidenceFixture.diagnose(failed("exit-code", 1)
                        .setting(
                                "initial-cluster",
                                "m1=http://127.0.0.1:2380,m2=http://127.0.0.2:2380,m3=http://u:secret@old:2380")
                        .withLog("{\"level\":\"warn\",\"msg\":\"" + error + "\"}")
                        .evidence())
                .toString();

        assertTrue(report.contains(expected), report);
        assertFalse(report.contains("secret"), report);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '~', quoteCharacter = '"', textBlock = """
            exit-code ~ 203 ~ Failed to start etcd.service. ~ 203/EXEC
            exit-code ~ 217 ~ Failed to start etcd.service. ~ User=
            exit-code ~ 226 ~ Failed to start etcd.service. ~ 226/NAMESPACE
            signal ~ 31 ~ Failed to start etcd.service. ~ SIGSYS
            core-dump ~ 11 ~ Failed to start etcd.service. ~ SIGSEGV
            success ~ 0 ~ Condition check resulted in etcd being skipped. ~ a condition
            success ~ 0 ~ Assertion failed for etcd.service. ~ an assertion
            exit-code ~ 217 ~ Dependency failed for etcd.service. ~ a unit that it requires
            resources ~ 203 ~ e: Failed to load environment files: Gone|e: Failed to run 'start' task: Gone ~ EnvironmentFile=
            """)
    void diagnose_reasonOfSystemd_isNamedEverywhere(String result, int status, String journal, String expected) {
        ActiveState state = result.equals("success") ? ActiveState.INACTIVE : ActiveState.FAILED;
        EvidenceFixture fixture = EvidenceFixture.down(3, EvidenceFixture.unit(state, "dead", result, status, 0))
                .systemdSays(List.of(), journal.split("\\|", -1));

        assertNamedEverywhere(expected, fixture);
        assertTrue(fixture.steps().get(0).text().contains("systemctl cat"));
        assertEquals(
                "Undo that change, and reload the unit: systemctl daemon-reload",
                fixture.changed(ConfigItem.directive("User")).steps().get(0).text());
    }

    @ParameterizedTest
    @CsvSource(delimiter = '~', textBlock = """
            etcd Version: 3.4|file descriptor limit[128] of etcd process is too low ~ open files
            runtime/cgo: pthread_create failed: Resource temporarily unavailable|SIGABRT: abort|gs 0x0 ~ a thread
            fatal error: newosproc|runtime stack: ~ a thread
            fatal error: out of memory allocating heap arena map|runtime stack: ~ allocate memory
            name = m1|panic: cannot open database at /db (cannot allocate memory) ~ allocate memory
            name = m1|panic: cannot open database at /db (write /db: file too large) ~ file too large
            """)
    void diagnose_resourceLimit_isNamedAndDoesNotBlameData(String log, String expected) {
        EvidenceFixture fixture = failed("exit-code", 2).withLog(log.split("\\|", -1));

        assertNamedEverywhere(expected, fixture);
        assertEquals(Assessment.Data.USABLE, fixture.assess().data());
        assertTrue(fixture.steps().get(0).text().startsWith("Raise that limit"));
    }

    /** A command has no status after a daemon-reload. */
    @ParameterizedTest
    @ValueSource(strings = {"code=exited ; status=1", "code=(null) ; status=0/0"})
    void diagnose_failedCommand_isNamedUnlessEtcdHasFailed(String end) {
        List<String> commands = List.of(command("/bin/false", "no", end));
        List<String> journal = List.of("Starting etcd...", FAILED_CONTROL_PROCESS, "Failed to start etcd.");

        assertNamedEverywhere("ExecStartPre=", failed("exit-code", 0).systemdSays(commands, List.of(), journal));
        assertNamedEverywhere("ExecStartPost=", failed("exit-code", 15).systemdSays(List.of(), commands, journal));
        assertNamedEverywhere(
                "port was in use",
                exitedWith("bind: address already in use").systemdSays(List.of(), commands, journal));
    }

    @Test
    void diagnose_failedStopCommand_isNoFailedStart() {
        EvidenceFixture fixture = failed("exit-code", 15)
                .systemdSays(
                        List.of(command("/bin/true", "no", "code=(null) ; status=0/0")),
                        FAILED_CONTROL_PROCESS,
                        "Failed to start etcd.",
                        "Starting etcd...",
                        FAILED_CONTROL_PROCESS,
                        "Stopped etcd.");

        assertEquals(Optional.empty(), fixture.assess().failure());
    }

    @Test
    void diagnose_failedListener_namesItsSetting() {
        EvidenceFixture fixture = exitedWith("listen tcp 10.0.0.2:2379: bind: cannot assign requested address")
                .setting("listen-client-urls", "https://127.0.0.1:2379,https://10.0.0.2:2379")
                .setting("advertise-client-urls", "https://10.0.0.2:2379")
                .setting("listen-metrics-urls", "http://10.0.0.2:237");

        assertEquals(
                List.of(ConfigItem.setting("listen-client-urls")),
                fixture.assess().settingsInError());
    }

    @ParameterizedTest
    @CsvSource({
        "unit_User, 'Undo that change, and reload the unit'",
        "unit_Environment ETCD_MAX_WALS, Give etcd",
        "file:ETCD_DATA_DIR, Undo that change of the owner or mode",
        "binary:, Undo that change by reinstalling"
    })
    void steps_deniedAccessAfterChange_dependOnWhatHasChanged(String keys, String expected) {
        List<NextStep> steps = exitedWith("cannot access data directory: permission denied")
                .changed(
                        Detail.Suspicion.SUSPECT,
                        Stream.of(keys.split(" ")).map(ConfigItem::parse).toList())
                .steps();

        assertTrue(steps.get(0).text().startsWith(expected), steps::toString);
        assertTrue(NextStep.join(steps).contains("ls -lR"), steps::toString);
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void steps_lateChangeWithoutOtherCause_undoItOnceEtcdComplains(boolean complains) {
        EvidenceFixture fixture = EvidenceFixture.down(
                        3, EvidenceFixture.unit(ActiveState.ACTIVATING, "start", "success", 0, 0))
                .changed(Detail.Suspicion.POSSIBLE_REPAIR, List.of(ConfigItem.setting("peer-cert-allowed-cn")));
        if (complains) {
            fixture.cluster(cluster -> cluster.finding(Finding.of(Symptom.REJECTS_CONNECTIONS, ClusterFixture.id(1))));
        }

        assertEquals(complains, fixture.steps().get(0).text().startsWith("Undo"));
    }

    private static void assertNamedEverywhere(String expected, EvidenceFixture fixture) {
        Assessment state = fixture.assess();
        Detail cause = new Detail.Cause(state.failure().orElseThrow(), state.osError());
        Detail received = FindingExchange.Entry.of(Finding.of(Symptom.DOWN, ClusterFixture.id(1), cause))
                .decode(Symptom.DOWN);
        String elsewhere =
                Finding.of(Symptom.DOWN, ClusterFixture.id(1), received).describe(state.cluster());

        assertTrue(state.cause().contains(expected), state::cause);
        assertTrue(elsewhere.contains(expected), elsewhere);
    }

    private static void assertOnlyQuotationHasSecret(Reason cause) {
        assertFalse((cause.message() + cause.details() + cause.next()).contains("secret"), cause::toString);
    }

    private static String command(String path, String ignored, String end) {
        return "{ path=" + path + " ; argv[]=" + path + " secret ; ignore_errors=" + ignored
                + " ; start_time=[n/a] ; stop_time=[n/a] ; pid=7 ; " + end + " }";
    }

    private static EvidenceFixture failed(String result, int status) {
        return EvidenceFixture.down(3, EvidenceFixture.unit(ActiveState.FAILED, "failed", result, status, 0));
    }

    private static EvidenceFixture exitedWith(String error) {
        return failed("exit-code", 1)
                .withLog("{\"level\":\"fatal\",\"msg\":\"discovery failed\",\"error\":\"" + error + "\"}");
    }

    private static Reason cause(EvidenceFixture fixture) {
        return EvidenceFixture.diagnose(fixture.evidence()).reasons().get(0);
    }
}
