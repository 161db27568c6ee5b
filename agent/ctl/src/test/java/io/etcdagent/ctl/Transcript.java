package io.etcdagent.ctl;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertIterableEquals;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.UnaryOperator;

/**
 * A terminal session that is compared with a golden file in {@code src/test/resources/golden}.
 *
 * <p>In the file, {@code #} starts a comment, {@code $} a command, and {@code !} a line of standard error. The last
 * line of each command shows its exit status and, if the agent responded with a problem, the problem type.
 *
 * <p>After an intended change, run the tests with {@code -Dgolden.write} to regenerate the files, and review the diff.
 */
final class Transcript {

    static final Path DIRECTORY = Path.of("src/test/resources/golden");

    private static final boolean REGENERATE = System.getProperty("golden.write") != null;

    private final Path file;
    private final List<String> lines = new ArrayList<>();

    Transcript(String name) {
        this.file = DIRECTORY.resolve(name + ".txt");
    }

    void comment(String text) {
        lines.add("# " + text);
    }

    void add(CtlRun run) {
        add("", run);
    }

    /** Waits for the command to exit, and appends it with its output. */
    void add(String host, CtlRun run) {
        int exitCode = run.awaitExit();
        add(
                host + "$ etcd-agentctl " + run.commandLine(),
                run.output(),
                "exit " + exitCode
                        + run.problemType().map(type -> " (" + type + ")").orElse(""));
    }

    void add(String command, List<String> output, String status) {
        lines.add(command.stripTrailing());
        for (String line : output) {
            assertFalse(line.contains("\u001b"), () -> "unescaped control sequence in: " + line);
            lines.add(line.stripTrailing());
        }
        lines.add(status);
        lines.add("");
    }

    /**
     * Compares the session with the golden file after {@code normalizer} has replaced values that vary between runs.
     */
    void verify(UnaryOperator<String> normalizer) throws IOException {
        String actual = normalizer.apply(String.join("\n", lines));
        if (REGENERATE) {
            Files.createDirectories(DIRECTORY);
            Files.writeString(file, actual, UTF_8);
        }
        String expected = Files.readString(file, UTF_8);
        if (!expected.equals(actual)) {
            Path copy = Files.createDirectories(Path.of("target/golden")).resolve(file.getFileName());
            Files.writeString(copy, actual, UTF_8);
            // By lines, so that the message starts with the difference: a report shows only the top of a failure.
            assertIterableEquals(
                    List.of(expected.split("\n", -1)),
                    List.of(actual.split("\n", -1)),
                    "the output has changed: diff " + file + " " + copy);
        }
    }
}
