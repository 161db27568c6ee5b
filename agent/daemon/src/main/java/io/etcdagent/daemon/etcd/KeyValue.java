package io.etcdagent.daemon.etcd;

/**
 * A key under the agent's prefix. Keys and values are UTF-8 text.
 *
 * @param lease the ID of the attached lease, or 0
 */
public record KeyValue(String key, String value, long createRevision, long modRevision, long lease) {

    static KeyValue of(io.etcd.jetcd.api.KeyValue key) {
        return new KeyValue(
                key.getKey().toStringUtf8(),
                key.getValue().toStringUtf8(),
                key.getCreateRevision(),
                key.getModRevision(),
                key.getLease());
    }
}
