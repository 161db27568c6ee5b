package io.etcdagent.daemon.etcd;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnknownFieldSet;
import io.etcd.jetcd.api.ResponseHeader;
import io.etcd.jetcd.api.WatchCreateRequest;
import io.etcd.jetcd.api.WatchGrpc;
import io.etcd.jetcd.api.WatchRequest;
import io.etcd.jetcd.api.WatchResponse;
import io.etcdagent.daemon.etcd.Credentials.Needs;
import io.etcdagent.daemon.etcd.EtcdCalls.Wait;
import io.etcdagent.daemon.etcd.EtcdConnection.Changes;
import io.etcdagent.daemon.etcd.EtcdConnection.Watch;
import io.etcdagent.daemon.etcd.EtcdConnection.WatchListener;
import io.etcdagent.daemon.time.Deadline;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptors;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.BlockingClientCall;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.MetadataUtils;
import io.grpc.stub.StreamObserver;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;

/** A watch on a stream of its own, so that ending the stream ends the watch on the server. */
final class EtcdWatch {

    /** For logging in, if the caller sets no deadline; the watch itself has none. */
    private static final Duration BEGIN_WITHIN = Duration.ofSeconds(5);

    private static final WatchResponse SERVER_ENDED = WatchResponse.newBuilder()
            .setCancelReason("the server ended the stream")
            .build();

    /**
     * {@code WatchCreateRequest.fragment}, which etcd's rpc.proto has since 3.4 and jetcd's copy lacks. An unknown
     * field is encoded in the same way, and an etcd that does not know it ignores it.
     */
    private static final UnknownFieldSet FRAGMENT = UnknownFieldSet.newBuilder()
            .addField(8, UnknownFieldSet.Field.newBuilder().addVarint(1).build())
            .build();

    /**
     * Sets the limit for a response, in bytes. An etcd that is asked for fragments exceeds it only if its
     * {@code --max-request-bytes} is above the default of 1.5 MiB, or if it is older than 3.4.
     */
    private static final CallOptions OPTIONS = CallOptions.DEFAULT.withMaxInboundMessageSize(2 << 20);

    private static final MethodDescriptor<WatchRequest, ChangePage> METHOD =
            RawMarshaller.method(WatchGrpc.getWatchMethod(), ChangePage::new);

    private final EtcdCalls etcd;
    private final String what;
    private final Needs needs;
    private final WatchRequest request;
    private final Optional<String> token;
    private final Channel channel;

    /**
     * Logs in if the member requires it.
     *
     * @param what what the watch does, for operators
     * @param login until when it must have logged in
     */
    private EtcdWatch(EtcdCalls etcd, String what, Needs needs, byte[] prefix, long fromRevision, Deadline login)
            throws EtcdException {
        this.etcd = etcd;
        this.what = what;
        this.needs = needs;
        this.request = WatchRequest.newBuilder()
                .setCreateRequest(WatchCreateRequest.newBuilder()
                        .setKey(ByteString.copyFrom(prefix))
                        .setRangeEnd(ByteString.copyFrom(KeyPage.endOf(prefix)))
                        .setStartRevision(fromRevision)
                        .setProgressNotify(true)
                        .setUnknownFields(FRAGMENT))
                .build();
        // With this header etcd ends the stream when the member has lost its leader (clientv3.WithRequireLeader).
        // Without it a watch at a member that is cut off from the others would stay silent forever.
        Metadata headers = new Metadata();
        headers.put(Metadata.Key.of("hasleader", Metadata.ASCII_STRING_MARSHALLER), "true");
        try {
            this.token = etcd.tokenForStream(login);
            this.channel = ClientInterceptors.intercept(
                    etcd.channel(token), MetadataUtils.newAttachHeadersInterceptor(headers));
        } catch (StatusRuntimeException e) {
            throw etcd.failures().failed(what, needs, Optional.empty(), e);
        }
    }

    /** Tells a listener which keys under a prefix have changed; see {@link EtcdConnection#watch}. */
    static Watch listen(EtcdCalls etcd, String prefix, WatchListener listener) {
        String what = "watch keys under " + prefix;
        try {
            byte[] first = prefix.getBytes(StandardCharsets.UTF_8);
            Deadline login = Deadline.after(BEGIN_WITHIN, System::nanoTime);
            EtcdWatch watch = new EtcdWatch(etcd, what, Needs.KEYS, first, 0, login);
            Listening listening = watch.new Listening(listener);
            ClientCalls.asyncBidiStreamingCall(listening.call, listening).onNext(watch.request);
            return listening;
        } catch (EtcdException e) {
            listener.ended(e);
            return () -> {};
        }
    }

