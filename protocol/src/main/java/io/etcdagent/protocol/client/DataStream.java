package io.etcdagent.protocol.client;

import io.etcdagent.protocol.InspectLine;
import io.etcdagent.protocol.InspectLine.InspectHeader;
import io.etcdagent.protocol.Problem;
import io.etcdagent.protocol.json.MalformedMessageException;
import io.etcdagent.protocol.json.Messages;
import java.io.EOFException;
import java.time.Duration;
import java.util.Optional;

/**
 * An answer about the data in etcd, line by line as it arrives. An answer without its last line is an error, and never
 * counts as complete. Only one thread may read it.
 */
public final class DataStream implements AutoCloseable {

    /** Enough for the largest value that an agent reads from etcd, in base64, and for the rest of its line. */
    private static final int MAX_LINE_BYTES = 8 << 20;

    private final Exchange exchange;
    private final EventStream<InspectLine> lines;
    private final InspectHeader header;

    /** @param exchange closed together with this stream, or if this constructor fails */
    DataStream(Exchange exchange, Duration idleTimeout) throws AgentException {
        this.exchange = exchange;
        this.lines = new EventStream<>(exchange, DataStream::parseLine, idleTimeout, MAX_LINE_BYTES);
        try {
            InspectHeader firstHeader = next().header();
            if (firstHeader == null) {
                throw exchange.protocolError("sent an answer without a head");
            }
            this.header = firstHeader;
        } catch (AgentException e) {
            lines.close();
            throw e;
        }
    }

    private static InspectLine parseLine(byte[] json) throws MalformedMessageException {
        Optional<InspectLine> key = KeyLineParser.parse(json);
        return key.isPresent() ? key.get() : Messages.read(json, InspectLine.class);
    }

    /** The source of the answer. */
    public InspectHeader header() {
        return header;
    }

    /**
     * Waits for the next line. The last one has the end.
     *
     * @throws AgentProblemException if the agent could not complete the answer, with the reason
     * @throws AgentUnreachableException if the answer ends too early, without a reason
     */
    public InspectLine next() throws AgentException {
        InspectLine line = lines.next().orElseThrow(() -> exchange.failure(new EOFException()));
        Problem problem = line.problem();
        if (problem != null) {
            throw new AgentProblemException(problem);
        }
        return line;
    }

    /** Ends the stream. Any thread may call this, more than once, and while another waits for the next line. */
    @Override
    public void close() {
        lines.close();
    }
}
