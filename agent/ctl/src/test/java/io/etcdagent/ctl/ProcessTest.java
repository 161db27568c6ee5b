package io.etcdagent.ctl;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.InspectHeader;
import io.etcdagent.protocol.InspectLine.InspectTrailer;
import io.etcdagent.protocol.InspectLine.KeyView;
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

/** Behaviour that only a process of its own shows: environment, exit status, signals, no terminal. */
@Timeout(600)
class ProcessTest extends CtlFixture {

    private static final InspectLine HEAD = InspectLine.of(new InspectHeader("c1", "a1", 7, false));
    private static final InspectLine KEY = InspectLine.of(new KeyView("L2E=", 1, 2, 3, null, 4L, null));

    private final List<Process> processes = new ArrayList<>();

    @AfterEach
    void end() throws InterruptedException {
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

    private static void assertEnds(int status, String said, Process process) throws Exception {
        assertEquals(said, new String(process.getErrorStream().readAllBytes(), StandardCharsets.UTF_8));
        assertTrue(process.waitFor(60, TimeUnit.SECONDS));
        assertEquals(status, process.exitValue());
    }

    @Test
    void anInterruptedStopContinuesAndSaysHowToCancelIt() throws Exception {
        FakeAgent agent = agent(
                FakeAgent.json(202, Samples.operation(OperationKind.STOP, OperationState.RUNNING, Phase.QUEUE, "")),
                (request, connection) -> {
                    FakeAgent.sendStreamHeaders(connection);
                    connection.sendChunk(Messages.toJson(Samples.event(
                                    1, OperationKind.STOP, OperationState.RUNNING, Phase.STOP, "stopping etcd"))
                            + "\n");
                    connection.awaitClose();
                });
        Process process = start(Redirect.PIPE, "stop");
        try (BufferedReader out = process.inputReader(StandardCharsets.UTF_8)) {
            String line = out.readLine();
            while (line != null && !line.contains("stopping etcd")) {
                line = out.readLine();
            }
            assertNotNull(line, "the event was not shown");
            terminate(process);
            assertEnds(
                    143,
                    "\nThe operation continues without this command; to check: etcd-agentctl status; to cancel:"
                            + " etcd-agentctl cancel op-7\n",
                    process);
        }
        assertEquals(
                List.of("POST", "GET"),
                agent.requests().stream().map(FakeAgent.RecordedRequest::method).toList());
    }

    /**
     * Ends the process as Ctrl-C would. SIGINT itself is ignored by background processes of a shell without a terminal.
     */
    private static void terminate(Process process) throws IOException, InterruptedException {
        assertEquals(
                0,
                new ProcessBuilder("kill", "-TERM", Long.toString(process.pid()))
                        .start()
                        .waitFor());
    }

    /** {@code head} does this, and it must not look like a failure of the command. */
    @Test
    void aReaderWhoStopsReadingEndsAListWithoutAnError() throws Exception {
        agent((request, connection) -> {
            FakeAgent.sendStreamHeaders(connection);
            connection.sendChunk(Messages.toJson(HEAD) + "\n");
            // The answer never ends, so only the reader can end the command.
            while (true) {
                connection.sendChunk((Messages.toJson(KEY) + "\n").repeat(1_000));
            }
        });
        Process process = start(Redirect.PIPE, "keys");
        try (BufferedReader out = process.inputReader(StandardCharsets.UTF_8)) {
            assertTrue(String.valueOf(out.readLine()).contains("MODIFIED"));
            assertTrue(String.valueOf(out.readLine()).endsWith("/a"));
        }
        assertEnds(0, "", process);
    }

    /** If a full disk takes only a part of the output, that part must not look complete. */
    @Test
    void whatCannotBePrintedIsAFailure() throws Exception {
        agent(FakeAgent.lines(HEAD, KEY, InspectLine.of(new InspectTrailer(1))));
        assertEnds(
                1,
                "etcd-agentctl: the output is incomplete: No space left on device\n",
                start(Redirect.to(new File("/dev/full")), "keys"));
    }
}
