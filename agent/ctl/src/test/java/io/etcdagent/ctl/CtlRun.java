package io.etcdagent.ctl;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.etcdagent.ctl.core.AgentOptions;
import io.etcdagent.ctl.terminal.Terminal;
import io.etcdagent.protocol.text.Paragraph;
import io.etcdagent.testkit.Await;
import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.io.StringReader;
import java.nio.file.Path;
import java.time.Duration;
import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * One invocation of {@code etcd-agentctl} on a background thread, with standard output and standard error interleaved.
 */
final class CtlRun {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final Pattern ARGUMENT = Pattern.compile("'([^']*)'|(\\S+)");

    private final String commandLine;
    private final Supplier<Optional<String>> problemType;
    private final List<String> output = new CopyOnWriteArrayList<>();
    private final CompletableFuture<Integer> exitCode;

    private CtlRun(Path socket, String commandLine, @Nullable String input, Supplier<Optional<String>> problemType) {
        this.commandLine = commandLine;
        this.problemType = problemType;
        PrintStream out = new PrintStream(new LineCollector(""), true, UTF_8);
        PrintStream err = new PrintStream(new LineCollector("! "), true, UTF_8);
        BufferedReader in = new BufferedReader(new StringReader("")) {
            @Override
            public @Nullable String readLine() {
                // Echo the input, as a terminal does.
                err.println(input);
                return input;
            }
        };
        Terminal terminal = new Terminal(
                out, err, in, input != null, false, false, Optional.empty(), Paragraph.UNLIMITED, Paragraph.UNLIMITED);
        this.exitCode = CompletableFuture.supplyAsync(
                () -> {
                    int code = Main.run(
                            terminal,
                            // Line breaks would depend on the lengths of names and paths, which differ between runs.
                            Map.of(AgentOptions.SOCKET_VARIABLE, socket.toString(), "COLUMNS", "2000"),
                            InstantSource.system(),
                            split(commandLine));
                    // Output with --raw might not end with a newline.
                    out.close();
                    return code;
                },
                task -> new Thread(task, "etcd-agentctl").start());
    }

    /** Starts a command without a relay, so no problem type is recorded. */
    static CtlRun start(Path socket, String commandLine) {
        return new CtlRun(socket, commandLine, null, Optional::empty);
    }

    /**
     * Starts a command that reaches its agent through the relay.
     *
     * @param input the response to a prompt, or null to run without a terminal
     */
    static CtlRun start(RecordingRelay relay, String commandLine, @Nullable String input) {
        return new CtlRun(relay.socket(), commandLine, input, relay::lastProblemType);
    }

    /** Splits a command line like a shell that supports only single quotes. */
    static String[] split(String commandLine) {
        return ARGUMENT.matcher(commandLine)
                .results()
                .map(match -> match.group(1) == null ? match.group(2) : match.group(1))
                .toArray(String[]::new);
    }

    String commandLine() {
        return commandLine;
    }

    List<String> output() {
        return List.copyOf(output);
    }

    Optional<String> problemType() {
        return problemType.get();
    }

    /** Waits until a line of the output contains the text. */
    void awaitOutput(String text) {
        Await.until(
                "the output contains " + text,
                TIMEOUT,
                this::output,
                lines -> lines.stream().anyMatch(line -> line.contains(text)));
    }

    int awaitExit() {
        try {
            return exitCode.orTimeout(TIMEOUT.toSeconds(), TimeUnit.SECONDS).join();
        } catch (CompletionException e) {
            throw new AssertionError(commandLine + " did not exit. Output:\n" + String.join("\n", output), e);
        }
    }

    private final class LineCollector extends OutputStream {

        private final String prefix;
        private final ByteArrayOutputStream line = new ByteArrayOutputStream();

        LineCollector(String prefix) {
            this.prefix = prefix;
        }

        @Override
        public void write(int b) {
            if (b == '\n') {
                output.add(prefix + line.toString(UTF_8));
                line.reset();
            } else {
                line.write(b);
            }
        }

        @Override
        public void close() {
            if (line.size() > 0) {
                write('\n');
            }
        }
    }
}
