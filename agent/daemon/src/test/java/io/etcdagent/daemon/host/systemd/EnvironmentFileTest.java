package io.etcdagent.daemon.host.systemd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The expected values were recorded from systemd 252. */
class EnvironmentFileTest {

    @TempDir
    Path directory;

    @Test
    void read_kubesprayFile_returnsVariables() throws Exception {
        String text = """
                # Environment file for etcd v3.5.16
                ETCD_DATA_DIR=/var/lib/etcd
                ETCD_INITIAL_CLUSTER=etcd1=https://10.0.0.1:2380,etcd2=https://10.0.0.2:2380

                # Flannel needs the etcd v2 API
                ETCD_ENABLE_V2=true
                """;

        assertEquals(
                Map.of(
                        "ETCD_DATA_DIR", "/var/lib/etcd",
                        "ETCD_INITIAL_CLUSTER", "etcd1=https://10.0.0.1:2380,etcd2=https://10.0.0.2:2380",
                        "ETCD_ENABLE_V2", "true"),
                read(text));
    }

    @Test
    void read_duplicateName_keepsOrderAndLastValue() throws Exception {
        Map<String, String> variables = read("B=1\nA=2\nB=3\n");

        assertEquals(List.of("B", "A"), List.copyOf(variables.keySet()));
        assertEquals("3", variables.get("B"));
    }

    @Test
    void read_quotesAndEscapes_matchesSystemd() throws Exception {
        assertValue("a b", "  A  =\t a b \t\n", "blanks around name and value are dropped");
        assertValue(
                " a \"b\" $c \\n # ",
                "A=\" a \\\"b\\\" \\$c \\n # \"\n",
                "only some characters can be escaped in double quotes");
        assertValue(" a \\ \" $c ", "A=' a \\ \" $c '\n", "text in single quotes is literal");
        assertValue("abc d", "A=\"a\" 'b' c d\n", "quoted parts are concatenated");
        assertValue("a\"b\" 'c'", "A=a\"b\" 'c'\n", "a quote inside an unquoted value is an ordinary character");
        assertValue("a\nb", "A=\"a\nb\"\n", "quoted values span lines");
        assertValue("a, b", "A=a,\\\n b\n", "a backslash joins lines");
        assertValue("ab", "A=\"a\\\nb\"\n", "a backslash also joins lines inside quotes");
        assertValue("a\\b ", "A=a\\\\b\\ \n", "a backslash escapes the next character");
        assertValue("a #b", "A=a #b\n", "# in a value does not start a comment");
    }

    @Test
    void read_commentsAndInvalidLines_areIgnored() throws Exception {
        assertEquals(Map.of("A", "", "B", "", "C", "c"), read("A=\nB=   \nC=c"));
        assertEquals(Map.of("C", "c"), read("# A=a\\\n# B=b\\\n  b\n; D=d\nC=c\n"));
        assertEquals(Map.of("A", "a", "B", "b"), read("A=a\r\nB=b\r\n"));
        assertEquals(Map.of("A", "a"), read("invalid\nexport B=b\n2C=c\nA=a\n=d\n"));
    }

    @Test
    void read_assignmentAfterCommentWithBackslash_isRejected() throws Exception {
        assertThrows(IOException.class, () -> read("# A=a\\\nB=b\n"));
        assertThrows(IOException.class, () -> read("B=a\n; A=a\\\nB=b\n"));
        assertEquals(Map.of("B", "c"), read("# A=a\\\nB=b\nB=c\n"), "both interpretations agree");
    }

    @Test
    void read_unterminatedQuote_reportsLineNumber() {
        IOException e = assertThrows(IOException.class, () -> read("A=a\nB=\"b\nC=c\n"));

        assertEquals(directory.resolve("etcd.env") + ", line 2: unterminated quote", e.getMessage());
    }

    @Test
    void read_invalidUtf8_fails() throws Exception {
        Path file = directory.resolve("etcd.env");
        Files.write(file, new byte[] {'A', '=', (byte) 0xff, '\n'});

        IOException e = assertThrows(IOException.class, () -> EnvironmentFile.read(file));

        assertTrue(String.valueOf(e.getMessage()).contains("etcd.env, line 1 is not UTF-8"), e.getMessage());
    }

    @ParameterizedTest
    @ValueSource(strings = {"# Größe\nA=a\n", "A=a\n; für später", "  #é\r\nA=a\r\n", "Größe\nA=a\n"})
    void read_latin1OutsideAssignments_isIgnored(String text) throws Exception {
        Path file = Files.writeString(directory.resolve("etcd.env"), text, StandardCharsets.ISO_8859_1);

        assertEquals(Map.of("A", "a"), EnvironmentFile.read(file));
    }

    @Test
    void read_utf16_namesCause() throws Exception {
        Path file = Files.writeString(directory.resolve("etcd.env"), "A=a\r\n", StandardCharsets.UTF_16);

        IOException e = assertThrows(EnvironmentFile.RejectedException.class, () -> EnvironmentFile.read(file));
        assertTrue(String.valueOf(e.getMessage()).contains("UTF-16"), e.getMessage());
    }

    private Map<String, String> read(String text) throws IOException {
        return EnvironmentFile.read(Files.writeString(directory.resolve("etcd.env"), text));
    }

    private void assertValue(String expected, String text, String description) throws IOException {
        assertEquals(Map.of("A", expected), read(text), description);
    }
}
