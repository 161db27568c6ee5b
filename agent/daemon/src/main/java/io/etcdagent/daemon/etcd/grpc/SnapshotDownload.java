package io.etcdagent.daemon.etcd.grpc;

import com.google.protobuf.ByteString;
import io.etcd.jetcd.api.MaintenanceGrpc;
import io.etcd.jetcd.api.SnapshotRequest;
import io.etcd.jetcd.api.SnapshotResponse;
import io.etcdagent.daemon.etcd.client.EtcdConnection.SnapshotReceiver;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdException.Kind;
import io.etcdagent.daemon.host.time.Deadline;
import io.etcdagent.protocol.Durations;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.BlockingClientCall;
import io.grpc.stub.ClientCalls;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.TimeUnit;

/**
 * Downloads a snapshot in the 32 KiB chunks that etcd sends. Each chunk is requested only after the previous one is
 * consumed, so memory use is bounded by gRPC's flow control window.
 *
 * @param deadline the deadline for the entire download
 * @param idleTimeout the maximum time without data, excluding time spent in the receiver
 */
record SnapshotDownload(GrpcErrorMapper errors, Deadline deadline, Duration idleTimeout) {

    static final String ACTION = "snapshot";

    /**
     * Streams the snapshot to the receiver on the calling thread.
     *
     * @return the number of bytes received
     * @throws StatusRuntimeException if the RPC fails
     * @throws EtcdException if the download times out
     */
    long download(Channel channel, CallOptions options, SnapshotReceiver receiver) throws EtcdException, IOException {
        BlockingClientCall<SnapshotRequest, SnapshotResponse> call = ClientCalls.blockingV2ServerStreamingCall(
                channel, MaintenanceGrpc.getSnapshotMethod(), options, SnapshotRequest.getDefaultInstance());
        long bytes = 0;
        try {
            Deadline idleDeadline = Deadline.after(idleTimeout, deadline.clock());
            while (true) {
                long nanos = deadline.remainingAtMost(idleDeadline.remainingAtMost(idleTimeout))
                        .toNanos();
                SnapshotResponse chunk = RpcInvoker.await(() -> call.read(nanos, TimeUnit.NANOSECONDS));
                if (chunk == null) {
                    return bytes;
                }
                ByteString blob = chunk.getBlob();
                bytes += blob.size();
                receiver.accept(blob.asReadOnlyByteBuffer(), chunk.getRemainingBytes());
                if (!blob.isEmpty()) {
                    idleDeadline = Deadline.after(idleTimeout, deadline.clock());
                }
            }
        } catch (StatusRuntimeException e) {
            if (e.getStatus().getCode() != Status.Code.DEADLINE_EXCEEDED) {
                throw e;
            }
            String reason = deadline.isExpired()
                    ? "total time limit exceeded"
                    : "no data was received for " + Durations.format(idleTimeout);
            throw errors.exception(Kind.TIMEOUT, "snapshot timed out after " + bytes + " bytes: " + reason, e);
        } finally {
            // A no-op if the call has completed.
            call.cancel("download aborted", null);
        }
    }
}
