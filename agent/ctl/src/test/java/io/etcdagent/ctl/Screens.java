package io.etcdagent.ctl;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.etcdagent.ctl.terminal.Terminal;
import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.io.Reader;
import java.util.List;
import java.util.Optional;

/** Shows formatted lines as a terminal would. */
public final class Screens {

    private Screens() {}

    public static String print(List<String> lines, int columns) {
        ByteArrayOutputStream screen = new ByteArrayOutputStream();
        PrintStream out = new PrintStream(screen, true, UTF_8);
        BufferedReader in = new BufferedReader(Reader.nullReader());
        new Terminal(out, out, in, false, true, false, Optional.empty(), columns, columns).print(lines);
        return screen.toString(UTF_8);
    }
}
