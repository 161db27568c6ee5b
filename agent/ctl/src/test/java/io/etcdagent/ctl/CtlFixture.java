package io.etcdagent.ctl;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.etcdagent.ctl.core.AgentOptions;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.terminal.Terminal;
import io.etcdagent.protocol.RestorePreview;
import io.etcdagent.protocol.Routes;
import io.etcdagent.protocol.client.FakeAgent;
import io.etcdagent.protocol.client.FakeAgent.Script;
import io.etcdagent.protocol.text.Paragraph;
import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.io.StringReader;
import java.nio.file.Path;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.io.TempDir;
import picocli.CommandLine;

/** The base class of tests that run commands against a {@link FakeAgent} on a real socket. */
public abstract class CtlFixture {

    protected record CtlResult(int exitCode, String out, String err) {}

    @TempDir
    Path directory;

    final Map<String, String> environment = new HashMap<>();

    boolean tty;
    boolean colorEnabled;
    int columns = Paragraph.UNLIMITED;

    /** The response to a prompt, or null if the terminal is not interactive. */
    @Nullable
    String input;

    private final List<FakeAgent> agents = new ArrayList<>();

    @AfterEach
    protected void stopAgents() throws IOException {
        for (FakeAgent agent : agents) {
            agent.close();
        }
        agents.clear();
    }

    /** Starts an agent that sends the responses in order, and then repeats the last one. */
    protected FakeAgent startAgent(Script... responses) throws IOException {
        FakeAgent agent =
                new FakeAgent(socket(), responses).always(Routes.RESTORE_PREVIEW, FakeAgent.json(RestorePreview.NONE));
        agents.add(agent);
        return agent;
    }

    Path socket() {
        return directory.resolve("agent.sock");
    }

    protected CtlResult ctl(String... arguments) {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        ByteArrayOutputStream err = new ByteArrayOutputStream();
        environment.put(AgentOptions.SOCKET_VARIABLE, socket().toString());
        int exitCode = Main.run(terminal(out, err), environment, () -> ResponseFixtures.NOW, arguments);
        return new CtlResult(exitCode, out.toString(UTF_8), err.toString(UTF_8));
    }

    private Terminal terminal(ByteArrayOutputStream out, ByteArrayOutputStream err) {
        BufferedReader in = new BufferedReader(new StringReader(input == null ? "" : input + "\n"));
        return new Terminal(
                new PrintStream(out, true, UTF_8),
                new PrintStream(err, true, UTF_8),
                in,
                input != null,
                tty,
                colorEnabled,
                Optional.empty(),
                columns,
                columns);
    }

    /** Returns all commands and subcommands by their full names, such as {@code rollout pause}. */
    Map<String, CommandLine> commands() {
        Terminal terminal = terminal(new ByteArrayOutputStream(), new ByteArrayOutputStream());
        Map<String, CommandLine> commands = new LinkedHashMap<>();
        addSubcommands(
                "", Main.buildCommandTree(new EtcdAgentCtl(terminal, environment, InstantSource.system())), commands);
        return commands;
    }

    private static void addSubcommands(String prefix, CommandLine parent, Map<String, CommandLine> commands) {
        parent.getSubcommands().forEach((name, command) -> {
            commands.put(prefix + name, command);
            addSubcommands(prefix + name + " ", command, commands);
        });
    }

    /** Asserts that standard output contains the text, and returns the exit code. */
    static int assertOutContains(String expected, CtlResult result) {
        assertTrue(result.out().contains(expected), () -> result.out() + result.err());
        return result.exitCode();
    }

    /** Asserts that standard error contains the text, and returns the exit code. */
    static int assertErrContains(String expected, CtlResult result) {
        assertTrue(result.err().contains(expected), () -> result.out() + result.err());
        return result.exitCode();
    }
}
