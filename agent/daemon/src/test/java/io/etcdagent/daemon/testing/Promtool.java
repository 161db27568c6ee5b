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

/** Prometheus' own tool, from Debian's package of Prometheus. */
public final class Promtool {

    private Promtool() {}

    /**
     * Returns promtool's complaints about a page; empty if there are none. If promtool rejects the page, throws an
     * exception with its output. If promtool is missing, the test is skipped, and in CI it fails.
     */
    public static String checkMetrics(String page) {
        boolean installed = Stream.of(System.getenv("PATH").split(":", -1))
                .anyMatch(directory -> Files.isExecutable(Path.of(directory, "promtool")));
        assumeTrue(installed || "true".equals(System.getenv("CI")), "there is no promtool; apt-get install prometheus");
        try {
            Path file = Files.createTempFile("page", ".txt");
            try {
                Files.writeString(file, page, StandardCharsets.UTF_8);
                return Commands.run(List.of("sh", "-c", "promtool check metrics < \"$1\"", "sh", file.toString()));
            } finally {
                Files.delete(file);
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
