package io.etcdagent.ctl.terminal;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * The input and output of a command. Text from others can be printed as it is, because {@link Color#render} makes it
 * safe for a terminal.
 *
 * @param interactive whether there is an operator who can answer questions
 * @param tty whether the output is a terminal, on which lines can be redrawn
 */
public record Terminal(
        PrintStream out, PrintStream err, BufferedReader in, boolean interactive, boolean tty, boolean colorEnabled) {

    public static Terminal fromEnvironment(Map<String, String> environment, StandardOutput output) {
        boolean tty = isTerminal(1) && !"dumb".equals(environment.get("TERM"));
        return new Terminal(
                output.newPrintStream(),
                System.err,
                new BufferedReader(new InputStreamReader(System.in, Charset.defaultCharset())),
                isTerminal(0) && isTerminal(2),
                tty,
                tty && environment.getOrDefault("NO_COLOR", "").isEmpty());
    }

    /**
     * Whether a descriptor is a terminal, according to proc(5). {@link System#console()} only says this of input and
     * output together, and since JDK 22 it exists even without a terminal.
     */
    private static boolean isTerminal(int descriptor) {
        try {
            String target = Files.readSymbolicLink(Path.of("/proc/self/fd/" + descriptor))
                    .toString();
            return target.startsWith("/dev/pts/") || target.startsWith("/dev/tty") || target.equals("/dev/console");
        } catch (IOException e) {
            return false;
        }
    }

    public void print(List<String> lines) {
        lines.forEach(this::line);
        out.flush();
    }

    public void print(String line) {
        print(List.of(line));
    }

    /** Prints a line without flushing it, for commands that print many. */
    public void line(String printBuffered) {
        // One array, because a PrintStream handles each text and each line break with much more effort.
        out.writeBytes((Color.render(printBuffered, colorEnabled) + '\n').getBytes(StandardCharsets.UTF_8));
    }

    /** Prints a message apart from the answer, to standard error. */
    public void printError(String line) {
        err.println(Color.render(line, colorEnabled && interactive));
        err.flush();
    }

    /** Asks a question. Any answer except yes means no. */
    public boolean confirm(String question) throws IOException {
        return prompt(question + " [y/N]")
                .filter(answer -> answer.equalsIgnoreCase("y") || answer.equalsIgnoreCase("yes"))
                .isPresent();
    }

    /** Asks for a line; empty at the end of the input. */
    public Optional<String> prompt(String question) throws IOException {
        err.print(Color.render(question, false) + ' ');
        err.flush();
        return Optional.ofNullable(in.readLine()).map(String::strip);
    }
}
