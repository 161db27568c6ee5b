package io.etcdagent.daemon.etcd.settings;

import io.etcdagent.datadir.files.SafeFiles;
import java.io.IOException;
import java.math.BigDecimal;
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
import org.snakeyaml.engine.v2.api.LoadSettings;
import org.snakeyaml.engine.v2.api.lowlevel.Compose;
import org.snakeyaml.engine.v2.api.lowlevel.Present;
import org.snakeyaml.engine.v2.api.lowlevel.Serialize;
import org.snakeyaml.engine.v2.common.FlowStyle;
import org.snakeyaml.engine.v2.nodes.MappingNode;
import org.snakeyaml.engine.v2.nodes.Node;
import org.snakeyaml.engine.v2.nodes.NodeTuple;
import org.snakeyaml.engine.v2.nodes.ScalarNode;
import org.snakeyaml.engine.v2.nodes.Tag;

/**
 * etcd's YAML config file. Its keys are flag names, except for the TLS settings, which are in two separate sections.
 *
 * @param text the content of the file
 * @param settings the values by flag name
 * @param topLevelKeys the keys of the settings outside any section
 * @param misplacedKeys the TLS settings that etcd silently ignores because they are in the wrong section, as {@code
 *     KEY} or {@code SECTION.KEY}
 */
public record ConfigFile(
        Path path, String text, Map<String, String> settings, List<String> topLevelKeys, List<String> misplacedKeys) {

    /** Maps each TLS section to the prefix that turns its keys into flag names. */
    private static final Map<String, String> TLS_SECTIONS =
            Map.of("client-transport-security", "", "peer-transport-security", "peer-");

    /** The flags that etcd reads only from the TLS sections (embed/config.go). */
    private static final Pattern TLS_FLAG = Pattern.compile(
            "(?:peer-|client-)?(?:cert-file|key-file|trusted-ca-file|client-cert-auth|auto-tls|crl-file)");

    /** The keys of the TLS sections (securityConfig in embed/config.go). */
    private static final Pattern TLS_KEY = Pattern.compile(
            "(?:client-)?(?:cert|key)-file|trusted-ca-file|client-cert-auth|auto-tls|allowed-(?:cn|hostname)|skip-client-san-verification");

    /**
     * Reads and parses the file.
     *
     * @throws IOException if the file is unreadable or not valid YAML
     */
    static ConfigFile read(Path file) throws IOException {
        ConfigFile config = new ConfigFile(
                file, SafeFiles.readString(file), new LinkedHashMap<>(), new ArrayList<>(), new ArrayList<>());
        // etcd matches keys case-insensitively and applies them in sorted order.
        Map<String, Object> sorted = new TreeMap<>();
        Yaml.load(config.text, file.toString()).forEach((key, value) -> sorted.put(String.valueOf(key), value));
        sorted.forEach((key, value) -> config.addEntry(key.toLowerCase(Locale.ROOT), value));
        return config;
    }

    private void addEntry(String key, Object value) {
        String prefix = TLS_SECTIONS.get(key);
        if (prefix != null && value instanceof Map<?, ?> section) {
            section.forEach((name, sectionValue) -> {
                if (TLS_KEY.matcher(String.valueOf(name)).matches()) {
                    put(prefix + name, sectionValue);
                } else {
                    misplacedKeys.add(key + "." + name);
                }
            });
        } else if (TLS_FLAG.matcher(key).matches()) {
            misplacedKeys.add(key);
        } else if (put(key, value)) {
            topLevelKeys.add(key);
        }
    }

    private boolean put(String name, Object value) {
        if (value instanceof Double number && Double.isFinite(number)) {
            // Templating tools may render large integers as floats. etcd's conversion to JSON turns them back into
            // integers.
            settings.put(name, BigDecimal.valueOf(number).stripTrailingZeros().toPlainString());
        } else if (value instanceof String || value instanceof Boolean || value instanceof Number) {
            settings.put(name, value.toString());
        } else if (value instanceof List<?> list) {
            settings.put(name, list.stream().map(String::valueOf).collect(Collectors.joining(",")));
        }
        return settings.containsKey(name);
    }

    /**
     * Returns the content with some top-level keys replaced. Other values keep their original form and quoting, because
     * etcd reads YAML 1.1, in which {@code yes} and {@code "yes"} differ.
     *
     * @param removedKeys the lowercase keys to remove, matched case-insensitively
     * @param addedYaml a YAML mapping with the entries to add
     */
    public String rewrite(Set<String> removedKeys, String addedYaml) {
        List<NodeTuple> entries = Stream.concat(
                        entries(text).stream()
                                .filter(entry -> !(entry.getKeyNode() instanceof ScalarNode key
                                        && removedKeys.contains(key.getValue().toLowerCase(Locale.ROOT)))),
                        entries(addedYaml).stream())
                .toList();
        DumpSettings dumpSettings = DumpSettings.builder().setSplitLines(false).build();
        Node root = new MappingNode(Tag.MAP, entries, FlowStyle.BLOCK);
        return new Present(dumpSettings)
                .emitToString(new Serialize(dumpSettings).serializeOne(root).iterator());
    }

    /** Returns the content without comments and bootstrap settings, which have no effect on a member with data. */
    public String effectiveText() {
        return rewrite(
                topLevelKeys.stream().filter(EtcdSettings::isBootstrapSetting).collect(Collectors.toSet()), "");
    }

    private static List<NodeTuple> entries(String yaml) {
        Optional<Node> root = new Compose(LoadSettings.builder().build()).composeString(yaml);
        return root.isPresent() && root.get() instanceof MappingNode mapping ? mapping.getValue() : List.of();
    }
}
