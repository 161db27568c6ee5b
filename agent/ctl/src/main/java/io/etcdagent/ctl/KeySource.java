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
 * @param remark a message for the operator; it is printed apart from the data, which may be redirected
 * @param end closes the source
 */
record KeySource(InspectHeader head, Optional<String> remark, Lines lines, Runnable end) implements AutoCloseable {

    @FunctionalInterface
    interface Lines {

        /** The next line. The last one has the end, or the problem that prevented the rest. */
        InspectLine next() throws AgentException;
    }

    static KeySource ofAgent(DataStream answer) {
        InspectHeader head = answer.header();
        Optional<String> stale = head.stale()
                ? Optional.of("STALE: this is the data of member " + head.memberId()
                        + (head.revision() == 0 ? "" : " at revision " + head.revision())
                        + "; the cluster may have newer data")
                : Optional.empty();
        return new KeySource(head, stale, answer::next, answer::close);
    }

    /**
     * @param inUse whether a running etcd has the file open
     * @param damage the problem with which the lines end if part of the file cannot be read
     */
    static KeySource ofFile(long revision, boolean inUse, Stream<InspectLine> lines, Optional<Problem> damage) {
        String live =
                "etcd is using this file; this is revision " + revision + ", and the newest writes may be missing";
        Iterator<InspectLine> rest = lines.iterator();
        long[] count = {0};
        // The file does not say which of its members it belongs to.
        return new KeySource(
                new InspectHeader("", "", revision, true),
                inUse ? Optional.of(live) : Optional.empty(),
                () -> {
                    if (rest.hasNext()) {
                        count[0]++;
                        return rest.next();
                    }
                    return damage.map(InspectLine::of).orElseGet(() -> InspectLine.of(new InspectTrailer(count[0])));
                },
                () -> {});
    }

    @Override
    public void close() {
        end.run();
    }
}
