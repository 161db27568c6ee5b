package io.etcdagent.ctl;

import io.etcdagent.ctl.terminal.Terminal;
import io.etcdagent.protocol.text.Paragraph;
import java.io.BufferedReader;
import java.io.PrintStream;
import java.io.Reader;
import java.util.Optional;

/** Creates terminals for tests. */
public final class TestTerminals {

    private TestTerminals() {}

    /** Returns what a script gets: no input, no colors and no wrapping. */
    public static Terminal nonInteractive(PrintStream out, PrintStream err) {
        return new Terminal(
                out,
                err,
                new BufferedReader(Reader.nullReader()),
                false,
                false,
                false,
                Optional.empty(),
                Paragraph.UNLIMITED,
                Paragraph.UNLIMITED);
    }
}
