package io.etcdagent.ctl.terminal;

import io.etcdagent.protocol.text.Color;
import io.etcdagent.protocol.text.Paragraph;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The input and output of a command. Untrusted text is safe to print, because {@link Color#render} escapes it.
 *
 * @param interactive whether the user can respond to prompts
 * @param tty whether standard output is a terminal that supports redrawing
 * @param pipedInput the bytes of standard input, if that is a pipe or a file, which only one reader gets
 * @param outColumns the width at which text on standard output is broken
 * @param errColumns the same for standard error
 */
public record Terminal(
        PrintStream out,
        PrintStream err,
        BufferedReader in,
        boolean interactive,
        boolean tty,
        boolean colorEnabled,
        Optional<InputStream> pipedInput,
        int outColumns,
        int errColumns) {

    private static final int S_IFCHR = 0x2000;

    public static Terminal fromEnvironment(Map<String, String> environment, StandardOutput output) {
        boolean tty = isTerminal(1) && !"dumb".equals(environment.get("TERM"));
        return new Terminal(
                output.newPrintStream(),
                System.err,
                new BufferedReader(new InputStreamReader(System.in, Charset.defaultCharset())),
                isTerminal(0) && isTerminal(2),
                tty,
                tty && environment.getOrDefault("NO_COLOR", "").isEmpty(),
                isInputDevice() ? Optional.empty() : Optional.of(System.in),
                isTerminal(1) ? Paragraph.columns(environment) : Paragraph.UNLIMITED,
                isTerminal(2) ? Paragraph.columns(environment) : Paragraph.UNLIMITED);
    }

    /** Returns whether standard input is a terminal or /dev/null. Unlike {@link #isTerminal}, it needs no /proc. */
    private static boolean isInputDevice() {
        try {
            int mode = (Integer) Files.getAttribute(Path.of("/dev/stdin"), "unix:mode");
            return (mode & StandardOutput.S_IFMT) == S_IFCHR;
        } catch (IOException | UnsupportedOperationException e) {
            return false;
        }
    }

    /**
     * Returns whether a file descriptor is a terminal, according to proc(5). {@link System#console()} cannot check
     * descriptors separately, and since JDK 22 it is non-null even without a terminal.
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

    /** Returns this terminal with all text on standard error, for when standard output is reserved for JSON. */
    public Terminal toStandardError() {
        return new Terminal(err, err, in, interactive, false, false, pipedInput, errColumns, errColumns);
    }

    /** Returns a builder for a child process that reads and writes where this terminal does. */
    public ProcessBuilder attach(ProcessBuilder child) {
        if (out.equals(err)) {
            // Java can only reopen /dev/stderr, which fails for a socket.
            child.command(Stream.concat(Stream.of("/bin/sh", "-c", "exec \"$@\" >&2", "sh"), child.command().stream())
                    .toList());
        }
        return child.inheritIO();
    }

    /** Prints text, which is broken between words on a terminal. */
    public void print(List<String> lines) {
        printData(Paragraph.wrap(lines, outColumns));
    }

    /** Prints lines that are never broken. */
    public void printData(List<String> lines) {
        lines.forEach(this::printBuffered);
        out.flush();
    }

    public void print(String line) {
        print(List.of(line));
    }

    /** Prints a line of data without flushing, for long listings. */
    public void printBuffered(String line) {
        // Writing one byte array is much faster than PrintStream.println.
        out.writeBytes((Color.render(line, colorEnabled) + '\n').getBytes(StandardCharsets.UTF_8));
    }

    public void printError(String line) {
        Paragraph.wrap(line, errColumns).forEach(part -> err.println(Color.render(part, colorEnabled && interactive)));
        err.flush();
    }

    /** Asks a yes/no question. The default is no. */
    public boolean confirm(String question) throws IOException {
        String response = prompt(question + " [y/N]").orElse("");
        return response.equalsIgnoreCase("y") || response.equalsIgnoreCase("yes");
    }

    /** Prompts for a line. Returns empty at the end of the input. */
    public Optional<String> prompt(String question) throws IOException {
        err.print(Paragraph.wrap(question, errColumns).stream()
                .map(line -> Color.render(line, false))
                .collect(Collectors.joining("\n", "", " ")));
        err.flush();
        return Optional.ofNullable(in.readLine()).map(String::strip);
    }
}
