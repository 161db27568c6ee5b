package io.etcdagent.datadir;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.util.Optional;

/**
 * The Kubernetes object in a value. The API server writes most objects as {@code k8s\0}, followed by a
 * {@code runtime.Unknown} that contains the object. We read only its type and the names in its metadata. Custom
 * resources, which are JSON, and encrypted objects are not recognised.
 *
 * @param apiVersion such as {@code apps/v1}
 * @param kind such as {@code Deployment}
 * @param namespace empty for a cluster-scoped object
 * @param name empty, as the namespace is, if the metadata cannot be read
 */
public record KubernetesObject(String apiVersion, String kind, String namespace, String name) {

    private static final ByteString MAGIC = ByteString.copyFromUtf8("k8s\0");

    /** Returns the object in a value; empty if there is none, or if it is incomplete. */
    public static Optional<KubernetesObject> of(byte[] value) {
        ByteString bytes = ByteString.copyFrom(value);
        if (!bytes.startsWith(MAGIC)) {
            return Optional.empty();
        }
        try {
            ProtoMessage unknown = new ProtoMessage(bytes.substring(MAGIC.size()));
            ProtoMessage type = unknown.message(1);
            KubernetesObject unnamed = new KubernetesObject(type.text(1), type.text(2), "", "");
            return Optional.of(unnamed.withNames(unknown.bytes(2)));
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    /** Adds the names from the metadata, which is the first field of every object. */
    private KubernetesObject withNames(ByteString object) {
        try {
            ProtoMessage metadata = new ProtoMessage(object).message(1);
            return new KubernetesObject(apiVersion, kind, metadata.text(3), metadata.text(1));
        } catch (IOException e) {
            // The type of the object is known all the same.
            return this;
        }
    }
}
