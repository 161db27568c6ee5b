package io.etcdagent.daemon.observation.cluster;

import io.etcdagent.daemon.etcd.settings.EtcdSettings;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * Names something that etcd starts with, without its value, so that it can be published.
 *
 * @param key a variable such as {@code ETCD_NAME}, which also stands for its flag; {@code file:} and the variable that
 *     names the file; or the key of one of the constants
 */
public record ConfigItem(String key) {

    public static final ConfigItem UNIT = new ConfigItem("unit:");
    public static final ConfigItem MANIFEST = new ConfigItem("manifest:");
    public static final ConfigItem IMAGE = new ConfigItem("image:");
    public static final ConfigItem BINARY = new ConfigItem("binary:");

    private static final String FILE_PREFIX = "file:";
    private static final Pattern KEY = Pattern.compile("(?:unit|binary|manifest|image):|(?:file:)?\\w{1,64}");

    /** More would bury the other facts of a screen. */
    private static final int MAX_DESCRIBED = 3;

    public static ConfigItem setting(String flag) {
        return new ConfigItem(EtcdSettings.variable(flag));
    }

    public static ConfigItem fileOf(String flag) {
        return new ConfigItem(FILE_PREFIX + EtcdSettings.variable(flag));
    }

    /** Returns whether the key has one of the documented forms. Only such a key is published or shown. */
    public boolean isValid() {
        return KEY.matcher(key).matches();
    }

    /** Returns the setting that names this file, or empty if this is no such file. */
    public Optional<ConfigItem> namingSetting() {
        return key.startsWith(FILE_PREFIX)
                ? Optional.of(new ConfigItem(key.substring(FILE_PREFIX.length())))
                : Optional.empty();
    }

    /** Returns whether it is one of etcd's own settings, or a file that such a setting names. */
    public boolean isOfEtcd() {
        return key.startsWith("ETCD_") || key.startsWith(FILE_PREFIX);
    }

    /** Returns whether it decides where etcd looks for its data. */
    public boolean locatesData() {
        return equals(setting("data-dir")) || equals(setting("wal-dir"));
    }

    /** Returns whether it can decide if etcd may open its data: the directories, or how and as whom etcd is run. */
    public boolean affectsDataAccess() {
        return namingSetting().orElse(this).locatesData()
                || List.of(UNIT, MANIFEST, IMAGE, BINARY).contains(this);
    }

    /** Returns whether it is the file of a certificate or a CA. */
    public boolean isCertificate() {
        return key.matches("file:.*_(?:CERT|CA)_FILE");
    }

    /** Returns whether a running etcd reads it again for each connection, as it does certificates and keys. */
    public boolean isReloaded() {
        return key.matches("file:.*_(?:CERT|KEY|CRL)_FILE");
    }

    static String describe(List<ConfigItem> items) {
        return items.stream().limit(MAX_DESCRIBED).map(ConfigItem::describe).collect(Collectors.joining(", "))
                + (items.size() > MAX_DESCRIBED ? " and " + (items.size() - MAX_DESCRIBED) + " more" : "");
    }

    private String describe() {
        if (key.endsWith(":")) {
            return "etcd's " + key.substring(0, key.length() - 1);
        }
        return namingSetting().map(setting -> "the file in " + setting.key).orElse(key);
    }
}
