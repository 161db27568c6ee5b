package io.etcdagent.ctl;

import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.InspectHeader;
import io.etcdagent.protocol.InspectLine.InspectTrailer;
import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.client.DataStream;
import java.util.Iterator;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Data of etcd, from an agent or from a member's file. Both come as lines of the API, so they are printed alike.
 *
 * @param warning a message for the operator; it is printed apart from the data, which may be redirected
 * @param onClose closes the source
 */
record KeySource(InspectHeader head, Optional<String> warning, LineReader lines, Runnable onClose)
        implements AutoCloseable {

    @FunctionalInterface
    interface LineReader {

        /** The next line. The last one has the end, or the problem that prevented the rest. */
        InspectLine next() throws AgentException;
    }

    static KeySource fromAgent(DataStream response) {
        InspectHeader head = response.header();
        Optional<String> staleWarning = head.stale()
                ? Optional.of("STALE: this is the data of member " + head.memberId()
                        + (head.revision() == 0 ? "" : " at revision " + head.revision())
                        + "; the cluster may have newer data")
                : Optional.empty();
        return new KeySource(head, staleWarning, response::next, response::close);
    }

    /**
     * @param inUse whether a running etcd has the file open
     * @param corruption the problem with which the lines end if part of the file cannot be read
     */
    static KeySource fromFile(long revision, boolean inUse, Stream<InspectLine> lines, Optional<Problem> corruption) {
        String inUseWarning =
                "etcd is using this file; this is revision " + revision + ", and the newest writes may be missing";
        Iterator<InspectLine> iterator = lines.iterator();
        long[] count = {0};
        // The file does not say which of its members it belongs to.
        return new KeySource(
                new InspectHeader("", "", revision, true),
                inUse ? Optional.of(inUseWarning) : Optional.empty(),
                () -> {
                    if (iterator.hasNext()) {
                        count[0]++;
                        return iterator.next();
                    }
                    return corruption
                            .map(InspectLine::of)
                            .orElseGet(() -> InspectLine.of(new InspectTrailer(count[0])));
                },
                () -> {});
    }

    @Override
    public void close() {
        onClose.run();
    }
}
