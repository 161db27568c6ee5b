package io.etcdagent.daemon.testing;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.etcdagent.testkit.Commands;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;

/** Runs {@code promtool}, from Debian's {@code prometheus} package. */
public final class Promtool {

    private Promtool() {}

    /**
     * Returns the output of {@code promtool check metrics}, which is empty for valid metrics, and throws if they are
     * rejected. If promtool is not installed, the test is skipped locally and fails in CI.
     */
    public static String checkMetrics(String metrics) {
        boolean installed = Stream.of(System.getenv("PATH").split(":", -1))
                .anyMatch(directory -> Files.isExecutable(Path.of(directory, "promtool")));
        assumeTrue(
                installed || "true".equals(System.getenv("CI")), "promtool not found, run: apt-get install prometheus");
        try {
            Path file = Files.createTempFile("metrics", ".txt");
            try {
                Files.writeString(file, metrics, StandardCharsets.UTF_8);
                return Commands.run(List.of("sh", "-c", "promtool check metrics < \"$1\"", "sh", file.toString()));
            } finally {
                Files.delete(file);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
