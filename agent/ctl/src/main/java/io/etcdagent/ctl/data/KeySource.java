package io.etcdagent.ctl.data;

import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.terminal.KeyFormat;
import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.InspectHeader;
import io.etcdagent.protocol.InspectLine.InspectTrailer;
import io.etcdagent.protocol.KeyResponse;
import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.DataStream;
import java.util.Iterator;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.stream.Stream;

/**
 * A stream of etcd data from an agent or a database file. Both sources use the API's line format, so they can share the
 * printing code.
 *
 * @param warning a warning to print to standard error, so that it is visible even if the output is redirected
 */
record KeySource(InspectHeader header, Optional<String> warning, LineReader lines, Runnable onClose) {

    @FunctionalInterface
    interface LineReader {

        /** Returns the next line. The last line is a trailer, or a problem if the data is incomplete. */
        InspectLine next() throws AgentException;
    }

    static KeySource fromAgent(DataStream response) {
        return new KeySource(response.header(), staleWarning(response.header()), response::next, response::close);
    }

    static KeySource fromAgent(KeyResponse response) {
        Stream<InspectLine> lines = Stream.ofNullable(response.key()).map(InspectLine::of);
        return new KeySource(
                response.header(), staleWarning(response.header()), toReader(lines, Optional.empty()), () -> {});
    }

    private static Optional<String> staleWarning(InspectHeader header) {
        return header.stale()
                ? Optional.of("Warning: No quorum has confirmed this data, so it may be stale.")
                : Optional.empty();
    }

    /**
     * Creates a source for lines that were read from a database file.
     *
     * @param inUse whether a running etcd has the file open
     * @param corruption the final line if part of the file is unreadable
     */
    static KeySource fromFile(long revision, boolean inUse, Stream<InspectLine> lines, Optional<Problem> corruption) {
        String inUseWarning = "Warning: etcd is using this file. Writes after revision " + revision + " are not shown.";
        // A database file does not record which member owns it.
        return new KeySource(
                new InspectHeader("", "", revision, true),
                inUse ? Optional.of(inUseWarning) : Optional.empty(),
                toReader(lines, corruption),
                () -> {});
    }

    /** Returns a reader that yields the lines and then either the problem, if present, or a trailer. */
    private static LineReader toReader(Stream<InspectLine> lines, Optional<Problem> problem) {
        Iterator<InspectLine> iterator = lines.iterator();
        long[] count = {0};
        return () -> {
            if (iterator.hasNext()) {
                count[0]++;
                return iterator.next();
            }
            return problem.map(InspectLine::of).orElseGet(() -> InspectLine.of(new InspectTrailer(count[0])));
        };
    }

    boolean isFile() {
        return header.memberId().isEmpty();
    }

    /**
     * Prints all lines, and closes the source.
     *
     * @param textPrinter prints one line; not used for JSON output
     * @return whether there was at least one line between the header and the end
     */
    boolean print(EtcdAgentCtl ctl, Consumer<InspectLine> textPrinter) throws AgentException, CommandException {
        try {
            warning.ifPresent(ctl.terminal()::printError);
            Consumer<InspectLine> printer = textPrinter;
            if (ctl.isJson()) {
                printer = line -> ctl.terminal().printBuffered(ctl.toJsonLine(line));
                printer.accept(InspectLine.of(header));
            }
            boolean hasRows = false;
            InspectLine line = lines.next();
            while (line.trailer() == null && line.problem() == null) {
                hasRows = true;
                printer.accept(line);
                ctl.flushIfDue();
                line = lines.next();
            }
            if (ctl.isJson()) {
                printer.accept(line);
            }
            return hasRows;
        } finally {
            onClose.run();
        }
    }

    /** Reports an empty result explicitly, because a header without rows could be mistaken for truncated output. */
    void reportNoKeys(EtcdAgentCtl ctl, byte[] prefix) {
        if (!ctl.isJson()) {
            ctl.terminal()
                    .printError(
                            "No keys" + (prefix.length == 0 ? "" : " with prefix '" + KeyFormat.format(prefix) + "'")
                                    + " at revision " + header.revision() + ".");
        }
    }
}
