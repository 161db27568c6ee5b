package io.etcdagent.daemon.etcd.client;

import com.google.protobuf.ByteString;
import io.etcd.jetcd.api.KeyValue;

/**
 * A binary key-value pair from a range response.
 *
 * @param key a view of the response buffer, to avoid copying
 * @param value likewise a view; empty in a keys-only response
 * @param createRevision 0 for a deleted key, in which case {@code version} and {@code lease} are also 0
 * @param version the number of writes since the key was created
 * @param lease the ID of the attached lease, or 0. Always 0 in a keys-only response of etcd 3.7 (etcd-io/etcd#22209)
 */
public record KeyEntry(
        ByteString key, ByteString value, long createRevision, long modRevision, long version, long lease) {

    static KeyEntry of(KeyValue keyValue) {
        return new KeyEntry(
                keyValue.getKey(),
                keyValue.getValue(),
                keyValue.getCreateRevision(),
                keyValue.getModRevision(),
                keyValue.getVersion(),
                keyValue.getLease());
    }
}
