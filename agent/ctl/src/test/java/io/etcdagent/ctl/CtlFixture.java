package io.etcdagent.ctl;

import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.ctl.terminal.Terminal;
import io.etcdagent.protocol.client.FakeAgent;
import io.etcdagent.protocol.client.FakeAgent.Script;
import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.io.StringReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.io.TempDir;

/** Runs commands as an operator does, against a real socket. */
abstract class CtlFixture {

    record Result(int code, String out, String err) {}

    @TempDir
    Path directory;

    private final List<FakeAgent> agents = new ArrayList<>();
    boolean asks;
    boolean shows;
    boolean colours;
    String typed = "";

    @AfterEach
    void stop() throws IOException {
        for (FakeAgent agent : agents) {
            agent.close();
        }
        agents.clear();
    }

    FakeAgent agent(Script... scripts) throws IOException {
        FakeAgent agent = new FakeAgent(socket(), scripts);
        agents.add(agent);
        return agent;
    }

    Path socket() {
        return directory.resolve("agent.sock");
    }

    Result ctl(String... arguments) {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        ByteArrayOutputStream err = new ByteArrayOutputStream();
        Terminal terminal = new Terminal(
                new PrintStream(out, true, StandardCharsets.UTF_8),
                new PrintStream(err, true, StandardCharsets.UTF_8),
                new BufferedReader(new StringReader(typed)),
                asks,
                shows,
                colours);
        int code = Main.run(terminal, socket(), () -> Samples.NOW, arguments);
        return new Result(code, out.toString(StandardCharsets.UTF_8), err.toString(StandardCharsets.UTF_8));
    }

    static int assertPrints(String expected, Result result) {
        assertTrue(result.out().contains(expected), () -> result.out() + result.err());
        return result.code();
    }

    static int assertComplains(String expected, Result result) {
        assertTrue(result.err().contains(expected), () -> result.out() + result.err());
        return result.code();
    }
}
