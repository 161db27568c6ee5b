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
 * A streamed response to a data request. A stream that ends without a trailer is reported as an error. Only one thread
 * may read from it.
 */
public final class DataStream implements AutoCloseable {

    /** The size limit of a line. It fits the largest value that an agent reads from etcd, base64-encoded. */
    private static final int MAX_LINE_BYTES = 8 << 20;

    private final Exchange exchange;
    private final EventStream<InspectLine> lines;
    private final InspectHeader header;

    /** Takes ownership of the exchange, and closes it if reading the header fails. */
    DataStream(Exchange exchange, Duration idleTimeout) throws AgentException {
        this.exchange = exchange;
        this.lines = new EventStream<>(exchange, DataStream::parseLine, idleTimeout, MAX_LINE_BYTES);
        try {
            InspectHeader firstHeader = next().header();
            if (firstHeader == null) {
                throw exchange.protocolError("the stream has no header line", null);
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

    public InspectHeader header() {
        return header;
    }

    /**
     * Blocks until the next line arrives. The last line is the trailer.
     *
     * @throws AgentProblemException if the agent reports an error in the stream
     * @throws AgentUnreachableException if the stream is truncated
     */
    public InspectLine next() throws AgentException {
        InspectLine line = lines.next().orElseThrow(() -> exchange.failure(new EOFException()));
        Problem problem = line.problem();
        if (problem != null) {
            throw new AgentProblemException(problem);
        }
        return line;
    }

    /** Closes the stream. Idempotent, and safe to call while another thread is blocked in {@link #next}. */
    @Override
    public void close() {
        lines.close();
    }
}
