package io.etcdagent.daemon.etcd;

/**
 * A key under the agent's prefix. Keys and values are UTF-8 text.
 *
 * @param lease the ID of the attached lease, or 0
 */
public record KeyValue(String key, String value, long createRevision, long modRevision, long lease) {

    static KeyValue of(io.etcd.jetcd.api.KeyValue keyValue) {
        return new KeyValue(
                keyValue.getKey().toStringUtf8(),
                keyValue.getValue().toStringUtf8(),
                keyValue.getCreateRevision(),
                keyValue.getModRevision(),
                keyValue.getLease());
    }
}
