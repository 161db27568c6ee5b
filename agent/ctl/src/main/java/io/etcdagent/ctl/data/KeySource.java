package io.etcdagent.ctl.data;

import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.InspectHeader;
import io.etcdagent.protocol.InspectLine.InspectTrailer;
import io.etcdagent.protocol.KeyResponse;
import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.DataStream;
import java.util.Iterator;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * A stream of etcd data from an agent or a database file. Both sources use the API's line format, so they can share the
 * printing code.
 *
 * @param warning a warning to print to standard error, so that it is visible even if the output is redirected
 */
record KeySource(InspectHeader header, Optional<String> warning, LineReader lines, Runnable onClose)
        implements AutoCloseable {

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
                ? Optional.of("Warning: The data may be stale (serializable read from member " + header.memberId()
                        + (header.revision() == 0 ? "" : " at revision " + header.revision())
                        + ").")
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

    @Override
    public void close() {
        onClose.run();
    }
}
