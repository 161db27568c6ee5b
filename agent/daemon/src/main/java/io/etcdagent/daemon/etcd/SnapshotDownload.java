package io.etcdagent.daemon.etcd;

import com.google.protobuf.ByteString;
import io.etcd.jetcd.api.MaintenanceGrpc;
import io.etcd.jetcd.api.SnapshotRequest;
import io.etcd.jetcd.api.SnapshotResponse;
import io.etcdagent.daemon.etcd.EtcdConnection.SnapshotReceiver;
import io.etcdagent.daemon.etcd.EtcdException.Kind;
import io.etcdagent.daemon.time.Deadline;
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
 * Downloads a member's backend file, in parts of 32 KiB as etcd sends them. It asks for the next part only when the
 * last one was taken, so that no more than gRPC's flow control window is in memory.
 *
 * @param deadline deadline for the whole download
 * @param idleTimeout how long the member may send nothing; the time that the receiver takes does not count
 */
record SnapshotDownload(GrpcErrorMapper errors, Deadline deadline, Duration idleTimeout) {

    static final String ACTION = "take a snapshot";

    /**
     * Passes everything to the receiver, on this thread.
     *
     * @return the number of bytes
     * @throws StatusRuntimeException if the call failed
     * @throws EtcdException if it was too slow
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
                    ? "it took too long"
                    : "no data was received for " + GrpcErrorMapper.formatDuration(idleTimeout);
            throw errors.exception(
                    Kind.TIMEOUT, "\"" + ACTION + "\" was given up: " + reason + "; " + bytes + " bytes had come", e);
        } finally {
            // No effect on a call that has ended.
            call.cancel("nobody takes the snapshot any more", null);
        }
    }
}
