package io.etcdagent.daemon.etcd.settings;

import io.etcdagent.datadir.files.SafeFiles;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The manifest of etcd's static pod, as kubeadm writes it. The fields are those of the Pod in the Kubernetes API.
 *
 * @param text the content of the file
 * @param command the command and the variables of etcd's container, with the container's paths
 * @param volumes the paths on the host, by their mount points in the container
 */
record PodManifest(String text, String image, EtcdCommand command, Map<Path, Path> volumes) {

    /** The size limit of a manifest. kubeadm's has 3 KiB. */
    private static final int MAX_BYTES = 256 << 10;

    private static final int MAX_NEIGHBORS = 100;

    private static final Pattern VARIABLE = Pattern.compile("\\$(?:\\$|\\((\\w+)\\))");

    /** Thrown for a manifest that the kubelet may well run, but from which etcd's settings cannot be told. */
    static final class UnusualManifestException extends IOException {

        private static final long serialVersionUID = 1;

        UnusualManifestException(String reason) {
            super(reason);
        }
    }

    static String readText(Path file) throws IOException {
        if (Files.exists(file) && !Files.isRegularFile(file)) {
            throw new IOException("it is not a regular file");
        }
        try (InputStream input = SafeFiles.newInputStream(file)) {
            byte[] content = input.readNBytes(MAX_BYTES + 1);
            if (content.length > MAX_BYTES) {
                throw new UnusualManifestException("it is larger than " + (MAX_BYTES >> 10) + " KiB");
            }
            return new String(content, StandardCharsets.UTF_8);
        }
    }

    /**
     * Parses a manifest.
     *
     * @param file where the operator edits it, for messages
     * @throws IOException if it is not valid YAML, or is {@linkplain UnusualManifestException unusual}
     */
    static PodManifest parse(String text, Path file) throws IOException {
        Map<?, ?> spec = map(map(Yaml.load(text, "it")).get("spec"));
        Map<?, ?> container = maps(spec.get("containers"))
                .filter(candidate -> string(candidate.get("name")).equals("etcd"))
                .findFirst()
                .orElseThrow(() -> new UnusualManifestException("it has no container named etcd"));
        if (!string(spec.get("hostNetwork")).equals("true")) {
            throw new UnusualManifestException("its pod does not use the host's network");
        }
        Map<String, SourcedValue<String>> environment = new LinkedHashMap<>();
        for (Map<?, ?> variable : maps(container.get("env")).toList()) {
            String name = string(variable.get("name"));
            if (!variable.containsKey("valueFrom")) {
                environment.put(
                        name,
                        new SourcedValue<>(expand(string(variable.get("value")), environment), name + " in " + file));
            } else if (name.startsWith("ETCD_")) {
                throw new UnusualManifestException("only the kubelet knows the value of " + name);
            }
        }
        List<String> argv = new ArrayList<>();
        for (Object argument : Stream.concat(list(container.get("command")), list(container.get("args")))
                .toList()) {
            argv.add(expand(string(argument), environment));
        }
        EtcdCommand command = new EtcdCommand(argv, "in " + file, environment, false);
        if (!command.isEtcd()) {
            throw new UnusualManifestException("the command of its container is not etcd");
        }
        if (EtcdSettings.of(command, Path.of("/")).isSet("config-file")) {
            throw new UnusualManifestException("it gives etcd a config file");
        }
        try {
            return new PodManifest(text, string(container.get("image")), command, readVolumes(spec, container));
        } catch (InvalidPathException e) {
            throw new UnusualManifestException("one of its volumes has an invalid path");
        }
    }

