package io.etcdagent.daemon.etcd.grpc;

import com.google.protobuf.ByteString;
import io.etcd.jetcd.api.KVGrpc;
import io.etcd.jetcd.api.RangeRequest;
import io.etcd.jetcd.api.RangeRequest.SortOrder;
import io.etcd.jetcd.api.RangeRequest.SortTarget;
import io.etcd.jetcd.api.RangeResponse;
import io.etcdagent.daemon.etcd.client.EtcdException;
import io.etcdagent.daemon.etcd.client.EtcdException.Kind;
import io.etcdagent.daemon.etcd.client.KeyPage;
import io.etcdagent.daemon.etcd.grpc.Credentials.RequiredPermission;
import io.etcdagent.daemon.etcd.model.KeyValue;
import io.etcdagent.daemon.host.time.Deadline;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * A size-limited read of a key or prefix whose contents are untrusted. gRPC rejects an oversized response based on its
 * length prefix, before buffering it.
 */
final class BoundedRange {

    private static final int MAX_KEYS = 100;
    private static final int MAX_NAME_BYTES = 128;
    private static final int MAX_RANGE_BYTES = 1 << 20;

    /** The size limit of a response with one key: the largest value, plus room for the header and the key. */
    private static final int MAX_SINGLE_KEY_BYTES = KeyValue.MAX_VALUE_BYTES + (4 << 10);

    private final RpcInvoker rpc;
    private final String key;
    private final ByteString keyBytes;
    private final Deadline deadline;

    BoundedRange(RpcInvoker rpc, String key, Duration timeout) {
        this.rpc = rpc;
        this.key = key;
        this.keyBytes = ByteString.copyFromUtf8(key);
        this.deadline = Deadline.after(timeout, System::nanoTime);
    }

    /** Implements {@code EtcdConnection.get}. */
    Optional<KeyValue> get() throws EtcdException {
        return read(RangeRequest.newBuilder().setKey(keyBytes), MAX_SINGLE_KEY_BYTES).stream()
                .findFirst();
    }

    /** Implements {@code EtcdConnection.list}. */
    List<KeyValue> list() throws EtcdException {
        return read(
                RangeRequest.newBuilder()
                        .setKey(keyBytes)
                        .setRangeEnd(ByteString.copyFrom(KeyPage.prefixEnd(keyBytes.toByteArray())))
                        .setLimit(MAX_KEYS)
                        .setSortTarget(SortTarget.CREATE)
                        .setSortOrder(SortOrder.ASCEND),
                MAX_RANGE_BYTES);
    }

    private List<KeyValue> read(RangeRequest.Builder request, int maxBytes) throws EtcdException {
        Optional<RangeResponse> response = call(request, maxBytes);
        if (response.isEmpty()) {
            return readKeyByKey(
                    call(request.setKeysOnly(true), MAX_SINGLE_KEY_BYTES).orElseThrow(this::tooLargeException));
        }
        List<KeyValue> entries = new ArrayList<>();
        for (io.etcd.jetcd.api.KeyValue entry : entries(response.get())) {
            entries.add(convert(entry, Optional.of(entry.getValue())));
        }
        return entries;
    }

    /**
     * Reads each value separately at the revision of the key listing, so that one oversized value does not fail the
     * entire read.
     */
    private List<KeyValue> readKeyByKey(RangeResponse keys) throws EtcdException {
        List<KeyValue> entries = new ArrayList<>();
        long totalBytes = 0;
        for (io.etcd.jetcd.api.KeyValue entry : entries(keys)) {
            RangeRequest.Builder request = RangeRequest.newBuilder()
                    .setKey(entry.getKey())
                    .setRevision(keys.getHeader().getRevision())
                    .setSerializable(true);
            Optional<ByteString> value = call(request, MAX_SINGLE_KEY_BYTES)
                    .flatMap(response -> response.getKvsList().stream().findFirst())
                    .map(io.etcd.jetcd.api.KeyValue::getValue);
            totalBytes += value.map(ByteString::size).orElse(KeyValue.MAX_VALUE_BYTES);
            if (totalBytes > MAX_RANGE_BYTES) {
                throw tooLargeException();
            }
            entries.add(convert(entry, value));
        }
        return entries;
    }

    /** Returns all entries or throws, because a partial list of the lock queue could show the wrong holder. */
    private List<io.etcd.jetcd.api.KeyValue> entries(RangeResponse response) throws EtcdException {
        if (response.getMore()
                || response.getKvsList().stream()
                        .anyMatch(entry -> entry.getKey().size() > keyBytes.size() + MAX_NAME_BYTES)) {
            throw tooLargeException();
        }
        return response.getKvsList();
    }

    private KeyValue convert(io.etcd.jetcd.api.KeyValue entry, Optional<ByteString> value) {
        Optional<String> text =
                value.filter(bytes -> bytes.size() <= KeyValue.MAX_VALUE_BYTES).map(ByteString::toStringUtf8);
        return new KeyValue(
                key + KeyValue.escape(entry.getKey().substring(keyBytes.size())),
                text.orElse(""),
                entry.getCreateRevision(),
                entry.getModRevision(),
                entry.getLease(),
                text.isEmpty());
    }

    /** Returns the response, or empty if it exceeds the limit. */
    private Optional<RangeResponse> call(RangeRequest.Builder request, int maxBytes) throws EtcdException {
        try {
            return Optional.of(rpc.call(
                    KVGrpc.getRangeMethod(),
                    request.build(),
                    (request.getRangeEnd().isEmpty() ? "read of " : "read of prefix ") + key,
                    RequiredPermission.AGENT_KEYS,
                    deadline.remaining(),
                    maxBytes));
        } catch (EtcdException e) {
            if (GrpcErrorMapper.isResponseTooLarge(e.getCause())) {
                return Optional.empty();
            }
            throw e;
        }
    }

    private EtcdException tooLargeException() {
        return new EtcdException(
                Kind.TOO_LARGE,
                key + " has more than " + MAX_KEYS + " keys, more than " + (MAX_RANGE_BYTES >> 20)
                        + " MiB of data, or a key that is too long");
    }
}
