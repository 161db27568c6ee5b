package io.etcdagent.ctl.inspect;

import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.terminal.KeyFormat;
import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.InspectHeader;
import io.etcdagent.protocol.InspectLine.InspectTrailer;
import io.etcdagent.protocol.InspectLine.KeyView;
import io.etcdagent.protocol.KeyResponse;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.DataStream;
import java.util.ArrayDeque;
import java.util.Iterator;
import java.util.Objects;
import java.util.Optional;
import java.util.Queue;
import java.util.function.Consumer;
import java.util.stream.Stream;

/**
 * A stream of etcd data from an agent or a database file. Both sources use the API's line format, so they can share the
 * printing code.
 *
 * @param warning a warning to print to standard error, so that it is visible even if the output is redirected
 * @param isComplete false if a part of a file is unreadable, so that the trailer must not be passed on
 */
record KeySource(
        InspectHeader header, Optional<String> warning, LineReader lines, boolean isComplete, Runnable onClose) {

    private static final long MAX_READ_AHEAD_BYTES = 32 << 20;

    /** About how much memory a line takes besides its key and value. */
    private static final int LINE_OVERHEAD_BYTES = 250;

    @FunctionalInterface
    interface LineReader {

        /** Returns the next line. The last line is a trailer. */
        InspectLine next() throws AgentException;
    }

    static KeySource fromAgent(DataStream response) {
        return new KeySource(response.header(), staleWarning(response.header()), response::next, true, response::close);
    }

    static KeySource fromAgent(KeyResponse response) {
        Stream<InspectLine> lines = Stream.ofNullable(response.key()).map(InspectLine::of);
        return new KeySource(response.header(), staleWarning(response.header()), toReader(lines), true, () -> {});
    }

    /** Reads a history ahead, because the agent holds etcd's file until it has sent all, and a pager may be slow. */
    static KeySource fromHistory(DataStream response) throws AgentException {
        Queue<InspectLine> ahead = new ArrayDeque<>();
        try {
            long bytes = 0;
            while (bytes < MAX_READ_AHEAD_BYTES) {
                InspectLine line = response.next();
                ahead.add(line);
                if (line.event() == null) {
                    break;
                }
                KeyView key = line.event().key();
                bytes += LINE_OVERHEAD_BYTES + key.name().length() + Objects.requireNonNullElse(key.size(), 0L);
            }
        } catch (AgentException e) {
            response.close();
            throw e;
        }
        LineReader lines = () -> ahead.isEmpty() ? response.next() : ahead.remove();
        return new KeySource(response.header(), staleWarning(response.header()), lines, true, response::close);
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
     */
    static KeySource fromFile(long revision, boolean inUse, Stream<InspectLine> lines, boolean isComplete) {
        String inUseWarning = "Warning: etcd is using this file. Writes after revision " + revision + " are not shown.";
        // A database file does not record which member owns it.
        return new KeySource(
                new InspectHeader("", "", revision, true),
                inUse ? Optional.of(inUseWarning) : Optional.empty(),
                toReader(lines),
                isComplete,
                () -> {});
    }

    /** Returns a reader that yields the lines and then a trailer. */
    private static LineReader toReader(Stream<InspectLine> lines) {
        Iterator<InspectLine> iterator = lines.iterator();
        long[] count = {0};
        return () -> {
            if (iterator.hasNext()) {
                count[0]++;
                return iterator.next();
            }
            return InspectLine.of(new InspectTrailer(count[0]));
        };
    }

    boolean isFile() {
        return header.memberId().isEmpty();
    }

    /**
     * Prints all lines, and closes the source. With {@code -o json}, they are a stream that has the header and the
     * trailer too.
     *
     * @param textPrinter prints one line; not used for JSON output
     * @return whether there was at least one line between the header and the end
     */
    boolean print(EtcdAgentCtl ctl, Consumer<InspectLine> textPrinter) throws AgentException, CommandException {
        if (!ctl.isJson()) {
            return read(ctl, textPrinter);
        }
        ctl.json().printLine(InspectLine.of(header));
        return read(ctl, ctl.json()::printLine);
    }

    /** Passes on the lines after the header, and closes the source. Returns whether there were any besides the trailer. */
    boolean read(EtcdAgentCtl ctl, Consumer<InspectLine> consumer) throws AgentException, CommandException {
        try {
            warning.ifPresent(ctl.terminal()::printError);
            boolean hasRows = false;
            InspectLine line = lines.next();
            while (line.trailer() == null) {
                hasRows = true;
                consumer.accept(line);
                ctl.flushIfDue();
                line = lines.next();
            }
            if (isComplete) {
                consumer.accept(line);
            }
            return hasRows;
        } finally {
            onClose.run();
        }
    }

    /** Reports an empty result explicitly, because a header without rows could be mistaken for truncated output. */
    void reportNoKeys(EtcdAgentCtl ctl, byte[] prefix) {
        ctl.terminal()
                .printError("No keys" + (prefix.length == 0 ? "" : " with prefix '" + KeyFormat.format(prefix) + "'")
                        + " at revision " + header.revision() + ".");
        mentionV2Keys(ctl);
    }

    /** Says that there are more keys than a search can find, if an agent warns of keys in etcd's v2 store. */
    void mentionV2Keys(EtcdAgentCtl ctl) {

        try {
            if (!isFile() && ctl.agent().health().warnsOfV2Keys()) {
                ctl.terminal().printError("This covers the v3 API only. etcd also has keys of the v2 API.");
            }
        } catch (AgentException | CommandException e) {
            // The search has its result without this hint.
        }
    }
}
