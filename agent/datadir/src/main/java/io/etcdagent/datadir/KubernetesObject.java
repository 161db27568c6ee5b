package io.etcdagent.datadir;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.util.Optional;

/**
 * The type and name of a Kubernetes object stored in etcd. The API server encodes most objects as {@code k8s\0}
 * followed by a protobuf {@code runtime.Unknown}. Custom resources, which are JSON, and encrypted objects are not
 * recognized.
 *
 * @param apiVersion for example {@code apps/v1}
 * @param kind for example {@code Deployment}
 * @param namespace empty for a cluster-scoped object, or if the metadata is unreadable
 * @param name empty if the metadata is unreadable
 */
public record KubernetesObject(String apiVersion, String kind, String namespace, String name) {

    private static final ByteString MAGIC = ByteString.copyFromUtf8("k8s\0");

    /** Decodes an etcd value. Returns empty if it is not a complete Kubernetes object. */
    public static Optional<KubernetesObject> of(byte[] value) {
        ByteString bytes = ByteString.copyFrom(value);
        if (!bytes.startsWith(MAGIC)) {
            return Optional.empty();
        }
        try {
            ProtoMessage envelope = new ProtoMessage(bytes.substring(MAGIC.size()));
            ProtoMessage type = envelope.message(1);
            KubernetesObject typeOnly = new KubernetesObject(type.text(1), type.text(2), "", "");
            return Optional.of(typeOnly.withNames(envelope.bytes(2)));
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    /** Returns a copy with the namespace and name from the metadata, which is the first field of every object. */
    private KubernetesObject withNames(ByteString object) {
        try {
            ProtoMessage metadata = new ProtoMessage(object).message(1);
            return new KubernetesObject(apiVersion, kind, metadata.text(3), metadata.text(1));
        } catch (IOException e) {
            // The type alone is still useful.
            return this;
        }
    }
}
