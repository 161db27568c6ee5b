package io.etcdagent.ctl.kubernetes;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.DynamicMessage;
import com.google.protobuf.UnsafeByteOperations;
import io.etcdagent.datadir.ProtoMessage;
import io.etcdagent.protocol.FileSize;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * What can be shown of a value that Kubernetes has stored.
 *
 * @param remarks what the value is, and what is missing from the YAML
 * @param yaml null if the value cannot be decoded
 */
public record KubernetesValue(
        List<String> remarks, @Nullable String yaml, boolean isEncrypted) {

    /** The API server accepts requests of up to 3 MiB. */
    private static final int MAX_BYTES = 4 << 20;

    /** Precedes a runtime.Unknown, whose first field has the API version and the kind, and the second the object. */
    private static final ByteString PROTOBUF_MAGIC = ByteString.copyFromUtf8("k8s\0");

    private static final ByteString ENCRYPTED_MAGIC = ByteString.copyFromUtf8("k8s:enc:");
    private static final Pattern ENCRYPTED =
            Pattern.compile("k8s:enc:(\\w{1,32}):(v\\d{1,3}):([^:\\p{Cntrl}]{1,253}):");
    private static final int MAX_ENCRYPTED_HEADER_BYTES = 512;

    private static final ByteString JSON_START = ByteString.copyFromUtf8("{\"");
    private static final ByteString JSON_END = ByteString.copyFromUtf8("}\n");

    /** Returns empty if the value is not one of Kubernetes. */
    public static Optional<KubernetesValue> of(byte[] value) {
        ByteString bytes = UnsafeByteOperations.unsafeWrap(value);
        try {
            if (bytes.startsWith(PROTOBUF_MAGIC)) {
                return Optional.of(decodeProtobuf(bytes.substring(PROTOBUF_MAGIC.size())));
            }
            return bytes.startsWith(ENCRYPTED_MAGIC) ? describeEncryption(bytes) : decodeJson(bytes);
        } catch (LimitException e) {
            return Optional.of(undecoded("This Kubernetes object is not decoded, because it " + e.getMessage() + "."));
        }
    }

    private static KubernetesValue undecoded(String remark) {
        return new KubernetesValue(List.of(remark), null, /* isEncrypted= */ false);
    }

    private static KubernetesValue decodeProtobuf(ByteString bytes) throws LimitException {
        checkSize(bytes);
        try {
            ProtoMessage envelope = new ProtoMessage(bytes);
            if (envelope.fields().contains(2)) {
                ProtoMessage type = envelope.message(1);
                return decodeObject(type.text(1), type.text(2), envelope.bytes(2));
            }
        } catch (IOException e) {
            // protobuf's message names its own classes, and the cause is the same to an operator.
        }
        return undecoded("This begins like a Kubernetes object, but is truncated, damaged or nested too deeply.");
    }

    private static KubernetesValue decodeObject(String apiVersion, String kind, ByteString bytes)
            throws IOException, LimitException {
        Optional<Descriptor> type = Schema.find(apiVersion, kind);
        CodedInputStream input = bytes.newCodedInput();
        input.enableAliasing(true);
        DynamicMessage object = DynamicMessage.parseFrom(type.orElseGet(Schema::anyKind), input);
        input.checkLastTagWas(0);

        YamlDocument yaml = new YamlDocument();
        yaml.beginMapping();
        for (String word : List.of("apiVersion", apiVersion, "kind", kind)) {
            yaml.addString(word);
        }
        new MessageWriter(yaml).writeFields(object);
        yaml.endMapping();
        List<String> remarks = type.isPresent()
                ? List.of()
                : List.of("etcd-agentctl does not know this kind, so it shows the numbers of its fields.");
        return new KubernetesValue(remarks, yaml.finish(), /* isEncrypted= */ false);
    }

    /**
     * Custom resources are stored as one line of JSON. Only the API server gives an object a UID, which tells it from a
     * manifest that another program keeps in etcd.
     */
    private static Optional<KubernetesValue> decodeJson(ByteString bytes) throws LimitException {
        if (!bytes.startsWith(JSON_START) || !bytes.endsWith(JSON_END) || !bytes.isValidUtf8()) {
            return Optional.empty();
        }
        String json = bytes.toStringUtf8();
        if (!List.of("\"apiVersion\":\"", "\"kind\":\"", "\"metadata\":{", "\"uid\":\"").stream()
                .allMatch(json::contains)) {
            return Optional.empty();
        }
        checkSize(bytes);
        YamlDocument yaml = new YamlDocument();
        return yaml.addJson(json)
                ? Optional.of(new KubernetesValue(List.of(), yaml.finish(), /* isEncrypted= */ false))
                : Optional.empty();
    }

    private static void checkSize(ByteString bytes) throws LimitException {
        if (bytes.size() > MAX_BYTES) {
            throw new LimitException("is larger than " + FileSize.format(MAX_BYTES));
        }
    }

    private static Optional<KubernetesValue> describeEncryption(ByteString bytes) {
        Matcher header = ENCRYPTED.matcher(bytes.substring(0, Math.min(bytes.size(), MAX_ENCRYPTED_HEADER_BYTES))
                .toString(StandardCharsets.ISO_8859_1));
        if (!header.lookingAt()) {
            return Optional.empty();
        }
        String name = bytes.substring(header.start(3), header.end(3)).toStringUtf8();
        Optional<String> keyId =
                header.group(2).equals("v2") ? findKeyId(bytes.substring(header.end())) : Optional.empty();
        String method = header.group(1).equals("kms")
                ? "kms " + header.group(2) + " named " + name
                        + keyId.map(id -> " and the key " + id).orElse("")
                : header.group(1) + " and the key " + name;
        List<String> remarks =
                List.of("Kubernetes has encrypted this with the provider " + method + ".", "To read it, use kubectl.");
        return Optional.of(new KubernetesValue(remarks, null, /* isEncrypted= */ true));
    }

    /** KMS v2 stores an EncryptedObject, whose second field names the key. */
    private static Optional<String> findKeyId(ByteString encrypted) {
        if (encrypted.size() > MAX_BYTES) {
            return Optional.empty();
        }
        try {
            return Optional.of(new ProtoMessage(encrypted).text(2))
                    .filter(id -> !id.isEmpty() && id.length() <= MAX_ENCRYPTED_HEADER_BYTES);
        } catch (IOException e) {
            return Optional.empty();
        }
    }
}
