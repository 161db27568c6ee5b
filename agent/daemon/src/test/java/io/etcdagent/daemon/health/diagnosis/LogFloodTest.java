package io.etcdagent.daemon.health.diagnosis;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.daemon.etcd.settings.EtcdOutput;
import io.etcdagent.protocol.DiagnosisReport;
import io.etcdagent.systemd.Journalctl;
import io.etcdagent.systemd.LineTail;
import io.etcdagent.testkit.Commands;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.lang.ref.Reference;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Random;
import java.util.concurrent.FutureTask;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Diagnoses random floods in a JVM with the heap of the native binary. {@code -Dflood.seed} selects other floods. */
@Tag("long")
final class LogFloodTest {

    /** Small enough to be read entirely. */
    private static final int FLOOD_BYTES = 3 << 20;

    private static final int MAX_LINES = 2000;
    private static final String FATAL_LINE = "panic: the real cause";

    /** Stands for the rest of the agent. */
    private static final int RESERVED_BYTES = 12 << 20;

    private static final List<String> HEADERS =
            List.of("", "{", "panic: ", "{\"level\":\"fatal\",\"msg\":\"", "2026-01-01T00:00:00Z\twarn\t", "C | ");
    private static final List<String> FRAGMENTS = List.of(
            "a",
            "\0",
            "\"",
            "\\\"",
            "\"a\":\"\",",
            "{",
            "(",
            " ",
            "tls: ",
            "open a.pem ",
            "a.go:1 ",
            "certificate is valid for ",
            "recognized environment variable ",
            "€\t\"b\" and more text");

    @ParameterizedTest
    @ValueSource(ints = {1, 700, 50_000, FLOOD_BYTES})
    void diagnose_afterFlood_quotesFatalLine(int lineLength, @TempDir Path directory) throws IOException {
        Matcher heap = Pattern.compile("\"MaxHeapSize\".*\\? (\\d+) :")
                .matcher(Files.readString(Path.of("../../packaging/packages/native/Program.java")));
        assertTrue(heap.find());

        Commands.runJava(
                heap.group(1) + "m",
                LogFloodTest.class,
                directory.toString(),
                Integer.toString(lineLength),
                System.getProperty("flood.seed", "1"));
    }

    public static void main(String[] arguments) throws Exception {
        byte[][] reserved = new byte[RESERVED_BYTES >> 10][1 << 10];
        try {
            diagnoseFloods(arguments);
        } finally {
            Reference.reachabilityFence(reserved);
        }
    }

    private static void diagnoseFloods(String[] arguments) throws Exception {
        Path log = Path.of(arguments[0], "etcd.log");
        Path program = Commands.writeScript(log.resolveSibling("journalctl"), "exec cat " + log);
        Journalctl journal = new Journalctl(program.toString(), Duration.ofMinutes(1));
        Random random = new Random(Long.parseLong(arguments[2]));
        for (String terminator : List.of("\n", "\r", "€\t\"b\"\n", "}\r\n")) {
            writeFlood(log, Integer.parseInt(arguments[1]), terminator, random);
            // A request and an operation can diagnose at the same time.
            FutureTask<List<String>> fromFile = new FutureTask<>(() -> diagnose(LineTail.readFile(log, MAX_LINES)));
            new Thread(fromFile).start();
            assertEquals(diagnose(journal.tailInvocation("1", MAX_LINES)), fromFile.get());
        }
        diagnose(List.of("{" + "\"a\":\"\",".repeat(15_000), FATAL_LINE));
    }

    private static void writeFlood(Path log, int lineLength, String terminator, Random random) throws IOException {
        try (OutputStream out = new BufferedOutputStream(Files.newOutputStream(log))) {
            for (int size = 0; size < FLOOD_BYTES; size += lineLength + terminator.getBytes(UTF_8).length) {
                byte[] header = HEADERS.get(random.nextInt(HEADERS.size())).getBytes(UTF_8);
                byte[] fragment =
                        FRAGMENTS.get(random.nextInt(FRAGMENTS.size())).getBytes(UTF_8);
                if (random.nextInt(10) == 0) {
                    random.nextBytes(fragment);
                    fragment[0] = (byte) 0xff;
                }
                for (int i = 0; i < lineLength; i++) {
                    out.write(i < header.length ? header[i] : fragment[(i - header.length) % fragment.length]);
                }
                out.write(terminator.getBytes(UTF_8));
            }
            out.write((FATAL_LINE + "\n\ngoroutine 1 [running]:\n").getBytes(UTF_8));
        }
    }

    /** Checks the diagnosis of a log, and returns the lines that it shows. */
    private static List<String> diagnose(List<String> lines) {
        EtcdOutput.findExitReason(lines);
        lines.forEach(EtcdOutput::isReadyMessage);
        DiagnosisReport report = EvidenceFixture.diagnose(EvidenceFixture.crashLooping(3, 2)
                .withLog(lines.toArray(String[]::new))
                .evidence());
        assertTrue(report.reasons().toString().contains(FATAL_LINE), report::toString);
        return report.logTail();
    }
}