    private static String expand(String text, Map<String, SourcedValue<String>> environment)
            throws UnusualManifestException {
        StringBuilder expanded = new StringBuilder();
        Matcher reference = VARIABLE.matcher(text);
        while (reference.find()) {
            String name = reference.group(1);
            SourcedValue<String> variable = name == null ? new SourcedValue<>("$", "") : environment.get(name);
            if (variable == null) {
                throw new UnusualManifestException("only the kubelet knows the value of $(" + name + ")");
            }
            if (expanded.length() > MAX_BYTES) {
                throw new UnusualManifestException("its variables expand to too much text");
            }
            reference.appendReplacement(expanded, Matcher.quoteReplacement(variable.value()));
        }
        return reference.appendTail(expanded).toString();
    }

    private static Map<Path, Path> readVolumes(Map<?, ?> spec, Map<?, ?> container) {
        Map<String, String> hostPaths = new HashMap<>();
        maps(spec.get("volumes"))
                .forEach(volume -> hostPaths.put(
                        string(volume.get("name")),
                        string(map(volume.get("hostPath")).get("path"))));
        Map<Path, Path> volumes = new HashMap<>();
        maps(container.get("volumeMounts")).forEach(mount -> {
            String hostPath = hostPaths.getOrDefault(string(mount.get("name")), "");
            if (!hostPath.isEmpty()) {
                volumes.put(
                        Path.of("/", string(mount.get("mountPath"))).normalize(),
                        Path.of("/", hostPath, string(mount.get("subPath"))).normalize());
            }
        });
        return volumes;
    }

    /** Returns the settings of a command in this pod, with the paths that they have on the host. */
    EtcdSettings settingsOf(EtcdCommand inContainer) {
        return EtcdSettings.of(inContainer, Path.of("/"))
                .withPaths(path -> findOnHost(path).orElse(path));
    }

    /** Returns the settings whose paths are in no volume. The files of the host at those paths are not etcd's. */
    List<SourcedValue<Path>> findPathsOutsideVolumes() {
        EtcdSettings settings = EtcdSettings.of(command, Path.of("/"));
        return Stream.concat(
                        Stream.of(settings.dataDirectory()),
                        settings.names().stream()
                                .filter(EtcdSettings::isPath)
                                .flatMap(name -> settings.path(name).stream()))
                .distinct()
                .filter(path -> findOnHost(path.value()).isEmpty())
                .toList();
    }

    private Optional<Path> findOnHost(Path inContainer) {
        Path path = inContainer.normalize();
        return volumes.entrySet().stream()
                .filter(volume -> path.startsWith(volume.getKey()))
                .max(Comparator.comparing(volume -> volume.getKey().getNameCount()))
                .map(volume -> volume.getValue().resolve(volume.getKey().relativize(path)));
    }

    /**
     * Returns the other files beside a manifest that define the same pod. The kubelet reads every file there whose name
     * does not begin with a dot, whatever its extension, and runs only one of them.
     */
    static List<Path> findCopies(Path file) {
        try {
            return SafeFiles.list(file.resolveSibling(".").normalize()).stream()
                    .filter(other -> !other.equals(file)
                            && !String.valueOf(other.getFileName()).startsWith("."))
                    .limit(MAX_NEIGHBORS)
                    .filter(PodManifest::definesEtcd)
                    .toList();
        } catch (IOException e) {
            return List.of();
        }
    }

    private static boolean definesEtcd(Path file) {
        try {
            Map<?, ?> metadata = map(map(Yaml.load(readText(file), "it")).get("metadata"));
            return string(metadata.get("name")).equals("etcd")
                    && string(metadata.get("namespace")).equals("kube-system");
        } catch (IOException e) {
            // The kubelet cannot run it either.
            return false;
        }
    }

    private static Map<?, ?> map(@Nullable Object value) {
        return value instanceof Map<?, ?> map ? map : Map.of();
    }

    private static Stream<?> list(@Nullable Object value) {
        return value instanceof List<?> list ? list.stream() : Stream.empty();
    }

    private static Stream<Map<?, ?>> maps(@Nullable Object value) {
        return list(value).map(PodManifest::map);
    }

    private static String string(@Nullable Object value) {
        return value instanceof String || value instanceof Boolean || value instanceof Number ? value.toString() : "";
    }
}
