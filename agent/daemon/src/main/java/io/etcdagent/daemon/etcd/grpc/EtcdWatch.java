package io.etcdagent.daemon.etcd.grpc;

import static io.etcdagent.daemon.etcd.grpc.Credentials.RequiredPermission.AGENT_KEYS;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnknownFieldSet;
import io.etcd.jetcd.api.WatchCreateRequest;
import io.etcd.jetcd.api.WatchGrpc;
import io.etcd.jetcd.api.WatchRequest;
import io.etcd.jetcd.api.WatchResponse;
import io.etcdagent.daemon.etcd.client.EtcdConnection.Watch;
import io.etcdagent.daemon.etcd.client.EtcdConnection.WatchListener;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.KeyPage;
import io.etcdagent.daemon.etcd.client.RawMarshaller;
import io.etcdagent.daemon.etcd.client.WatchBatch;
import io.etcdagent.daemon.host.time.Deadline;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptors;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.MetadataUtils;
import io.grpc.stub.StreamObserver;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/**
 * A watch on a dedicated gRPC stream, so that canceling the stream also removes the watcher on the server. No callback
 * starts after {@link #close}, but a running callback may still complete.
 */
final class EtcdWatch implements Watch, StreamObserver<WatchBatch> {

    /** How long the login for a watch may take. The watch itself never times out. */
    private static final Duration LOGIN_TIMEOUT = Duration.ofSeconds(5);

    /** The most keys passed to a listener at once. It bounds memory use: deleting a prefix yields an event per key. */
    private static final int MAX_KEYS_PER_CALLBACK = 256;

    private static final WatchResponse END_OF_STREAM = WatchResponse.newBuilder()
            .setCancelReason("stream closed by the server")
            .build();

    /**
     * Sets {@code WatchCreateRequest.fragment}, which was added in etcd 3.4 but is missing from jetcd's generated
     * classes. It is sent as an unknown field, which has the same wire format. Older servers ignore it.
     */
    private static final UnknownFieldSet FRAGMENT = UnknownFieldSet.newBuilder()
            .addField(8, UnknownFieldSet.Field.newBuilder().addVarint(1).build())
            .build();

    /**
     * Limits the response size. With fragmentation, etcd exceeds the limit only if it is older than 3.4 or {@code
     * --max-request-bytes} is above the default of 1.5 MiB.
     */
    private static final CallOptions OPTIONS = CallOptions.DEFAULT.withMaxInboundMessageSize(2 << 20);

    private static final MethodDescriptor<WatchRequest, WatchBatch> METHOD =
            RawMarshaller.method(WatchGrpc.getWatchMethod(), WatchBatch::new);

    private final RpcInvoker invoker;
    private final String action;
    private final WatchRequest request;
    private final @Nullable String token;
    private final ClientCall<WatchRequest, WatchBatch> call;
    private final WatchListener listener;

    /** Set by {@link #close}, or before the final {@code onError} callback. */
    private final AtomicBoolean finished = new AtomicBoolean();

    /** Prepares the request, and logs in if necessary. */
    private EtcdWatch(RpcInvoker invoker, String prefix, WatchListener listener) throws EtcdException {
        this.invoker = invoker;
        this.listener = listener;
        this.action = "watch on " + prefix;
        byte[] prefixBytes = prefix.getBytes(StandardCharsets.UTF_8);
        this.request = WatchRequest.newBuilder()
                .setCreateRequest(WatchCreateRequest.newBuilder()
                        .setKey(ByteString.copyFrom(prefixBytes))
                        .setRangeEnd(ByteString.copyFrom(KeyPage.prefixEnd(prefixBytes)))
                        .setProgressNotify(true)
                        .setUnknownFields(FRAGMENT))
                .build();
        // This header makes etcd close the stream when the member loses its leader (clientv3.WithRequireLeader).
        // Otherwise, a watch on a partitioned member would hang indefinitely.
        Metadata headers = new Metadata();
        headers.put(Metadata.Key.of("hasleader", Metadata.ASCII_STRING_MARSHALLER), "true");
        try {
            this.token = invoker.tokenForStream(Deadline.after(LOGIN_TIMEOUT, System::nanoTime));
            Channel channel = ClientInterceptors.intercept(
                    invoker.channel(token), MetadataUtils.newAttachHeadersInterceptor(headers));
            this.call = channel.newCall(METHOD, OPTIONS);
        } catch (StatusRuntimeException e) {
            throw invoker.errors().map(action, AGENT_KEYS, Optional.empty(), e);
        }
    }

    /** Implements {@code EtcdConnection.watch}. */
    static Watch listen(RpcInvoker invoker, String prefix, WatchListener listener) {
        try {
            EtcdWatch watch = new EtcdWatch(invoker, prefix, listener);
            ClientCalls.asyncBidiStreamingCall(watch.call, watch).onNext(watch.request);
            return watch;
        } catch (EtcdException e) {
            listener.onError(e);
            return () -> {};
        }
    }

    @Override
    public void onNext(WatchBatch batch) {
        if (batch.metadata().getCanceled()) {
            finish(canceledException(batch.metadata()));
            cancel();
        } else if (!finished.get()) {
            notifyListener(batch);
        }
    }

    private void notifyListener(WatchBatch batch) {
        if (batch.metadata().getCreated()) {
            listener.onStart();
        } else {
            List<String> keys = new ArrayList<>();
            for (Optional<String> key = batch.nextKey(); key.isPresent(); key = batch.nextKey()) {
                if (keys.size() == MAX_KEYS_PER_CALLBACK) {
                    listener.onChange(keys);
                    keys = new ArrayList<>();
                }
                keys.add(key.get());
            }
            if (!keys.isEmpty()) {
                listener.onChange(keys);
            }
        }
    }

    @Override
    public void onError(Throwable cause) {
        finish(recordAuthError(invoker.errors().map(action, AGENT_KEYS, Optional.empty(), cause)));
    }

    @Override
    public void onCompleted() {
        finish(canceledException(END_OF_STREAM));
    }

    @Override
    public void close() {
        finished.set(true);
        cancel();
    }

    private void finish(EtcdException cause) {
        if (finished.compareAndSet(false, true)) {
            listener.onError(cause);
        }
    }

    private void cancel() {
        call.cancel("watch closed", null);
    }

    private EtcdException canceledException(WatchResponse response) {
        return recordAuthError(invoker.errors()
                .mapWatchCanceled(action, AGENT_KEYS, response.getCompactRevision(), response.getCancelReason()));
    }

    /** Forces a login before the next watch if the error was caused by a missing or invalid token. */
    private EtcdException recordAuthError(EtcdException error) {
        invoker.recordAuthError(token, error.getMessage());
        return error;
    }
}
