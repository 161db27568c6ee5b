package io.etcdagent.ctl.kubernetes;

import com.google.protobuf.DescriptorProtos.FileDescriptorProto;
import com.google.protobuf.DescriptorProtos.FileDescriptorSet;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.DescriptorValidationException;
import com.google.protobuf.Descriptors.FileDescriptor;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The descriptors of Kubernetes' built-in kinds, which the build has extracted from its Java client. They are loaded
 * with this class, and so only when there is an object to decode.
 */
final class Schema {

    /** Matches the API versions of Kubernetes itself, such as v1, apps/v1 and rbac.authorization.k8s.io/v1. */
    private static final Pattern BUILT_IN = Pattern.compile("(?:([a-z]+)(?:[a-z.]*\\.k8s\\.io)?/)?(v\\w+)");

    /** The files by their names. */
    private static final Map<String, FileDescriptorProto> FILES = load();

    private static final Map<String, FileDescriptor> LINKED = new HashMap<>();

    private Schema() {}

    private static Map<String, FileDescriptorProto> load() {
        // The native build includes a resource only if its name is a literal.
        try (InputStream resource = Schema.class.getResourceAsStream("kubernetes.desc")) {
            Map<String, FileDescriptorProto> files = new LinkedHashMap<>();
            FileDescriptorSet.parseFrom(Objects.requireNonNull(resource, "kubernetes.desc is missing"))
                    .getFileList()
                    .forEach(file -> files.put(file.getName(), file));
            return files;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Returns the message type of a kind, or empty if it is unknown. */
    static Optional<Descriptor> find(String apiVersion, String kind) {
        Matcher parts = BUILT_IN.matcher(apiVersion);
        if (!parts.matches()) {
            return Optional.empty();
        }
        String group = Objects.requireNonNullElse(parts.group(1), "core");
        return findInPackage(group.equals("internal") ? "apiserverinternal" : group, parts.group(2), kind);
    }

    /** Returns a type that has only the metadata, which is the first field of every kind. */
    static Descriptor anyKind() {
        return findInPackage("meta", "v1", "PartialObjectMetadata").orElseThrow();
    }

    private static Optional<Descriptor> findInPackage(String group, String version, String kind) {
        String suffix = "." + group + "." + version;
        return FILES.values().stream()
                .filter(file -> file.getPackage().endsWith(suffix))
                .findFirst()
                .map(file -> link(file.getName()).findMessageTypeByName(kind));
    }

    private static synchronized FileDescriptor link(String name) {
        FileDescriptor linked = LINKED.get(name);
        if (linked == null) {
            FileDescriptorProto file = Objects.requireNonNull(FILES.get(name));
            try {
                linked = FileDescriptor.buildFrom(
                        file,
                        file.getDependencyList().stream().map(Schema::link).toArray(FileDescriptor[]::new));
            } catch (DescriptorValidationException e) {
                throw new IllegalStateException("The descriptor of " + name + " is invalid", e);
            }
            LINKED.put(name, linked);
        }
        return linked;
    }
}
