package io.etcdagent.daemon.etcd;

import io.grpc.ConnectivityState;
import io.grpc.ManagedChannel;
import io.grpc.Status;
import java.util.Optional;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/**
 * The connection to one endpoint: a gRPC channel, which connects when a call needs it. A new channel replaces it after
 * a failure, when the member has closed the connection, and when the certificates have changed.
 */
final class EtcdChannel {

    private final Supplier<ManagedChannel> factory;
    private final LongSupplier tlsGeneration;

    // Guarded by this.
    private Optional<ManagedChannel> current = Optional.empty();
    private long currentTlsGeneration;
    private boolean closed;

    /**
     * Opens nothing yet.
     *
     * @param factory makes a channel that has not connected yet, with the certificates of that moment. Throws an {@link
     *     IllegalArgumentException} that says why if this agent cannot connect to the endpoint
     * @param tlsGeneration gives a number that changes with the certificates
     */
    EtcdChannel(Supplier<ManagedChannel> factory, LongSupplier tlsGeneration) {
        this.factory = factory;
        this.tlsGeneration = tlsGeneration;
    }

    /** The channel for the next call. Fails as that call would if this agent cannot connect to the endpoint. */
    ManagedChannel get() {
        Optional<ManagedChannel> existing = current();
        try {
            // Made without holding the lock, because it may have to resolve a host name.
            return existing.isPresent() ? existing.get() : install(factory.get());
        } catch (IllegalArgumentException e) {
            throw Status.UNAVAILABLE
                    .withDescription(e.getMessage())
                    .withCause(e)
                    .asRuntimeException();
        }
    }

    /** The channel that a call would use now; empty if the call would connect anew. */
    Optional<ManagedChannel> current() {
        long generation = tlsGeneration.getAsLong();
        synchronized (this) {
            if (generation != currentTlsGeneration && !closed) {
                currentTlsGeneration = generation;
                // The channel closes once the calls and watches on it have ended.
                current.ifPresent(ManagedChannel::shutdown);
                current = Optional.empty();
            }
            // After a failed connection attempt gRPC fails calls without trying again, for up to two minutes. A member
            // that has come back would look dead.
            current.filter(channel -> channel.getState(false) == ConnectivityState.TRANSIENT_FAILURE)
                    .ifPresent(this::drop);
            return current;
        }
    }

    /** Uses the new channel, or the one that another thread has made meanwhile. */
    private synchronized ManagedChannel install(ManagedChannel newChannel) {
        if (closed || current.isPresent()) {
            newChannel.shutdownNow();
            return current.orElse(newChannel);
        }
        current = Optional.of(newChannel);
        dropOnDisconnect(newChannel, ConnectivityState.IDLE);
        return newChannel;
    }

    /**
     * Closes the channel as soon as the member starts to close the connection. An etcd that stops announces that to its
     * clients (GOAWAY). Over TLS it then waits a second for clients that stay (goAwayTimeout of Go's HTTP/2 server),
     * and gRPC would stay.
     */
    private void dropOnDisconnect(ManagedChannel channel, ConnectivityState previousState) {
        channel.notifyWhenStateChanged(previousState, () -> {
            ConnectivityState state = channel.getState(false);
            // This notification can come late: a channel that is idle again has had a connection, however short.
            if (previousState == ConnectivityState.READY || state == ConnectivityState.IDLE) {
                drop(channel);
            } else {
                dropOnDisconnect(channel, state);
            }
        });
    }

    /** Closes the channel, unless it was replaced already: there may still be watches on it. */
    private synchronized void drop(ManagedChannel channel) {
        if (!closed && current.equals(Optional.of(channel))) {
            current = Optional.empty();
            channel.shutdownNow();
        }
    }

    /** Ends all calls, and returns the channel that is closing its socket. */
    synchronized Optional<ManagedChannel> close() {
        closed = true;
        current.ifPresent(ManagedChannel::shutdownNow);
        return current;
    }
}
