package io.etcdagent.daemon.etcd.settings;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** {@code HostPreflightIT} covers the errors of a real etcd. */
final class RedactionTest {

    @ParameterizedTest
    @ValueSource(
            strings = {
                "a\nETCDCTL_USER=root:secret\"",
                "a \r\n\r\n# The password is secret\r\nETCD_DEBUG=true\"",
                "a,\n# secret",
                "\nTOKEN=secret",
                "a\nexport token=secret",
                "a ETCDCTL_USER=root:secret",
                "/etc/ca.pemETCD_ROOT_PASSWORD=secret"
            })
    void settings_withOverrun_neitherShowNorSaveIt(String value) {
        List<String> assignments = List.of(
                "ETCD_NAME=" + value,
                "ETCD_DATA_DIR=" + value,
                "ETCDCTL_CACERT=" + value,
                "ETCD_LISTEN_CLIENT_URLS=https://127.0.0.1:2379");
        EtcdCommand command = new EtcdCommand(
                List.of("etcd", "--wal-dir", value), "", EtcdCommand.environment(assignments, ""), false);
        EtcdSettings settings = EtcdSettings.of(command, Path.of("/"));

        String shown = List.of(
                        settings.name(),
                        settings.storageDirectories(),
                        LocalMember.of(settings, command, Map.of()).ca().orElseThrow(),
                        LastRun.NONE.withSettings(settings, command, assignments))
                .toString();

        assertFalse(shown.contains("secret"), shown);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "/srv/etcd data #2",
                "m1\n",
                "\n  ETCD_1=https://a:2380, \r\n  ETCD_2=https://b:2380\n",
                "http://a:1\n  ,http://b:1",
                "InitialCorruptCheck=true, LeaseCheckpoint=true"
            })
    void dropOverrun_unusualValue_isUnchanged(String value) {
        assertEquals(value, Redaction.dropOverrun(value));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "{\"error\":\"invalid value \\\"5\\\\nETCDCTL_USER=root:secret\\\" for ETCD_MAX_WALS\"}",
                "time: unknown unit \"\\x0aETCDCTL_USER=root:secret\"",
                "unknown logger option \"zap\\ninitial-cluster-token: secret\"",
                "ETCDCTL_USER=root:secret\": no such file or directory",
                "Ignoring invalid environment assignment 'export TOKEN=secret'",
                "cannot reach https://user:secret@proxy:3128"
            })
    void redactOutput_lineWithSecret_omitsIt(String line) {
        assertFalse(Redaction.redactOutput(line).contains("secret"), line);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            advertise-client-urls | https://root:secret/x@a:2379  | invalid port ":secret" after host
            advertise-client-urls | https://root:secret,x@a:2379  | parse "https://root:secret": invalid port
            advertise-client-urls | https://root:secret x@a:2379  | invalid value "https://root:secret x@a:2379"
            advertise-client-urls | root:secret@a:2379            | invalid value "root:secret@a:2379"
            max-wals              | 5 # password secret           | invalid value "5 # password secret"
            max-wals              | 5TOKEN=secret                 | invalid value "5TOKEN=secret"
            max-wals              | 5                             | invalid flags, 'secret' is not a valid flag
            """)
    void redactOutput_fragmentOfMalformedValue_isMasked(String name, String value, String error) {
        String shown = Redaction.redactOutput(error, EtcdSettings.of(Map.of(name, value), "", Path.of("/")));

        assertFalse((shown + Redaction.redactValue(value)).contains("secret"), shown);
        assertTrue(shown.contains("invalid"), shown);
    }

    @ParameterizedTest
    @ValueSource(strings = {"/var/lib/etcd@main", "A=https://a:2380,B=https://[::1]:2380", "8G"})
    void redactOutput_unusualValueWithoutSecret_isQuoted(String value) {
        String error = "invalid value (" + value + ")";

        assertEquals(
                error, Redaction.redactOutput(error, EtcdSettings.of(Map.of("data-dir", value), "", Path.of("/"))));
    }
}