    /** Returns every change under a prefix to a caller that asks for them; see {@link EtcdConnection#changes}. */
    static Changes read(EtcdCalls etcd, byte[] prefix, long fromRevision, Duration deadline) throws EtcdException {
        Deadline end = Deadline.after(deadline, System::nanoTime);
        EtcdWatch watch = new EtcdWatch(etcd, "watch keys", Needs.DATA, prefix, fromRevision, end);
        BlockingClientCall<WatchRequest, ChangePage> call =
                ClientCalls.blockingBidiStreamingCall(watch.channel, METHOD, OPTIONS);
        try {
            ChangePage first = watch.page(() -> {
                // Waits until there is a connection.
                call.write(watch.request, end.remaining().toNanos(), TimeUnit.NANOSECONDS);
                return call.read(end.remaining().toNanos(), TimeUnit.NANOSECONDS);
            });
            return watch.new Reading(call, first.head().getHeader());
        } catch (EtcdException e) {
            call.cancel("the watch has not begun", e);
            throw e;
        }
    }

    private ChangePage page(Wait<ChangePage> next) throws EtcdException {
        try {
            ChangePage page = EtcdCalls.await(next);
            if (page == null) {
                throw cancelled(SERVER_ENDED);
            }
            if (page.head().getCanceled()) {
                throw cancelled(page.head());
            }
            return page;
        } catch (StatusRuntimeException e) {
            throw failed(e);
        }
    }

    private EtcdException failed(Throwable failure) {
        return rememberRefusal(etcd.failures().failed(what, needs, Optional.empty(), failure));
    }

    private EtcdException cancelled(WatchResponse last) {
        return rememberRefusal(
                etcd.failures().watchCancelled(what, needs, last.getCompactRevision(), last.getCancelReason()));
    }

    /** Makes the next watch log in first, if this one ended for lack of a valid token. */
    private EtcdException rememberRefusal(EtcdException end) {
        etcd.wantsLogin(token, end.getMessage());
        return end;
    }

    /** No call to the listener begins after {@link #close}; one that is running on another thread goes on. */
    private final class Listening implements Watch, StreamObserver<ChangePage> {

        private final WatchListener listener;
        private final ClientCall<WatchRequest, ChangePage> call = channel.newCall(METHOD, OPTIONS);

        /**
         * Set once, when the watch ends: by {@link #close}, which makes no more calls to the listener, or by etcd, with
         * the last call.
         */
        private final AtomicBoolean over = new AtomicBoolean();

        Listening(WatchListener listener) {
            this.listener = listener;
        }

        @Override
        public void onNext(ChangePage page) {
            if (page.head().getCanceled()) {
                end(cancelled(page.head()));
                cancel();
            } else if (over.get()) {
                return;
            } else if (page.head().getCreated()) {
                listener.started();
            } else if (page.hasChanges()) {
                List<String> keys = new ArrayList<>();
                while (page.next()) {
                    keys.add(ByteString.copyFrom(page.key().key()).toStringUtf8());
                }
                listener.changed(keys);
            }
        }

        @Override
        public void onError(Throwable failure) {
            end(failed(failure));
        }

        @Override
        public void onCompleted() {
            end(cancelled(SERVER_ENDED));
        }

        @Override
        public void close() {
            over.set(true);
            cancel();
        }

        private void end(EtcdException why) {
            if (over.compareAndSet(false, true)) {
                listener.ended(why);
            }
        }

        private void cancel() {
            call.cancel("the watch is closed", null);
        }
    }

    /**
     * Asks for the next response when the previous one was taken, so that hardly more than one is in memory. Meanwhile
     * etcd holds back the changes. If they are compacted before they are sent, etcd cancels the watch and says so.
     */
    private final class Reading implements Changes {

        private final BlockingClientCall<WatchRequest, ChangePage> call;
        private final Begun begun;

        Reading(BlockingClientCall<WatchRequest, ChangePage> call, ResponseHeader header) {
            this.call = call;
            this.begun = new Begun(
                    new ClusterId(header.getClusterId()), new MemberId(header.getMemberId()), header.getRevision());
        }

        @Override
        public Begun begun() {
            return begun;
        }

        @Override
        public ChangePage next() throws EtcdException {
            return changes(call::read);
        }

        @Override
        public ChangePage next(Deadline deadline) throws EtcdException {
            return changes(() -> call.read(deadline.remaining().toNanos(), TimeUnit.NANOSECONDS));
        }

        /** Skips responses without changes, which etcd sends from time to time. */
        private ChangePage changes(Wait<ChangePage> next) throws EtcdException {
            ChangePage page = page(next);
            while (!page.hasChanges()) {
                page = page(next);
            }
            return page;
        }

        @Override
        public void close() {
            call.cancel("nobody watches any more", null);
        }
    }
}
