package io.etcdagent.daemon.fault;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.testkit.TestAgent;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.TestInstance;

/**
 * Injects faults between the phases of a restart, with real agents and members. In every case, at most one member is
 * stopped at a time, no member stays down, no acknowledged write is lost, and the restart lock and the disruption
 * record are cleaned up.
 *
 * <p>The system property {@code faults} selects {@code some} cases, {@code all}, or one by name. {@code faults.seed} is
 * an arbitrary string, such as a commit hash, that determines the random part of {@code some}. The report is written to
 * {@code target/fault-matrix.txt}.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@Tag("extra")
final class FaultMatrixIT {

    private static final int MAX_LOG_LINES = 60;
    private static final Path REPORT_FILE = Path.of("target", "fault-matrix.txt");

    private final String selection = System.getProperty("faults", "some");
    private final String seed = System.getProperty("faults.seed", "");
    private final List<String> outcomes = new ArrayList<>();
    private Optional<FaultCluster> cluster = Optional.empty();

    @TestFactory
    Stream<DynamicTest> restart_withInjectedFault_keepsClusterSafe() {
        return FaultCase.select(selection, seed).stream()
                .map(faultCase -> DynamicTest.dynamicTest(faultCase.name(), () -> runCase(faultCase)));
    }

    private void runCase(FaultCase faultCase) {
        FaultCluster currentCluster = cluster.orElseGet(FaultCluster::new);
        cluster = Optional.of(currentCluster);
        long startNanos = System.nanoTime();
        boolean passed = false;
        try {
            assertEquals(List.of(), FaultScenario.findViolations(faultCase, currentCluster));
            passed = true;
        } catch (AssertionError | RuntimeException e) {
            throw new AssertionError(
                    "-Dfaults=" + faultCase.name() + ": " + e.getMessage() + "\n" + logs(currentCluster), e);
        } finally {
            Duration elapsed = Duration.ofNanos(System.nanoTime() - startNanos);
            outcomes.add((passed ? "passed  " : "FAILED  ") + elapsed.toSeconds() + " s  " + faultCase.name());
            if (!passed) {
                cluster = Optional.empty();
                currentCluster.close();
            }
        }
    }

    private static String logs(FaultCluster cluster) {
        return cluster.all().stream().map(FaultMatrixIT::tail).collect(Collectors.joining("\n"));
    }

    private static String tail(TestAgent agent) {
        List<String> lines = agent.log().lines().toList();
        return agent.name() + " log tail:\n"
                + String.join("\n", lines.subList(Math.max(0, lines.size() - MAX_LOG_LINES), lines.size()));
    }

    @AfterAll
    void writeReport() throws IOException {
        cluster.ifPresent(FaultCluster::close);
        String text = "fault matrix (" + selection + ", seed '" + seed + "'):\n" + String.join("\n", outcomes) + "\n";
        System.out.println(text);
        Files.writeString(REPORT_FILE, text);
    }
}
