package io.etcdagent.ctl;

import static io.etcdagent.ctl.ResponseFixtures.problem;
import static io.etcdagent.protocol.client.FakeAgent.lines;
import static io.etcdagent.protocol.client.FakeAgent.truncatedLines;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.datadir.testing.StoreWriter;
import io.etcdagent.protocol.BackupsView;
import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.DatabaseUsage;
import io.etcdagent.protocol.InspectLine.InspectHeader;
import io.etcdagent.protocol.InspectLine.InspectTrailer;
import io.etcdagent.protocol.InspectLine.KeyView;
import io.etcdagent.protocol.InspectLine.LeaseView;
import io.etcdagent.protocol.InspectLine.PrefixSizeView;
import io.etcdagent.protocol.InspectLine.WritesView;
import io.etcdagent.protocol.KeyResponse;
import io.etcdagent.protocol.NextStep;
import io.etcdagent.protocol.Reason;
import io.etcdagent.protocol.Routes;
import io.etcdagent.protocol.client.FakeAgent;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Objects;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class DataCommandsTest extends CtlFixture {

    private static final InspectLine HEADER = InspectLine.of(new InspectHeader("cdf8", "1f", 41, false));
    private static final InspectLine TRAILER = InspectLine.of(new InspectTrailer(1));

    /** The key {@code /a} with the value {@code x}. */
    private static final KeyView KEY = new KeyView("L2E=", 5, 42, 3, null, 1L, "eA==");

    private static InspectLine problemLine(String type) {
        return InspectLine.of(problem(503, type, "Detail of " + type));
    }

    @Test
    void get_rawOnTerminal_printsOnlyText() throws IOException {
        startAgent(keyResponse("{\"a\": \"\\\"ä\"}\n\tb"), keyResponse("\u001b[2J"), keyResponse("a\u202eb"));
        tty = true;

        assertEquals("{\"a\": \"\\\"ä\"}\n\tb\n", ctl("get", "a", "--raw").out());
        for (int i = 0; i < 2; i++) {
            CtlResult result = ctl("get", "a", "--raw");
            assertEquals(1, assertErrContains("The value is not printable", result));
            assertEquals("", result.out());
        }
    }

    @Test
    void get_longTextWithControlCharacters_escapesOnlyThose() throws IOException {
        startAgent(keyResponse("a \\ b\r\n".repeat(200)));

        assertOutContains("a \\ b\\r\n".repeat(200) + "  (control characters are escaped)\n", ctl("get", "a"));
    }

    @Test
    void get_missingKeyAsJson_isNotFound() throws IOException {
        Path file = Files.write(
                directory.resolve("db"), new StoreWriter().put("/a", "x").write());

        assertEquals(
                1, assertOutContains("\"status\": 404", ctl("get", "/b", "--file", file.toString(), "-o", "json")));
    }

    @Test
    void get_fileIsNameOfBackup_readsItFromAgentsDirectory() throws IOException {
        String name = "etcd-20270104T020000Z-r2.db";
        Files.write(directory.resolve(name), new StoreWriter().put("/a", "old").write());
        assertEquals(2, assertErrContains(name + " does not exist", ctl("get", "/a", "--file", name)));

        startAgent(FakeAgent.json(
                new BackupsView(directory.toString(), null, null, List.of(), null, null, null, null, 0)));

        assertEquals("old", ctl("get", "/a", "--raw", "--file", name).out());
    }

    @ParameterizedTest
    @CsvSource({
        "V2_API_OFF, keys /service/, true",
        "V2_API_OFF, get /service/leader, true",
        "V2_API_OFF, get /service/ --prefix, true",
        "V2_API_OFF, prefixes /service/, true",
        "V2_API_OFF, prefixes, true",
        "V2_API_OFF, keys, true",
        "V2_API_OFF, keys /a, false",
        "V2_DATA, keys /service/, true",
        "JSON_GATEWAY, keys /service/, false"
    })
    void search_withWarning_mentionsV2Keys(DiagnosisId warning, String command, boolean mentions) throws IOException {
        startAgent((request, connection) -> {
            String target = request.target();
            boolean found = !command.contains("/service/");
            List<InspectLine> response = new ArrayList<>(List.of(HEADER));
            if (target.startsWith(Routes.PREFIXES)) {
                response.add(InspectLine.of(new DatabaseUsage(999, null, 100L, 10L, null, null, List.of())));
                if (found) {
                    response.add(InspectLine.of(new PrefixSizeView("L2Ev", true, 1, 100, 10L, 1L)));
                }
            } else if (found) {
                response.add(InspectLine.of(KEY));
            }
            response.add(TRAILER);
            FakeAgent.Script script = lines(response.toArray(Record[]::new));
            if (target.startsWith(Routes.HEALTH)) {
                script = FakeAgent.json(
                        ResponseFixtures.healthyReport().withReasons(List.of(Reason.of(warning, "A warning."))));
            } else if (target.startsWith(Routes.KEYS + "/")) {
                script = FakeAgent.json(new KeyResponse(Objects.requireNonNull(HEADER.header()), null));
            }
            script.respond(request, connection);
        });

        CtlResult result = ctl(command.split(" ", -1));

        assertEquals(mentions, result.err().contains("This covers the v3 API only."), result.err());
    }

    private static FakeAgent.Script keyResponse(String value) {
        byte[] bytes = value.getBytes(StandardCharsets.UTF_8);
        KeyView key = new KeyView(
                "YQ==", 2, 2, 1, null, (long) bytes.length, Base64.getEncoder().encodeToString(bytes));
        return FakeAgent.json(new KeyResponse(Objects.requireNonNull(HEADER.header()), key));
    }

    /** Standard output is not checked, because how much is printed before the failure depends on timing. */
    @Test
    void keys_incompleteResponse_fails() throws IOException {
        InspectLine key = InspectLine.of(KEY);
        startAgent(
                truncatedLines(HEADER, key),
                lines(HEADER, key, problemLine("compacted")),
                lines(HEADER, key, problemLine("unavailable")),
                lines(HEADER, key, problemLine("busy")),
                lines(HEADER, key, problemLine("denied-by-etcd")));

        assertEquals(6, assertErrContains("Incomplete response from the agent", ctl("keys")));
        assertEquals(1, assertErrContains("Detail of compacted", ctl("keys")));
        assertEquals(4, assertErrContains("Detail of unavailable", ctl("keys")));
        assertEquals(1, assertErrContains("Detail of busy", ctl("keys")));
        assertEquals(3, assertErrContains("Detail of denied-by-etcd", ctl("keys")));
    }

    @Test
    void prefixes_incompleteResponse_printsNoTable() throws IOException {
        startAgent(truncatedLines(HEADER, InspectLine.of(new PrefixSizeView("", false, 12, 3000, 40L, 1L))));

        CtlResult result = ctl("prefixes");

        assertEquals(6, result.exitCode());
        assertEquals("", result.out());
    }

    @Test
    void prefixes_readThroughApi_saysWhatIsMissing() throws IOException {
        startAgent(lines(
                HEADER,
                InspectLine.of(
                        new DatabaseUsage(58 << 20, 64L << 20, 3L << 20, null, null, "db does not exist", List.of())),
                InspectLine.of(new PrefixSizeView("L2Ev", true, 10, 3 << 20, null, null)),
                TRAILER));

        CtlResult result = ctl("prefixes");

        assertEquals("""
                58.0 MiB of a 64.0 MiB quota: 3.0 live, 55.0 other revisions, free or overhead

                      LIVE  OLD REVISIONS     KEYS   WRITES  PREFIX
                   3.0 MiB              ?       10        ?  /a/ (other keys)
                """, result.out());
        assertEquals(0, assertErrContains("Old revisions were not measured: db does not exist.\n", result));
    }

    @Test
    void prefixes_longSteps_mergesRowsToFitTheScreen() throws IOException {
        List<NextStep> steps = IntStream.range(0, 12)
                .mapToObj(i -> NextStep.manual("Step " + i))
                .toList();
        List<InspectLine> response = new ArrayList<>(
                List.of(HEADER, InspectLine.of(new DatabaseUsage(999, null, 100L, 10L, null, null, steps))));
        for (int i = 0; i < 10; i++) {
            response.add(InspectLine.of(new PrefixSizeView("L2E" + i, false, 1, 10, 1L, 1L)));
        }
        response.add(TRAILER);
        startAgent(lines(response.toArray(Record[]::new)));

        CtlResult result = ctl("prefixes");

        assertEquals(22, result.out().lines().count(), result.out());
        assertOutContains("      50 B            5 B        5        5  (other keys)\nNext:", result);
    }

    @Test
    void prefixes_busyRows_comeFirstUnlessSpaceIsShort() throws IOException {
        WritesView writes = new WritesView(1205, 34, 300L);
        Function<List<NextStep>, FakeAgent.Script> response = steps -> lines(
                HEADER,
                InspectLine.of(new DatabaseUsage(9000, 10_000L, 8000L, 900L, writes, null, steps)),
                InspectLine.of(new PrefixSizeView("L2Ev", false, 80, 7990, 0L, 5L)),
                InspectLine.of(new PrefixSizeView("L2Iv", false, 1, 10, 500L, 400L)),
                InspectLine.of(new PrefixSizeView("L2Mv", false, 0, 0, 400L, 800L)),
                TRAILER);
        startAgent((request, connection) -> response.apply(
                        request.target().contains("depth") ? List.of(NextStep.manual("Compact")) : List.of())
                .respond(request, connection));

        assertOutContains("""
                1205 writes since the last compaction, in about 5 min

                      LIVE  OLD REVISIONS     KEYS   WRITES  PREFIX
                         -          400 B        0      800  /c/
                      10 B          500 B        1      400  /b/
                   7.8 KiB              -       80        5  /a/
                """, ctl("prefixes"));
        assertOutContains("PREFIX\n   7.8 KiB", ctl("prefixes", "--depth", "1"));
    }

    /** Without the totals, the rows would mislead. */
    @Test
    void prefixes_responseWithoutUsage_isReported() throws IOException {
        startAgent(lines(HEADER, InspectLine.of(new PrefixSizeView("", false, 12, 3000, null, null)), TRAILER));

        assertEquals(1, assertErrContains("The agent is too old", ctl("prefixes")));
    }

    @Test
    void leases_detailsUnavailable_printsError() throws IOException {
        startAgent(lines(HEADER, InspectLine.of(new LeaseView("1", null, null, null, "no leader")), TRAILER));

        CtlResult result = ctl("leases");

        assertOutContains("?          ?  (no leader)\n", result);
        assertEquals(0, assertOutContains(", 1 unknown).\n", result));
    }
}
