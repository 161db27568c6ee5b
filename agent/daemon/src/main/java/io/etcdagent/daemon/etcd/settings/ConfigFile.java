package io.etcdagent.daemon.etcd.settings;

import io.etcdagent.datadir.files.SafeFiles;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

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

    private static final int MAX_BYTES = 1 << 20;

    /** Maps each TLS section to the prefix that turns its keys into flag names. */
    private static final Map<String, String> TLS_SECTIONS =
            Map.of("client-transport-security", "", "peer-transport-security", "peer-");

    /** The TLS flags, which etcd does not read from the top level of the file (embed/config.go). */
    private static final Pattern TLS_FLAG = Pattern.compile(
            "(?:peer-)?(?:client-)?(?:(?:cert|key|trusted-ca|crl)-file|cert-auth|auto-tls|cert-allowed-(?:cn|hostname))");

    /** The keys of the TLS sections (securityConfig in embed/config.go). */
    private static final Pattern TLS_KEY = Pattern.compile(
            "(?:client-)?(?:cert|key)-file|trusted-ca-file|client-cert-auth|auto-tls|allowed-(?:cn|hostname)|skip-client-san-verification");

    /**
     * The settings that say which member this is, and must be strings. The preflight replaces them before it asks etcd
     * about the file, as it does log-outputs, so etcd would not get to see a wrong type.
     */
    private static final Pattern STRING_SETTING = Pattern.compile(
            "name|(?:data|wal)-dir|initial-cluster|(?:listen-(?:peer|client)|advertise-client|initial-advertise-peer)-urls");

    /**
     * Reads and parses the file.
     *
     * @throws IOException if the file is unreadable, or etcd could not parse it either
     */
    static ConfigFile read(Path file) throws IOException {
        ConfigFile config =
                new ConfigFile(file, readText(file), new LinkedHashMap<>(), new ArrayList<>(), new ArrayList<>());
        if (!(Yaml.load(config.text, file.toString()) instanceof Map<?, ?> entries)) {
            throw new IOException("etcd requires lines of the form KEY: VALUE");
        }
        // etcd applies the keys in sorted order, which decides between those that differ only in case.
        for (Map.Entry<?, ?> entry : entries.entrySet()) {
            String key = foldCase(entry.getKey());
            checkType(key, entry.getValue());
            config.addEntry(key, entry.getValue());
        }
        return config;
    }

    private static String readText(Path file) throws IOException {
        try (InputStream input = SafeFiles.newInputStream(file)) {
            byte[] content = input.readNBytes(MAX_BYTES + 1);
            if (content.length > MAX_BYTES) {
                throw new IOException("it is larger than " + (MAX_BYTES >> 20) + " MiB");
            }
            return Yaml.decode(content);
        }
    }

    /** Go's JSON decoder matches keys in any case, and takes the long s for an s. */
    private static String foldCase(Object key) {
        return key.toString().toLowerCase(Locale.ROOT).replace('ſ', 's');
    }

    private static void checkType(String key, Object value) throws IOException {
        if (STRING_SETTING.matcher(key).matches() && !(value instanceof String)) {
            throw new IOException("etcd requires a string for " + key + ", so write its value in quotes");
        }
        if (key.equals("log-outputs") && !(value instanceof List)) {
            throw new IOException("etcd requires a list for log-outputs, such as [stderr]");
        }
    }

    private void addEntry(String key, Object value) {
        String prefix = TLS_SECTIONS.get(key);
        if (prefix != null && value instanceof Map<?, ?> section) {
            section.forEach((written, sectionValue) -> {
                String name = foldCase(written);
                if (TLS_KEY.matcher(name).matches()) {
                    put(toFlag(prefix, name), sectionValue);
                } else {
                    misplacedKeys.add(key + "." + written);
                }
            });
        } else if (TLS_FLAG.matcher(key).matches()) {
            misplacedKeys.add(key);
        } else if (put(key, value)) {
            topLevelKeys.add(key);
        }
    }

    private static String toFlag(String prefix, String key) {
        return key.startsWith("allowed-") ? (prefix.isEmpty() ? "client-" : prefix) + "cert-" + key : prefix + key;
    }

    private boolean put(String name, Object value) {
        if (value instanceof List<?> list) {
            settings.put(name, list.stream().map(String::valueOf).collect(Collectors.joining(",")));
        } else if (!(value instanceof Map)) {
            settings.put(name, value.toString());
        }
        return settings.containsKey(name);
    }

    /**
     * Returns the content with some top-level keys replaced, including merged ones. Other values keep their original
     * form and quoting, because {@code yes} and {@code "yes"} differ.
     *
     * @param removedKeys the lowercase keys to remove, matched case-insensitively
     * @param addedYaml a YAML mapping with the entries to add
     */
    public String rewrite(Set<String> removedKeys, String addedYaml) {
        return Yaml.rewrite(text, key -> removedKeys.contains(foldCase(key)), addedYaml);
    }

    /** Returns the content without comments and bootstrap settings, which have no effect on a member with data. */
    public String effectiveText() {
        return rewrite(
                topLevelKeys.stream().filter(EtcdSettings::isBootstrapSetting).collect(Collectors.toSet()), "");
    }
}
