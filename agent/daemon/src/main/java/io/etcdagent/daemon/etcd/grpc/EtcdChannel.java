package io.etcdagent.daemon.etcd.grpc;

import io.grpc.ConnectivityState;
import io.grpc.ManagedChannel;
import io.grpc.Status;
import java.util.Optional;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Manages the gRPC channel to one endpoint. The channel connects lazily, and is replaced after a connection failure, a
 * disconnect, or a certificate reload.
 */
final class EtcdChannel {

    private final Supplier<ManagedChannel> factory;
    private final LongSupplier tlsGeneration;

    // Guarded by this.
    private @Nullable ManagedChannel current;
    private long currentTlsGeneration;
    private boolean closed;

    /**
     * Creates an instance without connecting.
     *
     * @param factory creates an unconnected channel with the current certificates; throws {@link
     *     IllegalArgumentException} if the endpoint is unsupported
     * @param tlsGeneration a counter that changes when the certificates are reloaded
     */
    EtcdChannel(Supplier<ManagedChannel> factory, LongSupplier tlsGeneration) {
        this.factory = factory;
        this.tlsGeneration = tlsGeneration;
    }

    /** Returns the channel for the next call. Throws an UNAVAILABLE status if the endpoint is unsupported. */
    ManagedChannel get() {
        Optional<ManagedChannel> existing = current();
        try {
            // Create the channel outside the lock, because that may block on DNS.
            return existing.isPresent() ? existing.get() : install(factory.get());
        } catch (IllegalArgumentException e) {
            throw Status.UNAVAILABLE
                    .withDescription(e.getMessage())
                    .withCause(e)
                    .asRuntimeException();
        }
    }

    /** Returns the channel that a call would use, or empty if the call would open a new one. */
    Optional<ManagedChannel> current() {
        long generation = tlsGeneration.getAsLong();
        synchronized (this) {
            boolean reloaded = generation != currentTlsGeneration && !closed;
            currentTlsGeneration = generation;
            // After a failed connection attempt, gRPC backs off for up to two minutes and fails calls
            // immediately, so a recovered member would still appear to be down.
            if (current != null && (reloaded || current.getState(false) == ConnectivityState.TRANSIENT_FAILURE)) {
                // Graceful: calls and watches in progress continue, or fail with their cause and not with the shutdown.
                current.shutdown();
                current = null;
            }
            return Optional.ofNullable(current);
        }
    }

    /** Installs the new channel, unless another thread has installed one first. */
    private synchronized ManagedChannel install(ManagedChannel newChannel) {
        if (closed || current != null) {
            newChannel.shutdownNow();
            return current != null ? current : newChannel;
        }
        current = newChannel;
        dropOnDisconnect(newChannel, ConnectivityState.IDLE);
        return newChannel;
    }

    /**
     * Closes the channel as soon as the member sends GOAWAY. gRPC would keep the connection open, which delays the
     * shutdown of etcd by one second if TLS is enabled.
     */
    private void dropOnDisconnect(ManagedChannel channel, ConnectivityState previousState) {
        channel.notifyWhenStateChanged(previousState, () -> {
            ConnectivityState state = channel.getState(false);
            // The callback may run late. If the channel is IDLE again, it has already connected and disconnected.
            if (previousState == ConnectivityState.READY || state == ConnectivityState.IDLE) {
                drop(channel);
            } else {
                dropOnDisconnect(channel, state);
            }
        });
    }

    /**
     * Closes the channel if it is still the current one. A replaced channel stays open because it may have active
     * watches.
     */
    private synchronized void drop(ManagedChannel channel) {
        if (!closed && channel.equals(current)) {
            current = null;
            channel.shutdownNow();
        }
    }

    /** Cancels all calls and returns the channel that is shutting down, if any. */
    synchronized Optional<ManagedChannel> close() {
        closed = true;
        if (current != null) {
            current.shutdownNow();
        }
        return Optional.ofNullable(current);
    }
}
