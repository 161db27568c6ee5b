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
 * @param end deadline for the whole download
 * @param progress how long the member may send nothing; the time that the receiver takes does not count
 */
record EtcdSnapshot(StatusMapping failures, Deadline end, Duration progress) {

    static final String WHAT = "take a snapshot";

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
            Deadline nextBytes = Deadline.after(progress, end.clock());
            while (true) {
                long nanos =
                        end.remainingAtMost(nextBytes.remainingAtMost(progress)).toNanos();
                SnapshotResponse part = EtcdCalls.await(() -> call.read(nanos, TimeUnit.NANOSECONDS));
                if (part == null) {
                    return bytes;
                }
                ByteString blob = part.getBlob();
                bytes += blob.size();
                receiver.take(blob.asReadOnlyByteBuffer(), part.getRemainingBytes());
                if (!blob.isEmpty()) {
                    nextBytes = Deadline.after(progress, end.clock());
                }
            }
        } catch (StatusRuntimeException e) {
            if (e.getStatus().getCode() != Status.Code.DEADLINE_EXCEEDED) {
                throw e;
            }
            String why = end.isExpired()
                    ? "it took too long"
                    : "no data was received for " + StatusMapping.seconds(progress);
            throw failures.exception(
                    Kind.TIMEOUT, "\"" + WHAT + "\" was given up: " + why + "; " + bytes + " bytes had come", e);
        } finally {
            // No effect on a call that has ended.
            call.cancel("nobody takes the snapshot any more", null);
        }
    }
}
