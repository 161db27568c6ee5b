package io.etcdagent.ctl;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.InspectHeader;
import io.etcdagent.protocol.InspectLine.InspectTrailer;
import io.etcdagent.protocol.InspectLine.KeyView;
import io.etcdagent.protocol.OperationEvent;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationState;
import io.etcdagent.protocol.Phase;
import io.etcdagent.protocol.client.FakeAgent;
import io.etcdagent.protocol.json.Messages;
import java.io.BufferedReader;
import java.io.File;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests behavior that requires a separate process: the environment, the exit status, signals and pipes. */
@Timeout(600)
class ProcessTest extends CtlFixture {

    private static final InspectLine HEADER = InspectLine.of(new InspectHeader("c1", "a1", 7, false));
    private static final InspectLine KEY = InspectLine.of(new KeyView("L2E=", 1, 2, 3, null, 4L, null));

    private final List<Process> processes = new ArrayList<>();

    @AfterEach
    void killProcesses() throws InterruptedException {
        for (Process process : processes) {
            process.destroyForcibly().waitFor();
        }
    }

    private Process start(Redirect output, String command) throws IOException {
        ProcessBuilder builder = new ProcessBuilder(
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        "-XX:TieredStopAtLevel=1",
                        "-cp",
                        System.getProperty("java.class.path"),
                        Main.class.getName(),
                        command)
                .redirectOutput(output);
        builder.environment().put("ETCD_AGENT_SOCKET", socket().toString());
        Process process = builder.start();
        processes.add(process);
        return process;
    }

    private static void assertExits(int status, String expectedStderr, Process process) throws Exception {
        assertEquals(expectedStderr, new String(process.getErrorStream().readAllBytes(), StandardCharsets.UTF_8));
        assertTrue(process.waitFor(60, TimeUnit.SECONDS));
        assertEquals(status, process.exitValue());
    }

    @ParameterizedTest
    @CsvSource({"QUEUE, true", "STOP, false"})
    void stop_interrupted_continuesAndOffersCancelOnlyBeforeTheStop(Phase phase, boolean cancelable) throws Exception {
        FakeAgent agent = startAgent(
                FakeAgent.json(
                        202, ResponseFixtures.operation(OperationKind.STOP, OperationState.RUNNING, Phase.QUEUE, "")),
                (request, connection) -> {
                    FakeAgent.sendStreamHeaders(connection);
                    connection.sendChunk(Messages.toJson(new OperationEvent(
                                    1,
                                    ResponseFixtures.STARTED_AT,
                                    0,
                                    ResponseFixtures.operation(
                                            OperationKind.STOP, OperationState.RUNNING, phase, "busy with etcd"),
                                    null,
                                    false))
                            + "\n");
                    connection.awaitClose();
                });
        Process process = start(Redirect.PIPE, "stop");
        try (BufferedReader out = process.inputReader(StandardCharsets.UTF_8)) {
            String line = out.readLine();
            while (line != null && !line.contains("with etcd")) {
                line = out.readLine();
            }
            assertNotNull(line, "the event was not shown");
            terminate(process);
            String steps = cancelable
                    ? "\n  To check its progress: etcd-agentctl health\n  To cancel it: etcd-agentctl cancel op-7\n"
                    : " to check its progress: etcd-agentctl health\n";
            assertExits(143, "\nThe operation continues in the background.\nNext:" + steps, process);
        }
        assertEquals(
                List.of("POST", "GET"),
                agent.requests().stream().map(FakeAgent.RecordedRequest::method).toList());
    }

    /** Sends SIGTERM in place of Ctrl-C, because background processes of a non-interactive shell ignore SIGINT. */
    private static void terminate(Process process) throws IOException, InterruptedException {
        assertEquals(
                0,
                new ProcessBuilder("kill", "-TERM", Long.toString(process.pid()))
                        .start()
                        .waitFor());
    }

    /** Simulates piping the output to {@code head}. */
    @Test
    void keys_readerClosesPipe_exitsWithoutError() throws Exception {
        startAgent((request, connection) -> {
            FakeAgent.sendStreamHeaders(connection);
            connection.sendChunk(Messages.toJson(HEADER) + "\n");
            // The response never ends, so the command exits only when the reader closes the pipe.
            while (true) {
                connection.sendChunk((Messages.toJson(KEY) + "\n").repeat(1_000));
            }
        });
        Process process = start(Redirect.PIPE, "keys");
        try (BufferedReader out = process.inputReader(StandardCharsets.UTF_8)) {
            assertTrue(String.valueOf(out.readLine()).contains("SIZE  KEY"));
            assertTrue(String.valueOf(out.readLine()).endsWith("/a"));
        }
        assertExits(0, "", process);
    }

    @Test
    void keys_diskFull_reportsIncompleteOutput() throws Exception {
        startAgent(FakeAgent.lines(HEADER, KEY, InspectLine.of(new InspectTrailer(1))));
        assertExits(
                1,
                "etcd-agentctl: The output is incomplete: No space left on device\n",
                start(Redirect.to(new File("/dev/full")), "keys"));
    }
}
