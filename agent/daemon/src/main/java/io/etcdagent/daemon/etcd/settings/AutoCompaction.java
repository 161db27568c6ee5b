package io.etcdagent.daemon.etcd.settings;

import io.etcdagent.daemon.etcd.model.EtcdVersion;
import java.util.Optional;

/** Whether etcd's settings make it compact its history. */
public enum AutoCompaction {
    ON,
    /** A retention without a mode. Before 3.6, only flags and variables have a default mode (embed/config.go). */
    ON_SINCE_3_6,
    OFF,
    UNKNOWN;

    private static final EtcdVersion DEFAULT_MODE_VERSION = new EtcdVersion(3, 6, 0);

    /**
     * Judges the settings. A retention of zero, the default, disables the compaction. So does a duration in revision
     * mode, because etcd reads its nanoseconds as a number of revisions.
     */
    static AutoCompaction of(EtcdSettings settings) {
        SourcedValue<String> retention = settings.getOrDefault("auto-compaction-retention", "0");
        if (!retention.certain()) {
            return UNKNOWN;
        }
        if (!retention.value().matches("[^-1-9]*[1-9].*")) {
            return OFF;
        }
        String mode =
                settings.get("auto-compaction-mode").map(SourcedValue::value).orElse("");
        if (mode.equals("revision")) {
            return retention.value().matches("\\+?\\d+") ? ON : OFF;
        }
        boolean lacksMode = mode.isEmpty()
                && (settings.isFromConfigFile() || settings.names().contains("auto-compaction-mode"));
        return lacksMode ? ON_SINCE_3_6 : ON;
    }

    /** Returns whether etcd is known to compact, given its version if that is known. */
    public boolean isEnabledIn(Optional<EtcdVersion> version) {
        return this == ON
                || (this == ON_SINCE_3_6
                        && version.filter(known -> !known.isOlderThan(DEFAULT_MODE_VERSION))
                                .isPresent());
    }
}
