package io.etcdagent.daemon.etcd.settings;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.host.systemd.TestUnit;
import io.etcdagent.systemd.UnitName;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The forms of a unit that are easily misread. The host suite {@code units} compares such forms with a real systemd. */
class UnitReadingTest {

    @TempDir
    private Path directory;

    private final TestUnit unit = new TestUnit();

    private NextStart read(String... lines) throws Exception {
        unit.define(String.join("\n", lines).replace("DIR/", directory + "/"));
        return new EtcdDiscovery(unit, directory.resolve("proc"), Map.of())
                .readNextStart(new Deployment(Optional.of(new UnitName("etcd.service")), List.of(), directory));
    }

    private void write(String name, String text) throws IOException {
        Files.createDirectories(directory.resolve(name).getParent());
        Files.writeString(directory.resolve(name), text);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '`', textBlock = """
            /usr/bin/etcd --listen-client-urls 'http://a:1, http://b:1' --data-dir /d | | /d
            /usr/bin/etcd --wal-dir '' --data-dir '/a b'                   | | /a b
            /usr/bin/etcd --name $UNSET --pre-vote --data-dir=/d           | | /d
            @/usr/bin/etcd member --data-dir=/d                            | | /d
            :/usr/bin/etcd --data-dir=/${A}$$                              | Environment=A=a | /${A}$$
            /usr/bin/etcd --data-dir=/${A:-b}/${A}${1}$$A                  | Environment=A=a | /${A:-b}/a$A
            /usr/bin/etcd $A                                               | Environment='A=--data-dir /a\\ b"\\c d"' | /a bc d
            /usr/bin/etcd --data-dir ${STATE_DIRECTORY}                    | StateDirectory=etcd | /var/lib/etcd
            /usr/bin/etcd --data-dir ${RUNTIME_DIRECTORY}/x                | RuntimeDirectory=etcd | /run/etcd/x
            /usr/bin/etcd --data-dir ${CREDENTIALS_DIRECTORY}              | LoadCredential=key | /run/credentials/etcd.service
            /usr/bin/etcd --data-dir ${HOME}/${USER}                       | User=etcd | /home/etcd/etcd
            /usr/bin/etcd --data-dir data                                  | WorkingDirectory=~ | /home/root/data
            /usr/bin/etcd --data-dir data                                  | WorkingDirectory=!/no/such/directory | /data
            /bin/sh -c 'exec /usr/bin/etcd $A --data-dir="$B"'             | Environment='A=--name n' 'B=/a b' | /a b
            /usr/bin/env B=/d /bin/sh -ec 'A=1 nice etcd $OPTS --data-dir $B' | Environment=B=/other | /d
            """)
    void readNextStart_knownForm_hasDataDirectory(String command, @Nullable String line, String expected)
            throws Exception {
        NextStart start = read("ExecStart=" + command, Objects.requireNonNullElse(line, ""));

        assertTrue(start.isComplete(), start::toString);
        assertEquals(Path.of(expected), start.settings().dataDirectory().value());
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '`', textBlock = """
            /usr/bin/etcd --data-dir=/${INVOCATION_ID}        |
            /usr/bin/etcd --data-dir=/${PASSED}               | PassEnvironment=PASSED
            /usr/bin/etcd                                     | PassEnvironment=ETCD_DATA_DIR
            /usr/bin/env - /usr/bin/etcd                      | Environment=ETCD_DATA_DIR=/d
            /bin/sh -c '/usr/bin/etcd --data-dir=/$HOSTNAME'  |
            /bin/sh -c '/usr/bin/etcd $A'                     | Environment=A=--data-dir=/*
            /bin/sh -c 'cd /d; /usr/bin/etcd'                 |
            /bin/sh -c 'ETCD_DATA_DIR=/d /usr/bin/etcd'       |
            /bin/sh -c /usr/bin/etcd --data-dir=/ignored      |
            """)
    void readNextStart_formThatOnlyTheStartDecides_isUncertain(String command, @Nullable String line) throws Exception {
        NextStart start = read("ExecStart=" + command, Objects.requireNonNullElse(line, ""));

        assertFalse(start.isComplete());
        assertEquals(List.of(), start.errors());
        assertFalse(start.settings().isCertain());
    }

    @Test
    void readNextStart_variablesOfManager_applyUnlessOverriddenOrUnset() throws Exception {
        unit.setManagerEnvironment("ETCD_NAME=all", "ETCD_DATA_DIR=/all", "ETCD_WAL_DIR=/all", "BASE=/base");

        NextStart start = read(
                "ExecStart=/usr/bin/etcd --cert-file=${BASE}/a",
                "Environment=ETCD_DATA_DIR=/own",
                "UnsetEnvironment=ETCD_WAL_DIR");

        assertEquals("all", start.settings().name().value());
        assertEquals(Path.of("/own/member/wal"), start.settings().walDirectory().value());
        assertEquals(
                Optional.of(Path.of("/base/a")),
                start.settings().path("cert-file").map(SourcedValue::value));
        assertEquals(
                Set.of("ETCD_NAME", "ETCD_DATA_DIR"),
                start.command().environment().keySet());
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            env/*          | b.env
            env/*.env      | b.env
            env/.*         | .z.env
            env/?z.env     | default
            e*/a.env       | a.env
            env/[!b].env   | a.env
            env/[a-a].env  | a.env
            env/[b-a].env  | default
            env/{a,b}*     | default
            env/a\\.env  | a.env
            """)
    void readNextStart_pattern_matchesLikeGlob(String pattern, String lastMatch) throws Exception {
        for (String name : List.of("a.env", "b.env", ".z.env")) {
            write("env/" + name, "ETCD_NAME=" + name + "\n" + (name.startsWith(".") ? "ETCD_WAL_DIR=/hidden" : ""));
        }

        NextStart start = read("ExecStart=/usr/bin/etcd", "EnvironmentFile=-DIR/" + pattern);

        assertEquals(lastMatch, start.settings().name().value());
        assertEquals(lastMatch.startsWith("."), start.settings().isSet("wal-dir"));
    }

    @Test
    void readNextStart_requiredFileThatSystemdCannotLoad_isError() throws Exception {
        Files.writeString(directory.resolve("env"), "OWNER=Jürgen\n", StandardCharsets.ISO_8859_1);

        assertEquals(
                1,
                read("ExecStart=/usr/bin/etcd", "EnvironmentFile=DIR/env")
                        .errors()
                        .size());
        assertEquals(
                1,
                read("ExecStart=/usr/bin/etcd", "EnvironmentFile=DIR/*.none")
                        .errors()
                        .size());
        assertEquals(
                List.of(),
                read("ExecStart=/usr/bin/etcd", "EnvironmentFile=-DIR/env").errors());
    }

    @Test
    void readNextStart_processWithAnotherName_isRecognized() throws Exception {
        write("proc/42/cmdline", "member\0--data-dir=/running\0");

        NextStart start = read("ExecStart=@/usr/bin/etcd member", "MainPID=42");

        assertEquals(
                Path.of("/running"),
                start.runningSettings().orElseThrow().dataDirectory().value());
    }
}
