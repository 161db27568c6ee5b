package io.etcdagent.daemon.operation.comparison;

import io.avaje.jsonb.Json;
import io.etcdagent.protocol.WireEnum;
import java.net.URI;

/**
 * The result of one request to the local member.
 *
 * @param error why it has not worked, or empty
 */
@Json
public record Probe(Kind kind, String url, Outcome outcome, String error) {
    public enum Kind implements WireEnum {
        WRITE,
        /** A write request of the size of an ordinary object. */
        LARGE_REQUEST,
        /** A read on a connection that has an open watch, as most clients make them. */
        WATCH,
        /** A new gRPC connection to a URL of listen-client-urls. */
        LISTEN_URL,
        /** A new gRPC connection to a client URL in the member list. */
        ADVERTISED_URL,
        METRICS_URL,
        /** An HTTP request to the address that other hosts would use. */
        REMOTE_HTTP,
        JSON_GATEWAY,
        V2_API
    }

    public enum Outcome implements WireEnum {
        WORKS,
        /** There was no answer, which may be over in a moment, as after an election. */
        NO_ANSWER,
        REFUSED,
        /** The agent's login may not do this, which says nothing about other clients. */
        DENIED
    }

    static Probe working(Kind kind, URI url) {
        return new Probe(kind, url.toString(), Outcome.WORKS, "");
    }

    static Probe failed(Kind kind, URI url, Outcome outcome, String error) {
        return new Probe(kind, url.toString(), outcome, error);
    }

    boolean works() {
        return outcome == Outcome.WORKS;
    }
}
