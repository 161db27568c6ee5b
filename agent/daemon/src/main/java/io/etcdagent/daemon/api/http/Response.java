package io.etcdagent.daemon.api.http;

import io.etcdagent.daemon.inspect.ClientDisconnectedException;
import io.etcdagent.daemon.inspect.Output;
import io.etcdagent.protocol.Routes;
import java.util.Map;

/** The result of a route. */
public sealed interface Response {

    String mediaType();

    /**
     * A response with a complete body.
     *
     * @param heartbeat whether the request has only shown that its caller is alive, and so is left out of the audit log
     */
    record Document(int status, String mediaType, String body, Map<String, String> headers, boolean heartbeat)
            implements Response {

        public Document(int status, String mediaType, String body) {
            this(status, mediaType, body, Map.of(), /* heartbeat= */ false);
        }

        public Document withHeader(String header, String value) {
            return new Document(status, mediaType, body, Map.of(header, value), heartbeat);
        }

        public Document asHeartbeat() {
            return new Document(status, mediaType, body, headers, /* heartbeat= */ true);
        }
    }

    /** A stream of JSON events. The source does not support backpressure, so slow clients are disconnected. */
    record Events<T extends Record>(EventSource<T> source) implements Response {

        @Override
        public String mediaType() {
            return Routes.JSON_LINES;
        }
    }

    /**
     * A body that is written on a separate thread with backpressure. If the writer fails after the first write, the
     * body is truncated, and a JSON lines body ends with a problem line.
     */
    record Body(String mediaType, BodyWriter writer) implements Response {}

    @FunctionalInterface
    interface BodyWriter {
        void write(Output output) throws ApiException, ClientDisconnectedException;
    }

    /** A source of events. */
    @FunctionalInterface
    interface EventSource<T> {

        /**
         * Sends all past events to the subscriber, followed by new ones.
         *
         * @return an idempotent, thread-safe action that unsubscribes
         */
        Runnable subscribe(Subscriber<? super T> subscriber) throws ApiException;
    }

    /** Receives events from one thread at a time. Methods must not block or throw. */
    interface Subscriber<T> {

        void onNext(T event);

        /** Signals the end of the stream. */
        void onComplete();
    }
}
