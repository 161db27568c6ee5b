package io.etcdagent.ctl;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.DiagnosisId;
import io.etcdagent.protocol.GateId;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Generates the lists of gates in the documents from {@link GateId}. Run with {@code -Dgolden.write} to update them. */
class GateListsGoldenTest {

    /** Relative to the module directory, which is the working directory of the tests. */
    private static final Path ROOT = Path.of("../..");

    @Test
    void manPage_listsOverridableGates() throws IOException {
        assertGenerated(
                "packaging/packages/man/etcd-agentctl.1",
                "^[.]Ss GATES THAT CAN BE OVERRIDDEN$.*?^[.]Bl [^\n]*\n(.*?)^[.]El$",
                Stream.of(GateId.values())
                        .filter(gate -> !gate.description().isEmpty())
                        .map(gate -> ".It Cm " + gate.wireName() + "\n"
                                + gate.description().replace(". ", ".\n") + "\n"));
    }

    @Test
    void openApi_listsAllGates() throws IOException {
        assertGenerated(
                "protocol/src/main/openapi/etcd-agent.yaml",
                "^    GateId:$.*?x-extensible-enum:\n(.*?)^$",
                Stream.of(GateId.values()).map(gate -> "        - " + gate.wireName() + "\n"));
    }

    @Test
    void openApi_listsAllDiagnoses() throws IOException {
        assertGenerated(
                "protocol/src/main/openapi/etcd-agent.yaml",
                "^    DiagnosisId:$.*?x-extensible-enum:\n(.*?)^$",
                Stream.of(DiagnosisId.values()).map(id -> "        - " + id.wireName() + "\n"));
    }

    /** Compares the first group of the pattern with the lines. */
    private static void assertGenerated(String name, String pattern, Stream<String> lines) throws IOException {
        Path file = ROOT.resolve(name);
        String text = Files.readString(file);
        Matcher block =
                Pattern.compile(pattern, Pattern.MULTILINE | Pattern.DOTALL).matcher(text);
        assertTrue(block.find(), name + " has no such list");
        String expected = lines.collect(Collectors.joining());
        if (System.getProperty("golden.write") == null) {
            assertEquals(expected, block.group(1), name + " is outdated; run with -Dgolden.write");
        } else {
            Files.writeString(file, text.substring(0, block.start(1)) + expected + text.substring(block.end(1)));
        }
    }
}
