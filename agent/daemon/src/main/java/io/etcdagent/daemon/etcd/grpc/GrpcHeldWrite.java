package io.etcdagent.daemon.etcd.grpc;

import io.etcd.jetcd.api.KVGrpc;
import io.etcd.jetcd.api.TxnRequest;
import io.etcd.jetcd.api.TxnResponse;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.HeldWrite;
import io.etcdagent.daemon.etcd.grpc.Credentials.RequiredPermission;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.Grpc;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/** The gRPC implementation of {@link HeldWrite}. Unlike {@link EtcdChannel}, it keeps its connection after a GOAWAY. */
final class GrpcHeldWrite extends ClientCall.Listener<TxnResponse> implements HeldWrite {

    /** gRPC holds the headers of a unary call back until its message. On the wire, the two types are the same. */
    private static final MethodDescriptor<TxnRequest, TxnResponse> METHOD = KVGrpc.getTxnMethod().toBuilder()
            .setType(MethodDescriptor.MethodType.CLIENT_STREAMING)
            .build();

    /** Outlasts a stop. */
    private static final Duration MAX_HOLD = Duration.ofMinutes(2);

    private static final String ACTION = "write";

    private final ManagedChannel channel;
    private final ClientCall<TxnRequest, TxnResponse> call;
    private final TxnRequest request;
    private final GrpcErrorMapper errors;
    private final CountDownLatch startedOrEnded = new CountDownLatch(1);
    private final CountDownLatch ended = new CountDownLatch(1);
    private @Nullable InetSocketAddress clientAddress;
    private volatile Status status = Status.DEADLINE_EXCEEDED;

    private GrpcHeldWrite(ManagedChannel channel, TxnRequest request, GrpcErrorMapper errors) {
        this.channel = channel;
        this.call = channel.newCall(METHOD, CallOptions.DEFAULT.withDeadlineAfter(MAX_HOLD));
        this.request = request;
        this.errors = errors;
    }

    /** Begins the call, and takes over the channel. */
    static HeldWrite begin(
            ManagedChannel channel, Metadata headers, TxnRequest request, GrpcErrorMapper errors, Duration timeout)
            throws EtcdException {
        GrpcHeldWrite write = new GrpcHeldWrite(channel, request, errors);
        write.call.start(write, headers);
        write.call.request(1);
        if (!await(write.startedOrEnded, timeout) || !write.isOpen()) {
            EtcdException failure = write.toException(timeout);
            write.close();
            throw failure;
        }
        write.clientAddress = (InetSocketAddress) write.call.getAttributes().get(Grpc.TRANSPORT_ATTR_LOCAL_ADDR);
        return write;
    }

    @Override
    public void onReady() {
        startedOrEnded.countDown();
    }

    @Override
    public void onClose(Status finalStatus, Metadata trailers) {
        status = finalStatus;
        ended.countDown();
        startedOrEnded.countDown();
        // etcd would wait for the idle connection too.
        close();
    }

    @Override
    public InetSocketAddress clientAddress() {
        return Objects.requireNonNull(clientAddress);
    }

    @Override
    public boolean isOpen() {
        return ended.getCount() > 0;
    }

    @Override
    public void complete(Duration timeout) throws EtcdException {
        call.sendMessage(request);
        call.halfClose();
        if (!await(ended, timeout) || !status.isOk()) {
            throw toException(timeout);
        }
    }

    private EtcdException toException(Duration timeout) {
        return errors.map(ACTION, RequiredPermission.AGENT_KEYS, Optional.of(timeout), status.asRuntimeException());
    }

    private static boolean await(CountDownLatch event, Duration timeout) {
        try {
            return event.await(timeout.toNanos(), TimeUnit.NANOSECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return false;
        }
    }

    @Override
    public void close() {
        channel.shutdownNow();
    }
}
