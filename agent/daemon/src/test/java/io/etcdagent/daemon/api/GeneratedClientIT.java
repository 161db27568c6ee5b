package io.etcdagent.daemon.api;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.etcdagent.testkit.AgentsSetup;
import io.etcdagent.testkit.Commands;
import io.etcdagent.testkit.Etcdctl;
import io.etcdagent.testkit.TestAgent;
import io.etcdagent.testkit.TestAgents;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Generates a Python client from the OpenAPI document, and uses it with a real agent. */
@Tag("long")
final class GeneratedClientIT {

    private static final String GENERATOR = "openapi-python-client";

    private static final Duration GENERATOR_TIMEOUT = Duration.ofMinutes(3);

    /** Contains the assertions. */
    private static final String SCRIPT = "src/test/python/use_generated_client.py";

    @Test
    void client_readsKeyPollsOperationAndAcceptsNewEnumValues(@TempDir Path directory) throws IOException {
        Path generator = findGenerator();
        Path document = Files.writeString(directory.resolve("openapi.yaml"), AgentRoutes.openApi());
        // The default hooks only format the generated code.
        Path config = Files.writeString(directory.resolve("config.yaml"), "post_hooks: []\n");
        Commands.run(
                List.of(
                        generator.toString(),
                        "generate",
                        "--meta=none",
                        "--path=" + document,
                        "--config=" + config,
                        "--output-path=" + directory.resolve("agent_client")),
                GENERATOR_TIMEOUT);

        try (TestAgents agents = TestAgents.start(AgentsSetup.of(1))) {
            TestAgent agent = agents.get(0);
            new Etcdctl(agent.endpoint()).run("put", "/app/config", "blue");
            // The generator's virtual environment also has the libraries that the client needs.
            Commands.run(List.of(
                    generator.resolveSibling("python3").toString(),
                    SCRIPT,
                    directory.toString(),
                    agent.socket().toString()));
        }
    }

    /** Finds the generator in the PATH. If it is not installed, the test is skipped locally and fails in CI. */
    private static Path findGenerator() throws IOException {
        Optional<Path> generator = Stream.of(System.getenv("PATH").split(":", -1))
                .map(directory -> Path.of(directory, GENERATOR))
                .filter(Files::isExecutable)
                .findFirst();
        String message = GENERATOR + " is not installed: pipx install " + GENERATOR;
        assumeTrue(generator.isPresent() || "true".equals(System.getenv("CI")), message);
        return generator.orElseThrow(() -> new AssertionError(message)).toRealPath();
    }
}
