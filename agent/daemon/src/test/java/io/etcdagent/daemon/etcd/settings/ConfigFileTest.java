package io.etcdagent.daemon.etcd.settings;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.io.IOException;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.Charset;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Examples of how etcd reads its config file. {@link GeneratedSettingsIT} compares with a real etcd. */
class ConfigFileTest {

    @TempDir
    Path directory;

    private ConfigFile read(String text) throws IOException {
        return ConfigFile.read(Files.writeString(directory.resolve("etcd.yml"), text));
    }

    @ParameterizedTest
    @ValueSource(strings = {"~", "null", "Null", "NULL", "", "!!null ''"})
    void read_null_isUnset(String value) throws IOException {
        assertEquals(Map.of(), read("wal-dir: first\nwal-dir: " + value).settings());
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            value = {
                "yes | true",
                "Off | false",
                "n | false",
                "'no' | no",
                "!!str no | no",
                "oN | oN",
                "'~' | ~",
                "0100 | 64",
                "0o17 | 15",
                "-0x1F | -31",
                "0b101 | 5",
                "8_589_934_592 | 8589934592",
                "8.589934592e+09 | 8589934592",
                "089 | 89",
                "!!int '0x10' | 16",
                "1:30 | 1:30",
                "2027-01-05 | 2027-01-05",
                "${HOME} | ${HOME}",
                "!vault text | text",
                "\"😀it\\'s\\'\" | 😀it's'",
                "\"a\\\\/\" | a\\/",
                "'a\\/' | a\\/",
                "!!binary bTE= | m1"
            })
    void read_scalar_followsGo(String written, String expected) throws IOException {
        ConfigFile file = read("key: " + written);

        assertEquals(Map.of("key", expected), file.settings());
        assertEquals(file.settings(), read(file.rewrite(Set.of(), "")).settings());
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "name: m1\n---\n",
                "---\nname: m1\n---\nname: m2\n",
                "name: m1\n...\n[ not: valid",
                "%YAML 1.1\n---\nname: m1\r\n",
                "name:\t'm1'\t# tabs\n",
                "Name: m2\nname: m1\nNAME: m3",
                "Name: m1\nname: ~",
                "name: m2\n<<: {name: m1}",
                "<<: {name: m2}\nname: m1",
                "!!merge <<: [{name: m1}, {name: m2}]",
                "a: &x {name: m2}\nb: &x {name: m1}\n<<: *x"
            })
    void read_unusualDocument_findsValueAndKeepsItInRewrite(String text) throws IOException {
        ConfigFile file = read(text);

        assertEquals(Map.of("name", "m1"), file.settings());
        assertEquals(file.settings(), read(file.rewrite(Set.of("a"), "")).settings());
    }

    @ParameterizedTest
    @ValueSource(strings = {"UTF-8", "UTF-16LE", "UTF-16BE"})
    void read_byteOrderMark_selectsEncoding(String charset) throws IOException {
        Path file = Files.writeString(directory.resolve("etcd.yml"), "\uFEFFname: é\r\n", Charset.forName(charset));

        assertEquals(Map.of("name", "é"), ConfigFile.read(file).settings());
    }

    @Test
    void read_latin1InComment_isRejectedAsByEtcd() throws IOException {
        Path file = Files.writeString(directory.resolve("etcd.yml"), "# é\nname: m1\n", ISO_8859_1);

        assertThrows(CharacterCodingException.class, () -> ConfigFile.read(file));
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "name=secret",
                "- name: secret",
                "wal-dir: no",
                "data-dir: 2027",
                "listen-client-urls: [secret]",
                "log-outputs: secret",
                "<<: secret",
                "a: &secret.x 1",
                "a: &secret [*secret]",
                "a: !!int secret",
                "é: \"\\/secret\"",
                "%YAML 1.2\n---\nname: secret"
            })
    void read_fileThatEtcdRejects_failsWithoutQuotingIt(String text) {
        IOException error = assertThrows(IOException.class, () -> read(text));

        assertFalse(String.valueOf(error.getMessage()).contains("secret"), error.getMessage());
    }

    @Test
    void read_endlessExpansionOrNesting_fails() {
        StringBuilder doubling = new StringBuilder("a0: &a0 [x]\n");
        for (int i = 1; i < 24; i++) {
            doubling.append("a%d: &a%d [*a%d, *a%d]\n".formatted(i, i, i - 1, i - 1));
        }

        assertThrows(IOException.class, () -> read(doubling.toString()));
        assertThrows(IOException.class, () -> read("a: " + "[".repeat(20_000) + "]".repeat(20_000)));
    }

    @Test
    void read_tlsSections_mergesAndIgnoresCase() throws IOException {
        ConfigFile file = read("""
                client-transport-security: &tls
                  Cert-File: a.pem
                Peer-Transport-Security:
                  <<: *tls
                  allowed-cn: [a, b]
                """);

        assertEquals(
                Map.of("cert-file", "a.pem", "peer-cert-file", "a.pem", "peer-cert-allowed-cn", "a,b"),
                file.settings());
        assertEquals(List.of(), file.misplacedKeys());
    }

    @ParameterizedTest
    @ValueSource(strings = {"peer-client-cert-file", "peer-cert-allowed-cn", "client-cert-allowed-hostname"})
    void read_tlsFlagAtTopLevel_isMisplaced(String key) throws IOException {
        ConfigFile file = read(key + ": a");

        assertEquals(Map.of(), file.settings());
        assertEquals(List.of(key), file.misplacedKeys());
    }

    @Test
    void rewrite_removesMergedKeys() throws IOException {
        ConfigFile file = read("<<: {Wal-Dir: &wal /wal, data-dir: /data}\nname: *wal\n");

        assertEquals("name: /wal\ndata-dir: /copy\n", file.rewrite(Set.of("wal-dir", "data-dir"), "data-dir: /copy"));
    }

    @Test
    void effectiveText_ordinaryFile_staysAsRecordedByEarlierReleases() throws IOException {
        ConfigFile file = read("""
                # A comment.
                name: 'm1'
                wal-dir:
                initial-cluster-state: new
                pre-vote: yes
                max-wals: 5
                log-outputs: [stderr]
                client-transport-security:
                    cert-file: "/a.pem"
                """);

        assertEquals("""
                name: 'm1'
                wal-dir:
                pre-vote: yes
                max-wals: 5
                log-outputs: [stderr]
                client-transport-security:
                  cert-file: "/a.pem"
                """, file.effectiveText());
    }

    @Test
    void effectiveText_changesOnlyWithWhatEtcdUses() throws IOException {
        String template = "<<: {initial-cluster-state: %s}\ninitial-cluster-token: &n %s\nname: *n\n---\nname: %s\n";
        String text = read(template.formatted("new", "m1", "a")).effectiveText();

        assertEquals(text, read(template.formatted("existing", "m1", "b")).effectiveText());
        assertNotEquals(text, read(template.formatted("new", "m2", "a")).effectiveText());
    }
}
