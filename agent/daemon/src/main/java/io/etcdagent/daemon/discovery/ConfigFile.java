package io.etcdagent.daemon.discovery;

import java.io.IOException;
import java.math.BigDecimal;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.snakeyaml.engine.v2.api.DumpSettings;
import org.snakeyaml.engine.v2.api.Load;
import org.snakeyaml.engine.v2.api.LoadSettings;
import org.snakeyaml.engine.v2.api.lowlevel.Compose;
import org.snakeyaml.engine.v2.api.lowlevel.Present;
import org.snakeyaml.engine.v2.api.lowlevel.Serialize;
import org.snakeyaml.engine.v2.common.FlowStyle;
import org.snakeyaml.engine.v2.exceptions.YamlEngineException;
import org.snakeyaml.engine.v2.nodes.MappingNode;
import org.snakeyaml.engine.v2.nodes.Node;
import org.snakeyaml.engine.v2.nodes.NodeTuple;
import org.snakeyaml.engine.v2.nodes.ScalarNode;
import org.snakeyaml.engine.v2.nodes.Tag;

/**
 * etcd's config file, in YAML. Its keys are the names of etcd's flags, except for TLS, which has two sections of its
 * own.
 *
 * @param text the content of the file
 * @param settings by the names of the flags
 * @param topLevelKeys the keys of the settings that are not in a section
 * @param misplaced the TLS settings that etcd silently ignores where they are, as {@code KEY} or {@code SECTION.KEY}
 */
public record ConfigFile(
        Path path, String text, Map<String, String> settings, List<String> topLevelKeys, List<String> misplaced) {

    /** The sections for TLS. The names in a section need this prefix to become names of flags. */
    private static final Map<String, String> TLS_SECTIONS =
            Map.of("client-transport-security", "", "peer-transport-security", "peer-");

    /** The flags that etcd reads only from those sections (embed/config.go). */
    private static final Pattern TLS_FLAG = Pattern.compile(
            "(?:peer-|client-)?(?:cert-file|key-file|trusted-ca-file|client-cert-auth|auto-tls|crl-file)");

    /** The keys of those sections (securityConfig in embed/config.go). */
    private static final Pattern TLS_KEY = Pattern.compile(
            "(?:client-)?(?:cert|key)-file|trusted-ca-file|client-cert-auth|auto-tls|allowed-(?:cn|hostname)|skip-client-san-verification");

    /** @throws IOException if the file cannot be read or is not YAML; the message says why */
    static ConfigFile read(Path file) throws IOException {
        // If a key occurs twice, the last one counts, as in etcd.
        LoadSettings loadSettings = LoadSettings.builder()
                .setLabel(file.toString())
                .setAllowDuplicateKeys(true)
                .build();
        ConfigFile config = new ConfigFile(
                file, Files.readString(file), new LinkedHashMap<>(), new ArrayList<>(), new ArrayList<>());
        try {
            if (new Load(loadSettings).loadFromString(config.text) instanceof Map<?, ?> content) {
                // etcd matches keys regardless of case, and applies them in sorted order.
                Map<String, Object> sorted = new TreeMap<>();
                content.forEach((key, value) -> sorted.put(String.valueOf(key), value));
                sorted.forEach((key, value) -> config.addEntry(key.toLowerCase(Locale.ROOT), value));
            }
            return config;
        } catch (YamlEngineException e) {
            throw new IOException(
                    file + " is not YAML: " + String.valueOf(e.getMessage()).replaceAll("\\s+", " "), e);
        }
    }

    private void addEntry(String key, Object value) {
        String prefix = TLS_SECTIONS.get(key);
        if (prefix != null && value instanceof Map<?, ?> section) {
            section.forEach((name, sectionValue) -> {
                if (TLS_KEY.matcher(String.valueOf(name)).matches()) {
                    put(prefix + name, sectionValue);
                } else {
                    misplaced.add(key + "." + name);
                }
            });
        } else if (TLS_FLAG.matcher(key).matches()) {
            misplaced.add(key);
        } else if (put(key, value)) {
            topLevelKeys.add(key);
        }
    }

    private boolean put(String name, Object value) {
        if (value instanceof Double number && Double.isFinite(number)) {
            // Templates write large integers as floats. etcd converts the file to JSON, which makes them integers
            // again.
            settings.put(name, BigDecimal.valueOf(number).stripTrailingZeros().toPlainString());
        } else if (value instanceof String || value instanceof Boolean || value instanceof Number) {
            settings.put(name, value.toString());
        } else if (value instanceof List<?> list) {
            settings.put(name, list.stream().map(String::valueOf).collect(Collectors.joining(",")));
        }
        return settings.containsKey(name);
    }

    /**
     * The content with some top-level keys replaced. All other values keep their spelling and quoting, because etcd reads
     * YAML 1.1, in which {@code yes} and {@code "yes"} differ.
     *
     * @param removed the keys to remove, in lower case; etcd matches keys regardless of case
     * @param added a YAML mapping with the entries to add
     */
    public String rewrite(Set<String> removed, String added) {
        List<NodeTuple> entries = Stream.concat(
                        entries(text).stream()
                                .filter(entry -> !(entry.getKeyNode() instanceof ScalarNode key
                                        && removed.contains(key.getValue().toLowerCase(Locale.ROOT)))),
                        entries(added).stream())
                .toList();
        DumpSettings dumpSettings = DumpSettings.builder().setSplitLines(false).build();
        Node root = new MappingNode(Tag.MAP, entries, FlowStyle.BLOCK);
        return new Present(dumpSettings)
                .emitToString(new Serialize(dumpSettings).serializeOne(root).iterator());
    }

    private static List<NodeTuple> entries(String yaml) {
        Optional<Node> root = new Compose(LoadSettings.builder().build()).composeString(yaml);
        return root.isPresent() && root.get() instanceof MappingNode mapping ? mapping.getValue() : List.of();
    }
}
