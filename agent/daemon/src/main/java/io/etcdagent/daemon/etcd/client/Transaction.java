package io.etcdagent.daemon.etcd.client;

import com.google.protobuf.ByteString;
import io.etcd.jetcd.api.Compare;
import io.etcd.jetcd.api.DeleteRangeRequest;
import io.etcd.jetcd.api.PutRequest;
import io.etcd.jetcd.api.RequestOp;
import io.etcd.jetcd.api.TxnRequest;
import io.etcdagent.daemon.etcd.model.LeaseId;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/** An immutable etcd transaction. The writes are applied atomically if all comparisons succeed. */
public record Transaction(List<Comparison> comparisons, List<Write> writes) {

    /**
     * Compares the create or mod revision of a key for equality.
     *
     * @param byCreateRevision true for the create revision, false for the mod revision
     * @param revision the expected revision, or 0 if the key must not exist
     */
    public record Comparison(String key, boolean byCreateRevision, long revision) {}

    /**
     * A put or delete.
     *
     * @param value the new value, or empty to delete the key
     * @param lease the ID of the lease to attach, or 0
     */
    public record Write(String key, Optional<String> value, long lease) {}

    public static Transaction begin() {
        return new Transaction(List.of(), List.of());
    }

    public Transaction ifAbsent(String key) {
        return ifCreatedAt(key, 0);
    }

    public Transaction ifCreatedAt(String key, long createRevision) {
        return withComparison(new Comparison(key, true, createRevision));
    }

    public Transaction ifModifiedAt(String key, long modRevision) {
        return withComparison(new Comparison(key, false, modRevision));
    }

    public Transaction put(String key, String value) {
        return withWrite(new Write(key, Optional.of(value), 0));
    }

    public Transaction put(String key, String value, LeaseId lease) {
        return withWrite(new Write(key, Optional.of(value), lease.value()));
    }

    public Transaction delete(String key) {
        return withWrite(new Write(key, Optional.empty(), 0));
    }

    private Transaction withComparison(Comparison comparison) {
        return new Transaction(
                Stream.concat(comparisons.stream(), Stream.of(comparison)).toList(), writes);
    }

    private Transaction withWrite(Write write) {
        return new Transaction(
                comparisons, Stream.concat(writes.stream(), Stream.of(write)).toList());
    }

    public TxnRequest toRequest() {
        return TxnRequest.newBuilder()
                .addAllCompare(comparisons.stream().map(Transaction::toCompare).toList())
                .addAllSuccess(writes.stream().map(Transaction::toRequestOp).toList())
                .build();
    }

    private static Compare toCompare(Comparison comparison) {
        Compare.Builder builder = Compare.newBuilder()
                .setResult(Compare.CompareResult.EQUAL)
                .setKey(ByteString.copyFromUtf8(comparison.key()));
        return comparison.byCreateRevision()
                ? builder.setTarget(Compare.CompareTarget.CREATE)
                        .setCreateRevision(comparison.revision())
                        .build()
                : builder.setTarget(Compare.CompareTarget.MOD)
                        .setModRevision(comparison.revision())
                        .build();
    }

    private static RequestOp toRequestOp(Write write) {
        ByteString key = ByteString.copyFromUtf8(write.key());
        if (write.value().isEmpty()) {
            return RequestOp.newBuilder()
                    .setRequestDeleteRange(DeleteRangeRequest.newBuilder().setKey(key))
                    .build();
        }
        return RequestOp.newBuilder()
                .setRequestPut(PutRequest.newBuilder()
                        .setKey(key)
                        .setValue(ByteString.copyFromUtf8(write.value().get()))
                        .setLease(write.lease()))
                .build();
    }

    /**
     * The result of a transaction.
     *
     * @param succeeded whether the comparisons succeeded and the writes were applied
     * @param revision the store's revision after the transaction
     */
    public record Outcome(boolean succeeded, long revision) {}
}
