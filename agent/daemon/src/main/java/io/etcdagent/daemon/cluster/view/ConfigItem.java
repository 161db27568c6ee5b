package io.etcdagent.daemon.cluster.view;

import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * Names something that etcd starts with, without its value, so that it can be published.
 *
 * @param variable a name such as {@code ETCD_NAME}, which also stands for its flag; empty if the kind needs none
 */
public record ConfigItem(Kind kind, String variable) {

    /** What an item is. */
    public enum Kind {
        /** One of etcd's own settings. */
        SETTING(""),
        /** Any other variable in etcd's environment. */
        ENVIRONMENT(""),
        /** The file or directory that a setting names. */
        FILE("file:"),
        /** A directive of the unit. Its key has the form of a variable, because the agents reject any other in a finding. */
        DIRECTIVE("unit_"),
        /** A file of the unit, if no directive is known to differ. */
        UNIT("unit:"),
        MANIFEST("manifest:"),
        IMAGE("image:"),
        BINARY("binary:");

        private final String keyPrefix;

        Kind(String keyPrefix) {
            this.keyPrefix = keyPrefix;
        }
    }

    public static final ConfigItem UNIT = new ConfigItem(Kind.UNIT, "");
    public static final ConfigItem MANIFEST = new ConfigItem(Kind.MANIFEST, "");
    public static final ConfigItem IMAGE = new ConfigItem(Kind.IMAGE, "");
    public static final ConfigItem BINARY = new ConfigItem(Kind.BINARY, "");

    private static final Pattern VARIABLE = Pattern.compile("\\w{1,64}");

    /** The most items that a description names. More would bury the other facts of a screen. */
    private static final int MAX_DESCRIBED = 3;

    public static ConfigItem setting(String flag) {
        return new ConfigItem(Kind.SETTING, EtcdSettings.variable(flag));
    }

    public static ConfigItem directive(String name) {
        return new ConfigItem(Kind.DIRECTIVE, name);
    }

    public static ConfigItem fileOf(String flag) {
        return new ConfigItem(Kind.FILE, EtcdSettings.variable(flag));
    }

    /** Returns the item with this {@link #key}. It is not {@linkplain #isValid valid} if the key is malformed. */
    public static ConfigItem parse(String key) {
        for (Kind kind : Kind.values()) {
            if (!kind.keyPrefix.isEmpty() && key.startsWith(kind.keyPrefix)) {
                return new ConfigItem(kind, key.substring(kind.keyPrefix.length()));
            }
        }
        return new ConfigItem(key.startsWith("ETCD_") ? Kind.SETTING : Kind.ENVIRONMENT, key);
    }

    /** Returns the form in which it is stored, in etcd and in {@code last-good.json}. */
    public String key() {
        return kind.keyPrefix + variable;
    }

    /** Returns whether the variable fits the kind. Only such an item is published or shown. */
    public boolean isValid() {
        return switch (kind) {
            case DIRECTIVE -> !variable.isEmpty() && VARIABLE.matcher(key()).matches();
            case SETTING, ENVIRONMENT, FILE -> VARIABLE.matcher(variable).matches();
            case UNIT, MANIFEST, IMAGE, BINARY -> variable.isEmpty();
        };
    }

    /** Returns the setting that names this file, or empty if this is no such file. */
    public Optional<ConfigItem> namingSetting() {
        return kind == Kind.FILE ? Optional.of(new ConfigItem(Kind.SETTING, variable)) : Optional.empty();
    }

    /** Returns whether it is one of etcd's own settings, or a file that such a setting names. */
    public boolean isOfEtcd() {
        return kind == Kind.SETTING || kind == Kind.FILE;
    }

    /** Returns whether it decides where etcd looks for its data. */
    public boolean locatesData() {
        return equals(setting("data-dir")) || equals(setting("wal-dir"));
    }

    /** Returns whether it can decide if etcd may open its data: the directories, or how and as whom etcd is run. */
    public boolean affectsDataAccess() {
        return namingSetting().orElse(this).locatesData()
                || isOfUnit()
                || List.of(MANIFEST, IMAGE, BINARY).contains(this);
    }

    /** Returns whether a change to it needs a daemon-reload. */
    public boolean isOfUnit() {
        return kind == Kind.UNIT || kind == Kind.DIRECTIVE;
    }

    /** Returns whether it is a directive that passes flags or variables to etcd. */
    public boolean passesSettings() {
        return kind == Kind.DIRECTIVE && variable.matches("ExecStart|Environment|EnvironmentFile");
    }

    /** Returns whether it can decide where etcd listens or is contacted: its URLs, or how etcd is run. */
    boolean affectsAddresses() {
        return !isOfEtcd() || variable.endsWith("_URLS");
    }

    /** Returns whether it can admit some peers and reject others: etcd's peer settings, or systemd's IP filter. */
    boolean selectsPeers() {
        return variable.contains("_PEER_") || variable.startsWith("IPAddress");
    }

    /** Returns whether it is the file of a certificate or a CA. */
    public boolean isCertificate() {
        return kind == Kind.FILE && variable.matches(".*_(?:CERT|CA)_FILE");
    }

    /** Returns whether a running etcd reads it again for each connection, as it does certificates and keys. */
    public boolean isReloaded() {
        return kind == Kind.FILE && variable.matches(".*_(?:CERT|KEY|CRL)_FILE");
    }

    public static String describe(List<ConfigItem> items) {
        return items.stream().limit(MAX_DESCRIBED).map(ConfigItem::describe).collect(Collectors.joining(", "))
                + (items.size() > MAX_DESCRIBED ? " and " + (items.size() - MAX_DESCRIBED) + " more" : "");
    }

    private String describe() {
        return switch (kind) {
            case SETTING, ENVIRONMENT -> variable;
            case DIRECTIVE -> "the unit's " + variable + "=";
            case FILE -> "the file in " + variable;
            case UNIT, MANIFEST, IMAGE, BINARY -> "etcd's " + kind.name().toLowerCase(Locale.ROOT);
        };
    }
}
