package io.etcdagent.daemon.http;

import io.etcdagent.daemon.data.ClientDisconnectedException;
import io.etcdagent.daemon.data.Output;
import io.etcdagent.protocol.Routes;
import java.util.Map;

/** The answer of a route. */
public sealed interface Response {

    String mediaType();

    /** A whole answer. */
    record Document(int status, String mediaType, String body, Map<String, String> headers) implements Response {

        public Document(int status, String mediaType, String body) {
            this(status, mediaType, body, Map.of());
        }

        public Document withHeader(String header, String value) {
            return new Document(status, mediaType, body, Map.of(header, value));
        }
    }

    /** Events, each a line of JSON. Their source does not wait, so a client that reads too slowly is disconnected. */
    record Events<T extends Record>(EventSource<T> source) implements Response {

        @Override
        public String mediaType() {
            return Routes.JSON_LINES;
        }
    }

    /**
     * A body that a thread of its own writes, as fast as the client reads. If the writer throws after the beginning,
     * the body ends there, unfinished; if it consists of lines of JSON, the last one says why.
     *
     * @param unbounded whether it goes on until the client leaves
     */
    record Body(String mediaType, boolean unbounded, BodyWriter writer) implements Response {}

    @FunctionalInterface
    interface BodyWriter {
        void write(Output output) throws ApiException, ClientDisconnectedException;
    }

    /** Where events come from. */
    @FunctionalInterface
    interface EventSource<T> {

        /**
         * Gives the subscriber all events so far, and then each new one.
         *
         * @return ends the subscription; may be run more than once, by any thread
         */
        Runnable subscribe(Subscriber<? super T> subscriber) throws ApiException;
    }

    /** Receives events, from one thread at a time. Its methods return soon and never throw. */
    interface Subscriber<T> {

        void onNext(T event);

        /** There are no more events. */
        void onComplete();
    }
}
