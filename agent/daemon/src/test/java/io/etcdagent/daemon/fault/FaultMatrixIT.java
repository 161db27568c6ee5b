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
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.TestInstance;

/**
 * Faults between the phases of a restart, with real agents and a real etcd. Whatever happens to the agent, two members
 * are never down on purpose at once, no member stays down, no acknowledged write is lost, and in the end there is no
 * lock and no record.
 *
 * <p>The system property {@code faults} selects {@code some} cases, {@code all}, or one by its name. The property
 * {@code faults.seed} chooses the part of {@code some} that varies. It may be any text, such as the name of a commit.
 * The results are in {@code target/fault-matrix.txt}.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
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
            assertEquals(List.of(), FaultScenario.run(faultCase, currentCluster));
            passed = true;
        } catch (AssertionError | RuntimeException e) {
            throw new AssertionError(
                    "-Dfaults=" + faultCase.name() + ": " + e.getMessage() + "\n" + logs(currentCluster), e);
        } finally {
            Duration elapsed = Duration.ofNanos(System.nanoTime() - startNanos);
            outcomes.add((passed ? "held    " : "FAILED  ") + elapsed.toSeconds() + " s  " + faultCase.name());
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
        return agent.name() + " logged last:\n"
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
